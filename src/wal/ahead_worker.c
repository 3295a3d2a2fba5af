/*-------------------------------------------------------------------------
 *
 * ahead_worker.c
 *		The worker that streams in place of the walreceiver.
 *
 * It starts at the end of local WAL and follows the primary across timelines.  The transport checks the promise (I2)
 * and the records (I29), as it does for the walreceiver.  Any error ends the process, and the next one scans again.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/timeline.h"
#include "access/xlog.h"
#include "access/xlog_internal.h"
#include "access/xlogarchive.h"
#include "access/xlogrecovery.h"
#include "libpq/pqformat.h"
#include "miscadmin.h"
#include "postmaster/interrupt.h"
#include "storage/ipc.h"
#include "storage/procarray.h"
#include "utils/guc.h"
#include "utils/resowner.h"
#include "utils/timestamp.h"

#include "server/receiver.h"
#include "server/wait_event.h"
#include "wal/ahead.h"
#include "wal/receiver.h"

/* Replay wakes only a walreceiver to report its position. */
#define POLL_MS		20
#define FEEDBACK_US	(1000 * 1000)

static WalReceiverConn *conn = NULL;
static QdbWalMark end;			/* of the last flushed record */
static XLogRecPtr flushed;
static StringInfoData batch;	/* checked WAL from "flushed" on */

/* Nothing unflushed has been written. */
static void
leave(int code, Datum arg)
{
	if (conn != NULL)
		walrcv_disconnect(conn);
	SpinLockAcquire(&qdb_shared->mutex);
	qdb_shared->ahead.pid = 0;
	qdb_shared->ahead.flushed = qdb_mark(0, InvalidXLogRecPtr);
	SpinLockRelease(&qdb_shared->mutex);
	qdb_wake_coordinator();
}

/* Returns false if there is nothing to do.  From here on, qdb_park_receiver() waits for this process. */
static bool
enter(void)
{
	bool		entered;

	SpinLockAcquire(&qdb_shared->mutex);
	entered = qdb_shared->ahead.pid == 0 && qdb_shared->receiver.epoch == 0 && qdb_shared->target.epoch != 0;
	if (entered)
		qdb_shared->ahead.pid = MyProcPid;
	SpinLockRelease(&qdb_shared->mutex);
	if (!entered)
		return false;
	before_shmem_exit(leave, (Datum) 0);
	return !WalRcvRunning() && RecoveryInProgress() && !PromoteIsTriggered();
}

/*
 * Shows the position where PostgreSQL and the coordinator look for it.  Without receiveStart, the next request for a
 * walreceiver resets it, so replay never relies on it (postgres.md 107).
 */
static void
publish_position(void)
{
	SpinLockAcquire(&qdb_shared->mutex);
	qdb_shared->ahead.end = end;
	SpinLockRelease(&qdb_shared->mutex);
	SpinLockAcquire(&WalRcv->mutex);
	if (WalRcv->walRcvState == WALRCV_STOPPED)
	{
		WalRcv->receiveStart = InvalidXLogRecPtr;
		WalRcv->receivedTLI = end.timeline;
		WalRcv->flushedUpto = WalRcv->latestChunkStart = end.lsn;
	}
	SpinLockRelease(&WalRcv->mutex);
}

static void
fetch_histories(TimeLineID newest)
{
	for (TimeLineID timeline = Max(end.timeline, 2); timeline <= newest; timeline++)
	{
		char		name[MAXFNAMELEN];
		char	   *sent_name;
		char	   *content;
		int			length;

		if (existsTimeLineHistory(timeline))
			continue;
		TLHistoryFileName(name, timeline);
		walrcv_readtimelinehistoryfile(conn, timeline, &sent_name, &content, &length);
		if (strcmp(sent_name, name) != 0)
			ereport(ERROR, (errcode(ERRCODE_PROTOCOL_VIOLATION),
							errmsg("[replication] received another file instead of \"%s\"", name)));
		writeTimeLineHistoryFile(timeline, content, length);
		if (XLogArchiveMode == ARCHIVE_MODE_ALWAYS)
			XLogArchiveNotify(name);
		else
			XLogArchiveForceDone(name);
		pfree(sent_name);
		pfree(content);
	}
}

/* The transport leaves out a reply without news. */
static void
acknowledge(bool wants_answer)
{
	StringInfoData reply;

	initStringInfo(&reply);
	pq_sendbyte(&reply, 'r');
	pq_sendint64(&reply, flushed);
	pq_sendint64(&reply, flushed);
	pq_sendint64(&reply, GetXLogReplayRecPtr(NULL));
	pq_sendint64(&reply, GetCurrentTimestamp());
	pq_sendbyte(&reply, wants_answer);
	walrcv_send(conn, reply.data, reply.len);
	pfree(reply.data);
}

static void
send_horizon(StringInfo message, TransactionId xid)
{
	FullTransactionId next = ReadNextFullTransactionId();

	pq_sendint32(message, xid);
	pq_sendint32(message, EpochFromFullTransactionId(next) - (xid > XidFromFullTransactionId(next) ? 1 : 0));
}

/* Without hot_standby_feedback, VACUUM would cancel queries, and delay replay further. */
static void
send_feedback(void)
{
	static int64 next_us = 0;
	TransactionId xmin = InvalidTransactionId;
	TransactionId catalog_xmin = InvalidTransactionId;
	StringInfoData message;

	if (qdb_now_us() < next_us || !HotStandbyActive())
		return;
	next_us = qdb_now_us() + FEEDBACK_US;
	if (hot_standby_feedback)
		GetReplicationHorizons(&xmin, &catalog_xmin);
	initStringInfo(&message);
	pq_sendbyte(&message, 'h');
	pq_sendint64(&message, GetCurrentTimestamp());
	send_horizon(&message, xmin);
	send_horizon(&message, catalog_xmin);
	walrcv_send(conn, message.data, message.len);
	pfree(message.data);
}

/* Takes messages until the transport pauses.  Returns -1 at the end of the timeline, and else how many there were. */
static int
receive_batch(pgsocket *wait_fd)
{
	int			count = 0;
	char	   *message;
	int			length;

	while ((length = walrcv_receive(conn, &message, wait_fd)) > 0)
	{
		count++;
		if (message[0] == 'w' && length >= QDB_WAL_HEADER_BYTES)
			appendBinaryStringInfo(&batch, message + QDB_WAL_HEADER_BYTES, length - QDB_WAL_HEADER_BYTES);
		else if (message[0] != 'k')
			ereport(ERROR, (errcode(ERRCODE_PROTOCOL_VIOLATION),
							errmsg("[replication] invalid replication message of type %d", message[0])));

		/* The next call reports the damage.  The records before it are stored first. */
		if (qdb_incoming()->error != NULL)
			break;
	}
	return length < 0 ? -1 : count;
}

static void
store_batch(TimeLineID timeline)
{
	qdb_store_ahead(timeline, flushed, batch.data, batch.len);
	flushed += batch.len;
	resetStringInfo(&batch);
	if (qdb_incoming()->end > end.lsn && qdb_incoming()->end <= flushed)
		end = qdb_mark(timeline, qdb_incoming()->end);
	SpinLockAcquire(&qdb_shared->mutex);
	qdb_shared->ahead.flushed = qdb_mark(timeline, flushed);
	SpinLockRelease(&qdb_shared->mutex);
	publish_position();
}

/* Returns the next timeline. */
static TimeLineID
stream_timeline(TimeLineID timeline)
{
	int64		heard_us = qdb_now_us();
	int			count = 0;

	flushed = qdb_start_stream(timeline, end.lsn - end.lsn % wal_segment_size, end);
	while (count >= 0)
	{
		int64		timeout_us = wal_receiver_timeout > 0 ? wal_receiver_timeout * INT64CONST(1000) : PG_INT64_MAX;
		pgsocket	wait_fd = PGINVALID_SOCKET;

		count = receive_batch(&wait_fd);
		if (count != 0)
			heard_us = qdb_now_us();
		if (qdb_now_us() - heard_us > timeout_us)
			ereport(ERROR, (errcode(ERRCODE_CONNECTION_FAILURE),
							errmsg("[replication] timed out waiting for WAL from the primary")));
		store_batch(timeline);
		acknowledge(qdb_now_us() - heard_us > timeout_us / 2);
		if (count >= 0)
			send_feedback();
		if (count == 0)
			(void) WaitLatchOrSocket(MyLatch, WL_LATCH_SET | WL_SOCKET_READABLE | WL_TIMEOUT | WL_EXIT_ON_PM_DEATH,
									 wait_fd, POLL_MS, qdb_wait_event(QDB_WAIT_RECEIVE));
		ResetLatch(MyLatch);
		qdb_check_receiver_interrupts();
		if (ConfigReloadPending)
		{
			ConfigReloadPending = false;
			ProcessConfigFile(PGC_SIGHUP);
		}
	}
	if (flushed != end.lsn)
		ereport(ERROR, (errcode(ERRCODE_PROTOCOL_VIOLATION),
						errmsg("[replication] timeline %u ended within a record, at %X/%X",
							   timeline, LSN_FORMAT_ARGS(flushed))));
	qdb_close_ahead_segment();
	walrcv_endstreaming(conn, &timeline);
	return timeline;
}

void
qdb_ahead_main(Datum arg)
{
	TimeLineID	timeline;
	TimeLineID	newest;

	pqsignal(SIGHUP, SignalHandlerForConfigReload);
	pqsignal(SIGTERM, SignalHandlerForShutdownRequest);
	BackgroundWorkerUnblockSignals();
	CreateAuxProcessResourceOwner();
	if (!enter())
		proc_exit(0);
	initStringInfo(&batch);

	/* The scan overlaps with the promotion of the primary. */
	end = qdb_effects.readable_end(qdb_copy_state());
	conn = qdb_connect_ahead(&newest);
	ereport(LOG, (errmsg("[replication] receiving WAL ahead of replay, which has reached %X/%X",
						 LSN_FORMAT_ARGS(GetXLogReplayRecPtr(NULL)))));
	fetch_histories(newest);
	timeline = end.timeline;
	for (;;)
		timeline = stream_timeline(timeline);
}
