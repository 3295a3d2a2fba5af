/*-------------------------------------------------------------------------
 *
 * log.c
 *		A node's WAL: a list of records of equal length, and what the code in
 *		src/failover finds out about it.
 *
 * PostgreSQL keeps a file for each timeline and segment; the list is what startup would
 * read along its history.  A record that is overwritten by another one ends the log
 * there, as a wrong CRC or back pointer does.
 *
 *-------------------------------------------------------------------------
 */
#include "sim.h"

#include "base/datadir/floor.h"

XLogRecPtr
sim_lsn(uint32 n)
{
	return SIM_BASE + n * SIM_UNIT;
}

uint32
sim_index(XLogRecPtr lsn)
{
	return lsn <= SIM_BASE ? 0 : (uint32) ((lsn - SIM_BASE) / SIM_UNIT);
}

void
sim_log_cut(SimNode * node, uint32 n, const char *why)
{
	SimLog	   *log = &node->disk.log;

	if (n >= log->n)
		return;
	sim_check_cut(node, n, why);
	sim_trace(node, "WAL %u..%u goes: %s", n, log->n, why);
	log->n = n;
	log->written = Min(log->written, n);
	log->flushed = Min(log->flushed, n);
}

void
sim_raise_floor(SimNode * node, uint32 n)
{
	QdbWalMark	mark = {n > 0 ? node->disk.log.rec[n - 1].timeline : 0, sim_lsn(n)};

	if (qdb_mark_precedes(node->disk.floor, mark))
		node->disk.floor = mark;
}

bool
qdb_floor_is_lost(void)
{
	return sim.current->disk.lost_floor;
}

void
qdb_renew_floor(void)
{
}

void
qdb_complete_floor(TimeLineID timeline, XLogRecPtr record_end)
{
	SimDisk    *disk = &sim.current->disk;

	if (qdb_mark_precedes(disk->floor, qdb_mark(timeline, record_end)))
		disk->floor = qdb_mark(timeline, record_end);
	disk->lost_floor = false;
}

void
sim_damage_wal(SimNode * node, uint32 n, bool revert)
{
	SimDisk    *disk = &node->disk;

	/* The repair of WAL below the minimum recovery point is not simulated. */
	n = Max(n, Max(disk->min_recovery, disk->redo));
	if (n >= disk->log.flushed)
		return;
	sim_trace(node, "WAL %u..%u is %s", n, disk->log.n, revert ? "reverted" : "damaged");
	disk->log.n = disk->log.written = disk->log.flushed = n;
	disk->damaged = true;
	sim.ghost.was_damaged = true;
	if (revert)
		disk->floor = qdb_mark(disk->log.rec[n - 1].timeline, sim_lsn(n));
}

TimeLineID
sim_replay_timeline(const SimNode * node)
{
	return node->applied == 0 ? 1 : node->disk.log.rec[node->applied - 1].timeline;
}

bool
sim_switch_point(const SimNode * node, TimeLineID timeline, uint32 *end)
{
	const SimLog *log = &node->disk.log;
	bool		found = false;

	for (uint32 i = 0; i < log->n; i++)
	{
		if (log->rec[i].timeline == timeline)
		{
			found = true;
			*end = i + 1;
		}
	}
	return found;
}

void
sim_insert(SimNode * node, SimKind kind, uint32 *index)
{
	SimLog	   *log = &node->disk.log;
	SimRecord  *rec = &log->rec[log->n];

	*index = log->n++;
	rec->id = ++sim.ghost.next_id;
	rec->timeline = (uint16) node->timeline;
	rec->kind = kind;
	node->data[*index] = rec->id;
	node->applied = log->n;
	sim_check_written(node, *index);
}

static void
written(SimNode * node, uint64 n, uint64 unused)
{
	if (node->in_recovery || node->frozen)
		return;
	node->disk.log.written = Max(node->disk.log.written, (uint32) n);
	sim_streamer_turn(node);
}

static void
flushed(SimNode * node, uint64 n, uint64 unused)
{
	SimLog	   *log = &node->disk.log;

	node->flushing = false;
	if (node->in_recovery || node->frozen)
		return;
	log->written = Max(log->written, (uint32) n);
	log->flushed = Max(log->flushed, (uint32) n);
	sim_streamer_turn(node);
	sim_flush_soon(node);
}

/* XLogFlush by whoever commits. */
void
sim_flush_soon(SimNode * node)
{
	if (node->flushing || node->frozen || node->disk.full || node->disk.log.flushed == node->disk.log.n)
		return;
	node->flushing = true;
	sim_later(20 + sim_below(80), written, node, node->disk.log.n, 0);
	sim_later(100 + node->fsync_us + node->wal_fsync_us + sim_below(500), flushed, node, node->disk.log.n, 0);
}

/* Where the timeline of the last record begins. */
static uint32
timeline_begin(const SimLog * log, uint32 n)
{
	uint32		i = n;

	while (i > 0 && log->rec[i - 1].timeline == log->rec[n - 1].timeline)
		i--;
	return i;
}

static bool
has_epoch_record(const SimLog * log, uint32 from, uint32 n, TimeLineID timeline)
{
	for (uint32 i = from; i < n; i++)
	{
		if (log->rec[i].kind == SIM_EPOCH && log->rec[i].timeline == timeline)
			return true;
	}
	return false;
}

/* Do the first n records end on a granted timeline that has no epoch record? */
bool
sim_ends_bare(const SimLog * log, const QdbState *state, uint32 n)
{
	const QdbGrant *grant = n > 0 ? qdb_grant_of_timeline(state, log->rec[n - 1].timeline) : NULL;

	return grant != NULL && grant->parent_timeline != 0 && grant->parent_timeline < grant->timeline &&
		!has_epoch_record(log, timeline_begin(log, n), n, grant->timeline);
}

/* As find_epoch in src/failover/endscan.c. */
static void
find_epoch(const SimLog * log, const QdbState *state, const QdbIdentity *identity, QdbEndOfWal *end)
{
	QdbBoot		self = {identity->member, identity->incarnation, identity->boot};

	for (;;)
	{
		const QdbGrant *grant = qdb_grant_of_timeline(state, end->timeline);
		uint32		n = sim_index(end->end);

		end->epoch = 0;
		if (grant == NULL)
		{
			if (state->ngrants == 0 || end->timeline < state->grants[0].timeline || n == 0)
				return;
			n = timeline_begin(log, n);
			end->end = sim_lsn(n);
			end->timeline = n > 0 ? log->rec[n - 1].timeline : 1;
			continue;
		}
		if (grant->parent_timeline == 0 || grant->parent_timeline >= end->timeline)
		{
			if (end->end > grant->fork)
				end->epoch = grant->epoch;
			return;
		}
		if (end->end > grant->fork)
		{
			bool		found = has_epoch_record(log, sim_index(grant->fork), n, grant->timeline);

			if (found || qdb_start_counts(grant, &self))
			{
				end->bare = !found;
				end->epoch = grant->epoch;
				return;
			}
			end->end = grant->fork;
		}
		end->timeline = grant->parent_timeline;
	}
}

/* As find_end in src/failover/endscan.c. */
static bool
may_scan_early(const SimNode * node, const QdbState *state)
{
	const		SimDisk *disk = &node->disk;
	QdbWalMark	readable = {disk->log.n > 0 ? disk->log.rec[disk->log.n - 1].timeline : 1, sim_lsn(disk->log.n)};

	return disk->floor.timeline != 0 && disk->min_recovery <= disk->log.n &&
		!qdb_mark_precedes(readable, qdb_needed_part(state, disk->floor));
}

static bool
find_end(const QdbState *state, QdbEndOfWal *end, bool early, char *why)
{
	SimNode    *node = sim.current;
	SimLog	   *log = &node->disk.log;

	memset(end, 0, sizeof(*end));
	why[0] = '\0';
	if (early && node->in_recovery && node->applied < node->disk.min_recovery && may_scan_early(node, state))
		end->consistent_at = sim_lsn(node->disk.min_recovery);
	else if (!node->in_recovery ||
		(SIM_KEEPS(SIM_RULE_MIN_RECOVERY) && node->applied < node->disk.min_recovery))
	{
		snprintf(why, QDB_REASON_SIZE, "recovery has not reached a consistent state yet");
		return false;
	}
	if (node->disk.full)
	{
		snprintf(why, QDB_REASON_SIZE, "could not flush WAL to disk");
		return false;
	}
	end->end = sim_lsn(log->n);
	end->timeline = log->n > 0 ? log->rec[log->n - 1].timeline : 1;
	end->replayed = sim_lsn(node->applied);
	end->replayed_timeline = sim_replay_timeline(node);
	if (node->fsync_us > 0)
		sim_process_wait(node->fsync_us);
	log->written = log->flushed = log->n;	/* I6 */
	if (qdb_mark_precedes(qdb_mark(end->timeline, end->end), qdb_needed_part(state, node->disk.floor)))
	{
		end->damaged_upto = qdb_needed_part(state, node->disk.floor);
		snprintf(why, QDB_REASON_SIZE, "WAL is damaged");
		if (!node->disk.damaged)
			sim_violation("I29", "%s takes its intact WAL for damaged", node->host);
	}
	if (!SIM_KEEPS(SIM_RULE_TRUE_REPORT))
	{
		/* A position in shared memory, which falls back at a restart. */
		end->end = end->replayed;
		end->timeline = end->replayed_timeline;
	}
	end->last = end->end;
	end->last_timeline = end->timeline;
	find_epoch(log, state, &node->shared->identity, end);
	return true;
}

bool
sim_end_of_wal(const QdbState *state, QdbEndOfWal *end, char *why)
{
	return find_end(state, end, false, why);
}

bool
sim_early_end_of_wal(const QdbState *state, QdbEndOfWal *end, char *why)
{
	return find_end(state, end, true, why);
}

/* As replayed_past in src/failover/demote.c. */
static bool
replayed_past(const SimNode * node, const QdbState *state, const QdbGrant *grant, char *why)
{
	/* A witness is bound by its control file alone. */
	uint32		bound = node->disk.identity.witness ? node->disk.min_recovery : node->applied;
	TimeLineID	timeline = bound == 0 ? 1 : node->disk.log.rec[bound - 1].timeline;
	XLogRecPtr	replayed = sim_lsn(bound);
	XLogRecPtr	limit;

	if (qdb_history_limit(state, grant, timeline, &limit) && replayed <= limit)
		return false;
	snprintf(why, QDB_REASON_SIZE, "needs a rewind: replayed timeline %u up to %u", timeline, bound);
	return true;
}

int
sim_match_history(const QdbState *state, const QdbGrant *grant, const QdbEndOfWal *end, char *why)
{
	SimNode    *node = sim.current;
	SimLog	   *log = &node->disk.log;
	QdbEndOfWal now = {.timeline = end->last_timeline,.end = end->last};
	uint32		n = 0;

	why[0] = '\0';
	if (!node->in_recovery)
	{
		snprintf(why, QDB_REASON_SIZE, "the server is not in recovery");
		return -1;
	}
	if (!SIM_KEEPS(SIM_RULE_MATCH))
		return 1;

	/* The server would take such WAL for that of a promotion by hand. */
	find_epoch(log, state, &node->shared->identity, &now);
	if (now.timeline > end->timeline)
		sim_violation("old scan", "timeline %u was scanned before its grant was known", now.timeline);
	if (replayed_past(node, state, grant, why))
		return QDB_NEEDS_REWIND;
	for (; n < log->n; n++)
	{
		XLogRecPtr	limit;

		if (log->rec[n].timeline < state->grants[0].timeline)
			continue;
		if (!qdb_history_limit(state, grant, log->rec[n].timeline, &limit) || sim_lsn(n + 1) > limit)
			break;
	}
	if (n == log->n)
		return 1;
	for (uint32 i = n; i < log->n; i++)
	{
		if (node->data[i] != 0)
			sim_violation("I26", "%s trims its WAL at %u, but its tables have the change at %u", node->host, n, i);
	}
	sim_log_cut(node, n, "it is past the fork");
	qdb_effects.demote("recovery must restart after diverged WAL was removed");
	snprintf(why, QDB_REASON_SIZE, "the startup process may already have read diverged WAL");
	return -1;
}
