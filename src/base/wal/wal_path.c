/*-------------------------------------------------------------------------
 *
 * wal_path.c
 *		Read WAL files along a timeline history.
 *
 *-------------------------------------------------------------------------
 */
#include "base/wal/wal_path.h"

#include <fcntl.h>

#include "access/xlog_internal.h"
#include "miscadmin.h"
#include "storage/fd.h"

#include "base/datadir/wal_format.h"

/* ---- bytes ---- */

QdbWalPath
qdb_path_along(QdbHistory history)
{
	return (QdbWalPath) {.history = history,.folder = XLOGDIR,.fd = -1,.system_identifier = GetSystemIdentifier()};
}

static QdbWalRead
open_in(QdbWalPath *path, const char *folder)
{
	const int	flags = O_RDONLY | PG_BINARY | O_CLOEXEC;
	char		name[MAXFNAMELEN];
	char		file[MAXPGPATH];

	XLogFileName(name, path->timeline, path->segment / wal_segment_size, wal_segment_size);
	snprintf(file, sizeof(file), "%s/%s", folder, name);
	path->fd = path->transient ? OpenTransientFile(file, flags) : BasicOpenFile(file, flags);
	if (path->fd >= 0)
		return QDB_WAL_BYTES;
	if (errno == ENOENT)
		return QDB_WAL_END;
	path->read_error = errno;
	return QDB_WAL_FAILED;
}

static QdbWalRead
open_timeline(QdbWalPath *path, const QdbTimelinePart *part)
{
	QdbWalRead	result;

	path->timeline = part->timeline;
	result = open_in(path, path->folder);
	return result == QDB_WAL_END && path->fallback != NULL ? open_in(path, path->fallback) : result;
}

QdbWalRead
qdb_open_wal_file(QdbWalPath *path, XLogRecPtr position)
{
	const QdbHistory *history = &path->history;
	const QdbTimelinePart *part = qdb_segment_holder(history, position, wal_segment_size, NULL);
	QdbWalRead	result = QDB_WAL_END;

	qdb_close_wal_file(path);
	path->segment = qdb_segment_start(position);
	errno = ENOENT;
	if (path->tip_only && part != qdb_history_tip(history))
		result = open_timeline(path, qdb_history_tip(history));
	while (result == QDB_WAL_END && part != NULL)
	{
		result = open_timeline(path, part);
		part = path->tip_only ? NULL : qdb_segment_holder(history, position, wal_segment_size, part);
	}
	return result;
}

void
qdb_close_wal_file(QdbWalPath *path)
{
	int			saved_errno = errno;

	if (path->fd >= 0)
		(void) (path->transient ? CloseTransientFile(path->fd) : close(path->fd));
	path->fd = -1;
	errno = saved_errno;
}

QdbWalRead
qdb_read_wal_page(QdbWalPath *path, XLogRecPtr page, char *buffer)
{
	size_t		done;
	QdbWalRead	result = qdb_read_wal_bytes(path, page, buffer, XLOG_BLCKSZ, &done);

	memset(buffer + done, 0, XLOG_BLCKSZ - done);
	return result;
}

/* ---- records ---- */

static int
read_page(XLogReaderState *reader, XLogRecPtr page, int wanted, XLogRecPtr target, char *buffer)
{
	QdbWalPath *path = reader->private_data;

	path->met_limit = path->limit != InvalidXLogRecPtr && page >= path->limit;
	if (path->met_limit || qdb_read_wal_page(path, page, buffer) != QDB_WAL_BYTES)
		return -1;
	reader->seg.ws_tli = path->timeline;
	return XLOG_BLCKSZ;
}

XLogReaderState *
qdb_wal_reader(QdbWalPath *path)
{
	XLogReaderState *reader = XLogReaderAllocate(wal_segment_size, NULL, XL_ROUTINE(.page_read = read_page), path);

	if (reader == NULL)
		ereport(ERROR, (errcode(ERRCODE_OUT_OF_MEMORY), errmsg("out of memory")));
	reader->system_identifier = path->system_identifier;
	return reader;
}

void
qdb_wal_reader_free(XLogReaderState *reader)
{
	qdb_close_wal_file(reader->private_data);
	XLogReaderFree(reader);
}

void
qdb_raise_read_error(const QdbWalPath *path)
{
	errno = path->read_error;
	if (errno != 0)
		ereport(ERROR, (errcode_for_file_access(), errmsg("could not read WAL in \"%s\": %m", path->folder)));
}

XLogRecPtr
qdb_record_start(XLogRecPtr position)
{
	if (position % XLOG_BLCKSZ != 0)
		return position;
	return position + (XLogSegmentOffset(position, wal_segment_size) == 0 ? SizeOfXLogLongPHD : SizeOfXLogShortPHD);
}

bool
qdb_reader_has_reached(const XLogReaderState *reader, XLogRecPtr upto)
{
	return qdb_record_start(reader->EndRecPtr) >= upto;
}

bool
qdb_read_record(XLogReaderState *reader, XLogRecPtr upto)
{
	char	   *message;

	CHECK_FOR_INTERRUPTS();
	return !qdb_reader_has_reached(reader, upto) && XLogReadRecord(reader, &message) != NULL;
}
