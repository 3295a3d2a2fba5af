/*-------------------------------------------------------------------------
 *
 * segments.c
 *		Read and check this node's WAL files along a timeline history.
 *
 * No file stays open, because it could be recycled or replaced.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include <fcntl.h>
#include <unistd.h>

#include "access/xlog.h"
#include "access/xlog_internal.h"
#include "catalog/pg_control.h"
#include "storage/fd.h"

#include "base/base.h"
#include "wal/segments.h"

StaticAssertDecl(sizeof(QdbWalPageHeader) == SizeOfXLogLongPHD &&
				 offsetof(QdbWalPageHeader, system_identifier) == SizeOfXLogShortPHD &&
				 offsetof(QdbWalPageHeader, remaining) == offsetof(XLogPageHeaderData, xlp_rem_len) &&
				 QDB_WAL_CONTINUES == XLP_FIRST_IS_CONTRECORD && QDB_WAL_LONG_HEADER == XLP_LONG_HEADER,
				 "the header of a WAL page has changed");
StaticAssertDecl(sizeof(QdbWalRecordHeader) == SizeOfXLogRecord && QDB_WAL_ALIGN == MAXIMUM_ALIGNOF &&
				 offsetof(QdbWalRecordHeader, previous) == offsetof(XLogRecord, xl_prev) &&
				 offsetof(QdbWalRecordHeader, manager) == offsetof(XLogRecord, xl_rmid) &&
				 QDB_WAL_SWITCH == XLOG_SWITCH && RM_XLOG_ID == 0,
				 "the header of a WAL record has changed");

const QdbWalFormat *
qdb_wal_format(void)
{
	static QdbWalFormat format = {
		.page_size = XLOG_BLCKSZ,.magic = XLOG_PAGE_MAGIC,
		.all_flags = XLP_ALL_FLAGS,.overwrite_flag = XLP_FIRST_IS_OVERWRITE_CONTRECORD
	};

	format.system_identifier = GetSystemIdentifier();
	format.segment_size = wal_segment_size;
	return &format;
}

size_t
qdb_read_segment(TimeLineID timeline, XLogRecPtr start, void *buffer, size_t length)
{
	char		path[MAXPGPATH];
	size_t		done = 0;
	int			failure = 0;
	int			fd;

	XLogFilePath(path, timeline, start / wal_segment_size, wal_segment_size);
	fd = BasicOpenFile(path, O_RDONLY | PG_BINARY);
	if (fd < 0)
		return 0;
	while (done < length && failure == 0)
	{
		ssize_t		n = pg_pread(fd, (char *) buffer + done, length - done, start % wal_segment_size + done);

		if (n > 0)
			done += n;
		else if (n == 0 || errno != EINTR)
			failure = n == 0 ? ENODATA : errno;
	}
	close(fd);
	errno = failure;
	return done;
}
