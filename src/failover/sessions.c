/*-------------------------------------------------------------------------
 *
 * sessions.c
 *		Terminate client sessions cleanly before a deliberate crash restart.
 *
 * In a crash restart, every client is warned that a server process may have
 * corrupted shared memory (57P02), which alarms connection pools and users.  A
 * process that triggers a crash restart on purpose therefore first terminates
 * the sessions as "pg_ctl restart" does: with SIGTERM, which they report as
 * 57P01.
 *
 * A session that cannot exit is left to the crash restart.  That happens if
 * its commit waits for an unavailable quorum, or if it has to write WAL while
 * WAL is frozen.
 *
 * Process: coordinator, resync worker.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include <signal.h>

#include "failover/failover.h"
#include "replication/syncrep.h"
#include "server/process.h"
#include "storage/proc.h"
#include "storage/procarray.h"

#define ENDING_US			INT64CONST(200000)
#define POLL_US				2000

/* A PGPROC retains the PID of a process that has exited. */
static bool
is_alive(const PGPROC *proc)
{
	return proc->pid != 0 && BackendPidGetProc(proc->pid) == proc;
}

bool
qdb_sessions_left(void)
{
	for (uint32 i = 0; i < ProcGlobal->allProcCount; i++)
	{
		const PGPROC *proc = &ProcGlobal->allProcs[i];

		if ((qdb_is_session(proc) || proc->syncRepState == SYNC_REP_WAITING) && is_alive(proc))
			return true;
	}
	return false;
}

/* Returns the number of signaled sessions that are able to exit. */
static int
signal_sessions(bool spare_requesters)
{
	int			n = 0;

	for (uint32 i = 0; i < ProcGlobal->allProcCount; i++)
	{
		const PGPROC *proc = &ProcGlobal->allProcs[i];

		if (!qdb_is_session(proc) || !is_alive(proc) ||
			(spare_requesters && qdb_awaits_promotion(proc->pid)))
			continue;
		(void) kill(proc->pid, SIGTERM);
		if (proc->syncRepState != SYNC_REP_WAITING)
			n++;
	}
	return n;
}

/*
 * qdb_dismiss_sessions
 *		Ask all sessions to exit, except those waiting in quantadb_promote().
 *
 * Does not wait.  Clients can connect to the new primary while this node is
 * still running.
 */
void
qdb_dismiss_sessions(void)
{
	(void) signal_sessions(true);
}

/*
 * qdb_end_sessions
 *		Terminate all sessions and reject new ones.
 *
 * Waits at most ENDING_US for them to exit.  The caller triggers the crash
 * restart next.
 */
void
qdb_end_sessions(void)
{
	int64		deadline = qdb_now_us() + ENDING_US;

	SpinLockAcquire(&qdb_shared->mutex);
	qdb_shared->closing = true;
	SpinLockRelease(&qdb_shared->mutex);
	while (signal_sessions(false) > 0 && qdb_now_us() < deadline)
		pg_usleep(POLL_US);
}
