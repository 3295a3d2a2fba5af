/*-------------------------------------------------------------------------
 *
 * endscan.c
 *		The true end of this node's WAL, and the epoch that owns its last byte.
 *
 * PostgreSQL's counters do not tell: flushedUpto falls back to the start of a
 * segment at a restart, and the control file knows a lower bound only.  So WAL is
 * read from the replay position on, record by record, until one is invalid
 * (length, CRC, xl_prev, page address), and what was read is fsynced (I6).
 *
 * A long backlog would delay the election.  The scan then skips to the floor, below which all WAL was checked and
 * flushed.  Damage in the skipped part does not shorten the report, and the winner reads all of it (I33).
 *
 * Segments are recycled: what follows the end may be old records of the same
 * page offsets.  Within a scan xl_prev unmasks them.  For the first record,
 * where the reader has no predecessor to compare with, the record at xl_prev must be
 * valid and end where the scan began.
 *
 * A timeline of a grant counts only from its epoch record on.  Bytes of a
 * timeline without one belong to nobody: there the end is the fork.
 *
 * An end that is too early lets a node without the last commits win an election.
 * An I/O error therefore never counts as the end of WAL, or as a missing epoch record.  An invalid
 * record does end the scan, but it is damage if the floor or a later segment shows that it was flushed (I29).
 *
 * Process: coordinator, in recovery, with the receiver parked; the worker of wal/ahead.h, before it streams.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include <unistd.h>

#include "access/xlog.h"
#include "access/xlog_internal.h"
#include "access/xlogrecovery.h"
#include "base/datadir/floor.h"
#include "catalog/pg_control.h"
#include "common/controldata_utils.h"
#include "core/wal/history.h"
#include "failover/failover.h"
#include "failover/halt.h"
#include "failover/own_wal.h"
#include "failover/record_scan.h"
#include "failover/wal_files.h"
#include "miscadmin.h"
#include "server/replay.h"
#include "utils/memutils.h"

#define STALLED_US		(1000 * 1000)
#define PROBE_BYTES		(2 * 1024 * 1024)	/* are read before the scan skips */
#define FLOOR_BYTES		(64 * 1024) /* and at least these before the floor */

typedef enum ScanKind
{
	SCAN_REPORT,
	SCAN_EARLY,					/* for a report before consistency */
	SCAN_AGAIN					/* skips nothing, and syncs nothing */
} ScanKind;

/* The errno of a read that failed during the current call of find_end(), or 0. */
static int	read_failure;

/* After a failed fsync, the next one succeeds without writing the pages (rewrite_segment.c). */
static bool sync_failed = false;

static void
end_scan(QdbRecordScan *scan)
{
	qdb_end_record_scan(scan);
	if (scan->path.read_error != 0)
		read_failure = scan->path.read_error;
}

/* Does the record at prev end at start? */
static bool
is_predecessor(const QdbState *state, TimeLineID timeline, XLogRecPtr prev, XLogRecPtr start)
{
	QdbRecordScan scan;
	bool		found;

	if (!XRecOffIsValid(prev) || prev != MAXALIGN64(prev) || prev >= start)
		return false;
	qdb_begin_record_scan(&scan, state, timeline, prev);
	found = qdb_next_record(&scan) && scan.check.end == start;
	end_scan(&scan);
	return found;
}

/*
 * Reads from start to the last valid record, or to the epoch record of wanted if that
 * is not NULL; then *found says whether it is there.  Returns the end of
 * the last record read.  Also stops when the records have used up *budget.
 */
static XLogRecPtr
scan_within(const QdbState *state, TimeLineID timeline, XLogRecPtr start,
			const QdbGrant *wanted, bool *found, int64 *budget)
{
	QdbRecordScan scan;
	const QdbWalRecordHeader *record = &scan.check.record;
	XLogRecPtr	end = start;

	if (found)
		*found = false;
	qdb_begin_record_scan(&scan, state, timeline, start);
	while (*budget > 0 && qdb_next_record(&scan))
	{
		/* An epoch record is never stale, and the segment before its timeline may have been removed. */
		if (end == start && !wanted && !is_predecessor(state, timeline, record->previous, start))
			break;
		if (wanted)
			*found = qdb_scan_begins_epoch(&scan, wanted);
		if (scan.check.error != NULL)
			break;
		end = scan.check.end;
		*budget -= record->length;
		if (wanted && *found)
			break;
	}
	end_scan(&scan);
	return end;
}

static XLogRecPtr
scan_forward(const QdbState *state, TimeLineID timeline, XLogRecPtr start, const QdbGrant *wanted, bool *found)
{
	int64		unlimited = PG_INT64_MAX;

	return scan_within(state, timeline, start, wanted, found, &unlimited);
}

/*
 * The newest granted timeline that leaves the given one between from and to and whose
 * epoch record is here; NULL: none.  A timeline that never got its epoch record counts
 * if it leads to one that did (qdb_start_counts).
 */
static const QdbGrant *
find_child(const QdbState *state, TimeLineID timeline, XLogRecPtr from, XLogRecPtr to)
{
	for (int i = (int) state->ngrants - 1; i >= 0; i--)
	{
		const QdbGrant *grant = &state->grants[i];
		XLogRecPtr	reached;
		bool		found;

		if (grant->parent_timeline != timeline || grant->timeline <= timeline || grant->fork < from || grant->fork > to)
			continue;
		reached = scan_forward(state, grant->timeline, grant->fork, grant, &found);
		if (found || (reached > grant->fork && find_child(state, grant->timeline, grant->fork, reached) != NULL))
			return grant;
	}
	return NULL;
}

/*
 * The state has only the last QDB_MAX_GRANTS grants, so find_child() cannot leave an older timeline.
 * Returns a grant whose WAL is here nevertheless, and which replay will reach; or NULL.
 */
static const QdbGrant *
find_unreached_grant(const QdbState *state, TimeLineID timeline)
{
	if (state->ngrants == 0 || timeline >= state->grants[0].timeline)
		return NULL;
	for (uint32 i = 0; i < state->ngrants; i++)
	{
		const QdbGrant *grant = &state->grants[i];
		bool		found;

		(void) scan_forward(state, grant->timeline, grant->fork, grant, &found);
		if (found)
			return grant;
	}
	return NULL;
}

/*
 * Steps back to the parent if the timeline is that of a promotion by hand.  Nobody was granted its
 * number, or somebody else was, with another fork.  Returns false if its history cannot be read.
 */
static bool
leave_if_ungranted(const QdbGrant *grant, QdbEndOfWal *end)
{
	QdbHistory	history;
	const QdbTimelinePart *parent;
	bool		has_parent;

	if (!qdb_history_read(end->timeline, &history))
		return false;
	parent = qdb_history_parent(&history);
	has_parent = parent != NULL && parent->timeline < end->timeline;
	if (has_parent && (grant == NULL || qdb_history_contradicts(&history, grant)))
	{
		end->end = Min(end->end, parent->end);
		end->timeline = parent->timeline;
	}
	qdb_history_free(&history);
	return has_parent || grant != NULL;
}

/*
 * Does the WAL from the grant's fork up to the end count for its epoch?  All of it was valid when it was
 * replayed or scanned.  If it has been removed or damaged since, the epoch record was in that part.
 */
static bool
counts_for_grant(const QdbState *state, const QdbGrant *grant, QdbEndOfWal *end)
{
	const QdbIdentity *identity = &qdb_shared->identity;
	QdbBoot		self = {identity->member, identity->incarnation, identity->boot};
	bool		found;
	XLogRecPtr	reached = scan_forward(state, grant->timeline, grant->fork, grant, &found);

	if (found || reached < end->end)
		return true;
	end->bare = qdb_start_counts(grant, &self);
	return end->bare;
}

/*
 * Moves the end back to the last byte that counts and names its epoch; 0 for
 * WAL older than the cluster.
 */
static bool
find_epoch(const QdbState *state, QdbEndOfWal *end)
{
	for (;;)
	{
		TimeLineID	timeline = end->timeline;
		const QdbGrant *grant = qdb_grant_of_timeline(state, timeline);

		end->epoch = 0;
		if (grant == NULL && (state->ngrants == 0 || timeline < state->grants[0].timeline))
			return true;
		if (grant != NULL && !qdb_grant_has_parent(grant))
		{
			/* The first: the fork is where its epoch record begins. */
			if (end->end > grant->fork)
				end->epoch = grant->epoch;
			return true;
		}
		if (!leave_if_ungranted(grant, end))
			return false;
		if (end->timeline < timeline)
			continue;
		if (end->end > grant->fork)
		{
			if (counts_for_grant(state, grant, end))
			{
				end->epoch = grant->epoch;
				return true;
			}
			end->end = grant->fork;
		}
		end->timeline = grant->parent_timeline;
	}
}

/*
 * A segment is synced before the next one begins.  If a record in a later segment names a predecessor beyond the end
 * of the scan, the invalid record at that end was therefore no torn write.  Returns the end of the WAL behind such
 * holes, or else the given end.  This covers a floor that is old or lost.
 */
static XLogRecPtr
end_behind_holes(const QdbState *state, TimeLineID timeline, XLogRecPtr end)
{
	for (XLogSegNo segno = end / wal_segment_size + 1; segno <= end / wal_segment_size + 2; segno++)
	{
		QdbRecordScan scan;
		const QdbWalCheck *check = &scan.check;

		if (qdb_seek_record(&scan, state, timeline, segno * wal_segment_size) && check->page.timeline == timeline &&
			check->record.previous > qdb_record_start(end) && check->record.previous < segno * wal_segment_size)
		{
			do
				end = check->end;
			while (qdb_next_record(&scan));
			segno = end / wal_segment_size;
		}
		end_scan(&scan);
	}
	return end;
}

/* How far may this node have acknowledged commits? */
static QdbWalMark
find_acknowledged(const QdbState *state, QdbWalMark readable)
{
	QdbWalMark	had = {readable.timeline, end_behind_holes(state, readable.timeline, readable.lsn)};
	QdbWalMark	floor;

	if (!qdb_read_floor(&floor.timeline, &floor.lsn) && errno != 0)
		read_failure = errno;
	had = qdb_needed_part(state, qdb_mark_precedes(had, floor) ? floor : had);

	/* The scan does not enter a timeline whose epoch record has not arrived. */
	if (had.timeline > readable.timeline)
	{
		const QdbGrant *grant = qdb_grant_of_timeline(state, had.timeline);
		bool		found;

		if (grant != NULL && scan_forward(state, had.timeline, grant->fork, grant, &found) >= had.lsn && !found)
			had = qdb_needed_part(state, qdb_mark(grant->parent_timeline, grant->fork));
	}
	return had;
}

/* Asks for a repair, and describes the damage in why. */
static void
note_damage(QdbWalMark readable, QdbWalMark had, char *why)
{
	snprintf(why, QDB_REASON_SIZE, "WAL is damaged between %X/%X and %X/%X of timeline %u",
			 LSN_FORMAT_ARGS(readable.lsn), LSN_FORMAT_ARGS(had.lsn), had.timeline);
	qdb_want_wal_repair(had.timeline, readable.lsn, had.lsn);
}

typedef struct SyncRange
{
	XLogSegNo	first;
	XLogSegNo	last;
	TimeLineID	timeline;		/* that is replayed */
} SyncRange;

/* Each failover leaves a history file.  Those that replay has passed were made durable by who wrote them. */
static bool
fsync_from(const char *path, TimeLineID timeline, XLogSegNo segno, bool history, void *arg)
{
	const SyncRange *range = arg;

	if (history ? timeline < range->timeline : segno < range->first || segno > range->last)
		return true;
	/* A restartpoint may recycle the oldest one under our hands. */
	return qdb_fsync_path(path, false) || (access(path, F_OK) != 0 && errno == ENOENT);
}

/*
 * One segment before the replay position too: a receiver that died may have left it
 * unsynced, and startup replays what it can read.
 */
static bool
fsync_wal(TimeLineID timeline, XLogRecPtr replayed, XLogRecPtr end)
{
	SyncRange	range = {Max(replayed / wal_segment_size, 1) - 1, Max(replayed, end) / wal_segment_size, timeline};

	sync_failed = !qdb_visit_wal_files(fsync_from, &range) || !qdb_fsync_path(XLOGDIR, true);
	return !sync_failed;
}

/*
 * Has startup reached consistency?  HotStandbyActive says so once it also has a
 * snapshot; until then the control file does: crash recovery has no minimum
 * recovery point, and archive recovery is consistent past it.  *ordinary says that
 * nothing but that point is missing.
 */
static bool
is_consistent(XLogRecPtr replayed, QdbWalMark *point, bool *ordinary)
{
	ControlFileData *control;
	bool		crc_ok;
	bool		consistent;

	if (HotStandbyActive())
		return true;
	control = get_controlfile(DataDir, &crc_ok);
	*ordinary = crc_ok && control->state == DB_IN_ARCHIVE_RECOVERY &&
		control->minRecoveryPoint != InvalidXLogRecPtr &&
		control->backupStartPoint == InvalidXLogRecPtr &&
		control->backupEndPoint == InvalidXLogRecPtr && !control->backupEndRequired;
	consistent = *ordinary && control->minRecoveryPoint <= replayed;
	if (crc_ok)
		*point = qdb_mark(control->minRecoveryPointTLI, control->minRecoveryPoint);
	pfree(control);
	return consistent;
}

/* Scans from the end of a record on, into each later timeline that counts. */
static QdbWalMark
find_readable(const QdbState *state, TimeLineID timeline, XLogRecPtr from, int64 *budget)
{
	for (;;)
	{
		XLogRecPtr	end = scan_within(state, timeline, from, NULL, NULL, budget);
		const QdbGrant *child = find_child(state, timeline, from, end);

		if (child == NULL)
			return qdb_mark(timeline, end);
		from = child->fork;
		timeline = child->timeline;
	}
}

/* Is the first mark in the history of the second? */
static bool
leads_to(const QdbState *state, QdbWalMark first, QdbWalMark second)
{
	XLogRecPtr	limit;

	return qdb_history_limit(state, qdb_grant_of_timeline(state, second.timeline), first.timeline, &limit) &&
		first.lsn <= Min(limit, second.lsn);
}

/*
 * Returns the end of a valid record shortly before the floor, or else "reached".  An interrupted trim can have left a
 * hole before the part of the floor that is not needed.
 */
static QdbWalMark
skip_to_floor(const QdbState *state, QdbWalMark reached)
{
	QdbWalMark	floor;
	XLogRecPtr	earliest;

	if (!qdb_read_floor(&floor.timeline, &floor.lsn))
		return reached;
	floor = qdb_needed_part(state, floor);
	if (!leads_to(state, reached, floor))
		return reached;
	earliest = Max(reached.lsn, qdb_grant_of_timeline(state, floor.timeline)->fork);
	for (uint64 distance = FLOOR_BYTES; earliest < floor.lsn; distance *= 4)
	{
		XLogRecPtr	from = floor.lsn - Min(distance, floor.lsn - earliest);
		QdbRecordScan scan;
		bool		found = qdb_seek_record(&scan, state, floor.timeline, from) && scan.check.end <= floor.lsn;

		if (found)
			reached = qdb_mark(floor.timeline, scan.check.end);
		end_scan(&scan);
		if (found || from == earliest)
			break;
	}
	return reached;
}

/* The WAL before *flushed needs no sync. */
static QdbWalMark
find_readable_end(const QdbState *state, QdbWalMark replayed, bool may_skip, XLogRecPtr *flushed)
{
	int64		budget = may_skip ? PROBE_BYTES : PG_INT64_MAX;
	QdbWalMark	reached = find_readable(state, replayed.timeline, replayed.lsn, &budget);
	QdbWalMark	skipped;

	*flushed = replayed.lsn;
	if (budget > 0)
		return reached;
	skipped = skip_to_floor(state, reached);
	if (skipped.lsn > reached.lsn)
		*flushed = skipped.lsn;
	budget = PG_INT64_MAX;
	return find_readable(state, skipped.timeline, skipped.lsn, &budget);
}

/* Every receiver flushes before it exits, and the coordinator has synced the rest. */
QdbWalMark
qdb_readable_end(const QdbState *state)
{
	QdbWalMark	replayed;
	QdbWalMark	end;
	XLogRecPtr	flushed;

	replayed.lsn = GetXLogReplayRecPtr(&replayed.timeline);
	read_failure = 0;
	end = find_readable_end(state, replayed, true, &flushed);
	errno = read_failure;
	if (errno != 0)
		ereport(ERROR, (errcode_for_file_access(), errmsg("[failover] could not read WAL: %m")));
	return end;
}

/* All WAL up to the minimum recovery point was flushed.  Is it damage that keeps replay from getting there? */
static void
check_stalled_replay(const QdbState *state, QdbWalMark replayed, QdbWalMark point, char *why)
{
	static XLogRecPtr seen = InvalidXLogRecPtr;
	static int64 since_us;
	static bool intact = false;
	int64		unlimited = PG_INT64_MAX;
	QdbWalMark	readable;

	if (replayed.lsn != seen)
		since_us = qdb_now_us();
	seen = replayed.lsn;
	if (intact || qdb_now_us() - since_us < STALLED_US || GetCurrentReplayRecPtr(NULL) != replayed.lsn)
		return;
	readable = find_readable(state, replayed.timeline, replayed.lsn, &unlimited);
	intact = readable.lsn >= point.lsn;
	if (!intact)
		note_damage(readable, point, why);
}

/* I11: a rewind or a clone empties the floor, which only a stream raises again. */
static bool
has_streamed(void)
{
	QdbWalMark	floor = {0};

	return qdb_read_floor(&floor.timeline, &floor.lsn) && !qdb_redo_has_failed;
}

static bool
find_end(const QdbState *state, QdbEndOfWal *end, ScanKind kind, char *why)
{
	bool		sync = kind != SCAN_AGAIN;
	bool		ordinary = false;
	XLogRecPtr	flushed;
	TimeLineID	timeline;
	XLogRecPtr	replayed = GetXLogReplayRecPtr(&timeline);
	QdbWalMark	point = {0};
	QdbWalMark	readable;
	QdbWalMark	had;
	const QdbGrant *unreached;

	if (replayed == InvalidXLogRecPtr || timeline == 0 ||
		(!is_consistent(replayed, &point, &ordinary) && !(kind == SCAN_EARLY && ordinary && has_streamed())))
	{
		strlcpy(why, QDB_NOT_CONSISTENT, QDB_REASON_SIZE);
		if (point.lsn > replayed)
			check_stalled_replay(state, qdb_mark(timeline, replayed), point, why);
		return false;
	}
	if (sync && sync_failed && !qdb_write_wal_again())
	{
		snprintf(why, QDB_REASON_SIZE, "could not flush WAL to disk: %m");
		return false;
	}
	read_failure = 0;
	readable = find_readable_end(state, qdb_mark(timeline, replayed), sync, &flushed);
	had = find_acknowledged(state, readable);
	if (point.lsn > replayed)
	{
		/* I26: the tables must have no change that the reported WAL lacks. */
		if (!leads_to(state, point, readable) || qdb_mark_precedes(readable, had))
		{
			strlcpy(why, QDB_NOT_CONSISTENT, QDB_REASON_SIZE);
			return false;
		}
		end->consistent_at = point.lsn;
	}
	end->timeline = readable.timeline;
	end->end = readable.lsn;
	unreached = find_unreached_grant(state, end->timeline);
	if (unreached != NULL)
	{
		end->awaits_replay = true;
		snprintf(why, QDB_REASON_SIZE, "waiting for replay to reach timeline %u", unreached->timeline);
		return false;
	}

	/* Replay goes on meanwhile.  If it has overtaken the scan, a segment may have been removed under that. */
	end->replayed = GetXLogReplayRecPtr(&end->replayed_timeline);
	if (end->replayed_timeline > end->timeline || (end->replayed_timeline == end->timeline && end->replayed > end->end))
	{
		snprintf(why, QDB_REASON_SIZE, "replay has overtaken the search for the end of WAL");
		return false;
	}
	end->last = end->end;
	end->last_timeline = end->timeline;
	if (sync && !fsync_wal(timeline, flushed, end->end))	/* I6 */
	{
		snprintf(why, QDB_REASON_SIZE, "could not flush WAL to disk: %m");
		return false;
	}
	if (!find_epoch(state, end))
	{
		snprintf(why, QDB_REASON_SIZE, "the history of timeline %u is not available", end->timeline);
		return false;
	}
	if (qdb_mark_precedes(readable, had))
	{
		end->damaged_upto = had;
		note_damage(readable, had, why);
	}
	if (read_failure != 0)
	{
		snprintf(why, QDB_REASON_SIZE, "could not read WAL: %s", strerror(read_failure));
		return false;
	}
	return !sync || !qdb_defers_report(state, end, why);
}

/*
 * Never raises an error: what PostgreSQL raises below (out of memory, the
 * control file) becomes an answer of false.
 */
static bool
find_end_safely(const QdbState *state, QdbEndOfWal *end, ScanKind kind, char *why)
{
	MemoryContext old = CurrentMemoryContext;
	MemoryContext volatile context = NULL;
	volatile bool ok = false;

	memset(end, 0, sizeof(*end));
	why[0] = '\0';
	if (!RecoveryInProgress())
	{
		snprintf(why, QDB_REASON_SIZE, "the server is not in recovery");
		return false;
	}
	if (qdb_why_halted() != NULL)
	{
		strlcpy(why, qdb_why_halted(), QDB_REASON_SIZE);
		return false;
	}
	PG_TRY();
	{
		context = AllocSetContextCreate(TopMemoryContext, "end of WAL", ALLOCSET_DEFAULT_SIZES);
		MemoryContextSwitchTo(context);
		ok = qdb_check_histories(state, why) && find_end(state, end, kind, why);
		MemoryContextSwitchTo(old);
	}
	PG_CATCH();
	{
		ErrorData  *error = qdb_take_error(old);

		snprintf(why, QDB_REASON_SIZE, "%s", error->message);
		FreeErrorData(error);
		ok = false;
	}
	PG_END_TRY();
	if (context)
		MemoryContextDelete(context);
	return ok;
}

/*
 * qdb_end_of_wal
 *		Scan to the true end, fsync, and name the owner of the last byte.
 */
bool
qdb_end_of_wal(const QdbState *state, QdbEndOfWal *end, char *why)
{
	return find_end_safely(state, end, SCAN_REPORT, why);
}

bool
qdb_early_end_of_wal(const QdbState *state, QdbEndOfWal *end, char *why)
{
	return find_end_safely(state, end, SCAN_EARLY, why);
}

/*
 * qdb_end_of_wal_again
 *		The same without the fsync, which costs a promotion more than the scan.
 *
 * For who has called qdb_end_of_wal under the promise that still holds: nothing has
 * been written since, so where this finds the same end, it is as durable.
 */
bool
qdb_end_of_wal_again(const QdbState *state, QdbEndOfWal *end, char *why)
{
	return find_end_safely(state, end, SCAN_AGAIN, why);
}
