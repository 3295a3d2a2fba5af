/*-------------------------------------------------------------------------
 *
 * segments.c
 *		Read and check this node's WAL files along a timeline history.
 *
 * No file stays open, because it could be recycled or replaced.  No ancestor's file stands in for a missing one,
 * because the check is for the file that recovery and the archiver use.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include <unistd.h>

#include "access/xlog.h"
#include "access/xlog_internal.h"
#include "miscadmin.h"

#include "base/base.h"
#include "base/wal/wal_path.h"
#include "wal/messages.h"
#include "wal/segments.h"

size_t
qdb_read_segment(TimeLineID timeline, XLogRecPtr start, void *buffer, size_t length)
{
	QdbTimelinePart part;
	QdbWalPath	path = qdb_path_along(qdb_sole_timeline(timeline, &part));
	size_t		done;

	if (qdb_read_wal_bytes(&path, start, buffer, Min(length, qdb_segment_end(start) - start), &done) == QDB_WAL_BYTES)
		errno = ENODATA;
	qdb_close_wal_file(&path);
	return done;
}

const QdbTimelinePart *
qdb_file_timeline_at(const QdbHistory *history, XLogRecPtr position)
{
	return qdb_segment_holder(history, position, wal_segment_size, NULL);
}

void
qdb_segment_path(const QdbHistory *history, XLogRecPtr position, char path[MAXPGPATH])
{
	TimeLineID	timeline = qdb_file_timeline_at(history, position)->timeline;

	XLogFilePath(path, timeline, position / wal_segment_size, wal_segment_size);
}

static bool
is_absent(const QdbHistory *history, XLogRecPtr position)
{
	char		path[MAXPGPATH];

	qdb_segment_path(history, position, path);
	return access(path, F_OK) != 0 && errno == ENOENT;
}

static XLogRecPtr
redo_position(void)
{
	XLogRecPtr	redo;
	TimeLineID	timeline;

	GetOldestRestartPoint(&redo, &timeline);
	return redo;
}

XLogRecPtr
qdb_needed_wal(void)
{
	XLogRecPtr	redo = redo_position();
	XLogRecPtr	removed = (XLogGetLastRemovedSegno() + 1) * wal_segment_size;
	XLogRecPtr	kept;

	SpinLockAcquire(&qdb_shared->mutex);
	kept = qdb_shared->retention.kept_from;
	SpinLockRelease(&qdb_shared->mutex);
	return kept == InvalidXLogRecPtr ? redo : Min(redo, Max(kept, removed));
}

/* A slot's position can precede the oldest file, as after a crash.  So before the redo point, only a hole counts. */
static XLogRecPtr
first_required_segment(const QdbHistory *history)
{
	XLogRecPtr	first = qdb_segment_start(qdb_needed_wal());
	XLogRecPtr	redo = qdb_segment_start(redo_position());

	while (first < redo && is_absent(history, first) && is_absent(history, first - 1))
		first += wal_segment_size;
	return first;
}

bool
qdb_segment_was_removed(const QdbHistory *history, XLogRecPtr position)
{
	return is_absent(history, position) && position < first_required_segment(history);
}

XLogRecPtr
qdb_oldest_wal(const QdbHistory *history)
{
	XLogRecPtr	first = first_required_segment(history);

	while (first > wal_segment_size && !is_absent(history, first - 1))
		first -= wal_segment_size;
	return first;
}

/*
 * Does a record begin on this page, at or before "from"?  A short continuation could be that of a segment switch,
 * which no record follows.
 */
static bool
has_record_start(const QdbHistory *history, XLogRecPtr page, XLogRecPtr from)
{
	TimeLineID	timeline = qdb_file_timeline_at(history, page)->timeline;
	XLogPageHeaderData header;

	if (qdb_read_segment(timeline, page, &header, sizeof(header)) != sizeof(header) ||
		header.xlp_magic != XLOG_PAGE_MAGIC || header.xlp_pageaddr != page)
		return false;
	if ((header.xlp_info & XLP_FIRST_IS_CONTRECORD) == 0)
		return header.xlp_rem_len == 0;
	return header.xlp_rem_len >= SizeOfXLogRecord &&
		page + XLogPageHeaderSize(&header) + MAXALIGN64(header.xlp_rem_len) <= Min(from, page + XLOG_BLCKSZ - 1);
}

void
qdb_begin_local_check(QdbWalCheck *check, const QdbHistory *history, XLogRecPtr from, XLogRecPtr oldest)
{
	XLogRecPtr	page = from - from % XLOG_BLCKSZ;

	while (page > oldest && !has_record_start(history, page, from) &&
		   (page % wal_segment_size != 0 || !qdb_segment_was_removed(history, page - 1)))
		page -= XLOG_BLCKSZ;
	qdb_wal_check_seek(check, qdb_wal_format(), page);
}

uint32
qdb_next_piece(QdbWalCheck *check, const QdbHistory *history, XLogRecPtr limit)
{
	const QdbTimelinePart *entry = qdb_timeline_at(history, check->position);

	check->timeline = entry->timeline;
	limit = Min(limit, entry->end);
	return Min(limit - check->position, QDB_WAL_CHUNK_BYTES - check->position % QDB_WAL_CHUNK_BYTES);
}

bool
qdb_check_local_wal(QdbWalCheck *check, const QdbHistory *history, XLogRecPtr upto, XLogRecPtr limit)
{
	char	   *buffer = palloc(QDB_WAL_CHUNK_BYTES);

	while (check->error == NULL && check->end < upto && check->position < limit)
	{
		uint32		length = qdb_next_piece(check, history, limit);
		TimeLineID	timeline = qdb_file_timeline_at(history, check->position)->timeline;
		size_t		got = qdb_read_segment(timeline, check->position, buffer, length);
		int			failure = errno;

		if (qdb_wal_check(check, buffer, got) && got < length)
		{
			check->error = failure == ENODATA ? "the file is too short" : pstrdup(strerror(failure));
			check->position++;
		}
		if (MyBackendType == B_BG_WORKER)
			CHECK_FOR_INTERRUPTS();
	}
	pfree(buffer);
	if (check->error == NULL && check->position == limit && check->safe < limit)
		check->error = "a record is longer than the WAL that contains it";
	return check->error == NULL || check->end >= upto;
}
