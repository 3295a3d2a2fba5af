/*-------------------------------------------------------------------------
 *
 * superseded.c
 *		Remove the last segments of short timelines, and the contents of old history files.
 *
 * Each timeline begins with a copy of its parent's last segment.  PostgreSQL removes WAL by position, so
 * a cluster that restarts often and writes little would keep a segment for every restart.
 *
 * Each history file repeats its parent's, and PostgreSQL removes none, so their total size is quadratic.  Recovery
 * reads only the newest.  The older ones must exist, because its search for that one stops at a gap.
 *
 * Process: streamer.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include <sys/stat.h>
#include <unistd.h>

#include "access/xlog.h"
#include "access/xlog_internal.h"
#include "access/xlogarchive.h"
#include "catalog/pg_control.h"
#include "common/controldata_utils.h"
#include "miscadmin.h"
#include "server/summarizer.h"

#include "base/datadir/file.h"
#include "base/datadir/history_copy.h"
#include "base/epoch_record.h"
#include "core/wal/retain.h"
#include "wal/streamer.h"

/* An unlink takes milliseconds, for which commits wait. */
#define MAX_REMOVALS	2

/* A placeholder takes a block of the file system too. */
#define SMALL_HISTORY_BYTES	4096

/* Returns true if the file existed.  Recovery reads the successor's copy, which has the same bytes up to "end". */
static bool
remove_last_segment(const QdbTimelinePart *part)
{
	char		name[MAXFNAMELEN];
	char		path[MAXPGPATH];

	XLogFileName(name, part->timeline, part->end / wal_segment_size, wal_segment_size);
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

/* Returns true if the file was replaced.  A crash can leave it empty, which serves as well. */
static bool
shrink_history_file(TimeLineID timeline)
{
	char		name[MAXFNAMELEN];
	char		path[MAXPGPATH];
	struct stat st;

	TLHistoryFileName(name, timeline);
	TLHistoryFilePath(path, timeline);
	if (stat(path, &st) != 0 || st.st_size <= SMALL_HISTORY_BYTES || XLogArchiveIsReady(name))
		return false;
	if (qdb_replace_file(path, QDB_PLACEHOLDER, strlen(QDB_PLACEHOLDER)))
		return true;
	ereport(LOG, (errcode_for_file_access(), errmsg("[replication] could not replace file \"%s\": %m", path)));
	return false;
}

/* Returns the number of files replaced, at most "limit". */
static int
shrink_history_files(const QdbHistory *history, XLogRecPtr needed, int limit)
{
	static TimeLineID done_upto = 0;
	int			replaced = 0;

	for (int age = history->nparts - 1; age > 0 && replaced < limit; age--)
	{
		const QdbTimelinePart *part = qdb_history_tip(history) - age;

		if (part->timeline <= done_upto || !qdb_history_file_is_superseded(part->end, age, needed))
			continue;
		replaced += shrink_history_file(part->timeline);
		done_upto = part->timeline;
	}
	return replaced;
}

/* No member, slot or archiver needs WAL before kept_from.  Can throw errors. */
void
qdb_remove_superseded_wal(XLogRecPtr kept_from)
{
	static XLogRecPtr done_for = InvalidXLogRecPtr;
	static TimeLineID done_upto = 0;
	ControlFileData *control;
	QdbHistory	history = {0};
	bool		crc_ok;
	bool		summarized = qdb_summarizer_needs_own_segments();
	int			removed = 0;

	if (kept_from == done_for)
		return;
	control = get_controlfile(DataDir, &crc_ok);
	if (crc_ok)
	{
		(void) qdb_restore_history(control->checkPointCopy.ThisTimeLineID, false);
		history = qdb_require_history(control->checkPointCopy.ThisTimeLineID);
	}
	for (int age = history.nparts - 1; age > 0 && removed < MAX_REMOVALS && !summarized; age--)
	{
		const QdbTimelinePart *part = qdb_history_tip(&history) - age;

		if (part->timeline <= done_upto ||
			!qdb_last_segment_is_superseded(part->begin, part->end, age,
											Min(kept_from, control->checkPointCopy.redo), wal_segment_size))
			continue;
		removed += remove_last_segment(part);
		done_upto = part->timeline;
	}
	removed += shrink_history_files(&history, Min(kept_from, control->checkPointCopy.redo), MAX_REMOVALS - removed);
	if (crc_ok && removed < MAX_REMOVALS)
		done_for = kept_from;
	qdb_history_free(&history);
	pfree(control);
}
