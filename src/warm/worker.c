/*-------------------------------------------------------------------------
 *
 * worker.c
 *		Read the batches of one pass into the operating system's cache.
 *
 * The worker reads one page at a time, and after each batch it rests for as long as
 * the batch took.  It thus slows down on a busy disk, which replay needs first.
 *
 * Process: quantadb warmer.  The coordinator ends it.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include <fcntl.h>

#include "miscadmin.h"
#include "postmaster/interrupt.h"
#include "server/files.h"
#include "storage/fd.h"
#include "storage/ipc.h"
#include "utils/wait_event.h"

#include "warm/warm.h"

#define POLL_MS		50

QdbSharedWarm *qdb_shared_warm = NULL;

/* The file that is open.  The descriptor is -1 if it could not be opened. */
static char open_path[MAXPGPATH];
static int	open_fd = -1;

bool
qdb_warm_batch_is_full(void)
{
	bool		is_full;

	SpinLockAcquire(&qdb_shared->mutex);
	is_full = qdb_shared_warm->is_full;
	SpinLockRelease(&qdb_shared->mutex);
	return is_full;
}

void
qdb_set_warm_batch_full(bool is_full)
{
	SpinLockAcquire(&qdb_shared->mutex);
	qdb_shared_warm->is_full = is_full;
	SpinLockRelease(&qdb_shared->mutex);
}

static void
close_file(void)
{
	if (open_fd >= 0)
		(void) CloseTransientFile(open_fd);
	open_fd = -1;
	open_path[0] = '\0';
}

/* Warming is optional, so the pass goes on.  Only its first failure is logged. */
static void
report_failure(void)
{
	static bool reported = false;

	if (!reported)
		ereport(LOG, (errcode_for_file_access(),
					  errmsg("[replication] could not read hot pages from file \"%s\": %m", open_path)));
	reported = true;
}

/* A file is missing if its relation is unlogged, has been dropped, or has not been replayed yet. */
static void
open_file(const QdbHotPage *page)
{
	const QdbRelationName *name = &page->relation;
	char		path[MAXPGPATH];

	qdb_relation_path(name->database, name->tablespace, name->relation, (ForkNumber) name->fork,
					  page->block / RELSEG_SIZE, path, sizeof(path));
	if (strcmp(path, open_path) == 0)
		return;
	close_file();
	strlcpy(open_path, path, sizeof(open_path));
	open_fd = OpenTransientFile(path, O_RDONLY | PG_BINARY);
	if (open_fd < 0 && errno != ENOENT)
		report_failure();

	/* Read-ahead would fill the cache with cold pages. */
	if (open_fd >= 0)
		(void) posix_fadvise(open_fd, 0, 0, POSIX_FADV_RANDOM);
}

/* Unlike POSIX_FADV_WILLNEED, a read also keeps a cached page from being evicted. */
static void
read_page(const QdbHotPage *page)
{
	PGAlignedBlock block;
	ssize_t		n;

	open_file(page);
	if (open_fd < 0)
		return;
	n = pg_pread(open_fd, block.data, BLCKSZ, (off_t) (page->block % RELSEG_SIZE) * BLCKSZ);
	if (n < 0 && errno != EINTR)
		report_failure();
	if (n == BLCKSZ)
		pg_atomic_fetch_add_u64(&qdb_shared_warm->pages, 1);
}

/* No file stays open afterward, because that would keep the space of a dropped relation. */
static void
read_batch(void)
{
	static QdbHotPages batch;

	batch = qdb_shared_warm->batch;
	qsort(batch.pages, batch.npages, sizeof(QdbHotPage), qdb_hot_page_compare);
	for (uint32 i = 0; i < batch.npages && !qdb_worker_shutdown_requested(); i++)
		read_page(&batch.pages[i]);
	close_file();
}

void
qdb_warm_main(Datum arg)
{
	pid_t		coordinator = DatumGetInt32(arg);

	pqsignal(SIGTERM, SignalHandlerForShutdownRequest);
	BackgroundWorkerUnblockSignals();

	/* A coordinator that has restarted, or whose node was removed, would not end this worker. */
	while (!qdb_worker_shutdown_requested() && qdb_shared->workers.coordinator_pid == coordinator &&
		   !qdb_shared->removed)
	{
		int64		began_us = qdb_now_us();

		if (!qdb_warm_batch_is_full())
		{
			qdb_nap(POLL_MS, PG_WAIT_EXTENSION);
			continue;
		}
		read_batch();
		qdb_nap((qdb_now_us() - began_us) / 1000, PG_WAIT_EXTENSION);
		qdb_set_warm_batch_full(false);
	}
	proc_exit(0);
}
