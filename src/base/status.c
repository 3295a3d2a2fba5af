/*-------------------------------------------------------------------------
 *
 * status.c
 *		What a node says about itself and its cluster.
 *
 * Plain getters over shared memory: no request to a worker, no database.  What
 * other nodes do is what the coordinator and the streamer last heard of them.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include <sys/utsname.h>

#include "access/xlog.h"
#include "access/xlogrecovery.h"

#include "base/datadir/datadir.h"
#include "base/feature.h"
#include "base/monitor/usage.h"
#include "base/status.h"
#include "core/election/witness.h"
#include "core/problems/judge.h"
#include "core/state/input.h"
#include "core/state/level.h"

/* The coordinator turns many times a second; one that stands still is stuck. */
#define COORDINATOR_STUCK_US	(5 * INT64CONST(1000000))

#define COORDINATOR_STUCK_WHY	"the coordinator process is not responding"

bool
qdb_coordinator_beats(const QdbStatus *status)
{
	pid_t		coordinator;
	int64		beat;

	SpinLockAcquire(&qdb_shared->mutex);
	coordinator = qdb_shared->workers.coordinator_pid;
	beat = qdb_shared->workers.coordinator_beat_us;
	SpinLockRelease(&qdb_shared->mutex);
	return coordinator != 0 && (!status->member || qdb_now_us() - beat < COORDINATOR_STUCK_US);
}

QdbPeerStatus
qdb_peer_status(uint64 member)
{
	QdbPeerStatus status = {0};

	LWLockAcquire(qdb_shared->state_lock, LW_SHARED);
	for (int i = 0; i < QDB_MAX_MEMBERS; i++)
	{
		if (qdb_shared->peers[i].member == member)
			status = qdb_shared->peers[i];
	}
	LWLockRelease(qdb_shared->state_lock);
	return status;
}

const char *
qdb_architecture(void)
{
	static struct utsname system;

	return uname(&system) == 0 ? system.machine : "unknown";
}

const char *
qdb_node_state_text(int node_state)
{
	switch (node_state)
	{
		case QDB_NODE_INERT:
			return "inert";
		case QDB_NODE_FOLLOWER:
			return "follower";
		case QDB_NODE_REPLICA:
			return "replica";
		case QDB_NODE_PRIMARY:
			return "primary";
		case QDB_NODE_STANDBY:
			return "standby";
		case QDB_NODE_FENCED:
			return "fenced";
		case QDB_NODE_ROUTER:
			return "router";
	}
	return "unknown";
}

/* The numbers are libraft's enum raft_state. */
const char *
qdb_raft_state_text(int raft_state)
{
	switch (raft_state)
	{
		case 1:
			return "follower";
		case 2:
			return "candidate";
		case 3:
			return "leader";
	}
	return "unavailable";
}

const char *
qdb_role_text(int role)
{
	switch (role)
	{
		case QDB_ROLE_VOTER:
			return "voter";
		case QDB_ROLE_LEARNER:
			return "learner";
		case QDB_ROLE_WITNESS:
			return "witness";
		case QDB_ROLE_ROUTER:
			return "router";
	}
	return "replica";
}

const char *
qdb_member_role_text(const QdbMember *member)
{
	if (member->router)
		return qdb_role_text(QDB_ROLE_ROUTER);
	return qdb_role_text(member->witness && member->role == QDB_ROLE_VOTER ? QDB_ROLE_WITNESS : member->role);
}

bool
qdb_parse_role(const char *text, int *role)
{
	char		word[QDB_NAME_SIZE];

	if (!qdb_read_word(text, word, sizeof(word)))
		return false;
	if (pg_strcasecmp(word, "voter") == 0)
		*role = QDB_ROLE_VOTER;
	else if (pg_strcasecmp(word, "replica") == 0)
		*role = QDB_ROLE_REPLICA;
	else if (pg_strcasecmp(word, "witness") == 0)
		*role = QDB_ROLE_WITNESS;
	else if (pg_strcasecmp(word, "router") == 0)
		*role = QDB_ROLE_ROUTER;
	else
		return false;
	return true;
}

/* End of this node's durable WAL as far as it is known now. */
static XLogRecPtr
own_wal_end(XLogRecPtr noted)
{
	XLogRecPtr	replayed;

	if (qdb_is_router_member())
		return InvalidXLogRecPtr;
	if (!RecoveryInProgress())
		return GetFlushRecPtr(NULL);
	replayed = GetXLogReplayRecPtr(NULL);
	return Max(noted, replayed);
}

static const QdbStreamStatus *
find_stream(const QdbStreamStatus *streams, uint64 member)
{
	for (int i = 0; i < QDB_MAX_MEMBERS; i++)
	{
		if (streams[i].member == member)
			return &streams[i];
	}
	return NULL;
}

static const QdbPeerStatus *
find_peer(const QdbPeerStatus *peers, uint64 member)
{
	for (int i = 0; i < QDB_MAX_MEMBERS; i++)
	{
		if (peers[i].member == member)
			return &peers[i];
	}
	return NULL;
}

static void
fill_node(QdbNodeStatus *node, const QdbStatus *status, const QdbMember *member,
		  const QdbPeerStatus *peer, const char *own_why_not)
{
	node->member = member;
	node->self = (member->id == status->self);
	node->primary = (status->primary == member);
	node->role = qdb_member_role_text(member);
	node->seen_ago_us = -1;
	node->lag_bytes = -1;
	node->lag_us = -1;
	node->flush_lag_us = peer != NULL ? peer->flush_lag_us : -1;
	node->kept_bytes = -1;
	if (node->self)
	{
		node->connected = true;
		node->failing = status->service.failure[0] != '\0';
		node->wal_end = status->wal_end;
		strlcpy(node->state, qdb_node_state_text(status->node_state), sizeof(node->state));
		strlcpy(node->why_not, own_why_not, sizeof(node->why_not));
		node->progress = status->progress;
		node->upstream = qdb_member_by_id(status->state, status->upstream);
		SpinLockAcquire(&qdb_shared->mutex);
		node->slots_lost = qdb_shared->slots_lost;
		SpinLockRelease(&qdb_shared->mutex);
	}
	else if (peer != NULL)
	{
		node->connected = peer->connected;
		node->wal_end = peer->wal_end;
		if (peer->heard_us != 0)
			node->seen_ago_us = Max(qdb_now_us() - peer->heard_us, 0);
		node->progress = peer->progress;
		if (peer->connected)
		{
			strlcpy(node->state, peer->state, sizeof(node->state));
			strlcpy(node->why_not, peer->why_not, sizeof(node->why_not));
			node->failing = peer->failing;
			node->stuck = peer->stuck;
			node->lacks_raft_log = peer->lacks_raft_log;
			node->upstream = qdb_member_by_id(status->state, peer->upstream);
			node->slots_lost = peer->slots_lost;
			node->pace = peer->pace;
		}
	}
	if (node->state[0] == '\0')
		strlcpy(node->state, "unknown", sizeof(node->state));
	if (node->why_not[0] == '\0')
	{
		const char *too_old = peer != NULL ? qdb_why_too_old(status->state, peer->level) : NULL;

		if (too_old != NULL)
			strlcpy(node->why_not, too_old, sizeof(node->why_not));
		else if (!node->connected)
			strlcpy(node->why_not, "is not connected", sizeof(node->why_not));
		else if (member->role != QDB_ROLE_VOTER)
			snprintf(node->why_not, sizeof(node->why_not), "is a %s, not a voter", node->role);
		else if (member->witness)
			strlcpy(node->why_not, QDB_WITNESS_WHY, sizeof(node->why_not));
		else if (member->priority == 0)
			strlcpy(node->why_not, "has priority 0", sizeof(node->why_not));
	}
	node->eligible = (node->why_not[0] == '\0');
}

/* What a member needs is kept from there on, or from where the slot is. */
static void
fill_kept(QdbStatus *status, const QdbPeerStatus *peers, XLogRecPtr kept_from)
{
	for (int i = 0; i < status->nnodes; i++)
	{
		QdbNodeStatus *node = &status->nodes[i];
		const QdbPeerStatus *peer = find_peer(peers, node->member->id);
		XLogRecPtr	from = kept_from;

		if (!node->self)
			from = peer != NULL && peer->needs != InvalidXLogRecPtr ? Max(kept_from, peer->needs) : InvalidXLogRecPtr;
		if (from != InvalidXLogRecPtr && kept_from != InvalidXLogRecPtr)
			node->kept_bytes = status->wal_end > from ? (int64) (status->wal_end - from) : 0;
	}
}

/*
 * A commit may be on the primary and a witness alone.  A voter that cannot get all it lacks from
 * that witness could not follow a lost primary, even while it streams.
 */
static void
fill_beyond_help(QdbStatus *status, const QdbPeerStatus *peers, XLogRecPtr own_kept_from)
{
	for (int w = 0; w < status->nnodes; w++)
	{
		const QdbNodeStatus *witness = &status->nodes[w];
		const QdbPeerStatus *peer = find_peer(peers, witness->member->id);
		XLogRecPtr	kept_from = witness->self ? own_kept_from : peer != NULL ? peer->kept_from : InvalidXLogRecPtr;

		if (!witness->member->witness || witness->member->role != QDB_ROLE_VOTER)
			continue;
		for (int i = 0; i < status->nnodes; i++)
		{
			QdbNodeStatus *node = &status->nodes[i];
			const QdbPeerStatus *other = node->self ? NULL : find_peer(peers, node->member->id);
			XLogRecPtr	end = other != NULL ? other->known_wal_end : node->wal_end;

			if (node->primary || !qdb_is_data_voter(node->member) || (node->connected && !node->eligible) ||
				!qdb_is_before_kept_wal(end, kept_from, wal_segment_size))
				continue;
			snprintf(node->why_not, sizeof(node->why_not), "%slacks WAL that the witness %s no longer keeps",
					 node->connected ? "" : "is not connected, and ", witness->member->name);
			node->eligible = false;
		}
	}
}

/* How far each node is behind the primary, as this node can know it. */
static void
fill_lags(QdbStatus *status, const QdbStreamStatus *streams)
{
	XLogRecPtr	primary_end = InvalidXLogRecPtr;

	for (int i = 0; i < status->nnodes; i++)
	{
		if (status->nodes[i].primary)
			primary_end = status->nodes[i].wal_end;
	}
	for (int i = 0; i < status->nnodes; i++)
	{
		QdbNodeStatus *node = &status->nodes[i];
		const QdbStreamStatus *stream = find_stream(streams, node->member->id);

		if (stream != NULL && stream->streaming)
		{
			node->lag_us = stream->apply_lag_us;
			node->wal_end = Max(node->wal_end, stream->flush);
			node->pace.replayed = Max(node->pace.replayed, stream->apply);
		}
		if (node->primary)
			node->lag_us = 0;
		if (primary_end != InvalidXLogRecPtr && node->wal_end != InvalidXLogRecPtr)
			node->lag_bytes = primary_end > node->wal_end ? (int64) (primary_end - node->wal_end) : 0;
	}
}

/*
 * The member that holds the current seat.  The grant outlives its holder, so
 * a holder that released it is none.  Neither is an unreachable one if this node
 * has no majority: the node would not learn of a newer epoch.
 */
static const QdbMember *
current_primary(const QdbState *state)
{
	const QdbGrant *grant = qdb_current_grant(state);
	uint64		reachable[QDB_MAX_MEMBERS + 1] = {qdb_shared->identity.member};
	size_t		n = 1;
	bool		reached;

	if (grant == NULL || !grant->opened || state->seat_released)
		return NULL;
	reached = grant->holder == reachable[0];
	LWLockAcquire(qdb_shared->state_lock, LW_SHARED);
	for (int i = 0; i < QDB_MAX_MEMBERS; i++)
	{
		const QdbPeerStatus *peer = &qdb_shared->peers[i];

		if (peer->member == 0 || !peer->connected)
			continue;
		reachable[n++] = peer->member;
		reached |= peer->member == grant->holder;
	}
	LWLockRelease(qdb_shared->state_lock);
	return reached || qdb_is_majority(state, reachable, n) ? qdb_member_by_id(state, grant->holder) : NULL;
}

bool
qdb_node_is_working(const QdbNodeStatus *node)
{
	return node->connected && !node->stuck &&
		(strcmp(node->state, "primary") == 0 || strcmp(node->state, "replica") == 0);
}

/*
 * Would this voter's copy count if another one were lost now?  It has to be the primary or
 * stream from it; between primaries, to be at the end of what it can have.
 */
static bool
is_sound(const QdbStatus *status, const QdbNodeStatus *node)
{
	if (!node->connected || node->lacks_raft_log)
		return false;
	return qdb_node_is_working(node) ||
		(status->primary == NULL && (strcmp(node->state, "follower") == 0 ||
									 strcmp(node->state, "fenced") == 0));
}

/*
 * How many losses the cluster survives now: copies that do not stream are none, and
 * without anybody who could follow the primary it survives no loss.
 */
static int
count_can_lose(const QdbStatus *status)
{
	uint64		sound[QDB_MAX_MEMBERS];
	size_t		n = 0;
	int			able = 0;

	for (int i = 0; i < status->nnodes; i++)
	{
		if (!is_sound(status, &status->nodes[i]))
			continue;
		sound[n++] = status->nodes[i].member->id;
		able += status->nodes[i].eligible;
	}
	/* Witnesses vote, and are not able: one that is has to be left. */
	return able < 2 ? 0 : Min(able - 1, qdb_can_lose(status->state, sound, n));
}

/*
 * What a coordinator has published goes out of date when it stops running, and the others may have elected another
 * primary.  A primary whose lease is still valid knows that they have not.  The caller holds mutex.
 */
static bool
is_outdated(void)
{
	int64		beat = qdb_shared->workers.coordinator_beat_us;
	int64		now = qdb_now_us();

	return qdb_shared->member && beat != 0 && now - beat >= COORDINATOR_STUCK_US &&
		now >= (int64) pg_atomic_read_u64(&qdb_shared->seat.followed_until);
}

/* Such a node shows what one that is cut off would. */
static void
withdraw_claims(QdbStatus *status)
{
	strlcpy(status->service.failure, COORDINATOR_STUCK_WHY, sizeof(status->service.failure));
	strlcpy(status->why_not, COORDINATOR_STUCK_WHY, sizeof(status->why_not));
	status->raft_state = 0;
	status->raft_leader = 0;
	status->fenced |= status->node_state == QDB_NODE_PRIMARY;
	if (status->node_state == QDB_NODE_PRIMARY)
		status->node_state = QDB_NODE_FENCED;
	else if (status->node_state == QDB_NODE_REPLICA)
		status->node_state = QDB_NODE_FOLLOWER;
}

/* The short fields of shared memory that change at once; the caller holds mutex. */
static void
copy_short_fields(QdbStatus *status)
{
	status->fenced = qdb_shared->seat.fenced;
	status->service = qdb_shared->service;
	status->seat_epoch = qdb_shared->seat.epoch;
	status->open_epoch = qdb_shared->seat.open_epoch;
	status->timeline = qdb_shared->seat.timeline;
	status->node_state = qdb_shared->node_state;
	status->raft_state = qdb_shared->raft.state;
	status->raft_term = qdb_shared->raft.term;
	status->raft_leader = qdb_shared->raft.leader;
	status->raft_last_index = qdb_shared->raft.last_index;
	status->wal_end = qdb_shared->wal_end;
	status->progress = qdb_shared->progress;
	status->upstream = qdb_streaming_from();
	memcpy(status->why_not, qdb_shared->why_not, sizeof(status->why_not));
	status->why_not[sizeof(status->why_not) - 1] = '\0';
	status->outdated = is_outdated();
	if (status->outdated)
		withdraw_claims(status);
}

/* What follows from them, and what PostgreSQL says of itself. */
static void
fill_own(QdbStatus *status)
{
	int64		now;
	uint64		lease_until;

	status->in_recovery = RecoveryInProgress();
	status->may_write = status->member && qdb_may_write();
	status->followed = status->member && qdb_is_followed();
	status->wal_end = own_wal_end(status->wal_end);
	if (status->in_recovery)
		GetXLogReplayRecPtr(&status->timeline);
	else
		status->timeline = GetWALInsertionTimeLine();
	now = qdb_now_us();
	lease_until = pg_atomic_read_u64(&qdb_shared->seat.followed_until);
	status->lease_left_us = (int64) lease_until > now ? (int64) lease_until - now : 0;
	status->quorum_lsn = pg_atomic_read_u64(&qdb_shared->quorum.lsn);
	if (status->member && status->why_not[0] == '\0')
		(void) qdb_find_problem(status->why_not);
}

void
qdb_refresh_own_status(QdbStatus *status)
{
	SpinLockAcquire(&qdb_shared->mutex);
	copy_short_fields(status);
	SpinLockRelease(&qdb_shared->mutex);
	fill_own(status);
}

QdbStatus *
qdb_collect_status(void)
{
	QdbStatus  *status = palloc0(sizeof(QdbStatus));
	QdbState   *state = qdb_copy_state();
	QdbPeerStatus *peers = palloc(sizeof(qdb_shared->peers));
	QdbStreamStatus *streams = palloc(sizeof(qdb_shared->streams));
	uint64		live[QDB_MAX_MEMBERS];
	size_t		nlive = 0;
	XLogRecPtr	kept_from;
	int64		own_lag_us;
	bool		lacks_raft_log;
	QdbPace		own_pace;

	qdb_show_known(state);
	status->state = state;
	LWLockAcquire(qdb_shared->state_lock, LW_SHARED);
	status->member = qdb_shared->member;
	status->self = qdb_shared->member ? qdb_shared->identity.member : 0;
	memcpy(peers, qdb_shared->peers, sizeof(qdb_shared->peers));
	own_lag_us = qdb_shared->flush_lag_us;
	status->stuck = qdb_shared->stuck;
	lacks_raft_log = qdb_shared->lacks_raft_log;
	own_pace = qdb_shared->pace;
	LWLockRelease(qdb_shared->state_lock);
	SpinLockAcquire(&qdb_shared->mutex);
	copy_short_fields(status);
	kept_from = qdb_shared->retention.kept_from;
	memcpy(streams, qdb_shared->streams, sizeof(qdb_shared->streams));
	SpinLockRelease(&qdb_shared->mutex);
	fill_own(status);
	for (int i = 0; i < QDB_MAX_MEMBERS && status->outdated; i++)
		peers[i].connected = false;
	status->primary = status->outdated ? NULL : current_primary(status->state);
	status->xids_exhausted = status->primary != NULL && qdb_reports_exhausted_xids(status->primary->id);

	status->nnodes = Min(status->state->nmembers, QDB_MAX_MEMBERS);
	for (int i = 0; i < status->nnodes; i++)
	{
		const QdbMember *member = &status->state->members[i];

		fill_node(&status->nodes[i], status, member, find_peer(peers, member->id), status->why_not);
		if (status->nodes[i].self)
		{
			status->nodes[i].flush_lag_us = own_lag_us;
			status->nodes[i].stuck = status->stuck;
			status->nodes[i].lacks_raft_log = lacks_raft_log;
			status->nodes[i].pace = own_pace;
			status->nodes[i].pace.replayed = GetXLogReplayRecPtr(NULL);
		}
		if (status->nodes[i].connected)
			live[nlive++] = member->id;
	}
	fill_lags(status, streams);
	fill_kept(status, peers, kept_from);
	fill_beyond_help(status, peers, kept_from);
	if (status->member && status->nnodes > 0)
	{
		status->majority = qdb_is_majority(status->state, live, nlive);
		status->can_lose = count_can_lose(status);
	}
	pfree(peers);
	pfree(streams);
	return status;
}

int
qdb_collect_regions(const QdbStatus *status, QdbRegionStatus *regions)
{
	const QdbState *state = status->state;
	QdbRegionNode nodes[QDB_MAX_MEMBERS];
	bool		measured = false;

	/*
	 * The last position of an unreachable primary would make a lag look
	 * small.
	 */
	for (int i = 0; i < status->nnodes; i++)
		measured |= status->nodes[i].primary && status->nodes[i].connected;
	for (int i = 0; i < status->nnodes; i++)
	{
		const QdbNodeStatus *node = &status->nodes[i];

		nodes[i] = (QdbRegionNode)
		{
			.member = node->member,
				.active = (node->primary && node->connected) || node->upstream != NULL,
				.upstream = node->upstream,
				.lag_bytes = measured ? node->lag_bytes : -1,
				.lag_us = !measured || node->lag_bytes < 0 ? -1 : node->lag_bytes == 0 ? 0 : node->flush_lag_us,
				.seen_ago_us = node->self ? 0 : node->seen_ago_us
		};
	}
	return qdb_summarize_regions(nodes, status->nnodes,
								 state->ngrants > 0 ? state->grants[state->ngrants - 1].holder : 0, regions);
}

const char *
qdb_drain_remaining(const QdbStatus *status, const QdbNodeStatus *node)
{
	QdbDrainProgress progress = qdb_peer_status(node->member->id).drain;

	if (node->self)
	{
		LWLockAcquire(qdb_shared->state_lock, LW_SHARED);
		progress = qdb_shared->drain;
		LWLockRelease(qdb_shared->state_lock);
	}
	if (status->primary == NULL)
		return "the cluster has no primary";
	if (node->connected && progress.drained && progress.remaining[0] != '\0')
		return pstrdup(progress.remaining);
	if (node->primary)
		return "it is the primary";

	/* A former primary restarts in the middle of its drain.  Its router outlives even a stop, for this long. */
	if (!node->connected && progress.drained && progress.remaining[0] != '\0' &&
		node->seen_ago_us / 1000 < (int64) qdb_router_linger_ms + qdb_router_timeout_ms)
		return "its server has become unreachable during the drain, and its router may still have clients";
	return node->connected && !progress.drained ? "it has not confirmed the drain yet" : "";
}

static QdbMemberFacts
describe_member(const QdbStatus *status, const QdbNodeStatus *node)
{
	QdbMemberFacts facts = {
		.member = node->member,
		.primary = node->primary,
		.connected = node->connected,
		.failing = node->failing,
		.stuck = node->stuck,
		.state = node->state,
		.why_not = node->why_not,
		.resynchronizing = node->progress.step[0] != '\0',
		.lag_bytes = node->lag_bytes,
		.drain_remaining = node->member->drained_us != 0 ? qdb_drain_remaining(status, node) : NULL,
		.report = qdb_copy_problem_report(node->member->id)
	};

	return facts;
}

QdbProblemList *
qdb_collect_problems(const QdbStatus *status)
{
	QdbProblemList *list = palloc(sizeof(QdbProblemList));
	QdbClusterFacts facts = {
		.state = status->state,
		.self = status->self,
		.name = qdb_shared->identity.name,
		.unix_us = qdb_unix_us(),
		.coordinator_beats = qdb_coordinator_beats(status),
		.majority = status->majority,
		.can_lose = status->can_lose,
		.webhook_backlog = qdb_webhook_backlog(status->state),
		.nmembers = status->nnodes
	};

	/* A removed node knows nothing about the cluster, which is probably working. */
	list->n = 0;
	if (!status->member || qdb_shared->removed)
		return list;
	for (int i = 0; i < status->nnodes; i++)
		facts.members[i] = describe_member(status, &status->nodes[i]);
	facts.nregions = qdb_collect_regions(status, facts.regions);
	qdb_judge_cluster(&facts, list);
	qdb_call_features(cluster_problems, list, status);
	return list;
}

static void
list_successors(const QdbStatus *status, QdbRehearsalNode *nodes)
{
	uint64		complete_learner = pg_atomic_read_u64(&qdb_shared->quorum.complete_learner);

	for (int i = 0; i < status->nnodes; i++)
		nodes[i] = (QdbRehearsalNode)
	{
		.member = status->nodes[i].member->id,
			.connected = status->nodes[i].connected,
			.why_not = status->nodes[i].why_not,
			.wal_end = status->nodes[i].wal_end,
			.lag_us = status->nodes[i].lag_us,
			.slots_lost = &status->nodes[i].slots_lost,
			.streaming = status->nodes[i].upstream != NULL,
			.pace = status->nodes[i].pace,
			.awaited = status->may_write && status->nodes[i].member->id == complete_learner
	};
}

QdbEstimate
qdb_estimate_now(const QdbStatus *status)
{
	QdbRehearsalNode nodes[QDB_MAX_MEMBERS] = {0};
	QdbSuccessors view;

	list_successors(status, nodes);
	view = qdb_view_successors(status->state, nodes, status->nnodes);
	return qdb_estimate_failover(&view);
}

bool
qdb_rehearse_now(const QdbStatus *status, const char *name, QdbRehearsal *rehearsal)
{
	const QdbMember *target = qdb_member_typed(status->state, name);
	QdbRehearsalNode nodes[QDB_MAX_MEMBERS];
	char		harm[QDB_REASON_SIZE];

	if (target == NULL)
		return false;
	list_successors(status, nodes);
	qdb_rehearse(status->state, nodes, status->nnodes, target->id, rehearsal);
	rehearsal->sessions_ended = status->in_recovery ? -1 : target->id == status->self ? 0 : qdb_effects.count_unmovable_sessions();
	if (!status->in_recovery && target->id != status->self && qdb_switchover_is_unsafe(target->id, harm))
		snprintf(rehearsal->why_not, sizeof(rehearsal->why_not), "a switchover would be refused: %.220s", harm);
	return true;
}

char *
qdb_primary_hint(void)
{
	QdbState   *state = qdb_copy_state();
	const QdbMember *primary = current_primary(state);
	char	   *hint;

	if (primary == NULL || primary->id == qdb_shared->identity.member)
		hint = pstrdup("There is currently no primary. Try again shortly.");
	else if (primary->sql_port == 0)
		hint = psprintf("The primary is node \"%s\", but it does not accept client connections at %s. Check its listen_addresses.",
						primary->name, primary->host);
	else
		hint = psprintf(strchr(primary->host, ':') ?
						"The primary is node \"%s\" at [%s]:%u." :
						"The primary is node \"%s\" at %s:%u.",
						primary->name, primary->host, primary->sql_port);
	pfree(state);
	return hint;
}
