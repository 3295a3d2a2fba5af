/*-------------------------------------------------------------------------
 *
 * serve_copy.c
 *		Send a range of WAL to a member that repairs its own.
 *
 * Every member answers, in any role and epoch.  The requester checks the records, and takes none past the end that
 * its WAL once had.  So a copy is neither new WAL under an old promise (I2) nor an acknowledgment.
 *
 * Process: streamer.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "base/datadir/floor.h"
#include "core/wal/history.h"
#include "wal/segments.h"
#include "wal/serve.h"

/* Files of a later timeline could be from a promotion by hand, which takes the same number as the next grant. */
static TimeLineID
last_granted_timeline(void)
{
	TimeLineID	timeline;
	XLogRecPtr	floor;

	if (qdb_seat.epoch != 0)
		return qdb_seat.timeline;
	return qdb_read_floor(&timeline, &floor) ? timeline : 0;
}

static size_t
read_copy(const QdbCopyRequest *request, char *buffer)
{
	TimeLineID	last = last_granted_timeline();
	TimeLineID	copy;
	XLogRecPtr	end;
	size_t		length = 0;

	if (request->timeline > last)
		return 0;

	/* A later timeline's first segment is the one that is kept.  Unlike history files, the grants have a checksum. */
	LWLockAcquire(qdb_shared->state_lock, LW_SHARED);
	copy = qdb_timeline_with_copy(&qdb_shared->state, last, request->timeline, request->start, wal_segment_size, &end);
	LWLockRelease(qdb_shared->state_lock);
	if (copy != request->timeline)
		length = qdb_read_segment(copy, request->start, buffer, Min(request->length, end - request->start));
	return length > 0 ? length : qdb_read_segment(request->timeline, request->start, buffer, request->length);
}

void
qdb_serve_copy(QdbStream *stream, const QdbFrame *frame)
{
	static char buffer[QDB_WAL_CHUNK_BYTES];
	QdbCopyRequest request;
	const char *why = "invalid request";

	if (stream->member == 0 && stream->serve == NULL &&
		qdb_copy_request_decode(frame->payload, frame->length, &request))
		why = qdb_judge_asker(stream, request.cluster_id, request.member, request.incarnation, false);
	if (why != NULL)
		qdb_stream_refuse(stream, true, "%s", why);
	else if (!qdb_channel_send(stream->channel, QDB_FRAME_COPY, buffer, read_copy(&request, buffer)))
		qdb_stream_refuse(stream, true, "too many requests in progress");
	stream->reply_us = qdb_now_us();
}
