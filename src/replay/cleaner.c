/*-------------------------------------------------------------------------
 *
 * cleaner.c
 *		Write the buffers that replay is about to reuse.
 *
 * PostgreSQL's background writer stops at 500 pages per second, and has the kernel write them out at once.  Other
 * settings would also apply to a primary, so a worker runs the same algorithm with its own, while replay is behind.
 *
 * The worker must not write to a file that has been replaced (postgres.md 179).  It answers signal barriers, as the
 * background writer does, and has files open only during one short round.  A promotion does not wait for its
 * exit, but replay can wait for a buffer that it is writing.
 *
 * Process: quantadb cleaner, which the startup process starts.
 *
 *-------------------------------------------------------------------------
 */
#include "replay/replay.h"

#include "access/xlogrecovery.h"
#include "executor/instrument.h"
#include "miscadmin.h"
#include "pgstat.h"
#include "postmaster/bgwriter.h"
#include "postmaster/interrupt.h"
#include "replication/walreceiver.h"
#include "storage/ipc.h"
#include "utils/resowner.h"

#include "server/replay_files.h"

#define BEHIND_BYTES		(128 * 1024)
#define NAP_MS				1
#define IDLE_US				(2 * 1000 * 1000)
#define REPORT_US			(1000 * 1000)

/* This worker's own refusals are then too far apart to be listed as a problem (base/problems.c). */
#define YIELD_US			(20 * 1000 * 1000)

/* A barrier waits for at most this many writes. */
#define PAGES_PER_ROUND		64

/* The worker stays ahead by the buffers of this many rounds, because it does not always get a processor at once. */
#define ROUNDS_AHEAD		10

/* Only the startup process has this.  The start time also suits a standby that accepts no sessions yet. */
static QdbWorker worker = {"quantadb cleaner", "qdb_cleaner_main", BgWorkerStart_PostmasterStart,.pause_us = IDLE_US};

/* The coordinator knows of WAL that was there before the walreceiver started, but looks less often. */
bool
qdb_replay_is_behind(XLogRecPtr replayed)
{
	XLogRecPtr	end;

	SpinLockAcquire(&qdb_shared->mutex);
	end = qdb_shared->wal_end;
	SpinLockRelease(&qdb_shared->mutex);
	return end > replayed + BEHIND_BYTES || GetWalRcvFlushRecPtr(NULL, NULL) > replayed + BEHIND_BYTES;
}

/* Every other worker needs a slot more than this one does. */
static bool
slots_are_scarce(int64 now_us)
{
	const QdbRefusedWorker *refused = qdb_shared->problems.refused;
	bool		are_scarce = false;

	SpinLockAcquire(&qdb_shared->mutex);
	for (int i = 0; i < lengthof(qdb_shared->problems.refused); i++)
		are_scarce |= refused[i].last_us != 0 && now_us - refused[i].last_us < YIELD_US;
	SpinLockRelease(&qdb_shared->mutex);
	return are_scarce;
}

/* ---- startup process ---- */

/* Earlier, the worker might never advance the minimum recovery point (postgres.md 100). */
void
qdb_want_cleaner(void)
{
	if (reachedConsistency && IsUnderPostmaster && bgwriter_lru_maxpages > 0 && qdb_worker_is_due(&worker) &&
		!slots_are_scarce(qdb_now_us()))
		(void) qdb_start_worker(&worker);
}

/* ---- worker ---- */

/* After an error, the lock of a buffer has to go before its pin. */
static void
release_locks(int code, Datum arg)
{
	LWLockReleaseAll();
}

/* Returns the number of pages written. */
static int
clean_one_round(WritebackContext *writeback)
{
	int64		before = pgBufferUsage.shared_blks_written;

	(void) BgBufferSync(writeback);
	qdb_close_relation_files();
	CHECK_FOR_INTERRUPTS();
	return (int) (pgBufferUsage.shared_blks_written - before);
}

void
qdb_cleaner_main(Datum arg)
{
	/* Forced writeback would turn every eviction into a write to the disk, ahead of the flushes of WAL. */
	static int	flush_after = 0;
	static WritebackContext writeback;
	int64		worked_us = qdb_now_us();
	int64		reported_us = worked_us;

	pqsignal(SIGTERM, SignalHandlerForShutdownRequest);
	pqsignal(SIGHUP, SignalHandlerForConfigReload);
	pqsignal(SIGUSR1, procsignal_sigusr1_handler);
	qdb_answer_barriers();
	BackgroundWorkerUnblockSignals();
	CreateAuxProcessResourceOwner();
	before_shmem_exit(release_locks, 0);
	WritebackContextInit(&writeback, &flush_after);
	bgwriter_lru_maxpages = PAGES_PER_ROUND;
	bgwriter_lru_multiplier = ROUNDS_AHEAD;
	BgWriterDelay = NAP_MS;

	for (int64 now = worked_us; now - worked_us < IDLE_US && !qdb_worker_shutdown_requested(); now = qdb_now_us())
	{
		int			written = qdb_replay_is_behind(GetXLogReplayRecPtr(NULL)) ? clean_one_round(&writeback) : 0;

		/* After a reload, the startup process decides whether the worker is still wanted. */
		if (!RecoveryInProgress() || slots_are_scarce(now) || ConfigReloadPending)
			break;
		if (written > 0)
			worked_us = now;
		if (now - reported_us >= REPORT_US)
		{
			(void) pgstat_report_stat(true);
			reported_us = now;
		}
		if (written < PAGES_PER_ROUND)
			qdb_nap(NAP_MS, PG_WAIT_EXTENSION);
	}
	proc_exit(0);
}
