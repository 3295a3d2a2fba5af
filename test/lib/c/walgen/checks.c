/*
 * checks.c
 *		The operations, and what each must achieve unless it refuses.
 *
 * A refused operation is repeated, as in a server.  No attempt may destroy acknowledged WAL, and after a failed
 * call or a kill a later attempt must succeed.
 */
#include "walgen.h"

#include "resync/rewind.h"

#define PROCESSES	4			/* a fault, and restarts that a trim asks for */
#define ATTEMPTS	10			/* in one process; a trim tries five times to save diverged WAL, and to remove it */

static bool
attempt(bool (*operation) (void), bool may_trim)
{
	for (int i = 0; i < PROCESSES && node->violation[0] == '\0'; i++)
	{
		bool		done = run_process(operation);
		const char *destroyed = find_destroyed(may_trim);

		if (destroyed != NULL)
			violation("acknowledged WAL was destroyed: %s", destroyed);
		if (done || node->wants_clone)
			return !node->wants_clone;
		if (damage.file != NULL && !node->restarted && (damage.file->start != 0 || i > 0))
			break;
	}
	return false;
}

/* ---- the report for an election ---- */

/*
 * A node that finds damage reports what it had, and cannot win; that counts as a refusal.  Damage may shorten a report
 * only by WAL that a later grant has left behind.
 */
static bool
reports(Point most)
{
	Point		least = damage.file != NULL ? wal->common : most;
	QdbEndOfWal end;
	bool		damaged;
	Point		reported;

	if (!qdb_end_of_wal(&wal->state, &end, node->why))
		return false;
	damaged = end.damaged_upto.timeline != 0;
	reported = damaged ? end.damaged_upto : qdb_mark(end.timeline, end.end);
	if (qdb_mark_precedes(reported, least) || reported.lsn > most.lsn ||
		reported.lsn > wal->timelines[reported.timeline].local_end ||
		(!damaged && end.epoch != qdb_grant_of_timeline(&wal->state, end.timeline)->epoch))
		violation("the report is false: %X/%X on timeline %u in epoch %d", LSN_FORMAT_ARGS(reported.lsn),
				  reported.timeline, (int) end.epoch);
	node->reported = reported;
	return !damaged;
}

/* The coordinator outlives a failed call. */
static bool
report(void)
{
	return reports(wal->end) || (damage.kind == FAILED_CALL && reports(wal->end));
}

bool
check_report(void)
{
	char		path[MAXPGPATH];
	bool		unsynced = damage.kind == FAILED_CALL && wal->tail == NO_TAIL;

	/* A receiver that died has not synced its last write. */
	XLogFilePath(path, wal->end.timeline, (wal->end.lsn - 1) / SEGMENT, wal_segment_size);
	if (unsynced)
		leave_unsynced(path);
	if (!attempt(report, false))
		return false;
	if (unsynced && has_unsynced_write(path))
		violation("a failed fsync was forgotten: %s", path);
	XLogFilePath(path, node->reported.timeline, (node->reported.lsn - 1) / SEGMENT, wal_segment_size);
	if (damage.kind != MISSING_FILE && (!was_synced(path) || !was_synced(XLOGDIR)))
		violation("reported WAL is not durable: %s", path);
	for (TimeLineID id = 2; id <= node->reported.timeline; id++)
	{
		TLHistoryFilePath(path, id);
		if (!qdb_file_exists(path))
			violation("recovery cannot find the reported timeline: %s is missing", path);
	}
	return true;
}

/* A power failure can leave an old floor.  Two records behind a hole prove it, if the second is in the next segment. */
bool
check_report_without_floor(void)
{
	const Timeline *own = &wal->timelines[wal->end.timeline];
	XLogRecPtr	hole = replayable_end(own->id);

	node->skips_floor = damage.file == NULL;
	for (int i = 3; i < own->nrecords && own->ends[i] <= wal->end.lsn; i++)
		node->skips_floor |= damage.file != NULL && damage.file->timeline == own->id &&
			damage.file->start / SEGMENT == hole / SEGMENT && hole >= own->opened &&
			own->ends[i - 2] > hole && own->starts[i - 1] / SEGMENT == hole / SEGMENT &&
			own->starts[i] / SEGMENT == hole / SEGMENT + 1;
	return check_report();
}

/* ---- the start of the server ---- */

static bool
start(void)
{
	qdb_boot_as_standby();
	return true;
}

/* A first segment that cannot be read is left alone.  If it is torn, recovery fails and the server starts again. */
static bool
start_server(void)
{
	return attempt(start, false) &&
		(wal->tail != HALF_FIRST_SEGMENT || damage.kind != FAILED_CALL || attempt(start, false));
}

bool
check_start(void)
{
	XLogRecPtr	before = replayable_end(wal->end.timeline);
	XLogRecPtr	after;

	if (wal->was_primary)
		set_replayed(qdb_mark(wal->end.timeline, wal->timelines[wal->end.timeline].opened), DB_IN_PRODUCTION);
	if (!start_server())
		return false;
	after = replayable_end(wal->tail == HALF_FIRST_SEGMENT && damage.file == NULL ?
						   wal->grant->timeline : wal->end.timeline);
	if (after < before)
		violation("recovery ends early: at %X/%X", LSN_FORMAT_ARGS(after));
	node->replayed = (Point) {node->control.minRecoveryPointTLI, node->control.minRecoveryPoint};
	if (after < node->replayed.lsn)
	{
		strlcpy(node->why, "recovery cannot become consistent", sizeof(node->why));
		return false;
	}
	if (wal->was_primary && node->replayed.lsn != wal->end.lsn)
		violation("a former primary is consistent too early: at %X/%X", LSN_FORMAT_ARGS(node->replayed.lsn));
	return check_report();
}

/* ---- following the current primary ---- */

static bool
trim(void)
{
	QdbEndOfWal end;

	if (!qdb_end_of_wal(&wal->state, &end, node->why))
		return false;
	node->syncs_fail = is_removed("working disk");
	for (int i = 0; i < ATTEMPTS && !node->wants_clone; i++)
		if (qdb_match_history(&wal->state, wal->grant, &end, node->why) >= 0)
			return true;
	return false;
}

static bool
report_after_trim(void)
{
	return reports(wal->common);
}

static TimeLineID
timeline_to_stream(void)
{
	return wal->future == FORK_AHEAD ? wal->end.timeline : wal->grant->timeline;
}

/* Replay accepts too high a timeline in its last page, but the copy of that page in the first segment is invalid. */
static bool
first_segment_is_damaged(void)
{
	uint64		in_timeline = damage.at % XLOG_BLCKSZ - offsetof(XLogPageHeaderData, xlp_tli);

	return damage.file != NULL &&
		(damage.file->timeline > wal->end.timeline || (damage.kind == FLIPPED_BIT && in_timeline < sizeof(TimeLineID)));
}

static bool
resume(void)
{
	XLogRecPtr	end = node->replayed.lsn;
	XLogRecPtr	from = qdb_resume_position(timeline_to_stream(), end - end % SEGMENT, node->replayed);

	if (from != end && (from > end || !first_segment_is_damaged()))
		violation("the stream does not resume at the end of WAL: at %X/%X", LSN_FORMAT_ARGS(from));
	return from == end;
}

bool
check_trim(void)
{
	const char *diverged = find_diverged();
	bool		needs_restart;

	/* The startup process may have read a record before it was damaged. */
	needs_restart = (wal->common.lsn < wal->end.lsn && diverged != NULL) || (wal->extra.id != 0 && damage.file == NULL);
	if (wal->tail == HALF_FIRST_SEGMENT && !start_server())
		return false;
	if (!attempt(trim, true))
		return false;
	if ((diverged = find_diverged()) != NULL)
		violation("diverged WAL remains: in %s", diverged);
	if (node->removal_unsynced)
		violation("a removal is not durable");
	if (needs_restart && !node->restarted)
		violation("recovery was not restarted");
	if (!attempt(report_after_trim, true))
		return false;
	strlcpy(node->why, "replay does not reach the end of WAL", sizeof(node->why));
	if (replayable_end(wal->common.timeline) < wal->common.lsn)
		return false;
	node->replayed = wal->common;
	if (!attempt(resume, true))
		return false;
	if (replayable_end(timeline_to_stream()) < wal->common.lsn)
		violation("the stream resumes after a hole");
	return true;
}

/* ---- promotion ---- */

static bool
promote(void)
{
	return qdb_promote(&wal->state, wal->grant, node->why);
}

bool
check_promotion(void)
{
	if (!attempt(promote, false))
		return false;
	if (node->replayed.lsn == wal->first.lsn && replayable_end(wal->end.timeline) >= wal->first.lsn &&
		replayable_end(wal->grant->timeline) != wal->end.lsn)
		violation("the promotion would not happen at the switch point");
	return true;
}

/* ---- rewind ---- */

static bool
stage_rewind(void)
{
	if (qdb_stage_pending())
		return true;
	qdb_rewind_run(&qdb_shared->identity);
	strlcpy(node->why, qdb_shared->rewind.reason, sizeof(node->why));
	node->wants_clone |= qdb_shared->rewind.useless;
	return false;
}

static bool
apply_rewind(void)
{
	(void) qdb_apply_pending();
	return true;
}

bool
check_rewind(void)
{
	XLogRecPtr	end = wal->timelines[wal->grant->timeline].end;
	XLogRecPtr	readable = replayable_end(wal->common.timeline);
	const char *diverged;

	set_replayed(wal->end, DB_IN_ARCHIVE_RECOVERY);
	if (run_process(trim) || find_destroyed(false) != NULL)
		violation("replayed WAL was trimmed");
	if (!attempt(stage_rewind, false) || !attempt(apply_rewind, true))
		return false;
	if (node->scanned_from > wal->common.lsn || node->scanned_to < wal->end.lsn)
		violation("the rewind misses changed pages: it read from %X/%X to %X/%X",
				  LSN_FORMAT_ARGS(node->scanned_from), LSN_FORMAT_ARGS(node->scanned_to));
	read_file(XLOG_CONTROL_FILE, &node->control, sizeof(node->control));
	if (node->control.minRecoveryPoint != end)
		violation("the rewound node is consistent too early: at %X/%X",
				  LSN_FORMAT_ARGS(node->control.minRecoveryPoint));
	if ((diverged = find_diverged()) != NULL)
		violation("diverged WAL remains: in %s", diverged);
	if (replayable_end(wal->grant->timeline) == end)
		return true;
	if (readable >= wal->common.lsn)
		violation("the rewound node cannot become consistent");
	return false;
}
