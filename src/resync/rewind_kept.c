/*-------------------------------------------------------------------------
 *
 * rewind_kept.c
 *		Verify the local pages that a rewind would keep.
 *
 * Fetching a page is always safe, so this needs no proof of damage: a page of
 * zeros, or one that the server wrote during the read, is fetched too.
 *
 * Most failovers end with a rewind, whose time must not grow with the database.  So this stops after
 * MAX_BYTES, and leaves the other pages to the scrub.
 *
 * Process: quantadb resync.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include <fcntl.h>
#include <unistd.h>

#include "miscadmin.h"
#include "storage/bufpage.h"
#include "storage/fd.h"

#include "resync/checksums.h"
#include "resync/rewind.h"

#define READ_PAGES		16
#define MAX_BYTES		(256 * 1024 * 1024)
#define KEEPALIVE_BYTES	(64 * 1024 * 1024)

/* An election waits only for a rewind that makes progress, and the source closes an idle connection. */
static void
count_bytes(QdbRewind *rewind, uint32 bytes)
{
	QdbSourcePosition position;

	CHECK_FOR_INTERRUPTS();
	rewind->bytes_read += bytes;
	qdb_rewind_show_progress(rewind);
	if (rewind->bytes_read % KEEPALIVE_BYTES < bytes)
		qdb_rewind_need(rewind, qdb_fetch_position(rewind->fetch, &position));
}

static bool
may_keep(const QdbRewind *rewind, const char *path, const QdbRelationName *name, uint32 block, char *page)
{
	QdbPageState state = qdb_examine_page(&rewind->own, page, name->segment * RELSEG_SIZE + block);

	if (name->fork != MAIN_FORKNUM)
		return state != QDB_PAGE_IS_INVALID;

	/* The floor lags, so this can be the only evidence that the scan stopped at a damaged record. */
	if (state == QDB_PAGE_IS_VALID && PageGetLSN((Page) page) > rewind->own_end)
		qdb_rewind_impossible("block %u of file \"%s\" was changed at %X/%X, but WAL is only readable up to %X/%X",
							  block, path, LSN_FORMAT_ARGS(PageGetLSN((Page) page)), LSN_FORMAT_ARGS(rewind->own_end));
	return state == QDB_PAGE_IS_VALID;
}

int
qdb_rewind_check_kept(QdbRewind *rewind, const char *path, const QdbRelationName *name, uint32 nblocks, uint8 *fetch)
{
	static PGAlignedBlock pages[READ_PAGES];
	int			fd = OpenTransientFile(path, O_RDWR | PG_BINARY);
	int			found = fd < 0 ? -1 : 0;

	nblocks = Min(nblocks, RELSEG_SIZE);
	for (uint32 block = 0; found >= 0 && block < nblocks && rewind->bytes_read < MAX_BYTES;)
	{
		ssize_t		n;

		errno = ENODATA;		/* for a short read */
		n = pg_pread(fd, pages, (size_t) Min(READ_PAGES, nblocks - block) * BLCKSZ, (off_t) block * BLCKSZ);
		if (n < BLCKSZ)
		{
			found = -1;
			break;
		}
		for (int i = 0; i < n / BLCKSZ; i++, block++)
		{
			if (may_keep(rewind, path, name, block, pages[i].data))
				continue;
			found++;
			if (fetch != NULL)
				fetch[block / 8] |= 1 << block % 8;
		}
		count_bytes(rewind, n);
	}
	if (found < 0)
		ereport(LOG, (errcode_for_file_access(),
					  errmsg("[failover] could not read file \"%s\", fetching all of it: %m", path)));
	if (fd >= 0)
		CloseTransientFile(fd);
	return found;
}
