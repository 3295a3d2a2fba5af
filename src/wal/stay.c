/*-------------------------------------------------------------------------
 *
 * stay.c
 *		Keep a voter's WAL receiver running for a moment during a shutdown.
 *
 * The postmaster sends SIGTERM to the walreceiver at once.  If the primary archives WAL, it
 * may need this voter to complete the last segment (leaving.c).  The walreceiver therefore
 * postpones that signal, tells the primary, and exits when the primary closes the stream.
 * A timer repeats the signal, so it exits even if the primary does not answer.
 *
 * Process: walreceiver.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include <signal.h>
#include <time.h>

#include "miscadmin.h"
#include "storage/ipc.h"
#include "storage/latch.h"

#include "server/receiver.h"
#include "server/signals.h"
#include "wal/receiver.h"

#define STAY_SECONDS	8		/* a witness's host waits 10 s for it */

static struct sigaction next_terminate;
static timer_t timer;
static volatile sig_atomic_t armed = false;
static volatile sig_atomic_t postponed = false;

static void
terminate(int signal_number, siginfo_t * info, void *context)
{
	static const struct itimerspec limit = {.it_value.tv_sec = STAY_SECONDS};
	int			saved_errno = errno;

	/* The postmaster signals the process, and then its process group. */
	if (armed && postponed && info->si_code == SI_USER && info->si_pid == PostmasterPid)
		return;
	if (armed && !postponed && qdb_stop_has_begun() && timer_settime(timer, 0, &limit, NULL) == 0)
	{
		postponed = true;
		SetLatch(MyLatch);
	}
	else
		qdb_pass_signal(&next_terminate, signal_number, info, context);
	errno = saved_errno;
}

static void
set_armed(bool value)
{
	armed = value;
	SpinLockAcquire(&qdb_shared->mutex);
	qdb_shared->archive.receiver_stays = value;
	SpinLockRelease(&qdb_shared->mutex);
}

void
qdb_arm_stay(void)
{
	static bool installed = false;
	struct sigevent event = {.sigev_notify = SIGEV_SIGNAL,.sigev_signo = SIGTERM};
	struct sigaction action = {.sa_sigaction = terminate,.sa_flags = SA_SIGINFO | SA_RESTART};

	if (!installed && timer_create(CLOCK_MONOTONIC, &event, &timer) != 0)
	{
		ereport(LOG, (errmsg("[replication] could not create timer: %m"),
					  errdetail("A shutdown of this node will not wait for the primary to complete its last WAL segment.")));
		return;
	}
	if (!installed)
	{
		sigaction(SIGTERM, NULL, &next_terminate);
		sigaction(SIGTERM, &action, NULL);
		installed = true;
	}
	set_armed(true);
}

void
qdb_end_stay(void)
{
	set_armed(false);
	if (!postponed || proc_exit_inprogress)
		return;
	(void) raise(SIGTERM);
	qdb_check_receiver_interrupts();
}

bool
qdb_must_announce_leaving(void)
{
	static bool announced = false;
	bool		votes;

	if (!postponed || announced)
		return false;
	announced = true;
	LWLockAcquire(qdb_shared->state_lock, LW_SHARED);
	votes = qdb_counts_as_voter(&qdb_shared->state, qdb_shared->identity.member);
	LWLockRelease(qdb_shared->state_lock);
	if (!votes)
		qdb_end_stay();
	return votes;
}
