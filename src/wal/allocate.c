/*-------------------------------------------------------------------------
 *
 * allocate.c
 *		Create the first segment of a stream without filling it with zeros.
 *
 * A new timeline has no recycled segment, and a new primary accepts no writes before a
 * standby has flushed its first record.  If the timeline begins with a segment, there is
 * nothing to copy (failover/resume.c), and the standby would first write and sync a whole
 * segment of zeros.
 *
 * Process: walreceiver, just before it writes to the segment.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include <fcntl.h>
#include <unistd.h>

#include "access/xlog.h"
#include "access/xlog_internal.h"

#include "wal/receiver.h"

/* If the space cannot be reserved, the walreceiver creates the segment as usual. */
void
qdb_allocate_segment(TimeLineID timeline, XLogRecPtr position)
{
	XLogSegNo	segno = position / wal_segment_size;
	char		path[MAXPGPATH];
	int			fd;

	XLogFilePath(path, timeline, segno, wal_segment_size);
	if (!wal_init_zero || access(path, F_OK) == 0 || errno != ENOENT)
		return;

	/* An error ends the process, so the setting needs no other way back. */
	wal_init_zero = false;
	fd = XLogFileInit(segno, timeline);
	wal_init_zero = true;
	if (posix_fallocate(fd, 0, wal_segment_size) != 0 && unlink(path) != 0)
		ereport(ERROR, (errcode_for_file_access(), errmsg("could not remove file \"%s\": %m", path)));
	close(fd);
}
