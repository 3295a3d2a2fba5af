/*-------------------------------------------------------------------------
 *
 * replay.c
 *		Waits for replay, without holding it up.
 *
 * Replay on a standby waits for queries: before it removes row versions that their
 * snapshots may need, and where it has to lock a table that they have open.  A read that
 * waits for replay, and has a snapshot or tables of its own, may be the one that replay
 * waits for; neither would go on before a timeout ends one of them.  So:
 *
 * - A read gives its snapshot back before it waits, where nobody else can use it
 *   (hooks.c), and takes a new one after it.
 * - A lock cannot be given back, because the plan stands on it, and some snapshots belong to
 *   what is around the query.  Where replay waits for this process, the wait ends at
 *   once with an error for which clients retry: the retry finds replay further on.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/transam.h"
#include "access/xlog.h"
#include "access/xlogrecovery.h"
#include "commands/portalcmds.h"
#include "miscadmin.h"
#include "server/handlers.h"
#include "storage/latch.h"
#include "storage/proc.h"
#include "utils/snapmgr.h"
#include "utils/wait_event.h"

#include "session/hooks.h"
#include "base/base.h"
#include "base/router/pool.h"
#include "base/wal/holdup.h"
#include "server/wait_event.h"

#define MIN_POLL_MS		1
#define MAX_POLL_MS		10

/* Replay is seen to wait for snapshots so often in a row before one is taken for the cause. */
#define SEEN_WAITING	3

static void
refuse_to_wait(const char *detail)
{
	ereport(qdb_refusal_level(),
			(errcode(ERRCODE_T_R_SERIALIZATION_FAILURE),
			 errmsg("this transaction is blocking the WAL replay that it is waiting for"),
			 errdetail("%s", detail),
			 errhint("Retry the transaction.")));
}

/* xmin: of the snapshot that this transaction has, or had before it began to wait. */
static void
check_replay_is_free(TransactionId xmin, int *seen)
{
	if (qdb_holds_wanted_lock())
		refuse_to_wait("Replay needs to lock a table that this transaction has read.");
	*seen = qdb_replay_awaits_snapshots() ? *seen + 1 : 0;
	if (*seen >= SEEN_WAITING && qdb_had_oldest_snapshot(xmin))
		refuse_to_wait("Replay needs to remove row versions that this transaction's snapshot might have needed.");
}

/*
 * Waits until this node shows the LSN; false when the time is over (< 0: no
 * limit but statement_timeout).  A primary shows all that it has.
 *
 * *xmin belongs to a snapshot that this transaction has just given back.  It is reset once replay begins another
 * record, because replay lists the snapshots that it waits for separately for each record.
 */
bool
qdb_wait_for_replay(XLogRecPtr lsn, TransactionId *xmin, int64 timeout_us)
{
	XLogRecPtr	first_record = GetCurrentReplayRecPtr(NULL);
	int64		deadline = timeout_us < 0 ? PG_INT64_MAX : qdb_now_us() + timeout_us;
	int			poll_ms = MIN_POLL_MS;
	int			seen = 0;

	for (;;)
	{
		int64		now_us;
		bool		recovery = RecoveryInProgress();
		XLogRecPtr	shown = recovery ? GetXLogReplayRecPtr(NULL) : GetXLogInsertRecPtr();

		if (shown >= lsn)
			return true;
		if (GetCurrentReplayRecPtr(NULL) != first_record)
			*xmin = InvalidTransactionId;
		if ((now_us = qdb_now_us()) >= deadline)
			return false;
		CHECK_FOR_INTERRUPTS();
		if (recovery && poll_ms == MAX_POLL_MS)
			check_replay_is_free(TransactionIdIsValid(MyProc->xmin) ? MyProc->xmin : *xmin, &seen);
		(void) WaitLatch(MyLatch, WL_LATCH_SET | WL_TIMEOUT | WL_EXIT_ON_PM_DEATH,
						 poll_ms, qdb_wait_event(QDB_WAIT_REPLAY));
		ResetLatch(MyLatch);
		qdb_replay_wait_us += qdb_now_us() - now_us;
		poll_ms = Min(poll_ms * 2, MAX_POLL_MS);
	}
}

/* Called while a read waits.  The lag limit also moves sessions that cannot leave by themselves. */
void
qdb_leave_if_possible(void)
{
	if (qdb_read_elsewhere != NULL)
		qdb_read_elsewhere();
	qdb_check_lag(qdb_check_gate(), NULL);
}

/* Like qdb_wait_for_replay(), for a session or strict read, which a router can take to another server instead. */
bool
qdb_wait_to_read(XLogRecPtr lsn, TransactionId xmin, int64 timeout_us)
{
	int64		deadline = timeout_us < 0 ? PG_INT64_MAX : qdb_now_us() + timeout_us;

	do
	{
		int64		left_us = deadline - qdb_now_us();

		if (qdb_wait_for_replay(lsn, &xmin, Min(Max(left_us, 0), qdb_replay_patience_us(QDB_STALLED_US))))
			return true;
		qdb_leave_if_possible();
	} while (qdb_now_us() < deadline);
	return false;
}

/*
 * Called between two messages.  The unnamed portal keeps its snapshot and buffer pins until the next Bind, but the
 * next query already waits at Parse (postgres.md 104).  If the portal has returned all its rows, replace its executor
 * with an empty store, so that the client can still describe and execute it.
 */
void
qdb_release_finished_portal(void)
{
	Portal		portal = IsTransactionState() ? GetPortalByName("") : NULL;
	bool		exits = ExitOnAnyError;

	if (portal == NULL || portal->status != PORTAL_READY || !portal->atEnd || portal->resowner == NULL ||
		(portal->cursorOptions & CURSOR_OPT_NO_SCROLL) == 0 || (portal->cursorOptions & CURSOR_OPT_HOLD) != 0)
		return;

	/* The client would take an ERROR for the response to its next message. */
	ExitOnAnyError = true;
	HOLD_CANCEL_INTERRUPTS();
	if (portal->queryDesc != NULL)
	{
		MemoryContext context = MemoryContextSwitchTo(portal->portalContext);

		portal->tupDesc = CreateTupleDescCopy(portal->tupDesc);
		PortalCleanup(portal);
		PortalCreateHoldStore(portal);
		MemoryContextSwitchTo(context);
	}
	UnregisterSnapshotFromOwner(portal->holdSnapshot, portal->resowner);
	portal->holdSnapshot = NULL;
	RESUME_CANCEL_INTERRUPTS();
	ExitOnAnyError = exits;
}
