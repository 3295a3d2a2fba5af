/*-------------------------------------------------------------------------
 *
 * wal_loss.c
 *		Give up the WAL behind a damaged record, at an administrator's request.
 *
 * A member whose WAL is damaged waits for a good copy (I29).  If none exists, the signal file makes the damage the
 * end of WAL, as it is for PostgreSQL itself.  That takes the removal of all evidence of later WAL: the floor, the
 * minimum recovery point, and the later segments, which are renamed.
 *
 * Process: postmaster, while it has no children.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/xlog.h"
#include "catalog/pg_control.h"
#include "common/controldata_utils.h"
#include "miscadmin.h"
#include "storage/fd.h"

#include "base/datadir/file.h"
#include "base/datadir/floor.h"
#include "base/settings/limit_change.h"
#include "failover/own_wal.h"

#define SIGNAL_FILE		"accept_wal_loss.signal"

static bool
set_later_segment_aside(const char *path, TimeLineID timeline, XLogSegNo segno, bool history, void *arg)
{
	const XLogRecPtr *end = arg;
	char		aside[MAXPGPATH];

	if (history || segno <= *end / wal_segment_size)
		return true;
	snprintf(aside, sizeof(aside), "%s.lost", path);
	return durable_rename(path, aside, LOG) == 0;
}

/* Returns 0 unless recovery can get to the given timeline. */
static XLogRecPtr
readable_end(const ControlFileData *control, TimeLineID timeline)
{
	QdbWalPath *path = qdb_local_wal_path(timeline);
	XLogRecPtr	end;

	if (path == NULL)
		return InvalidXLogRecPtr;
	end = qdb_last_record_end(path, control->checkPointCopy.redo, PG_UINT64_MAX);
	if (path->read_error != 0 || end <= Max(control->checkPoint, qdb_history_tip(&path->history)->begin))
		return InvalidXLogRecPtr;
	return end;
}

void
qdb_accept_wal_loss(void)
{
	ControlFileData *control = qdb_control_file();
	TimeLineID	timeline;
	XLogRecPtr	end;

	if (!qdb_file_exists(SIGNAL_FILE))
		return;
	timeline = qdb_newest_timeline(Max(control->checkPointCopy.ThisTimeLineID, control->minRecoveryPointTLI));
	end = readable_end(control, timeline);
	if (end == InvalidXLogRecPtr)
		ereport(FATAL,
				(errcode(ERRCODE_DATA_CORRUPTED),
				 errmsg("[storage] cannot end the WAL at the damaged record"),
				 errdetail("A read failed, or the damage precedes the last checkpoint record or timeline switch."),
				 errhint("Remove \"%s\", and restore the damaged segment or a backup.", SIGNAL_FILE)));
	ereport(WARNING,
			(errmsg("[storage] giving up all WAL after %X/%X because \"%s\" exists", LSN_FORMAT_ARGS(end), SIGNAL_FILE),
			 errdetail("Committed transactions can be lost, and tables can contain parts of them."),
			 errhint("Dump the databases, restore them into a new cluster, and check the data.")));
	if (control->minRecoveryPoint > end)
	{
		control->minRecoveryPoint = end;
		update_controlfile(DataDir, control, true);
	}
	if (!qdb_visit_wal_files(set_later_segment_aside, &end) || !qdb_reset_floor() ||
		durable_unlink(SIGNAL_FILE, LOG) != 0)
		ereport(FATAL,
				(errcode(ERRCODE_IO_ERROR),
				 errmsg("[storage] could not give up the damaged WAL"),
				 errhint("An earlier log message names the affected file.")));
}
