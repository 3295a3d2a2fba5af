/*-------------------------------------------------------------------------
 *
 * recovery_point.c
 *		Make a crashed primary consistent only at the end of its WAL (I26).
 *
 * A trim, and every query on a standby, relies on the tables having no change from beyond the replay position
 * once recovery is consistent.  A standby ensures that by advancing the minimum recovery point before it writes
 * a page.  A primary does not, and PostgreSQL makes up for that in neither of the two cases:
 *
 * - Until the first checkpoint after a promotion has ended, the point is the start of the timeline, and the
 *	 server declares itself consistent there (postgres.md 12).
 * - Later the point is unset, and all WAL is replayed first.  But a process that sees it unset never advances
 *	 it, even when the server has become a standby (postgres.md 100).
 *
 * We therefore set the point to the end of WAL.  Only shared memory is changed: the startup process stores the
 * point in the same write of pg_control that ends the state of a primary.
 *
 * Process: postmaster, while it has no children.  It reads only the last segment, unless records are very long.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/xlog.h"
#include "access/xlog_internal.h"
#include "catalog/pg_control.h"

#include "base/datadir/damage.h"
#include "base/datadir/floor.h"
#include "base/settings/limit_change.h"
#include "failover/halt.h"
#include "failover/own_wal.h"
#include "server/replay.h"

/* A backup has the control file of a primary too, but its label says where it becomes consistent. */
static bool
has_crashed_as_primary(const ControlFileData *control)
{
	return (control->state == DB_IN_PRODUCTION || control->state == DB_SHUTDOWNING ||
			control->state == DB_IN_CRASH_RECOVERY) && !qdb_file_exists(BACKUP_LABEL_FILE);
}

static bool
note_highest(const char *path, TimeLineID timeline, XLogSegNo segno, bool history, void *arg)
{
	XLogSegNo  *highest = arg;

	*highest = Max(*highest, segno);
	return true;
}

/*
 * Returns the start of the last record that begins before the segment, or 0 if the segment contains no whole
 * record of the path's timeline.  A recycled segment can have valid records of an earlier timeline.
 */
static XLogRecPtr
record_before(QdbWalPath *path, XLogSegNo segno)
{
	XLogReaderState *reader = qdb_wal_reader(path);
	XLogRecPtr	before = InvalidXLogRecPtr;
	char	   *message;

	path->limit = (segno + 1) * wal_segment_size;
	if (qdb_find_next_record(reader, segno * wal_segment_size) != InvalidXLogRecPtr &&
		XLogReadRecord(reader, &message) != NULL && reader->latestPageTLI == path->history.parts[0].timeline)
		before = XLogRecGetPrev(reader);
	path->limit = InvalidXLogRecPtr;
	qdb_wal_reader_free(reader);
	return before;
}

/*
 * Finds the end of the last record at or after "from", or 0.  Returns false, and sets errno, if a read failed.
 *
 * A power failure can tear any part of the last segment, and replay ends at the first tear.  Earlier segments
 * were synced, so a scan that begins in one of them ends where replay will.
 */
static bool
find_end(TimeLineID timeline, XLogRecPtr from, XLogRecPtr *end)
{
	QdbTimelinePart part;
	QdbWalPath	path = qdb_path_along(qdb_sole_timeline(timeline, &part));
	XLogSegNo	segno = 0;

	*end = InvalidXLogRecPtr;
	if (!qdb_visit_wal_files(note_highest, &segno))
		return false;
	for (; *end == InvalidXLogRecPtr && segno > from / wal_segment_size; segno--)
	{
		XLogRecPtr	start = record_before(&path, segno);

		if (start != InvalidXLogRecPtr)
			*end = qdb_last_record_end(&path, start, PG_UINT64_MAX);
	}
	if (*end == InvalidXLogRecPtr)
		*end = qdb_last_record_end(&path, from, PG_UINT64_MAX);
	errno = path.read_error;
	return path.read_error == 0;
}

void
qdb_set_recovery_point(void)
{
	ControlFileData *control = qdb_control_file();
	TimeLineID	timeline = Max(control->checkPointCopy.ThisTimeLineID, control->minRecoveryPointTLI);
	XLogRecPtr	end;
	QdbWalMark	floor;

	if (qdb_is_witness() || !has_crashed_as_primary(control))
		return;
	if (!find_end(timeline, qdb_record_start(Max(control->checkPoint, control->minRecoveryPoint)), &end) ||
		(!qdb_read_floor(&floor.timeline, &floor.lsn) && errno != 0))
	{
		if (errno == EIO)
		{
			qdb_halt_recovery(psprintf("could not read the WAL of timeline %u: %s", timeline, strerror(EIO)));
			return;
		}
		ereport(FATAL,
				(errcode_for_file_access(),
				 errmsg("[failover] could not read the WAL of timeline %u: %m", timeline),
				 errhint("If the disk has failed, remove this node from the cluster and add a replacement.")));
	}

	/* The tables can have the changes of records that have been damaged since (I29). */
	if (floor.timeline == timeline)
		end = Max(end, floor.lsn);
	if (qdb_floor_is_lost())
		qdb_request_clone_for_damage("this former primary has lost its floor, so its tables may be ahead of its WAL");
	if (end <= control->minRecoveryPoint)
		return;
	control->minRecoveryPoint = end;
	control->minRecoveryPointTLI = timeline;
	ereport(LOG, (errmsg("[failover] this former primary must replay its WAL up to %X/%X on timeline %u to become consistent",
						 LSN_FORMAT_ARGS(end), timeline)));
}
