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
 * Process: postmaster, while it has no children; coordinator, with the receiver
 * parked, after an fsync of its own has failed.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include <fcntl.h>
#include <unistd.h>

#include "access/xlog.h"
#include "access/xlog_internal.h"
#include "failover/wal_files.h"

typedef enum PageState
{
	PAGE_CURRENT,				/* its header matches its address */
	PAGE_UNUSED,				/* a recycled segment still contains old pages */
	PAGE_UNREADABLE				/* see errno */
} PageState;

/* Sets *length to the number of bytes that were read, which a bad sector can limit. */
static PageState
read_page(int fd, XLogSegNo segno, uint32 offset, char *page, ssize_t *length)
{
	XLogPageHeader header = (XLogPageHeader) page;

	*length = pg_pread(fd, page, XLOG_BLCKSZ, offset);
	if (*length < 0)
		return PAGE_UNREADABLE;
	return *length >= (ssize_t) SizeOfXLogShortPHD && header->xlp_magic == XLOG_PAGE_MAGIC &&
		header->xlp_pageaddr == segno * (uint64) wal_segment_size + offset ? PAGE_CURRENT : PAGE_UNUSED;
}

/* A failure can only make the result too low, and write_again() also examines all later segments. */
static bool
find_last(const char *path, TimeLineID timeline, XLogSegNo segno, bool history, void *arg)
{
	XLogSegNo  *last = arg;
	PGAlignedXLogBlock page;
	ssize_t		length;
	int			fd;

	if (history || segno <= *last)
		return true;
	fd = open(path, O_RDONLY | PG_BINARY | O_CLOEXEC);
	if (fd < 0)
		return true;
	/* cppcheck-suppress uninitvar ; only its address is taken */
	if (read_page(fd, segno, 0, page.data, &length) == PAGE_CURRENT)
		*last = segno;
	close(fd);
	return true;
}

static bool
write_again(const char *path, TimeLineID timeline, XLogSegNo segno, bool history, void *arg)
{
	PGAlignedXLogBlock page;
	bool		ok = true;
	bool		written = false;
	int			fd;

	if (history || segno < *(XLogSegNo *) arg)
		return true;
	fd = open(path, O_RDWR | PG_BINARY | O_CLOEXEC);
	for (uint32 offset = 0; fd >= 0 && ok && offset < (uint32) wal_segment_size; offset += XLOG_BLCKSZ)
	{
		ssize_t		length;

		/* cppcheck-suppress uninitvar ; only its address is taken */
		PageState	state = read_page(fd, segno, offset, page.data, &length);

		if (state == PAGE_UNUSED)
			break;
		if (state == PAGE_CURRENT)
		{
			errno = ENOSPC;
			ok = written = pg_pwrite(fd, page.data, length, offset) == length;
		}
		/* EIO comes from the disk, so this page is not in the cache.  Later pages can be. */
		else if ((ok = errno == EIO))
			ereport(LOG, (errcode_for_file_access(),
						  errmsg("[failover] could not read WAL file \"%s\" at offset %u: %m", path, offset)));
	}
	ok = ok && fd >= 0 && (!written || fsync(fd) == 0);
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
