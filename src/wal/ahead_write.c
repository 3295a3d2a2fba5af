/*-------------------------------------------------------------------------
 *
 * ahead_write.c
 *		Write received WAL into pg_wal while replay reads from there.
 *
 * Replay can apply a record as soon as it is in the file.  No page may reach the disk before that record does.  A
 * standby advances its minimum recovery point before it writes a page, and needs ControlFileLock for that.  So we
 * hold that lock from each write until its flush (postgres.md 120).
 *
 * Process: the worker of ahead.h.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include <fcntl.h>
#include <unistd.h>

#include "access/xlog.h"
#include "access/xlog_internal.h"
#include "access/xlogarchive.h"
#include "storage/fd.h"
#include "utils/wait_event.h"

#include "base/datadir/datadir.h"
#include "server/receiver.h"
#include "wal/ahead.h"

/* PostgreSQL removes such files when it starts. */
#define TEMP_FILE		XLOGDIR "/xlogtemp.ahead"

#define LOCK_POLL_US	200

static int	fd = -1;
static char path[MAXPGPATH];

/* A wait for the lock could not be interrupted, and would keep this node from promising a new epoch. */
static void
lock_control_file(LWLockMode mode)
{
	while (!LWLockConditionalAcquire(ControlFileLock, mode))
	{
		qdb_check_receiver_interrupts();
		pg_usleep(LOCK_POLL_US);
	}
}

/* Replay needs the last free space, to reach a restartpoint that frees more.  Not every file system can reserve. */
static bool
reserve_segment(int file)
{
	errno = qdb_least_free_space() < QDB_MIN_FREE_SPACE + wal_segment_size ? ENOSPC :
		posix_fallocate(file, 0, wal_segment_size);
	return errno == 0 || ((errno == EOPNOTSUPP || errno == EINVAL) && ftruncate(file, wal_segment_size) == 0);
}

/* XLogFileInit() installs no segment while replay reads pg_wal (postgres.md 119).  Others take the same lock. */
static void
create_segment(const char *name)
{
	int			temp = BasicOpenFile(TEMP_FILE, O_RDWR | O_CREAT | O_TRUNC | PG_BINARY);
	bool		ok = temp >= 0 && reserve_segment(temp) && pg_fsync(temp) == 0;
	int			failure = errno;

	if (ok)
	{
		lock_control_file(LW_EXCLUSIVE);
		ok = access(name, F_OK) == 0 || (errno == ENOENT && rename(TEMP_FILE, name) == 0);
		failure = errno;
		LWLockRelease(ControlFileLock);
	}
	if (temp >= 0)
		close(temp);
	(void) unlink(TEMP_FILE);
	errno = failure;
	if (!ok)
		ereport(ERROR, (errcode_for_file_access(), errmsg("[replication] could not create file \"%s\": %m", name)));
}

/* An earlier process may have installed the file, and exited before it synced the directory. */
static void
provide_segment(TimeLineID timeline, XLogSegNo segno)
{
	char		name[MAXPGPATH];

	XLogFilePath(name, timeline, segno, wal_segment_size);
	if (access(name, F_OK) != 0 && errno == ENOENT)
		create_segment(name);
	fsync_fname(XLOGDIR, true);
}

static void
open_segment(TimeLineID timeline, XLogRecPtr position)
{
	XLogFilePath(path, timeline, position / wal_segment_size, wal_segment_size);
	fd = BasicOpenFile(path, O_WRONLY | PG_BINARY);
	if (fd < 0)
		ereport(ERROR, (errcode_for_file_access(), errmsg("[replication] could not open file \"%s\": %m", path)));
}

/* After a failure, only a restart can make what replay may have read durable (postgres.md 78). */
static void
write_durably(uint32 offset, const char *bytes, size_t length)
{
	pgstat_report_wait_start(WAIT_EVENT_WAL_WRITE);
	for (size_t done = 0; done < length;)
	{
		ssize_t		written;

		errno = ENOSPC;
		written = pg_pwrite(fd, bytes + done, length - done, offset + done);
		if (written <= 0)
			ereport(PANIC, (errcode_for_file_access(),
							errmsg("[replication] could not write to file \"%s\": %m", path)));
		done += written;
	}
	pgstat_report_wait_start(WAIT_EVENT_WAL_SYNC);
	if (pg_fdatasync(fd) != 0)
		ereport(PANIC, (errcode_for_file_access(), errmsg("[replication] could not fsync file \"%s\": %m", path)));
	pgstat_report_wait_end();
}

/* The segment gets the archive status that the walreceiver would give it. */
void
qdb_close_ahead_segment(void)
{
	if (fd < 0)
		return;
	close(fd);
	fd = -1;
	if (XLogArchiveMode == ARCHIVE_MODE_ALWAYS)
		XLogArchiveNotify(path + sizeof(XLOGDIR));
	else
		XLogArchiveForceDone(path + sizeof(XLOGDIR));
}

/*
 * A signal or a full disk ends the process before it has written any of these bytes.  Replay would not learn of a
 * part that the caller has not published, and a promotion would wait for that part.
 */
void
qdb_store_ahead(TimeLineID timeline, XLogRecPtr start, const char *bytes, size_t length)
{
	XLogSegNo	first = start / wal_segment_size;

	if (length == 0)
		return;
	for (XLogSegNo segno = fd < 0 ? first : first + 1; segno <= (start + length - 1) / wal_segment_size; segno++)
		provide_segment(timeline, segno);
	lock_control_file(LW_SHARED);
	while (length > 0)
	{
		uint32		offset = start % wal_segment_size;
		size_t		part = Min(length, wal_segment_size - offset);

		if (fd < 0)
			open_segment(timeline, start);
		write_durably(offset, bytes, part);
		if (offset + part == wal_segment_size)
			qdb_close_ahead_segment();
		start += part;
		bytes += part;
		length -= part;
	}
	LWLockRelease(ControlFileLock);
}
