/*-------------------------------------------------------------------------
 *
 * rollback.c
 *		Make an abort record durable before the rollback removes files.
 *
 * PostgreSQL flushes a commit that drops files, but not an abort.  If that record were lost, the next start would
 * find a file gone that replay does not explain, and would take that for damage (I32).  A primary that steps down
 * has frozen its WAL, and keeps the files instead, as it would after a crash.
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

static bool
is_stepping_down(void)
{
	bool		is_final;

	SpinLockAcquire(&qdb_shared->mutex);
	is_final = qdb_shared->seat.releasing_epoch != 0 && qdb_shared->seat.releasing_epoch == qdb_shared->seat.epoch;
	SpinLockRelease(&qdb_shared->mutex);
	return is_final;
}

void
qdb_flush_abort(void)
{
	RelFileLocator *files;

	if (qdb_shared == NULL || !qdb_shared->member || smgrGetPendingDeletes(false, &files) == 0)
		return;
	pfree(files);

	/* A flush would never return, and the session may have to hand its state to the router. */
	if (is_stepping_down())
	{
		PostPrepare_smgr();
		return;
	}

	/* The server has already forgotten where the record ends. */
	XLogFlush(qdb_insert_end());
}

static void
on_subtransaction(SubXactEvent event, SubTransactionId id, SubTransactionId parent, void *arg)
{
	if (event != SUBXACT_EVENT_ABORT_SUB)
		return;
	qdb_flush_abort();

	/* Standbys keep the exclusive locks of a subtransaction until they get this record, which nothing else flushes. */
	if ((MyXactFlags & XACT_FLAGS_ACQUIREDACCESSEXCLUSIVELOCK) != 0 &&
		TransactionIdIsValid(GetCurrentTransactionIdIfAny()) && qdb_shared != NULL && qdb_shared->member)
		XLogSetAsyncXactLSN(qdb_insert_end());
}

void
qdb_watch_rollbacks(void)
{
	RegisterSubXactCallback(on_subtransaction, NULL);
}
