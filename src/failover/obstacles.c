/*-------------------------------------------------------------------------
 *
 * obstacles.c
 *		End what holds up replay on this standby while an epoch opens (postgres.md 33).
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
#include "failover/hold.h"
#include "miscadmin.h"
#include "replication/walreceiver.h"
#include "server/process.h"
#include "server/replay.h"
#include "storage/proc.h"
#include "storage/procarray.h"
#include "storage/procsignal.h"
#include "storage/sinvaladt.h"
#include "utils/wait_event.h"

/* So long a cancel has to take effect, and short transactions to get through. */
#define PATIENCE_US		(200 * 1000)
#define PROMOTION_US	INT64CONST(3000000)

static bool
waits_for(const volatile PGPROC *proc, uint32 event)
{
	return proc->pid != 0 && proc->wait_event_info == event;
}

/* In recovery only startup waits so. */
static bool
startup_waits_for_all(void)
{
	for (uint32 i = 0; i < ProcGlobal->allProcCount; i++)
	{
		if (waits_for(&ProcGlobal->allProcs[i], WAIT_EVENT_PROC_SIGNAL_BARRIER))
			return true;
	}
	return false;
}

/*
 * Does startup wait for a session's pin, lock, snapshot or temporary files?  At the last two it
 * looks again after up to a second, or when a signal ends its sleep (postgres.md 84): it gets one.
 */
static bool
probe_conflict(void)
{
	/* In recovery no other auxiliary process takes heavy locks. */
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

/* A session whose client does not read, or does not log in, hears nothing but the order to end (postgres.md 83). */
static void
end_if_deaf(const PGPROC *proc)
{
	pid_t		pid = proc->pid;
	bool		login = is_logging_in(proc) && TransactionIdIsValid(proc->xmin) && waits_for(proc, WAIT_EVENT_CLIENT_READ);

	if (pid != 0 && (login || waits_for(proc, WAIT_EVENT_CLIENT_WRITE)) && kill(pid, SIGTERM) == 0)
		ereport(LOG, (errmsg("[failover] terminating process %d because it blocks recovery while waiting for its client to %s",
							 (int) pid, login ? "authenticate" : "read")));
}

/* Has startup been in the same wait, at the same place, for some time? */
static bool
is_held_up(bool waits, bool anew)
{
	static XLogRecPtr place = InvalidXLogRecPtr;
	static int64 since_us = 0;
	XLogRecPtr	at = waits ? GetXLogReplayRecPtr(NULL) : InvalidXLogRecPtr;

	if (anew || at != place)
		since_us = qdb_now_us();
	place = at;
	return waits && qdb_now_us() - since_us >= PATIENCE_US;
}

/*
 * qdb_end_blocking_queries
 *		End queries that hold up replay on this standby.
 *
 * A pause ends.  Once replay waits for a session, every transaction is cancelled as a recovery
 * conflict: startup does not say whom it waits for.  Replay that is only behind costs nobody a query.
 */
void
qdb_end_blocking_queries(void)
{
	static int64 begun_us = 0;
	static int64 called_us = 0;
	static int64 acted_us = 0;
	VirtualTransactionId *waiters;
	int64		now = qdb_now_us();
	bool		spare_asker;
	bool		conflict;
	bool		behind;
	bool		barrier;
	bool		held_up;
	char		why[QDB_REASON_SIZE];
	XLogRecPtr	end;

	if (!RecoveryInProgress())
		return;
	if (now - called_us > PROMOTION_US)
		begun_us = now;
	called_us = now;
	conflict = probe_conflict();
	spare_asker = now - begun_us < PROMOTION_US;
	if (GetRecoveryPauseState() != RECOVERY_NOT_PAUSED && !qdb_holds_replay())
	{
		/*
		 * The end of a pause for want of a setting would be the server's, and
		 * until then no query is in the way.
		 */
		if (!qdb_limits_demanded(why))
			return;
		SetRecoveryPause(false);
	}
	SpinLockAcquire(&qdb_shared->mutex);
	end = qdb_shared->wal_end;
	SpinLockRelease(&qdb_shared->mutex);

	/*
	 * What was received before this epoch counts too, also if nobody is
	 * followed yet.
	 */
	end = Max(end, GetWalRcvFlushRecPtr(NULL, NULL));
	behind = GetXLogReplayRecPtr(NULL) < end;
	barrier = startup_waits_for_all();
	held_up = is_held_up(behind || barrier, begun_us == now);
	if (!(conflict || held_up) || now - acted_us < PATIENCE_US)
		return;
	acted_us = now;
	for (uint32 i = 0; barrier && held_up && i < ProcGlobal->allProcCount; i++)
		end_if_deaf(&ProcGlobal->allProcs[i]);
	if (!HotStandbyActive() || !behind)
		return;
	/* The result is kept in static memory by the process array. */
	waiters = GetConflictingVirtualXIDs(InvalidTransactionId, InvalidOid);
	for (; VirtualTransactionIdIsValid(*waiters); waiters++)
	{
		const PGPROC *proc = qdb_proc_of(*waiters);

		/*
		 * Who asked for all this gets his answer, unless he is in the way for
		 * long.
		 */
		if (proc != NULL && spare_asker && qdb_awaits_promotion(proc->pid))
			continue;

		/* A login has no query, and may be waiting for this very epoch. */
		if (conflict && (proc == NULL || !is_logging_in(proc)))
			qdb_end_query_in_the_way(*waiters);
		if (proc != NULL && held_up)
			end_if_deaf(proc);
	}
}
