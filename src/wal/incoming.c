/*-------------------------------------------------------------------------
 *
 * incoming.c
 *		Check received WAL before it is written and acknowledged.
 *
 * Replay would find a damaged record too, but only after the commits behind it have been acknowledged.
 *
 * A record that spans messages is written before its CRC is known.  If that turns out wrong, its last part is never
 * written, and the next stream replaces the others (failover/resume.c).
 *
 * Process: walreceiver, or the worker of ahead.h.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/xlog.h"

#include "base/datadir/floor.h"
#include "server/receiver.h"
#include "wal/receiver.h"
#include "wal/repair.h"

#define LOOK_BACK_BYTES		(2 * XLOG_BLCKSZ)
#define PAUSE_US			500000

static QdbWalCheck check;
static XLogRecPtr raised;		/* the floor needs no position up to this */

/*
 * Returns the start of the local record that ends at "end", or 0 if it is not near.  Within a page, only the link
 * to it distinguishes the next record from one that a lost write has left in the sender's recycled file.
 */
static XLogRecPtr
find_predecessor(TimeLineID timeline, XLogRecPtr end)
{
	char		bytes[LOOK_BACK_BYTES + XLOG_BLCKSZ];
	size_t		length = Min(end % wal_segment_size, end % XLOG_BLCKSZ + LOOK_BACK_BYTES);
	QdbWalCheck local;

	qdb_wal_check_seek(&local, qdb_wal_format(), end - length);
	local.timeline = timeline;
	local.timeline_begin = end;
	(void) qdb_wal_check(&local, bytes, qdb_read_segment(timeline, end - length, bytes, length));
	return local.end == end ? local.last : InvalidXLogRecPtr;
}

void
qdb_begin_incoming(TimeLineID timeline, XLogRecPtr start, QdbWalMark verified)
{
	if (start != verified.lsn && start % wal_segment_size == 0)
		qdb_wal_check_seek(&check, qdb_wal_format(), start);
	else
	{
		qdb_wal_check_begin(&check, qdb_wal_format(), start);
		check.last = find_predecessor(timeline, start);
	}
	check.timeline = timeline;
	check.timeline_begin = verified.lsn != InvalidXLogRecPtr ? verified.lsn : PG_UINT64_MAX;

	/* The first reply acknowledges the verified WAL. */
	raised = start == verified.lsn && timeline == verified.timeline ? start - 1 : Max(start, verified.lsn);
}

uint32
qdb_check_incoming(XLogRecPtr start, const uint8 *bytes, uint32 length)
{
	if (start != check.position)
		ereport(ERROR,
				(errcode(ERRCODE_PROTOCOL_VIOLATION),
				 errmsg("received WAL at %X/%X instead of %X/%X",
						LSN_FORMAT_ARGS(start), LSN_FORMAT_ARGS(check.position))));
	if (qdb_wal_check(&check, bytes, length) && qdb_wal_check_flushed(&check))
		return length;
	return check.end > start ? check.end - start : 0;
}

const QdbWalCheck *
qdb_incoming(void)
{
	return &check;
}

/* No other process writes it, so this one reads it without the lock. */
static void
set_blocked(uint64 epoch)
{
	QdbBlockedStream blocked = {epoch, check.end, qdb_now_us()};

	SpinLockAcquire(&qdb_shared->mutex);
	qdb_wal_repair->blocked = blocked;
	SpinLockRelease(&qdb_shared->mutex);
	qdb_wake_coordinator();
}

void
qdb_block_incoming(uint64 epoch)
{
	if (qdb_wal_repair->blocked.epoch != epoch || qdb_wal_repair->blocked.position != check.end)
		set_blocked(epoch);
}

void
qdb_pause_if_blocked(void)
{
	uint64		epoch = qdb_wal_repair->blocked.epoch;
	int64		until = qdb_now_us() + PAUSE_US;

	while (epoch != 0 && epoch == qdb_shared->target.epoch && qdb_now_us() < until)
	{
		qdb_link_wait(NULL, 20);
		qdb_check_receiver_interrupts();
	}
}

/* The walreceiver also flushes within a message, at the end of a segment.  Another flush follows then. */
void
qdb_incoming_flushed(XLogRecPtr flush)
{
	if (qdb_wal_repair->blocked.epoch != 0 && check.error == NULL && check.end > qdb_wal_repair->blocked.position)
		set_blocked(0);
	if (check.end <= raised || check.end > flush)
		return;
	raised = check.end;
	qdb_raise_floor(check.timeline, check.end);
}
