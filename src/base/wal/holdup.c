/*-------------------------------------------------------------------------
 *
 * holdup.c
 *		How a read on a standby and replay hold each other up.
 *
 *-------------------------------------------------------------------------
 */
#include "base/base.h"

#include "access/transam.h"
#include "miscadmin.h"
#include "storage/lock.h"
#include "storage/lwlock.h"
#include "storage/proc.h"
#include "storage/procarray.h"
#include "utils/wait_event.h"

#include "base/status.h"
#include "base/wal/holdup.h"
#include "core/router/standing.h"
#include "server/handlers.h"
#include "server/process.h"

bool		qdb_is_impatient = false;
int64		qdb_replay_wait_us = 0;

bool
qdb_replay_is_stale(void)
{
	int64		lag_bytes;
	int64		lag_us;

	(void) qdb_replica_lag_exceeded(&lag_bytes, &lag_us);
	return qdb_is_too_stale(lag_us, qdb_heartbeat_ms * INT64CONST(1000));
}

int64
qdb_replay_patience_us(int64 unless_impatient_us)
{
	if (!qdb_is_impatient)
		return unless_impatient_us;
	return qdb_replay_is_stale() ? 0 : QDB_PATIENCE_US;
}

/*
 * Does anybody wait for a lock on a relation that this process has?  Queries of a standby
 * take none that conflict with each other's: it is replay, or stands behind it.
 */
bool
qdb_holds_wanted_lock(void)
{
	bool		found = false;

	for (int i = 0; i < NUM_LOCK_PARTITIONS && !found; i++)
	{
		QdbSharedList *queue = &MyProc->myProcLocks[i];
		PROCLOCK   *held;

		LWLockAcquire(LockHashPartitionLockByIndex(i), LW_SHARED);
		for (held = qdb_shared_list_next(queue, (QdbSharedLink *) NULL, PROCLOCK, procLink);
			 held != NULL && !found;
			 held = qdb_shared_list_next(queue, &held->procLink, PROCLOCK, procLink))
		{
			LOCK	   *lock = held->tag.myLock;

			found = held->holdMask != 0 && qdb_lock_is_awaited(lock) &&
				lock->tag.locktag_type == LOCKTAG_RELATION;
		}
		LWLockRelease(LockHashPartitionLockByIndex(i));
	}
	return found;
}

/* Only the startup process has that to wait for. */
bool
qdb_replay_awaits_snapshots(void)
{
	for (int i = 0; i < NUM_AUXILIARY_PROCS; i++)
	{
		if (*(volatile uint32 *) &GetPGProcByNumber(MaxBackends + i)->wait_event_info ==
			WAIT_EVENT_RECOVERY_CONFLICT_SNAPSHOT)
			return true;
	}
	return false;
}

/*
 * Replay says for which transactions it waits to itself only, and goes on when they have
 * ended, not when they have given their snapshots back.  Those with the oldest snapshot
 * are among them.
 */
bool
qdb_had_oldest_snapshot(TransactionId xmin)
{
	VirtualTransactionId *older;

	if (!TransactionIdIsNormal(xmin))
		return false;
	TransactionIdRetreat(xmin);
	older = GetConflictingVirtualXIDs(xmin, InvalidOid);
	return !VirtualTransactionIdIsValid(*older);
}
