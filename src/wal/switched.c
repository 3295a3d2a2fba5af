/*-------------------------------------------------------------------------
 *
 * switched.c
 *		Clear the unused rest of a switched WAL segment.
 *
 * The primary fills a segment with zeros after a switch record.  A standby that has the record
 * goes on with the next segment, even if its stream ended before all zeros had arrived.  Its
 * file then ends with the contents of a recycled one.  It can also pass those contents on to a
 * cascading standby before the zeros arrive.  If such a standby becomes the primary and archives
 * the segment again, the archive would refuse it for being different.
 *
 * Process: archiver.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include <fcntl.h>
#include <unistd.h>

#include "access/xlog.h"
#include "access/xlog_internal.h"
#include "access/xlogreader.h"
#include "catalog/pg_control.h"
#include "storage/fd.h"

#include "server/replay.h"
#include "wal/wal.h"

typedef struct Segment
{
	int			fd;
	XLogRecPtr	begin;
	bool		unreadable;
} Segment;

static int
read_page(XLogReaderState *reader, XLogRecPtr page, int wanted, XLogRecPtr target, char *buffer)
{
	Segment    *segment = reader->private_data;

	if (page < segment->begin || page >= segment->begin + wal_segment_size)
		return -1;
	errno = EIO;				/* for a short read */
	segment->unreadable |= pg_pread(segment->fd, buffer, XLOG_BLCKSZ, page - segment->begin) != XLOG_BLCKSZ;
	return segment->unreadable ? -1 : XLOG_BLCKSZ;
}

/*
 * Returns the offset after the switch record, or the size of the segment if it has none.  A
 * record that begins in the previous segment cannot be verified here, and counts as none.
 */
static uint32
find_unused(Segment *segment)
{
	XLogReaderState *reader = XLogReaderAllocate(wal_segment_size, NULL, XL_ROUTINE(.page_read = read_page), segment);
	uint32		offset = wal_segment_size;
	XLogRecord *record;
	char	   *message;

	if (reader == NULL)
		ereport(ERROR, (errcode(ERRCODE_OUT_OF_MEMORY), errmsg("out of memory")));
	if (qdb_find_next_record(reader, segment->begin) != InvalidXLogRecPtr)
	{
		while ((record = XLogReadRecord(reader, &message)) != NULL)
		{
			if (record->xl_rmid != RM_XLOG_ID || (record->xl_info & ~XLR_INFO_MASK) != XLOG_SWITCH)
				continue;
			offset = reader->ReadRecPtr - segment->begin + record->xl_tot_len;
			if (reader->ReadRecPtr % XLOG_BLCKSZ + record->xl_tot_len > XLOG_BLCKSZ)
				offset += SizeOfXLogShortPHD;
			break;
		}
	}
	XLogReaderFree(reader);
	return offset;
}

/* Needs no fsync, because it is repeated whenever the file is archived. */
static bool
clear_from(int fd, uint32 offset)
{
	static const char zeros[XLOG_BLCKSZ];
	char		page[XLOG_BLCKSZ];

	while (offset < wal_segment_size)
	{
		uint32		length = XLOG_BLCKSZ - offset % XLOG_BLCKSZ;

		errno = EIO;			/* for a short read or write */
		if (pg_pread(fd, page, length, offset) != length ||
			(memcmp(page, zeros, length) != 0 && pg_pwrite(fd, zeros, length, offset) != length))
			return false;
		offset += length;
	}
	return true;
}

bool
qdb_clear_after_switch(const char *path, XLogRecPtr begin)
{
	Segment		segment = {OpenTransientFile(path, O_RDWR | PG_BINARY), begin};
	bool		cleared = segment.fd >= 0 && clear_from(segment.fd, find_unused(&segment)) && !segment.unreadable;

	if (!cleared)
		ereport(LOG, (errcode_for_file_access(), errmsg("[replication] could not clear the unused part of \"%s\": %m", path)));
	if (segment.fd >= 0)
		CloseTransientFile(segment.fd);
	return cleared;
}
