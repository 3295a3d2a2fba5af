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

static bool
load_page(QdbRecordScan *scan, XLogRecPtr page)
{
	bool		loaded = (page != InvalidXLogRecPtr && page == scan->loaded) ||
		qdb_read_wal_page(&scan->path, page, scan->page.data) == QDB_WAL_BYTES;

	scan->loaded = loaded ? page : InvalidXLogRecPtr;
	return loaded;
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

	/* The parent's file can have diverged records where the timeline begins, and they must not count for it. */
	scan->path = qdb_path_along(qdb_granted_history(state, timeline, scan->parts));
	scan->path.tip_only = true;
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
	reader = qdb_wal_reader(&scan->path);
	XLogBeginRead(reader, scan->check.last);

	/* This reader also compares the timelines of the segment's first page and the record's. */
	if (XLogReadRecord(reader, &message) == NULL)
		scan->check.error = "recovery could not read the record";
	begins = scan->check.error == NULL && qdb_begins_epoch(reader, grant);
	XLogReaderFree(reader);		/* the file stays open for the scan */
	return begins;
}

void
qdb_end_record_scan(QdbRecordScan *scan)
{
	qdb_close_wal_file(&scan->path);
}
