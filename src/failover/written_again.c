/*-------------------------------------------------------------------------
 *
 * written_again.c
 *		WAL that could not be synced is written again before anybody counts it.
 *
 * PostgreSQL ends all processes when a sync of WAL fails.  Linux has marked the pages as
 * clean by then: they are still read as if all were well, and the next sync succeeds without
 * writing them.  A report of this node's end of WAL would name bytes that the disk does not have.
 * So the same bytes are written once more at each start, which makes the pages dirty again.  What the
 * kernel has dropped reads as what the disk has, and the scan ends there.
 *
 * Each segment is synced before the next one is begun, so it is the last one.
 *
 * Process: postmaster, without children.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include <fcntl.h>
#include <unistd.h>

#include "access/xlog.h"
#include "access/xlog_internal.h"
#include "failover/wal_files.h"
#include "storage/fd.h"

/* The page with the header of its place, or not: what a recycled file still has. */
static bool
read_page(int fd, XLogSegNo segno, uint32 offset, char *page)
{
	XLogPageHeader header = (XLogPageHeader) page;

	return pg_pread(fd, page, XLOG_BLCKSZ, offset) == XLOG_BLCKSZ && header->xlp_magic == XLOG_PAGE_MAGIC &&
		header->xlp_pageaddr == segno * (uint64) wal_segment_size + offset;
}

static bool
find_last(const char *path, TimeLineID timeline, XLogSegNo segno, bool history, void *arg)
{
	XLogSegNo  *last = arg;
	PGAlignedXLogBlock page;
	int			fd;

	if (history || segno <= *last)
		return true;
	fd = open(path, O_RDONLY | PG_BINARY | O_CLOEXEC);
	if (fd < 0)
		return true;
	/* cppcheck-suppress uninitvar ; only its address is taken */
	if (read_page(fd, segno, 0, page.data))
		*last = segno;
	close(fd);
	return true;
}

static bool
write_again(const char *path, TimeLineID timeline, XLogSegNo segno, bool history, void *arg)
{
	PGAlignedXLogBlock page;
	bool		ok = true;
	int			fd;

	if (history || segno != *(XLogSegNo *) arg)
		return true;
	fd = open(path, O_RDWR | PG_BINARY | O_CLOEXEC);
	for (uint32 offset = 0; fd >= 0 && ok && offset < (uint32) wal_segment_size; offset += XLOG_BLCKSZ)
	{
		/* cppcheck-suppress uninitvar ; only its address is taken */
		if (!read_page(fd, segno, offset, page.data))
			break;
		errno = ENOSPC;
		ok = pg_pwrite(fd, page.data, XLOG_BLCKSZ, offset) == XLOG_BLCKSZ;
	}
	ok = ok && fd >= 0 && fsync(fd) == 0;
	if (!ok)
		ereport(LOG, (errcode_for_file_access(),
					  errmsg("[failover] could not rewrite WAL file \"%s\": %m", path),
					  errdetail("If an earlier fsync of this file failed, some of its contents may not be on disk.")));
	if (fd >= 0)
		close(fd);
	return ok;
}

bool
qdb_write_wal_again(void)
{
	XLogSegNo	last = 0;

	return qdb_visit_wal_files(find_last, &last) && qdb_visit_wal_files(write_again, &last);
}
