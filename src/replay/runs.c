/*-------------------------------------------------------------------------
 *
 * runs.c
 *		Prefetch many pages with one request, where replay goes through a file in order.
 *
 * The server advises the kernel of each page by itself, which also keeps the kernel from reading ahead.  The replay of
 * VACUUM or of a large UPDATE then needs one of a volume's limited requests for every page.
 *
 * Process: startup.
 *
 *-------------------------------------------------------------------------
 */
#include "replay/replay.h"

#include <fcntl.h>
#include <unistd.h>

#include "storage/fd.h"

#include "core/backlog/prefetch.h"
#include "server/files.h"

#define NRUNS	16

typedef struct Run
{
	RelFileLocator locator;
	QdbPageRun	pages;
} Run;

/* This is only advice, so a failure is left to the read that follows. */
static void
advise(RelFileLocator locator, BlockNumber first)
{
	char		path[MAXPGPATH];
	int			fd;

	qdb_relation_path(locator.dbOid, locator.spcOid, locator.relNumber, MAIN_FORKNUM, first / RELSEG_SIZE,
					  path, sizeof(path));
	if ((fd = BasicOpenFile(path, O_RDONLY | PG_BINARY)) < 0)
		return;
	(void) posix_fadvise(fd, (off_t) (first % RELSEG_SIZE) * BLCKSZ, QDB_RUN_BLOCKS * BLCKSZ, POSIX_FADV_WILLNEED);
	close(fd);
}

void
qdb_prefetch_run(const DecodedBkpBlock *block)
{
	static Run	runs[NRUNS];
	Run		   *run = &runs[block->rlocator.relNumber % NRUNS];
	BlockNumber first;

	if (!RelFileLocatorEquals(run->locator, block->rlocator))
		*run = (Run) {block->rlocator};
	if (qdb_continue_run(&run->pages, block->blkno, &first))
		advise(block->rlocator, first);
}
