/*-------------------------------------------------------------------------
 *
 * commit.c
 *		A commit that waits for its quorum waits until it has it.
 *
 * SyncRepWaitForLSN gives up when the query is cancelled or the backend is
 * terminated, and then the commit becomes visible and is reported as done
 * without being on a quorum.  So from just before the commit record until the
 * transaction is over, SIGINT and SIGTERM are blocked: the kernel remembers them.
 * A statement timeout reaches the backend as SIGINT too.  What ends a wait that can
 * never succeed is the crash cycle of a demotion.
 *
 * Handlers of our own in front of the server's do not work since PostgreSQL 17, whose
 * pqsignal() keeps the real ones in a table that nobody can read.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include <signal.h>
#include <unistd.h>

#include "libpq/pqsignal.h"
#include "miscadmin.h"
#include "postmaster/bgworker.h"
#include "storage/pmsignal.h"

#include "session/hooks.h"

static volatile sig_atomic_t holding = false;
static bool held_int = false;
static bool held_term = false;

static void
mask_signals(int how)
{
	static sigset_t signals;
	static bool filled = false;

	if (!filled)
	{
		sigemptyset(&signals);
		sigaddset(&signals, SIGINT);
		sigaddset(&signals, SIGTERM);
		filled = true;
	}
	sigprocmask(how, &signals, NULL);
}

/*
 * From here on, signals are remembered.  What arrived before is put aside, or
 * the wait would find it.  It raises no error here, because Citus may just have
 * committed on a worker.  The end of the transaction releases.
 */
void
qdb_hold_signals(void)
{
	if (holding)
		return;
	mask_signals(SIG_BLOCK);
	holding = true;
	if (QueryCancelPending)
	{
		QueryCancelPending = false;
		held_int = true;
	}
	if (ProcDiePending)
	{
		ProcDiePending = false;
		held_term = true;
	}
}

/* Safe to call at any time, also when nothing was held. */
void
qdb_release_signals(void)
{
	/*
	 * The postmaster's death also ends the wait.  PostgreSQL then discards
	 * the output of a backend, but a worker could still report the commit
	 * over a connection of its own, as pglogical does, and Citus would send
	 * COMMIT PREPARED for a decision that is not on a quorum (I19).
	 */
	if (ProcDiePending && (holding || MyBgworkerEntry != NULL) && !PostmasterIsAliveInternal())
		_exit(2);
	if (!holding)
		return;
	holding = false;
	if (held_int)
		kill(MyProcPid, SIGINT);
	if (held_term)
		kill(MyProcPid, SIGTERM);
	held_int = held_term = false;
	mask_signals(SIG_UNBLOCK);
}
