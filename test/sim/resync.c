/*-------------------------------------------------------------------------
 *
 * resync.c
 *		The resync worker: a rewind or a clone, staged and then applied in a
 *		crash cycle.
 *
 * In the order of src/resync/rewind.c and clone.c: the source forgets the member's acks and
 * names its flush position; data and WAL are copied while the node's old data
 * stays; the plan is committed only while nothing newer is promised and nothing is
 * followed; the rest needs no peer.
 *
 *-------------------------------------------------------------------------
 */
#include "sim.h"

#include "core/wal/rewind.h"
#include "core/election/witness.h"

static void step(SimNode * node, uint64 number, uint64 unused);

static void
end_worker(SimNode * node)
{
	node->resync.running = false;
	node->shared->clone.worker = 0;
	node->shared->progress.step[0] = '\0';
	if (node->shared->clone.phase == QDB_CLONE_STAGED)
		node->shared->clone.phase = QDB_CLONE_CONNECTING;
	sim_process_wake(node, 50);
}

static void
fail(SimNode * node, bool unreachable, const char *why)
{
	sim_trace(node, "resync: %s", why);
	if (node->resync.task == QDB_RESYNC_REWIND)
	{
		node->shared->rewind.failed++;
		node->shared->rewind.unreachable = unreachable;
		node->shared->rewind.useless = false;
		strlcpy(node->shared->rewind.reason, why, QDB_REASON_SIZE);
	}
	end_worker(node);
}

/* Does the source still serve the epoch, and can we hear it? */
static bool
source_there(const SimNode * node)
{
	const SimNode *source = sim.nodes[node->resync.source];

	return source->server_up && !source->stopped && source->seat_epoch == node->resync.epoch &&
		source->disk.identity.boot == node->resync.source_boot &&
		!sim_is_cut(SIM_STREAMS, node->index, source->index) && !sim_is_cut(SIM_STREAMS, source->index, node->index);
}

/* The holder of the seat, its gate open. */
static bool
find_source(SimNode * node)
{
	const QdbState *state = &node->shared->state;
	const QdbGrant *grant = qdb_current_grant(state);
	const QdbMember *holder = grant != NULL ? qdb_member_by_id(state, grant->holder) : NULL;

	if (holder == NULL || holder->id == node->shared->identity.member || !node->in_recovery ||
		(node->resync.task != QDB_RESYNC_REWIND && !qdb_clone_may_start(state, node->shared->identity.member)))
		return false;
	node->resync.source = holder->replication_port % 100;
	node->resync.source_boot = grant->boot;
	node->resync.epoch = grant->epoch;
	return source_there(node);
}

static int
list_parts(const SimLog * log, uint32 n, QdbTimelinePart *parts)
{
	int			nparts = 0;

	for (uint32 i = 0; i < n; i++)
	{
		if (nparts == 0 || parts[nparts - 1].timeline != log->rec[i].timeline)
		{
			if (nparts > 0)
				parts[nparts - 1].end = sim_lsn(i);
			parts[nparts] = (QdbTimelinePart)
			{
				log->rec[i].timeline, nparts == 0 ? 0 : sim_lsn(i), UINT64_MAX
			};
			nparts++;
		}
	}
	return nparts;
}

/* I12: replay starts at a checkpoint that both nodes have passed. */
static bool
find_start(const SimNode * node, const SimNode * source, uint32 *start)
{
	static QdbTimelinePart own[SIM_MAX_RECORDS];
	static QdbTimelinePart theirs[SIM_MAX_RECORDS];
	const		SimLog *log = &node->disk.log;
	uint32_t	timeline;
	uint64_t	fork;
	int			nown = list_parts(log, log->n, own);
	int			ntheirs = list_parts(&source->disk.log, source->disk.log.flushed, theirs);

	if (!qdb_rewind_fork(own, nown, theirs, ntheirs, &timeline, &fork))
		return false;
	*start = Min(Min(sim_index(fork), node->disk.redo), source->disk.redo);
	return true;
}

/* Everything up to what the source has flushed now. */
static void
stage(SimNode * node, const SimNode * source, uint32 start)
{
	SimPlan    *plan = &node->disk.plan;

	plan->n = source->disk.log.flushed;
	plan->applied = start;
	plan->min_recovery = plan->n;
	plan->begin = node->disk.identity.witness ? start : 0;
	memcpy(plan->rec, source->disk.log.rec, sizeof(SimRecord) * plan->n);
}

/* As await_others in src/resync/clone.c. */
static bool
may_begin(const SimNode * node, const SimNode * source)
{
	QdbFollower followers[QDB_MAX_MEMBERS];

	for (int i = 0; i < QDB_MAX_MEMBERS; i++)
	{
		const QdbPeerStatus *peer = &node->shared->peers[i];

		followers[i] = (QdbFollower)
		{
			peer->member, strcmp(peer->state, "replica") == 0, peer->promised, peer->wal_end
		};
	}
	return !node->disk.identity.witness ||
		qdb_find_member_behind(&node->shared->state, followers, lengthof(followers), source->disk.identity.member,
						node->resync.epoch, sim_lsn(node->disk.plan.begin)) == 0;
}

/* As hold_still in src/resync/rewind.c and clone.c. */
static bool
hold_still(SimNode * node)
{
	QdbShared  *shared = node->shared;

	if (SIM_KEEPS(SIM_RULE_FORGET_ACKS) &&
		(shared->promise.epoch != node->resync.epoch || shared->promise.making != node->resync.epoch ||
		 shared->target.epoch != 0 || shared->receiver.epoch != 0 ||
		 node->disk.plan.n < node->resync.goal))
		return false;
	shared->clone.phase = QDB_CLONE_STAGED;
	return true;
}

static void
commit(SimNode * node)
{
	if (node->disk.full)
	{
		fail(node, false, "the disk is full");
		return;
	}
	if (node->resync.task == QDB_RESYNC_REWIND)
	{
		SimDisk    *disk = &node->disk;

		disk->rewinds = disk->rewinds_epoch == node->resync.epoch ? disk->rewinds + 1 : 1;
		disk->rewinds_epoch = node->resync.epoch;
	}
	node->disk.plan.staged = true;
	if (node->resync.task != QDB_RESYNC_REWIND)
		node->needs_clone = false;
	sim_trace(node, "%s staged: %u records, replay from %u",
			  node->resync.task == QDB_RESYNC_REWIND ? "rewind" : "clone",
			  node->disk.plan.n, node->disk.plan.applied);
	sim_server_cycle(node);
}

/* The source writes a checkpoint record, which no quorum has yet. */
static void
begin_clone(SimNode * node, SimNode * source)
{
	uint32		index;

	strlcpy(node->shared->progress.step, QDB_CLONE_STEP, sizeof(node->shared->progress.step));
	node->resync.waits_since_us = 0;
	if (!node->needs_clone || source->frozen || source->disk.log.n >= SIM_MAX_RECORDS - 20)
		return;
	sim_insert(source, SIM_RECOVERY, &index);
	sim_flush_soon(source);
}

/* As qdb_clone_await in src/resync/clone.c. */
static bool
awaits_quorum(SimNode * node, const SimNode * source, bool *needed)
{
	SimResync  *resync = &node->resync;

	if (resync->waits_since_us == 0)
	{
		resync->waits_since_us = sim.now_us;
		resync->waits_for = source->disk.log.flushed;
	}
	if (pg_atomic_read_u64(&source->shared->quorum.lsn) < sim_lsn(resync->waits_for))
	{
		*needed = qdb_clone_is_needed(&node->shared->state, node->shared->identity.member, sim.now_us - resync->waits_since_us);
		if (!*needed)
			return true;
	}
	resync->waits_since_us = 0;
	return false;
}

static void
step(SimNode * node, uint64 number, uint64 unused)
{
	SimNode    *source = sim.nodes[node->resync.source];
	uint32		start = 0;
	bool		needed = false;

	if (!node->resync.running)
		return;
	if (node->resync.terminated && number != 2)
	{
		fail(node, false, "the worker was terminated");
		return;
	}
	if (number == 0)
	{
		if (!find_source(node))
		{
			if (node->resync.task == QDB_RESYNC_REWIND)
				fail(node, true, "there is no source");
			else
				sim_later(100 * SIM_MS, step, node, 0, 0);
			return;
		}
		source = sim.nodes[node->resync.source];
		sim_streams_forget(source, node->shared->identity.member);
		node->resync.goal = source->disk.log.flushed;
		if (!SIM_KEEPS(SIM_RULE_FORGET_ACKS))
			stage(node, source, 0);
		if (node->resync.task != QDB_RESYNC_REWIND)
			begin_clone(node, source);
		/* A real clone takes far longer than open_timeout. */
		sim_later(node->needs_clone && node->resync.task != QDB_RESYNC_REWIND ?
				  sim_below(20 * SIM_SECOND) : 10 * SIM_MS + sim_below(150 * SIM_MS), step, node, 1, 0);
		return;
	}
	if (number == 2)
	{
		commit(node);
		return;
	}
	if (!source_there(node))
	{
		if (node->resync.task == QDB_RESYNC_REWIND)
			fail(node, true, "the source has gone");
		else
			sim_later(100 * SIM_MS, step, node, 0, 0);
		return;
	}
	/* Of what no quorum has, a failover may make a clone useless. */
	if (node->resync.task != QDB_RESYNC_REWIND && awaits_quorum(node, source, &needed))
	{
		sim_later(50 * SIM_MS, step, node, 1, 0);
		return;
	}
	if (node->resync.task == QDB_RESYNC_REWIND && !find_start(node, source, &start))
	{
		fail(node, false, "there is no common history");
		return;
	}
	if (SIM_KEEPS(SIM_RULE_FORGET_ACKS))
		stage(node, source, node->resync.task == QDB_RESYNC_REWIND ? start : source->disk.redo);
	if (needed && !may_begin(node, source))
		node->disk.plan.begin = 0;	/* the primary has kept all WAL */
	if (!needed && !may_begin(node, source))
		sim_later(50 * SIM_MS, step, node, 1, 0);
	else if (hold_still(node))
		sim_later(2 * SIM_MS, step, node, 2, 0);
	else if (node->resync.task == QDB_RESYNC_REWIND)
		fail(node, false, "a newer epoch has begun");
	else
		sim_later(100 * SIM_MS, step, node, 0, 0);
}

void
sim_resync_start(SimNode * node, int task)
{
	if (task == QDB_RESYNC_CLEAN)
		return;
	memset(&node->resync, 0, sizeof(node->resync));
	node->resync.running = true;
	node->resync.task = task;
	node->shared->clone.worker = task == QDB_RESYNC_CLONE ? SIM_CLONE_PID : 0;
	sim_later(2 * SIM_MS + sim_below(20 * SIM_MS), step, node, 0, 0);
}

void
sim_resync_terminate(SimNode * node)
{
	node->resync.terminated = true;
}

/*
 * Has a majority of the voters a record on disk without this node?  Then the primary may have
 * sent it here before it flushed it itself, and counted others (I4).  A witness may also give
 * away what all voters with tables have: nobody needs it from there.
 */
static bool
others_have(const SimNode * node, uint32 i, uint32 id)
{
	const QdbState *state = &node->shared->state;
	uint64		ids[SIM_MAX_NODES] = {0};
	size_t		n = 0;
	size_t		ntables = 0;

	for (int k = 0; k < sim.nnodes; k++)
	{
		const SimNode *other = sim.nodes[k];

		if (other->shared->state.membership > state->membership)
			state = &other->shared->state;
		if (other != node && i >= other->disk.begin && i < other->disk.log.flushed && other->disk.log.rec[i].id == id)
			ids[n++] = other->shared->identity.member;
	}
	for (uint32 k = 0; k < state->nmembers; k++)
		ntables += qdb_is_data_voter(&state->members[k]);
	return qdb_is_majority(state, ids, n) || (node->disk.identity.witness && n >= ntables);
}

/* In the crash cycle or at boot, again and again until it is done. */
void
sim_apply_plan(SimNode * node)
{
	SimDisk    *disk = &node->disk;
	SimPlan    *plan = &disk->plan;

	if (!plan->staged)
		return;
	for (uint32 i = 0; i < disk->log.n && i < sim.ghost.ncommitted; i++)
	{
		uint32		id = sim.ghost.committed[i];

		if (id != 0 && i >= disk->begin && disk->log.rec[i].id == id &&
			(i < plan->begin || i >= plan->n || plan->rec[i].id != id) &&
			!sim.ghost.forced && !sim.ghost.was_async && !others_have(node, i, id))
			sim_violation("I11", "%s gives a commit at %u away for data without it", node->host, i);
	}
	disk->log.n = disk->log.written = disk->log.flushed = plan->n;
	memcpy(disk->log.rec, plan->rec, sizeof(SimRecord) * plan->n);
	memset(node->data, 0, sizeof(node->data));
	for (uint32 i = 0; i < plan->n && !disk->identity.witness; i++)
		node->data[i] = plan->rec[i].id;
	disk->floor = qdb_mark(0, 0);
	disk->lost_floor = false;
	disk->redo = plan->applied;
	disk->min_recovery = plan->min_recovery;
	disk->begin = plan->begin;
	plan->staged = false;
}
