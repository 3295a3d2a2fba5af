/*-------------------------------------------------------------------------
 *
 * resume.c
 *		Resume a stream where this node's own WAL ends (I28).
 *
 * PostgreSQL requests a segment from its start, so that no file has a hole (postgres.md 102).  A record that was
 * damaged on the sender's disk would then replace the good copy that this node has acknowledged.  The first
 * segment of a new timeline has the same effect, because recovery prefers it to the parent's.  Its beginning is
 * therefore copied from local WAL.  That also spares a failover the transfer of up to a whole segment.
 *
 * Process: walreceiver, or the worker in its place; coordinator, with the receiver parked.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include <fcntl.h>
#include <unistd.h>

#include "access/xlog.h"
#include "access/xlog_internal.h"
#include "common/file_perm.h"
#include "miscadmin.h"
#include "storage/fd.h"

#include "failover/failover.h"
#include "failover/wal_files.h"

#define COPY_MAX_BYTES	(16 * 1024 * 1024)	/* the coordinator waits for it */

/* Not every file system can reserve space. */
static bool
allocate_segment(int fd)
{
	errno = posix_fallocate(fd, 0, wal_segment_size);
	return errno == 0 || ((errno == EOPNOTSUPP || errno == EINVAL) && ftruncate(fd, wal_segment_size) == 0);
}

/* Copies the first keep bytes of a segment, and reserves disk space for the rest. */
static bool
copy_begin(const char *from, const char *to, uint32 keep)
{
	char		block[16 * XLOG_BLCKSZ];
	int			in = open(from, O_RDONLY | PG_BINARY | O_CLOEXEC);
	int			out = open(to, O_WRONLY | O_CREAT | O_TRUNC | PG_BINARY | O_CLOEXEC, pg_file_create_mode);
	bool		ok = in >= 0 && out >= 0 && allocate_segment(out);

	for (uint32 offset = 0; ok && offset < keep; offset += sizeof(block))
	{
		ssize_t		length = Min(sizeof(block), keep - offset);

		ok = pg_pread(in, block, length, offset) == length &&
			pg_pwrite(out, block, length, offset) == length;
	}
	ok = ok && pg_fsync(out) == 0;
	if (in >= 0)
		close(in);
	if (out >= 0)
		close(out);
	return ok;
}

/*
 * Creates the first segment of a timeline from that of its parent, which reaches the switch point.  Returns false
 * if the first exists already or the second does not, and after a failure, which is reported at elevel.
 *
 * The file appears atomically, because recovery fails if it ends before the switch point.
 */
static bool
copy_first_segment(TimeLineID parent, TimeLineID timeline, XLogRecPtr fork, int elevel)
{
	char		from[MAXPGPATH];
	char		to[MAXPGPATH];
	char		temp[MAXPGPATH];
	int			failure;

	XLogFilePath(from, parent, fork / wal_segment_size, wal_segment_size);
	XLogFilePath(to, timeline, fork / wal_segment_size, wal_segment_size);
	if (elevel >= ERROR ? qdb_file_exists(to) || !qdb_file_exists(from) :
		qdb_file_presence(to) != QDB_ABSENT || qdb_file_presence(from) != QDB_PRESENT)
		return false;

	/* PostgreSQL removes such files when it starts. */
	snprintf(temp, sizeof(temp), XLOGDIR "/xlogtemp.%d", MyProcPid);
	if (copy_begin(from, temp, fork % wal_segment_size) && rename(temp, to) == 0 && qdb_fsync_path(XLOGDIR, true))
		return true;
	failure = errno;
	(void) qdb_remove_file(temp);
	errno = failure;

	ereport(elevel, (errcode_for_file_access(),
					 errmsg("[failover] could not create the first segment of timeline %u from local WAL: %m", timeline)));
	return false;
}

/* If local WAL ends at the switch point, the copy is made while the new primary is still being promoted. */
void
qdb_prepare_first_segment(const QdbGrant *grant, const QdbEndOfWal *end)
{
	if (end->timeline != grant->parent_timeline || end->end != grant->fork || grant->fork % wal_segment_size == 0 ||
		wal_segment_size > COPY_MAX_BYTES || !copy_first_segment(end->timeline, grant->timeline, grant->fork, LOG))
		return;
	SpinLockAcquire(&qdb_shared->mutex);
	qdb_shared->target.begun_timeline = grant->timeline;
	qdb_shared->target.begun_upto = grant->fork;
	SpinLockRelease(&qdb_shared->mutex);
}

static bool
was_prepared(TimeLineID timeline, XLogRecPtr fork)
{
	bool		prepared;

	SpinLockAcquire(&qdb_shared->mutex);
	prepared = qdb_shared->target.begun_timeline == timeline && qdb_shared->target.begun_upto == fork;
	SpinLockRelease(&qdb_shared->mutex);
	return prepared;
}

/*
 * If the request is for a later timeline, the verified WAL ends at the switch point.
 *
 * If the next record begins in an earlier segment, the request is only for its continuation.  The local part may
 * be torn or damaged, and only the whole record can be checked, so all of it is received again.
 */
XLogRecPtr
qdb_resume_position(TimeLineID timeline, XLogRecPtr segment_start, QdbWalMark verified)
{
	XLogRecPtr	end = verified.lsn;
	char		path[MAXPGPATH];

	if (end == InvalidXLogRecPtr || end >= segment_start + wal_segment_size)
		return segment_start;
	segment_start = end - end % wal_segment_size;
	XLogFilePath(path, timeline, end / wal_segment_size, wal_segment_size);
	if (verified.timeline >= timeline || end == segment_start)
		return qdb_file_exists(path) ? end : segment_start;
	if (was_prepared(timeline, end) || copy_first_segment(verified.timeline, timeline, end, ERROR) ||
		qdb_segment_reaches(timeline, end))
		return end;
	return segment_start;
}
