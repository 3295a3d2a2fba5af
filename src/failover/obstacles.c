/*-------------------------------------------------------------------------
 *
 * obstacles.c
 *		Remove whatever blocks replay on this standby during an election
 *		(postgres.md 33).
 *
 * Process: coordinator.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include <signal.h>

#include "access/transam.h"
#include "access/xlog.h"
#include "access/xlogrecovery.h"
#include "failover/failover.h"
#include "miscadmin.h"
#include "replication/walreceiver.h"
#include "server/process.h"
#include "server/replay.h"
#include "storage/proc.h"
#include "storage/procarray.h"
#include "storage/sinvaladt.h"
#include "utils/wait_event.h"

/* Time for a cancel to take effect, and for short transactions to finish. */
#define GRACE_US		(200 * 1000)
#define PROMOTION_US	INT64CONST(3000000)

static bool
waits_for(const volatile PGPROC *proc, uint32 event)
{
	return proc->pid != 0 && proc->wait_event_info == event;
}

/* During recovery, only the startup process waits for a signal barrier. */
static bool
startup_waits_for_barrier(void)
{
	uint32		barrier = WAIT_EVENT_PROC_SIGNAL_BARRIER;

	return qdb_any_process_waits(&barrier, 1);
}

/*
 * Is the startup process waiting for a session's buffer pin, lock, snapshot or
 * temporary files?  In the last two cases it sleeps for up to a second between
 * checks, so wake it with a signal (postgres.md 84).
 */
static bool
probe_conflict(void)
{
	/* During recovery, no other auxiliary process takes heavyweight locks. */
	for (uint32 i = MaxBackends; i < ProcGlobal->allProcCount; i++)
	{
		const volatile PGPROC *proc = &ProcGlobal->allProcs[i];
		pid_t		pid = proc->pid;

		if (pid == 0)
			continue;
		if (proc->waitLock != NULL)
			return true;
		if (waits_for(proc, WAIT_EVENT_RECOVERY_CONFLICT_SNAPSHOT) ||
			waits_for(proc, WAIT_EVENT_RECOVERY_CONFLICT_TABLESPACE))
		{
			(void) kill(pid, SIGUSR1);
			return true;
		}
	}
	return GetStartupBufferPinWaitBufId() >= 0;
}

static bool
is_logging_in(const PGPROC *proc)
{
	return !OidIsValid(proc->databaseId);
}

/*
 * A session that is blocked writing to its client, or waiting for it to
 * authenticate, only responds to SIGTERM (postgres.md 83).
 */
static void
terminate_if_stuck(const PGPROC *proc)
{
	pid_t		pid = proc->pid;
	bool		login = is_logging_in(proc) && TransactionIdIsValid(proc->xmin) && waits_for(proc, WAIT_EVENT_CLIENT_READ);

	if (pid != 0 && (login || waits_for(proc, WAIT_EVENT_CLIENT_WRITE)) && kill(pid, SIGTERM) == 0)
		ereport(LOG, (errmsg("[failover] terminating process %d because it blocks recovery while waiting for its client to %s",
							 (int) pid, login ? "authenticate" : "read")));
}

/* Has the startup process been waiting at the same position for a while? */
static bool
is_blocked(bool waits, bool reset)
{
	static XLogRecPtr place = InvalidXLogRecPtr;
	static int64 since_us = 0;
	XLogRecPtr	at = waits ? GetXLogReplayRecPtr(NULL) : InvalidXLogRecPtr;

	if (reset || at != place)
		since_us = qdb_now_us();
	place = at;
	return waits && qdb_now_us() - since_us >= GRACE_US;
}

/*
 * qdb_end_blocking_queries
 *		Cancel queries that block replay on this standby.
 *
 * A recovery pause is lifted.  Once replay waits for a session, all
 * transactions are canceled with a recovery conflict, because the startup
 * process does not publish which one it waits for.  No query is canceled if
 * replay is merely lagging.
 */
void
qdb_end_blocking_queries(void)
{
	static int64 begun_us = 0;
	static int64 called_us = 0;
	static int64 acted_us = 0;
	VirtualTransactionId *waiters;
	int64		now = qdb_now_us();
	bool		spare_requester;
	bool		conflict;
	bool		behind;
	bool		barrier;
	bool		blocked;
	char		why[QDB_REASON_SIZE];
	XLogRecPtr	end;

	if (!RecoveryInProgress())
		return;
	if (now - called_us > PROMOTION_US)
		begun_us = now;
	called_us = now;
	conflict = probe_conflict();
	spare_requester = now - begun_us < PROMOTION_US;
	if (GetRecoveryPauseState() != RECOVERY_NOT_PAUSED && !qdb_holds_replay())
	{
		/*
		 * Lifting a pause caused by an insufficient parameter setting would
		 * shut the server down.  No query blocks replay during such a pause.
		 */
		if (!qdb_limits_demanded(why))
			return;
		SetRecoveryPause(false);
	}
	SpinLockAcquire(&qdb_shared->mutex);
	end = qdb_shared->wal_end;
	SpinLockRelease(&qdb_shared->mutex);

	/*
	 * Include WAL received before this epoch, even if the node is not
	 * following a primary yet.
	 */
	end = Max(end, GetWalRcvFlushRecPtr(NULL, NULL));
	behind = GetXLogReplayRecPtr(NULL) < end;
	barrier = startup_waits_for_barrier();
	blocked = is_blocked(behind || barrier, begun_us == now);
	if (!(conflict || blocked) || now - acted_us < GRACE_US)
		return;
	acted_us = now;
	for (uint32 i = 0; barrier && blocked && i < ProcGlobal->allProcCount; i++)
		terminate_if_stuck(&ProcGlobal->allProcs[i]);
	if (!HotStandbyActive() || !behind)
		return;
	/* The result is kept in static memory by the process array. */
	waiters = GetConflictingVirtualXIDs(InvalidTransactionId, InvalidOid);
	for (; VirtualTransactionIdIsValid(*waiters); waiters++)
	{
		const PGPROC *proc = qdb_proc_of(*waiters);

		/*
		 * Spare the session that requested the promotion, unless it blocks
		 * replay for too long.
		 */
		if (proc != NULL && spare_requester && qdb_awaits_promotion(proc->pid))
			continue;

		/*
		 * A session that is logging in has no query, and may be waiting for
		 * this election.
		 */
		if (conflict && (proc == NULL || !is_logging_in(proc)))
			qdb_cancel_conflicting_query(*waiters);
		if (proc != NULL && blocked)
			terminate_if_stuck(proc);
	}
}
