/*-------------------------------------------------------------------------
 *
 * superseded.c
 *		Remove the last segments of short timelines.
 *
 * Each timeline begins with a copy of its parent's last segment.  PostgreSQL removes WAL by position, so
 * a cluster that restarts often and writes little would keep a segment for every restart.
 *
 * Process: streamer.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include <unistd.h>

#include "access/timeline.h"
#include "access/xlog.h"
#include "access/xlog_internal.h"
#include "access/xlogarchive.h"
#include "catalog/pg_control.h"
#include "common/controldata_utils.h"
#include "miscadmin.h"

#include "core/wal/retain.h"
#include "wal/streamer.h"

/* An unlink takes milliseconds, for which commits wait. */
#define MAX_REMOVALS	2

/* Returns true if the file existed.  Recovery reads the successor's copy, which has the same bytes up to "end". */
static bool
remove_last_segment(const TimeLineHistoryEntry *timeline)
{
	char		name[MAXFNAMELEN];
	char		path[MAXPGPATH];

	XLogFileName(name, timeline->tli, timeline->end / wal_segment_size, wal_segment_size);
	snprintf(path, sizeof(path), XLOGDIR "/%s", name);
	if (XLogArchiveIsReady(name))
		return false;
	if (unlink(path) != 0)
	{
		if (errno != ENOENT)
			ereport(LOG, (errcode_for_file_access(), errmsg("[replication] could not remove file \"%s\": %m", path)));
		return false;
	}
	XLogArchiveCleanup(name);
	return true;
}

/* No member, slot or archiver needs WAL before kept_from.  Can throw errors. */
void
qdb_remove_superseded_wal(XLogRecPtr kept_from)
{
	static XLogRecPtr done_for = InvalidXLogRecPtr;
	static TimeLineID done_upto = 0;
	ControlFileData *control;
	List	   *history;
	bool		crc_ok;
	int			removed = 0;

	if (kept_from == done_for)
		return;
	control = get_controlfile(DataDir, &crc_ok);

	/* The timeline of the last checkpoint comes first, and the oldest one last. */
	history = crc_ok ? readTimeLineHistory(control->checkPointCopy.ThisTimeLineID) : NIL;
	for (int age = list_length(history) - 1; age > 0 && removed < MAX_REMOVALS; age--)
	{
		const TimeLineHistoryEntry *timeline = list_nth(history, age);

		if (timeline->tli <= done_upto ||
			!qdb_last_segment_is_superseded(timeline->begin, timeline->end, age,
											Min(kept_from, control->checkPointCopy.redo), wal_segment_size))
			continue;
		removed += remove_last_segment(timeline);
		done_upto = timeline->tli;
	}
	if (crc_ok && removed < MAX_REMOVALS)
		done_for = kept_from;
	list_free_deep(history);
	pfree(control);
}
