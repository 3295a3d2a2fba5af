/*-------------------------------------------------------------------------
 *
 * history.c
 *		Ensure that a session moves only to a server that has everything the session has committed
 *		or read.
 *
 *-------------------------------------------------------------------------
 */
#include "router/backend/session/session.h"

#include "access/timeline.h"
#include "access/xlog.h"
#include "access/xlog_internal.h"
#include "core/upgrade/upgrade_files.h"
#include "storage/fd.h"
#include "access/xlogrecovery.h"

#include "base/epoch_record.h"

static QdbCommitEnd sent_seen;

/* The history of an earlier major version is not part of the ancestry. */
static bool
precedes_upgrade(const QdbCommitEnd *position, TimeLineID current)
{
	char		line[MAXPGPATH];
	FILE	   *file;
	bool		found = false;

	TLHistoryFilePath(line, current);
	file = AllocateFile(line, "r");
	if (file == NULL && errno == ENOENT)
		return false;
	while (file != NULL && !found && fgets(line, sizeof(line), file) != NULL)
	{
		TimeLineID	timeline;
		uint32		high;
		uint32		low;

		found = sscanf(line, QDB_OLD_TIMELINE "%u %X/%X", &timeline, &high, &low) == 3 &&
			timeline == position->timeline && position->lsn <= ((uint64) high << 32 | low);
	}
	if (file == NULL || ferror(file))
		ereport(ERROR, (errcode_for_file_access(), errmsg("could not read the history of timeline %u: %m", current)));
	FreeFile(file);
	return found;
}

static bool
is_in_history(const QdbCommitEnd *position, TimeLineID current)
{
	ListCell   *cell;

	foreach(cell, readTimeLineHistory(current))
	{
		const TimeLineHistoryEntry *entry = lfirst(cell);

		if (entry->tli == position->timeline)
			return entry->end == InvalidXLogRecPtr || position->lsn <= entry->end;
	}
	return precedes_upgrade(position, current);
}

/* A replay asks this for each sequence value, so the last positive answer is cached. */
bool
qdb_primary_has_position(const QdbCommitEnd *position)
{
	static QdbCommitEnd known;

	if (position->timeline == known.timeline && position->lsn <= known.lsn)
		return true;
	if (!is_in_history(position, GetWALInsertionTimeLine()))
		return false;
	known = *position;
	return true;
}

/*
 * A failover can discard commits that did not wait for a quorum, and changes that were visible on a
 * replica.
 */
void
qdb_check_history(void)
{
	const QdbRouteHello *hello = qdb_route_hello;

	if (RecoveryInProgress())
		return;
	if (hello->committed.timeline != 0 && !is_in_history(&hello->committed, GetWALInsertionTimeLine()))
		ereport(FATAL, (errcode(ERRCODE_CONNECTION_FAILURE),
						errmsg("transactions committed by this session are missing on the new primary"),
						errdetail("The commits did not wait for a quorum, or the promotion was forced."),
						errhint("Reconnect and check which transactions were lost.")));
	if (hello->seen.timeline != 0 && !is_in_history(&hello->seen, GetWALInsertionTimeLine()))
		ereport(FATAL, (errcode(ERRCODE_CONNECTION_FAILURE),
						errmsg("this session may have read changes that a failover discarded"),
						errhint("Reconnect and repeat the queries.")));
}

/*
 * For a session that takes over a shared backend.  A replica may have restarted or been rewound since its last lease.
 */
bool
qdb_has_history(const QdbCommitEnd *position)
{
	TimeLineID	timeline;

	if (position->timeline == 0)
		return true;
	if (!RecoveryInProgress())
		return qdb_primary_has_position(position);
	return GetCurrentReplayRecPtr(&timeline) >= position->lsn &&
		(position->timeline == timeline || is_in_history(position, timeline));
}

/* Its router has only what that session's own backends have reported. */
void
qdb_adopt_seen(QdbCommitEnd seen)
{
	sent_seen = seen;
}

/* Would a read-only session see older data on this replica than it has already seen? */
bool
qdb_is_behind_session(void)
{
	const QdbCommitEnd *seen = &qdb_route_hello->seen;
	TimeLineID	timeline;

	if (seen->timeline == 0 || !RecoveryInProgress())
		return false;
	return GetXLogReplayRecPtr(&timeline) < seen->lsn || !is_in_history(seen, timeline);
}

/*
 * Called after a snapshot is taken and before its rows are sent.  A commit becomes visible while its
 * record is still being replayed, so that record is included.
 */
void
qdb_report_seen(void)
{
	QdbCommitEnd seen;

	if (qdb_route_hello->epoch != 0 || !qdb_is_serving())
		return;
	if (RecoveryInProgress())
		seen.lsn = GetCurrentReplayRecPtr(&seen.timeline);
	else
	{
		seen.timeline = GetWALInsertionTimeLine();
		seen.lsn = qdb_insert_end();
	}
	if (seen.lsn != sent_seen.lsn || seen.timeline != sent_seen.timeline)
	{
		QdbNote		note = {.kind = QDB_NOTE_SEEN,.seen = seen};

		sent_seen = seen;
		qdb_put_note(NULL, &note);
	}
}
