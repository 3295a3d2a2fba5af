/*-------------------------------------------------------------------------
 *
 * own_wal.c
 *		Find records and ends in this node's WAL.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/xlog.h"
#include "access/xlog_internal.h"
#include "core/wal/check.h"
#include "failover/own_wal.h"
#include "miscadmin.h"

QdbWalPath *
qdb_wal_path(const char *folder, QdbHistory history)
{
	QdbWalPath *path = palloc(sizeof(QdbWalPath));

	*path = qdb_path_along(history);
	path->folder = folder;
	path->transient = true;
	return path;
}

QdbWalPath *
qdb_local_wal_path(TimeLineID tip)
{
	QdbHistory	history;

	return qdb_history_read(tip, &history) ? qdb_wal_path(XLOGDIR, history) : NULL;
}

bool
qdb_begins_epoch(XLogReaderState *reader, const QdbGrant *grant)
{
	xl_qdb_epoch record;

	return qdb_read_epoch_record(reader, &record) &&
		record.timeline == grant->timeline && record.epoch == grant->epoch;
}

TimeLineID
qdb_newest_timeline(TimeLineID from)
{
	TimeLineID	newest = from;
	QdbHistory	history;
	bool		exists = true;

	for (TimeLineID probe = from + 1; exists; probe++)
	{
		if (!qdb_history_read(probe, &history))
			ereport(ERROR, (errcode(ERRCODE_IO_ERROR), errmsg("could not read the history of timeline %u", probe)));
		exists = history.exists;
		if (qdb_history_find(&history, from) != NULL)
			newest = probe;
		qdb_history_free(&history);
	}
	return newest;
}

XLogRecPtr
qdb_last_record_end(QdbWalPath *path, XLogRecPtr start, XLogRecPtr limit)
{
	XLogReaderState *reader = qdb_wal_reader(path);
	XLogRecPtr	end = InvalidXLogRecPtr;
	char	   *message;

	XLogBeginRead(reader, start);
	while (XLogReadRecord(reader, &message) != NULL && reader->EndRecPtr <= limit)
	{
		end = reader->EndRecPtr;
		CHECK_FOR_INTERRUPTS();
	}
	qdb_wal_reader_free(reader);
	return end;
}

/* Does the record continue past the limit?  If it began before the last page, that page's header has confirmed it. */
static bool
really_continues(QdbWalPath *path, XLogRecPtr start, XLogRecPtr limit)
{
	PGAlignedXLogBlock page = {0};

	if (start >= limit || start < limit - XLOG_BLCKSZ)
		return true;
	return qdb_read_wal_page(path, limit - XLOG_BLCKSZ, page.data) == QDB_WAL_BYTES &&
		!qdb_record_hides_end(start, (uint8 *) page.data + start % XLOG_BLCKSZ, limit - start);
}

/*
 * A flush ends inside a record only at a page boundary (postgres.md 118).  At any other position, a record that
 * claims to continue has a damaged length.
 */
bool
qdb_wal_is_intact(QdbWalPath *path, XLogRecPtr start, XLogRecPtr flush, XLogRecPtr *end)
{
	XLogReaderState *reader = qdb_wal_reader(path);
	XLogRecPtr	page = flush - flush % XLOG_BLCKSZ;
	XLogRecPtr	reached = start;
	bool		intact;
	char	   *message;

	path->limit = flush <= qdb_record_start(page) ? page : InvalidXLogRecPtr;
	path->met_limit = false;
	*end = start;
	XLogBeginRead(reader, start);
	while (reached < flush && XLogReadRecord(reader, &message) != NULL)
	{
		reached = reader->EndRecPtr;
		if (reached <= flush)
			*end = reached;
		CHECK_FOR_INTERRUPTS();
	}
	intact = reached >= flush || (path->met_limit && really_continues(path, qdb_record_start(reached), page));
	qdb_wal_reader_free(reader);
	path->limit = InvalidXLogRecPtr;
	qdb_raise_read_error(path);
	return intact;
}

CheckPoint
qdb_logged_checkpoint(const ControlFileData *control)
{
	CheckPoint	checkpoint = control->checkPointCopy;
	QdbWalPath *path = qdb_local_wal_path(qdb_newest_timeline(checkpoint.ThisTimeLineID));
	XLogReaderState *reader;
	char	   *message;

	if (path == NULL)
		return checkpoint;
	reader = qdb_wal_reader(path);
	XLogBeginRead(reader, control->checkPoint);
	if (XLogReadRecord(reader, &message) != NULL && XLogRecGetRmid(reader) == RM_XLOG_ID &&
		XLogRecGetDataLen(reader) == sizeof(CheckPoint))
		memcpy(&checkpoint, XLogRecGetData(reader), sizeof(CheckPoint));
	qdb_wal_reader_free(reader);
	return checkpoint;
}
