/*-------------------------------------------------------------------------
 *
 * repair_write.c
 *		Write verified WAL over the damaged pages of the local files.
 *
 * The other bytes of such a page are rewritten with the values that they have, so a crash makes nothing worse.
 *
 * A file is opened and changed under ControlFileLock.  Otherwise a checkpoint could recycle it, and old WAL would
 * replace new (postgres.md 107).  The coordinator waits for a change to end before it promises or trims (I2, I3).
 *
 * Process: "quantadb wal check".  An error ends it.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "access/xlog_internal.h"
#include "miscadmin.h"
#include "replication/walreceiver.h"
#include "storage/fd.h"
#include "storage/ipc.h"

#include "wal/repair.h"

static char temp_path[MAXPGPATH];
static bool is_writing = false;
static int	pages_to_keep = 64; /* each costs a file and a sync */

static void
fail(const char *path)
{
	ereport(ERROR, (errcode_for_file_access(), errmsg("[storage] could not repair file \"%s\": %m", path)));
}

/* The caller holds mutex. */
static bool
is_canceled(const QdbWalJob *job)
{
	return qdb_wal_repair->serial != job->serial || qdb_shared->promise.making != job->epoch ||
		qdb_shared->clone.worker != 0;
}

void
qdb_exit_if_canceled(const QdbWalJob *job)
{
	bool		canceled;

	SpinLockAcquire(&qdb_shared->mutex);
	canceled = is_canceled(job);
	SpinLockRelease(&qdb_shared->mutex);
	if (canceled)
		proc_exit(0);
}

static void
clear_writing(void)
{
	SpinLockAcquire(&qdb_shared->mutex);
	qdb_wal_repair->writing = is_writing = false;
	qdb_wal_repair->unread |= qdb_shared->receiver.epoch == 0;
	SpinLockRelease(&qdb_shared->mutex);
}

static void
clean_up(int code, Datum arg)
{
	if (is_writing)
		clear_writing();
	(void) unlink(temp_path);
}

static void
prepare_exit(void)
{
	if (temp_path[0] != '\0')
		return;

	/* PostgreSQL removes such files after a crash. */
	snprintf(temp_path, sizeof(temp_path), XLOGDIR "/xlogtemp.%d", MyProcPid);
	before_shmem_exit(clean_up, 0);
}

static void
begin_change(const QdbWalJob *job)
{
	prepare_exit();
	LWLockAcquire(ControlFileLock, LW_SHARED);
	SpinLockAcquire(&qdb_shared->mutex);
	if (!is_canceled(job))
		qdb_wal_repair->writing = is_writing = true;
	SpinLockRelease(&qdb_shared->mutex);
	if (!is_writing)
		proc_exit(0);
}

static void
end_change(void)
{
	clear_writing();
	LWLockRelease(ControlFileLock);
}

static bool
write_range(int fd, const QdbWalCopy *copy, XLogRecPtr from, XLogRecPtr upto)
{
	errno = ENOSPC;				/* for a short write */
	return pg_pwrite(fd, copy->bytes + (from - copy->start), upto - from, from % wal_segment_size) == upto - from;
}

/* Needs no sync, because it adds no WAL. */
bool
qdb_extend_segment(const QdbWalJob *job, const char *path)
{
	struct stat st;

	if (stat(path, &st) != 0)
	{
		if (errno != ENOENT)
			fail(path);
		return false;
	}
	if (st.st_size >= wal_segment_size)
		return false;
	begin_change(job);
	if (truncate(path, wal_segment_size) != 0)
		fail(path);
	end_change();
	return true;
}

/* It may still be writing to the file that was lost. */
static void
restart_receiver(XLogRecPtr segment_start)
{
	pid_t		pid;

	SpinLockAcquire(&WalRcv->mutex);
	pid = qdb_segment_start(WalRcv->flushedUpto) == segment_start ? WalRcv->pid : 0;
	SpinLockRelease(&WalRcv->mutex);
	if (pid != 0)
		(void) kill(pid, SIGTERM);
	(void) qdb_stop_ahead();
}

/*
 * Recovery fails on a first segment that ends before the switch point.  On a primary, a new file for the current
 * segment would hide that some processes write to the lost one.
 */
static void
create_segment(const QdbWalJob *job, const QdbHistory *history, const char *path, const QdbWalCopy *copy,
			   XLogRecPtr from, XLogRecPtr upto)
{
	int			fd;

	if (from % wal_segment_size != 0 || upto < qdb_file_timeline_at(history, from)->begin ||
		(!RecoveryInProgress() && GetFlushRecPtr(NULL) < qdb_segment_end(from)))
		ereport(ERROR, (errcode(ERRCODE_OBJECT_IN_USE),
						errmsg("[storage] cannot restore file \"%s\" yet, because its copy is incomplete", path)));
	prepare_exit();
	fd = BasicOpenFile(temp_path, O_WRONLY | O_CREAT | O_TRUNC | PG_BINARY);
	if (fd < 0 || ftruncate(fd, wal_segment_size) != 0 || !write_range(fd, copy, from, upto) || pg_fsync(fd) != 0)
		fail(path);
	close(fd);

	/* The walreceiver installs its files under the same lock. */
	begin_change(job);
	if (access(path, F_OK) == 0)
		errno = EEXIST;
	if (errno != ENOENT || rename(temp_path, path) != 0)
		fail(path);
	end_change();
	fsync_fname(XLOGDIR, true);
	restart_receiver(from);
}

/* The range lies in one page.  Returns false if it has the right bytes already. */
static bool
patch_page(const QdbWalJob *job, const QdbHistory *history, const char *path, const QdbWalCopy *copy,
		   XLogRecPtr from, XLogRecPtr upto)
{
	static const char zeros[XLOG_BLCKSZ];
	char		page[XLOG_BLCKSZ];
	char		name[MAXPGPATH];
	size_t		got = qdb_read_segment(qdb_file_timeline_at(history, from)->timeline, from, page, upto - from);
	int			fd;

	if (got == upto - from && memcmp(page, copy->bytes + (from - copy->start), got) == 0)
		return false;
	snprintf(name, sizeof(name), "%s.%u", path + sizeof(XLOGDIR), (uint32) (from % wal_segment_size));
	if (pages_to_keep > 0 && memcmp(page, zeros, got) != 0)
		pages_to_keep = qdb_keep_damaged(name, page, got) ? pages_to_keep - 1 : 0;
	begin_change(job);
	fd = BasicOpenFile(path, O_WRONLY | PG_BINARY);
	if (fd < 0 || !write_range(fd, copy, from, upto) || close(fd) != 0)
		fail(path);
	end_change();
	return true;
}

/* The range lies in one segment. */
static void
store_range(const QdbWalJob *job, const QdbHistory *history, const QdbWalCopy *copy, XLogRecPtr from, XLogRecPtr upto)
{
	char		path[MAXPGPATH];
	bool		changed = false;
	int			fd;

	qdb_segment_path(history, from, path);
	fd = BasicOpenFile(path, O_WRONLY | PG_BINARY);
	if (fd < 0 && errno != ENOENT)
		fail(path);
	if (fd < 0)
	{
		create_segment(job, history, path, copy, from, upto);
		return;
	}
	for (XLogRecPtr next; from < upto; from = next)
	{
		next = Min(upto, from - from % XLOG_BLCKSZ + XLOG_BLCKSZ);
		changed |= patch_page(job, history, path, copy, from, next);
	}
	if (changed && pg_fsync(fd) != 0)
		ereport(data_sync_elevel(ERROR),
				(errcode_for_file_access(), errmsg("could not fsync file \"%s\": %m", path)));
	close(fd);
}

void
qdb_store_wal_copy(const QdbWalJob *job, const QdbHistory *history, const QdbWalCopy *copy)
{
	for (XLogRecPtr from = copy->start; from < copy->end; from = qdb_segment_end(from))
		store_range(job, history, copy, from, Min(copy->end, qdb_segment_end(from)));
	ereport(LOG, (errmsg("[storage] restored WAL between %X/%X and %X/%X from %s",
						 LSN_FORMAT_ARGS(copy->start), LSN_FORMAT_ARGS(copy->end), qdb_member_label(copy->member))));
}
