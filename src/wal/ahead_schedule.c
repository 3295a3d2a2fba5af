/*-------------------------------------------------------------------------
 *
 * ahead_schedule.c
 *		Decide whether the walreceiver or the worker receives WAL.
 *
 * Only one of them writes at a time.  Each publishes its process ID before it looks for the other's.  The worker
 * exits if it finds a walreceiver, and a walreceiver waits until the worker has exited.
 *
 * Process: coordinator; walreceiver.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include <signal.h>
#include <time.h>

#include "access/xlog.h"
#include "access/xlogrecovery.h"
#include "storage/ipc.h"

#include "core/election/steps.h"
#include "core/wal/ahead.h"
#include "server/receiver.h"
#include "server/wait_event.h"
#include "wal/ahead.h"
#include "wal/wal.h"

#define RETRY_US	(500 * 1000)

static QdbSharedTarget started_for;

static bool
has_tried_target(void)
{
	return started_for.epoch == qdb_shared->target.epoch && started_for.donor == qdb_shared->target.donor;
}

static void
start_worker(void)
{
	static QdbWorker worker = {
		"quantadb walreceiver", "qdb_ahead_main", BgWorkerStart_PostmasterStart,.pause_us = RETRY_US
	};

	if (has_tried_target() ? !qdb_worker_is_due(&worker) : qdb_worker_is_running(&worker))
		return;
	started_for = qdb_shared->target;
	(void) qdb_start_worker(&worker);
}

void
qdb_ahead_tick(const QdbState *state)
{
	static int64 gap_begin_us = 0;
	const QdbGrant *grant = qdb_current_grant(state);
	XLogRecPtr	replayed = GetXLogReplayRecPtr(NULL);
	QdbReceiverGap gap = {.no_primary = grant == NULL || !grant->opened};
	WalRcvState receiver_state;
	pid_t		waiting;
	pg_time_t	requested;

	SpinLockAcquire(&WalRcv->mutex);
	receiver_state = WalRcv->walRcvState;
	waiting = WalRcv->pid;
	requested = WalRcv->startTime;
	gap.backlog = Max(WalRcv->flushedUpto, qdb_shared->target.own_end) > replayed;
	SpinLockRelease(&WalRcv->mutex);

	/* At the end of a timeline, a walreceiver waits for replay. */
	if (!RecoveryInProgress() || (receiver_state != WALRCV_STOPPED && receiver_state != WALRCV_WAITING))
	{
		gap_begin_us = 0;
		return;
	}
	if (gap_begin_us == 0)
		gap_begin_us = qdb_now_us();
	gap.length_us = qdb_now_us() - gap_begin_us;
	gap.keeps_requesting = GetCurrentReplayRecPtr(NULL) == replayed && labs((long) (time(NULL) - requested)) <= 1;
	gap.has_tried = has_tried_target();
	if (qdb_shared->target.epoch == 0 || qdb_is_witness() || !qdb_counts_as_voter(state, qdb_shared->identity.member) ||
		qdb_worker_shutdown_requested() || !qdb_ahead_is_due(&gap))
		return;
	if (waiting != 0)
		(void) kill(waiting, SIGTERM);
	else if (qdb_shared->receiver.epoch == 0)
		start_worker();
}

/*
 * The startup process reads ahead, so the end of WAL that it has seen can be old.  It reads pg_wal again, and looks
 * for a new timeline, only when its walreceiver has exited.  If that did not help, the files are damaged.
 */
static bool
replay_reads_first(bool has_source)
{
	QdbSharedAhead *ahead = &qdb_shared->ahead;
	QdbWalMark	wanted = {.lsn = GetXLogReplayRecPtr(NULL)};
	bool		first;

	SpinLockAcquire(&WalRcv->mutex);
	wanted.timeline = WalRcv->receiveStartTLI;
	SpinLockRelease(&WalRcv->mutex);
	SpinLockAcquire(&qdb_shared->mutex);
	first = qdb_mark_precedes(ahead->read_again, wanted) && qdb_replay_reads_first(wanted, ahead->end, has_source);
	if (first)
		ahead->read_again = wanted;
	SpinLockRelease(&qdb_shared->mutex);
	return first;
}

void
qdb_take_over_stream(bool has_source)
{
	for (;;)
	{
		if (replay_reads_first(has_source))
			proc_exit(0);
		if (qdb_stop_ahead())
			break;
		qdb_nap(2, qdb_wait_event(QDB_WAIT_RECEIVE));
		qdb_check_receiver_interrupts();
	}

	/* I28: a stream from the replay position would replace what the worker has acknowledged. */
	if (replay_reads_first(false))
		proc_exit(0);
}
