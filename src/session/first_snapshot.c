/*-------------------------------------------------------------------------
 *
 * first_snapshot.c
 *		Make a standby show all commits that precede the checkpoint from which it starts.
 *
 * A commit that waits for its quorum is in WAL, but the primary still lists it as running.  A standby that starts
 * from a checkpoint of that moment never replays the commit record.  It takes the end of its snapshots from that
 * list, and so hides the commit until it replays a later one (postgres.md 143).
 *
 * We let the snapshots end at the list's next transaction ID, as PostgreSQL does at a shutdown checkpoint.  The
 * standby knows which of the earlier IDs are running, and looks the others up in pg_xact.
 *
 * Process: startup.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/transam.h"
#include "access/xlogutils.h"
#include "storage/lwlock.h"
#include "storage/standbydefs.h"

#include "server/hooks.h"
#include "server/stored.h"
#include "session/hooks.h"

static const RmgrData *next_rmgr;

static void
end_snapshots_at(TransactionId next_xid)
{
	FullTransactionId last = ReadNextFullTransactionId();

	last.value -= (uint32) (XidFromFullTransactionId(last) - next_xid);
	FullTransactionIdRetreat(&last);
	LWLockAcquire(ProcArrayLock, LW_EXCLUSIVE);
	if (FullTransactionIdPrecedes(TransamVariables->latestCompletedXid, last))
		TransamVariables->latestCompletedXid = last;
	LWLockRelease(ProcArrayLock);
}

static void
redo_standby(XLogReaderState *record)
{
	/* The standby learns running IDs only from its first list.  No session can exist before that. */
	bool		first_list = standbyState == STANDBY_INITIALIZED &&
		(XLogRecGetInfo(record) & ~XLR_INFO_MASK) == XLOG_RUNNING_XACTS;

	next_rmgr->rm_redo(record);
	if (first_list && standbyState != STANDBY_INITIALIZED)
		end_snapshots_at(((xl_running_xacts *) XLogRecGetData(record))->nextXid);
}

void
qdb_watch_first_snapshot(void)
{
	next_rmgr = qdb_wrap_rmgr(QDB_LAYER_RECOVERY, RM_STANDBY_ID, &(RmgrData) {.rm_redo = redo_standby});
}
