/*-------------------------------------------------------------------------
 *
 * commit_hooks.c
 *		A library that is preloaded before QuantaDB, and acts in its transaction callback as Citus does.
 *
 * Before a commit it runs the SQL in commit_hooks.before, where Citus prepares or commits on its
 * workers.  After the commit it logs commit_hooks.after, where Citus sends COMMIT PREPARED.  For the
 * value "fail", it warns as Citus does if a worker does not answer.  For "stop", the process stops itself.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include <signal.h>

#include "access/xact.h"
#include "executor/spi.h"
#include "fmgr.h"
#include "utils/guc.h"
#include "utils/snapmgr.h"

PG_MODULE_MAGIC;

extern PGDLLEXPORT void _PG_init(void);

static char *before = NULL;
static char *after = NULL;

static void
on_transaction(XactEvent event, void *arg)
{
	if (event == XACT_EVENT_PRE_COMMIT && before[0] != '\0')
	{
		PushActiveSnapshot(GetTransactionSnapshot());
		SPI_connect();
		if (SPI_execute(before, false, 0) < 0)
			elog(ERROR, "could not execute \"%s\"", before);
		SPI_finish();
		PopActiveSnapshot();
	}
	if (event == XACT_EVENT_COMMIT && strcmp(after, "fail") == 0)
		elog(WARNING, "failed to commit transaction on localhost:9501");
	else if (event == XACT_EVENT_COMMIT && strcmp(after, "stop") == 0)
		raise(SIGSTOP);
	else if (event == XACT_EVENT_COMMIT && after[0] != '\0')
		elog(LOG, "after the commit: %s", after);
}

void
_PG_init(void)
{
	DefineCustomStringVariable("commit_hooks.before", "SQL to run before a commit.", NULL, &before, "", PGC_USERSET, 0, NULL, NULL, NULL);
	DefineCustomStringVariable("commit_hooks.after", "Text to log after a commit.", NULL, &after, "", PGC_USERSET, 0, NULL, NULL, NULL);
	RegisterXactCallback(on_transaction, NULL);
}
