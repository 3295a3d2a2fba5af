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
#include "storage/lwlock.h"
#include "storage/proc.h"
#include "storage/procarray.h"

#include "cluster/election/election.h"

#define SLOTS_US			(1000 * 1000)

static int64 begun_us = 0;		/* first attempt of this freeze */
static bool frozen = false;

bool
qdb_freeze_wal(XLogRecPtr *end)
{
	XLogRecPtr	inserted;

	if (frozen)
	{
		*end = GetFlushRecPtr(NULL);
		return true;
	}

	/* The successor has the users' slots as the last WAL has them. */
	if (begun_us == 0)
		begun_us = qdb_now_us();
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
