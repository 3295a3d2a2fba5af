/*-------------------------------------------------------------------------
 *
 * record_scan.c
 *		Step through the valid records of a granted timeline, in constant memory.
 *
 * Process: coordinator; the worker of wal/ahead.h.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include <fcntl.h>
#include <unistd.h>

#include "access/xlog.h"
#include "access/xlog_internal.h"
#include "access/xlogreader.h"

#include "base/datadir/wal_format.h"
#include "base/epoch_record.h"
#include "core/wal/history.h"
#include "failover/own_wal.h"
#include "failover/record_scan.h"

/* Both formats of the epoch record are shorter. */
#define MAX_EPOCH_RECORD_BYTES	256

/* A timeline's files begin with the segment of its fork, so an older one is looked for in its ancestors. */
static bool
open_segment(QdbRecordScan *scan, XLogSegNo segno)
{
	TimeLineID	timeline = scan->check.timeline;

	if (scan->fd >= 0 && scan->open_segno == segno)
		return true;
	qdb_end_record_scan(scan);
	for (;;)
	{
		char		path[MAXPGPATH];
		const QdbGrant *grant;

		XLogFilePath(path, timeline, segno, wal_segment_size);
		scan->fd = open(path, O_RDONLY | PG_BINARY | O_CLOEXEC);
		if (scan->fd >= 0)
			break;
		if (errno != ENOENT)
			scan->read_error = errno;
		grant = qdb_grant_of_timeline(scan->state, timeline);
		if (!qdb_grant_has_parent(grant) || segno >= grant->fork / wal_segment_size)
			return false;
		timeline = grant->parent_timeline;
	}
	scan->open_timeline = timeline;
	scan->open_segno = segno;
	return true;
}

static bool
load_page(QdbRecordScan *scan, XLogRecPtr page)
{
	ssize_t		length;

	if (page != InvalidXLogRecPtr && page == scan->loaded)
		return true;
	scan->loaded = InvalidXLogRecPtr;
	if (!open_segment(scan, page / wal_segment_size))
		return false;
	length = pg_pread(scan->fd, scan->page.data, XLOG_BLCKSZ, page % wal_segment_size);
	if (length < 0)
		scan->read_error = errno;
	if (length == XLOG_BLCKSZ)
		scan->loaded = page;
	return length == XLOG_BLCKSZ;
}

static XLogRecPtr
page_of(XLogRecPtr position)
{
	return position - position % XLOG_BLCKSZ;
}

static bool
has_valid_header(QdbRecordScan *scan, XLogRecPtr page)
{
	return load_page(scan, page) && qdb_wal_header_is_valid(&scan->check, page, scan->page.data);
}

/* Like recovery, this looks at the headers of the segment and of the page in which it begins. */
static void
open_scan(QdbRecordScan *scan, const QdbState *state, TimeLineID timeline)
{
	XLogRecPtr	start = scan->check.position;

	scan->check.timeline = timeline;
	scan->check.timeline_begin = PG_UINT64_MAX;
	scan->read_error = 0;
	scan->state = state;
	scan->fd = -1;
	scan->loaded = InvalidXLogRecPtr;
	if (!has_valid_header(scan, qdb_segment_start(start)) || !has_valid_header(scan, page_of(start)))
		scan->check.error = "invalid page header";
}

void
qdb_begin_record_scan(QdbRecordScan *scan, const QdbState *state, TimeLineID timeline, XLogRecPtr start)
{
	qdb_wal_check_begin(&scan->check, qdb_wal_format(), start);
	open_scan(scan, state, timeline);
}

bool
qdb_seek_record(QdbRecordScan *scan, const QdbState *state, TimeLineID timeline, XLogRecPtr from)
{
	qdb_wal_check_seek(&scan->check, qdb_wal_format(), page_of(from));
	open_scan(scan, state, timeline);
	while (qdb_next_record(scan))
	{
		if (scan->check.last >= from)
			return true;
	}
	return false;
}

bool
qdb_next_record(QdbRecordScan *scan)
{
	QdbWalCheck *check = &scan->check;

	while (check->error == NULL && load_page(scan, page_of(check->position)))
	{
		uint32		offset = check->position % XLOG_BLCKSZ;

		if (qdb_wal_check_record(check, scan->page.data + offset, XLOG_BLCKSZ - offset))
		{
			/* The timelines of pages never decrease. */
			if (check->page.timeline == check->timeline)
				check->timeline_begin = check->end;
			return true;
		}
	}
	return false;
}

static int
read_page(XLogReaderState *reader, XLogRecPtr page, int wanted, XLogRecPtr target, char *buffer)
{
	QdbRecordScan *scan = reader->private_data;

	if (!load_page(scan, page))
		return -1;
	memcpy(buffer, scan->page.data, XLOG_BLCKSZ);
	reader->seg.ws_tli = scan->open_timeline;
	return XLOG_BLCKSZ;
}

bool
qdb_scan_begins_epoch(QdbRecordScan *scan, const QdbGrant *grant)
{
	const QdbWalRecordHeader *record = &scan->check.record;
	XLogReaderState *reader;
	char	   *message;
	bool		begins;

	if ((record->manager != QDB_RMGR_ID && record->manager != RM_LOGICALMSG_ID) ||
		record->length > MAX_EPOCH_RECORD_BYTES)
		return false;
	reader = XLogReaderAllocate(wal_segment_size, NULL, XL_ROUTINE(.page_read = read_page), scan);
	if (reader == NULL)
		ereport(ERROR, (errcode(ERRCODE_OUT_OF_MEMORY), errmsg("out of memory")));
	XLogBeginRead(reader, scan->check.last);
	begins = XLogReadRecord(reader, &message) != NULL && qdb_begins_epoch(reader, grant);
	XLogReaderFree(reader);
	return begins;
}

void
qdb_end_record_scan(QdbRecordScan *scan)
{
	if (scan->fd >= 0)
		close(scan->fd);
	scan->fd = -1;
}
