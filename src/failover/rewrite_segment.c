/*-------------------------------------------------------------------------
 *
 * rewrite_segment.c
 *		Rewrite WAL whose fsync may have failed, before reporting it as durable.
 *
 * PostgreSQL panics when an fsync of WAL fails.  By then Linux has marked the
 * pages clean: they can still be read from the cache, and the next fsync
 * succeeds without writing them.  This node could then report a WAL position
 * that includes bytes that are not on disk.  We therefore write the same bytes
 * again at each start, which dirties the pages.  Pages that the kernel has
 * evicted are read from disk, and the scan for the end of WAL stops there.
 *
 * Each segment is synced before the next one is started, so only the last
 * segment is affected.
 *
 * Process: postmaster, while it has no children.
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

/*
 * Returns false unless the page header matches its address.  A recycled
 * segment still contains old pages.
 */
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
