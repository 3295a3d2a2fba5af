/*-------------------------------------------------------------------------
 *
 * hung.c
 *		Replace this node's routers and workers when they hang.
 *
 * A router can be killed alone.  When a worker is killed, the postmaster restarts all processes.  That waits longer,
 * and happens only if commits go on without this node.
 *
 * Process: coordinator.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include <signal.h>

#include "access/xlog.h"
#include "utils/timestamp.h"

#include "base/datadir/file.h"
#include "base/router/shmem.h"
#include "cluster/election/election.h"
#include "cluster/hung.h"

#define MIN_HANG_S		20
#define WORKER_STALLS	6		/* times quantadb.stall_timeout */

typedef struct Silence
{
	pid_t		pid;
	int64		beat_us;
	int			seconds;
} Silence;

/* Calls are counted instead of time, because the whole machine may have been paused. */
static bool
has_hung(Silence *silence, pid_t pid, int64 beat_us, int64 limit_ms)
{
	silence->seconds = pid > 0 && pid == silence->pid && beat_us == silence->beat_us ? silence->seconds + 1 : 0;
	silence->pid = pid;
	silence->beat_us = beat_us;
	return silence->seconds >= MIN_HANG_S && silence->seconds * INT64CONST(1000) >= limit_ms;
}

/* The kernel keeps the connections of a hung router alive, so its clients' transactions would keep their locks. */
void
qdb_end_hung_router(int number)
{
	static Silence silences[1 + QDB_MAX_LINKS];
	Silence    *silence = &silences[number];
	pid_t		pid = number == QDB_MAIN_ROUTER ? qdb_router_pid() : qdb_link_router_pid(number - 1);

	if (!has_hung(silence, pid, qdb_router_beat(number), qdb_router_timeout_ms))
		return;
	(void) kill(pid, SIGKILL);
	ereport(LOG, (errmsg("[router] terminating router process (PID %d) because it has not responded for %d s",
						 (int) pid, silence->seconds),
				  errdetail("Its sessions end, and a new router is started.")));
	silence->seconds = 0;
}

/* A restart would wait for the same disk, or for the postmaster.  election/health.c deals with those. */
static bool
has_other_cause(pid_t pid)
{
	char		path[64];
	char		state;

	snprintf(path, sizeof(path), "/proc/%d/stat", (int) pid);
	return qdb_sickness()[0] != '\0' || (qdb_scan_file(path, false, "%*d %*s %c", &state) == 1 && state == 'D');
}

static void
watch_worker(Silence *silence, const char *name, pid_t pid, int64 beat_us, bool hands_over)
{
	char		why[QDB_REASON_SIZE];

	if (silence->seconds > 0 && has_other_cause(pid))
		silence->seconds = 0;
	if (!has_hung(silence, beat_us != 0 ? pid : 0, beat_us, (int64) WORKER_STALLS * qdb_stall_timeout_ms) ||
		!qdb_others_can_commit())
		return;
	snprintf(why, sizeof(why), "process \"%s\" (PID %d) has not responded for %d s", name, (int) pid, silence->seconds);
	if (RecoveryInProgress())
	{
		ereport(LOG, (errmsg("[cluster] restarting server processes: %s", why)));
		(void) kill(pid, SIGKILL);
		silence->seconds = 0;
	}
	else if (hands_over)
		qdb_step_down_for_damage(why);
}

/* A primary cannot hand over without its streamer.  It steps down when commits wait (election/service.c). */
void
qdb_hung_workers_tick(void)
{
	static Silence http;
	static Silence streamer;
	static int64 next_us = 0;
	QdbSharedWorkers workers;

	if (qdb_co.now_us < next_us || qdb_stall_timeout_ms == 0 || qdb_worker_shutdown_requested())
		return;
	next_us = qdb_co.now_us + USECS_PER_SEC;
	SpinLockAcquire(&qdb_shared->mutex);
	workers = qdb_shared->workers;
	SpinLockRelease(&qdb_shared->mutex);
	watch_worker(&http, "quantadb http", workers.http_pid, workers.http_beat_us, true);
	watch_worker(&streamer, "quantadb streamer", workers.streamer_pid, workers.streamer_beat_us, false);
}
