/*-------------------------------------------------------------------------
 *
 * last_callback.c
 *		Register a transaction callback that runs after all others.
 *
 * PostgreSQL calls the newest callback first, and Citus must be loaded before any library with
 * hooks.  To run after Citus, a callback has to be moved within the private list of xact.c
 * (postgres.md 95).
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "utils/memutils.h"

#include "server/hooks.h"

/* XactCallbackItem */
typedef struct CallbackItem
{
	struct CallbackItem *next;
	XactCallback callback;
	void	   *arg;
} CallbackItem;

void
qdb_register_last_callback(XactCallback callback)
{
	static char marker;
	CallbackItem *item = MemoryContextAllocZero(TopMemoryContext, sizeof(CallbackItem));

	/* The context reuses the chunk that was freed last. */
	pfree(item);
	RegisterXactCallback(callback, &marker);
	if (item->callback != callback || item->arg != &marker)
		ereport(FATAL, (errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
						errmsg("could not find the list of transaction callbacks in this build of PostgreSQL")));
	for (; item->next != NULL; item = item->next)
	{
		item->callback = item->next->callback;
		item->arg = item->next->arg;
	}
	item->callback = callback;
	item->arg = NULL;
}
