/*-------------------------------------------------------------------------
 *
 * problems.c
 *		Track problems that keep a running server from working as a member.
 *
 *-------------------------------------------------------------------------
 */
#include "base/base.h"

#include "utils/timestamp.h"

#include "base/problems.h"

/* Workers start after the server, and restart a second after a failure. */
#define STARTUP_GRACE_MS		10000

void
qdb_note_problem(QdbPart part, const char *why)
{
	SpinLockAcquire(&qdb_shared->mutex);
	strlcpy(qdb_shared->problems.why[part], why != NULL ? why : "", QDB_REASON_SIZE);
	SpinLockRelease(&qdb_shared->mutex);
}

/* If no worker slot is free, the server only logs that and keeps running. */
const char *
qdb_missing_worker(void)
{
	pid_t		coordinator;
	pid_t		streamer;
	pid_t		http;

	SpinLockAcquire(&qdb_shared->mutex);
	coordinator = qdb_shared->workers.coordinator_pid;
	streamer = qdb_shared->workers.streamer_pid;
	http = qdb_shared->workers.http_pid;
	SpinLockRelease(&qdb_shared->mutex);
	return coordinator == 0 ? "quantadb coordinator" :
		streamer == 0 ? "quantadb streamer" :
		http == 0 ? "quantadb http" : NULL;
}

bool
qdb_find_problem(char *why)
{
	const char *worker = qdb_missing_worker();

	why[0] = '\0';
	if (worker != NULL && TimestampDifferenceExceeds(PgStartTime, GetCurrentTimestamp(), STARTUP_GRACE_MS))
	{
		snprintf(why, QDB_REASON_SIZE, "background worker \"%s\" is not running; check max_worker_processes", worker);
		return true;
	}
	SpinLockAcquire(&qdb_shared->mutex);
	for (int part = 0; part < QDB_NPARTS && why[0] == '\0'; part++)
		memcpy(why, qdb_shared->problems.why[part], QDB_REASON_SIZE);
	SpinLockRelease(&qdb_shared->mutex);
	return why[0] != '\0';
}
