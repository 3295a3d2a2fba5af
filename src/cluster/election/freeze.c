/*-------------------------------------------------------------------------
 *
 * freeze.c
 *		Stop a primary's WAL at one position, for good.
 *
 * A primary that gives its seat up must end where its successor begins, or it
 * comes back with WAL that nobody else has.  PostgreSQL has no way to refuse WAL,
 * but nothing becomes durable, and no data page that depends on it either, while
 * somebody holds WALWriteLock.  So we flush all that was inserted, take the lock, and
 * look again: if nothing was inserted meanwhile, the files end exactly there, and
 * whatever is inserted from now on dies in shared memory.
 *
 * A transaction that has created files is ended before that.  Only its abort record
 * makes the other members remove them, and they can be as large as any table.
 *
 * The lock is held until the crash cycle of the demotion, or until the seat is kept
 * after all.  An error in between ends this process, which releases it.
 *
 * Process: coordinator.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include <signal.h>

#include "access/transam.h"
#include "access/xlog.h"
#include "access/xlog_internal.h"
#include "miscadmin.h"
#include "storage/lock.h"
#include "storage/lwlock.h"
#include "storage/proc.h"
#include "storage/procarray.h"
#include "storage/standby.h"

#include "cluster/election/election.h"

#define SLOTS_US			(1000 * 1000)
#define ROLLBACK_US			(250 * 1000)

static int64 begun_us = 0;		/* first attempt of this freeze */
static bool frozen = false;
static bool awaits_rollbacks = true;

/*
 * Only a backend knows whether it has created a relation's file, but it then holds an exclusive lock until its
 * transaction ends.  Returns one of the processes that have yet to insert their last record, or 0.  The session
 * that has asked for the switchover stays for its answer.
 */
static pid_t
end_exclusive_transactions(void)
{
	int			nlocks;
	xl_standby_lock *locks = GetRunningTransactionLocks(&nlocks);
	pid_t		left = 0;

	for (uint32 i = 0; i < ProcGlobal->allProcCount; i++)
	{
		const volatile PGPROC *proc = &ProcGlobal->allProcs[i];
		pid_t		pid = proc->pid;
		TransactionId xid = proc->xid;
		bool		holds = false;

		if (pid == 0 || pid == MyProcPid || !TransactionIdIsValid(xid))
			continue;
		for (int k = 0; k < nlocks && !holds; k++)
			holds = locks[k].xid == xid;
		if (holds && !qdb_awaits_promotion(pid) && kill(pid, SIGTERM) == 0)
			left = pid;
	}
	pfree(locks);
	return left;
}

/* One that is late keeps its files here too (session/rollback.c), as after a crash. */
static bool
rollbacks_are_over(void)
{
	pid_t		left = awaits_rollbacks ? end_exclusive_transactions() : 0;

	if (left == 0)
		return true;
	if (qdb_now_us() - begun_us < ROLLBACK_US)
		return false;
	ereport(LOG, (errmsg("[failover] stepping down although the transaction of process %d has not ended", (int) left),
				  errdetail("If it has created or rewritten relations, their files may remain on all data nodes.")));
	awaits_rollbacks = false;
	return true;
}

bool
qdb_freeze_wal(XLogRecPtr *end)
{
	XLogRecPtr	inserted;

	if (frozen)
	{
		*end = GetFlushRecPtr(NULL);
		return true;
	}

	if (begun_us == 0)
		begun_us = qdb_now_us();
	if (!rollbacks_are_over())
		return false;

	/* The successor has the users' slots as the last WAL has them. */
	if (!qdb_effects.slots_logged(begun_us) && qdb_now_us() - begun_us < SLOTS_US)
		return false;
	inserted = qdb_insert_end();
	if (GetFlushRecPtr(NULL) < inserted)
		XLogFlush(inserted);
	if (!LWLockConditionalAcquire(WALWriteLock, LW_EXCLUSIVE))
		return false;
	*end = GetFlushRecPtr(NULL);
	frozen = qdb_insert_end() == *end && GetXLogWriteRecPtr() == *end;
	if (!frozen)
		LWLockRelease(WALWriteLock);
	return frozen;
}

void
qdb_thaw_wal(void)
{
	if (frozen)
		LWLockRelease(WALWriteLock);
	frozen = false;
	begun_us = 0;
	awaits_rollbacks = true;
}

/* A freeze must be repeated afterwards, but does not wait for the slots again. */
void
qdb_switch_segment(void)
{
	if (frozen)
		LWLockRelease(WALWriteLock);
	frozen = false;
	(void) RequestXLogSwitch(false);
	qdb_wake_streamer();
}

/*
 * Ends who may insert WAL at length: transactions with an xid, and VACUUM.  One that
 * commits now holds the signal back until its commit has been answered.
 */
void
qdb_end_writers(void)
{
	const uint8 vacuums = PROC_IS_AUTOVACUUM | PROC_IN_VACUUM | PROC_IN_SAFE_IC;

	LWLockAcquire(ProcArrayLock, LW_SHARED);
	for (uint32 i = 0; i < ProcGlobal->allProcCount; i++)
	{
		const PGPROC *proc = &ProcGlobal->allProcs[i];

		/* Prepared transactions have no process. */
		if (proc->pid == 0 || proc->pid == MyProcPid || proc->databaseId == InvalidOid)
			continue;
		if (TransactionIdIsValid(proc->xid) || (proc->statusFlags & vacuums) != 0)
			(void) kill(proc->pid, SIGTERM);
	}
	LWLockRelease(ProcArrayLock);
}

/* Is any process connected to a database?  A background worker can commit, too. */
bool
qdb_writers_may_remain(void)
{
	for (uint32 i = 0; i < ProcGlobal->allProcCount; i++)
	{
		PGPROC	   *proc = &ProcGlobal->allProcs[i];

		/* A PGPROC retains the PID of a process that has exited. */
		if (proc->pid != 0 && proc->databaseId != InvalidOid && BackendPidGetProc(proc->pid) == proc)
			return true;
	}
	return false;
}
