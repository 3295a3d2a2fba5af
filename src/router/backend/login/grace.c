/*-------------------------------------------------------------------------
 *
 * grace.c
 *		Give a routed session quantadb.switchover_grace during a fast shutdown.
 *
 * The postmaster sends SIGTERM to all backends at once.  A routed backend postpones that signal until
 * the coordinator has drained the routed sessions, as it does for a switchover.  A timer repeats the
 * signal, so the backend exits even if the coordinator does not run.
 *
 *-------------------------------------------------------------------------
 */
#include "router/backend/login/login.h"

#include <signal.h>
#include <time.h>

#include "base/router/shmem.h"
#include "server/signals.h"

#define REPEAT_NS	(10 * 1000 * 1000)
#define MARGIN_US	INT64CONST(500000)	/* the coordinator's deadline should
										 * come first */

static struct sigaction next_terminate;
static timer_t timer;

static bool
postpone(void)
{
	static const struct itimerspec soon = {.it_value.tv_nsec = REPEAT_NS};
	static int64 deadline_us = 0;

	if (qdb_shutdown_grace_ended() || qdb_shared->workers.coordinator_pid == 0)
		return false;
	if (deadline_us == 0 && qdb_stop_has_begun())
		deadline_us = qdb_now_us() + qdb_switchover_grace_ms * INT64CONST(1000) + MARGIN_US;
	return qdb_now_us() < deadline_us && timer_settime(timer, 0, &soon, NULL) == 0;
}

static void
terminate(int signal_number, siginfo_t * info, void *context)
{
	int			saved_errno = errno;
	bool		postponed = postpone();

	errno = saved_errno;
	if (!postponed)
		qdb_pass_signal(&next_terminate, signal_number, info, context);
}

void
qdb_install_shutdown_grace(void)
{
	struct sigevent event = {.sigev_notify = SIGEV_SIGNAL,.sigev_signo = SIGTERM};
	struct sigaction action = {.sa_sigaction = terminate,.sa_flags = SA_SIGINFO | SA_RESTART};

	if (timer_create(CLOCK_MONOTONIC, &event, &timer) != 0)
	{
		ereport(LOG, (errmsg("[router] could not create timer: %m"),
					  errdetail("A fast shutdown will not wait for this session's transaction.")));
		return;
	}
	sigaction(SIGTERM, NULL, &next_terminate);
	sigaction(SIGTERM, &action, NULL);
}
