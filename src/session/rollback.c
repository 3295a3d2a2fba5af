/*-------------------------------------------------------------------------
 *
 * rollback.c
 *		Make an abort record durable before the rollback removes files.
 *
 * PostgreSQL flushes a commit that drops files, but not an abort.  If that record were lost, the next start would
 * find a file gone that replay does not explain, and would take that for damage (I32).  While a primary that steps
 * down has frozen its WAL, the flush never returns, and the files stay.
 *
 * The server calls the callbacks of an abort after it has inserted the record, and before it removes the files
 * (postgres.md 149).
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/xact.h"
#include "access/xlog.h"
#include "catalog/storage.h"

#include "base/epoch_record.h"
#include "base/shared.h"
#include "server/server.h"
#include "session/hooks.h"

void
qdb_flush_abort(void)
{
	RelFileLocator *files;

	if (qdb_shared == NULL || !qdb_shared->member || smgrGetPendingDeletes(false, &files) == 0)
		return;
	pfree(files);

	/* The server has already forgotten where the record ends. */
	XLogFlush(qdb_insert_end());
}

static void
on_subtransaction(SubXactEvent event, SubTransactionId id, SubTransactionId parent, void *arg)
{
	if (event == SUBXACT_EVENT_ABORT_SUB)
		qdb_flush_abort();
}

void
qdb_watch_rollbacks(void)
{
	RegisterSubXactCallback(on_subtransaction, NULL);
}
