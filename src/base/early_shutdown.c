/*-------------------------------------------------------------------------
 *
 * early_shutdown.c
 *		Let a shutdown end a crash restart that has not begun recovery.
 *
 * A fast or smart shutdown at that time would never end (postgres.md 98).  A
 * member makes a crash restart in every switchover, and is often stopped right
 * afterward.  Such a request therefore becomes an immediate shutdown, which
 * loses nothing, because the server has not done anything since the crash.
 *
 * Process: postmaster, except for qdb_notice_recovery().
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include <signal.h>
#include <sys/mman.h>
#include <unistd.h>

#include "access/xlogrecovery.h"
#include "miscadmin.h"
#include "storage/pmsignal.h"

#include "base/worker.h"
#include "server/signals.h"

/* This has a mapping of its own, because a signal can arrive while the postmaster has no shared memory. */
static volatile sig_atomic_t *recovery_began = NULL;

static volatile sig_atomic_t restarting = false;
static volatile sig_atomic_t requested = false;
static siginfo_t request;

static struct sigaction next_fast;
static struct sigaction next_smart;
static struct sigaction next_immediate;

static void
on_shutdown_signal(int signo, siginfo_t *info, void *context)
{
	if (getpid() == PostmasterPid)
	{
		request = *info;
		requested = true;
		/* The postmaster may not have read the startup process's signal yet. */
		if (restarting && (!*recovery_began || CheckPostmasterSignal(PMSIGNAL_RECOVERY_STARTED)))
			qdb_pass_signal(&next_immediate, SIGQUIT, info, context);
	}
	qdb_pass_signal(signo == SIGINT ? &next_fast : &next_smart, signo, info, context);
}

static void
install_handlers(void)
{
	recovery_began = mmap(NULL, sizeof(sig_atomic_t), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
	if (recovery_began == MAP_FAILED)
		ereport(FATAL, (errmsg("[cluster] could not map anonymous shared memory: %m")));
	(void) sigaction(SIGQUIT, NULL, &next_immediate);
	qdb_wrap_signal(SIGINT, on_shutdown_signal, &next_fast);
	qdb_wrap_signal(SIGTERM, on_shutdown_signal, &next_smart);
}

void
qdb_prepare_early_shutdown(bool member)
{
	if (!IsPostmasterEnvironment)
		return;
	if (recovery_began == NULL)
	{
		install_handlers();
		return;
	}
	*recovery_began = false;
	restarting = member;
	/* Since PostgreSQL 16, a request can be waiting for the postmaster's main loop. */
	if (restarting && requested)
		qdb_pass_signal(&next_immediate, SIGQUIT, &request, NULL);
}

void
qdb_notice_recovery(void)
{
	if (restarting && !*recovery_began && GetXLogReplayRecPtr(NULL) != InvalidXLogRecPtr)
		*recovery_began = true;
}
