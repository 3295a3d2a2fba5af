/*-------------------------------------------------------------------------
 *
 * heartbeat.c
 *		What a node tells every other one, and what it remembers of them.
 *
 * A heartbeat of the primary asks who follows it, or for a lease; the answer is a heartbeat
 * too, sent at once, which echoes the time of the asking.  That time is of the
 * primary's own clock, so no two clocks are ever compared (I9).
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/xlog.h"
#include "access/xlogrecovery.h"

#include "base/archived.h"
#include "base/bootstrap.h"
#include "base/settings/limit_change.h"
#include "base/status.h"
#include "cluster/election/election.h"
#include "cluster/peers/peers.h"
#include "cluster/replicas/replicas.h"
#include "core/election/raft_loss.h"
#include "core/state/level.h"

#define CAUGHT_UP_BYTES		(1024 * 1024)

#define ANNOUNCE_US		(100 * 1000)

static int64 next_beat_us = 0;

/* When this node last heard the seat's holder; 0 never. */
static int64
primary_heard(void)
{
	const QdbGrant *grant = qdb_current_grant(qdb_co.state);
	QdbPeer    *peer;

	if (qdb_co.state->ngrants > 0 && grant == NULL)
		grant = &qdb_co.state->grants[qdb_co.state->ngrants - 1];
	if (grant == NULL)
		return 0;
	if (qdb_grant_is_ours(grant))
		return qdb_co.now_us;
	peer = qdb_mesh_peer(grant->holder);
	return peer != NULL && peer->boot == grant->boot ? peer->heard_us : 0;
}

/* A member without disk space keeps opening streams, but reports the state follower. */
static bool
stores_wal(const QdbPeer *peer)
{
	return peer != NULL && !peer->standstill.suspect &&
		strcmp(peer->state, qdb_node_state_text(QDB_NODE_FOLLOWER)) != 0;
}

/*
 * Does this primary stream to the member, and is the member's flush position
 * near its own?  Under load the two are never equal, because WAL is in flight
 * and the streamer publishes positions with a delay.  With few writes, a member
 * that stores no WAL stays near, so it is excluded separately.
 */
bool
qdb_member_has_caught_up(uint64 member)
{
	bool		found = false;
	XLogRecPtr	end;

	if (qdb_shared->seat.epoch == 0 || RecoveryInProgress() || !stores_wal(qdb_mesh_peer(member)))
		return false;
	end = GetFlushRecPtr(NULL);
	SpinLockAcquire(&qdb_shared->mutex);
	for (int i = 0; i < QDB_MAX_MEMBERS && !found; i++)
	{
		const QdbStreamStatus *stream = &qdb_shared->streams[i];

		found = stream->member == member && stream->streaming && stream->flush + CAUGHT_UP_BYTES >= end;
	}
	SpinLockRelease(&qdb_shared->mutex);
	return found;
}

static uint32
collect_caught_up(uint64 *ids)
{
	uint32		n = 0;

	for (uint32 i = 0; i < qdb_co.state->nmembers; i++)
	{
		if (qdb_member_has_caught_up(qdb_co.state->members[i].id))
			ids[n++] = qdb_co.state->members[i].id;
	}
	return n;
}

/* The membership that this holder has switched to, its gate open (I13). */
static uint64
closed_membership(void)
{
	uint64		epoch = qdb_shared->seat.open_epoch;

	if (epoch == 0 || epoch != qdb_co.state->epoch ||
		pg_atomic_read_u64(&qdb_shared->quorum.epoch) != epoch)
		return 0;
	return pg_atomic_read_u64(&qdb_shared->quorum.membership);
}

static uint64
own_upstream(void)
{
	uint64		member;

	SpinLockAcquire(&qdb_shared->mutex);
	member = qdb_streaming_from();
	SpinLockRelease(&qdb_shared->mutex);
	return member;
}

static bool
is_eligible(void)
{
	return qdb_co.why_not[0] == '\0' || qdb_co.reserved;
}

static void
fill_heartbeat(QdbHeartbeat *beat)
{
	int64		heard = primary_heard();
	QdbProgress progress;
	XLogRecPtr	archived;
	TimeLineID	archived_timeline;

	SpinLockAcquire(&qdb_shared->mutex);
	progress = qdb_shared->progress;
	beat->slots_lost = qdb_shared->slots_lost;
	beat->kept_from = qdb_shared->retention.kept_from;
	if (qdb_shared->service.failure[0] != '\0')
		beat->flags |= QDB_BEAT_FAILING;
	SpinLockRelease(&qdb_shared->mutex);
	qdb_read_archived(&archived, &archived_timeline);
	beat->level = QDB_LEVEL;

	/* 0.5.0 uses these only if they are offered. */
	beat->flags |= QDB_BEAT_LEVELS;
	beat->features = QDB_FEATURE_CONFIG | QDB_FEATURE_PAGES | QDB_FEATURE_COMPARE;
	if (qdb_co.lacks_ca_key)
		beat->features |= QDB_FEATURE_NO_CA_KEY;
	if (qdb_wal_is_damaged())
		beat->features |= QDB_FEATURE_WAL_DAMAGED;
	if (qdb_has_lost_floor())
		beat->features |= QDB_FEATURE_LOST_FLOOR;
	beat->known_commit = qdb_known_commit();
	beat->unix_us = (uint64) qdb_unix_us();
	beat->fitness = qdb_co.fitness | (qdb_lacks_raft_log(qdb_co.self.member) ? QDB_FITNESS_LACKS_RAFT_LOG : 0);
	beat->drain = qdb_co.drain;
	beat->voters_digest = qdb_voters_digest(qdb_listed_voters());
	if (is_eligible())
		beat->flags |= QDB_BEAT_ABLE;
	if (qdb_wants_upstream())
		beat->flags |= QDB_BEAT_WANTS_UPSTREAM;
	beat->wal_end = qdb_co.wal_end;
	beat->pace = qdb_co.pace;
	beat->pace.replayed = RecoveryInProgress() ? GetXLogReplayRecPtr(NULL) : InvalidXLogRecPtr;
	strlcpy(beat->state, qdb_node_state_text(qdb_shared->node_state), sizeof(beat->state));
	strlcpy(beat->why_not, qdb_co.why_not, sizeof(beat->why_not));
	strlcpy(beat->step, progress.step, sizeof(beat->step));
	beat->done = progress.done;
	beat->total = progress.total;
	beat->upstream = own_upstream();
	beat->chosen_upstream = qdb_chosen_upstream();
	beat->router_port = (uint16) qdb_router_port;
	beat->redo = qdb_own_redo();
	beat->retention_mb = qdb_is_witness() ? qdb_wal_retention_limit_mb : 0;
	beat->promised = qdb_shared->promise.epoch;
	beat->gate_epoch = qdb_shared->seat.open_epoch;
	beat->primary_age_us = heard == 0 ? QDB_BEAT_NEVER : (uint64) Max(qdb_co.now_us - heard, 0);
	beat->closed_membership = closed_membership();
	if (beat->gate_epoch != 0 && pg_atomic_read_u64(&qdb_shared->quorum.epoch) == beat->gate_epoch)
		beat->quorum = pg_atomic_read_u64(&qdb_shared->quorum.lsn);
	beat->archived = archived;
	beat->archived_timeline = archived_timeline;
	/* In a rolling restart, standbys may need less than the primary has. */
	if (qdb_co.state->operations.restart.number > 0 && !RecoveryInProgress())
		qdb_recorded_limits(beat->limits);
	else
		qdb_own_limits(beat->limits);
	beat->ncaught_up = collect_caught_up(beat->caught_up);
}

static void
send_heartbeat(QdbPeer *peer, uint8 flags, uint64 lease_epoch, int64 lease_sent)
{
	QdbHeartbeat beat = {.flags = flags,.lease_epoch = lease_epoch,.lease_sent = (uint64) lease_sent};
	uint8		buf[QDB_PEER_MAX_BYTES];
	uint32		length = sizeof(buf);

	fill_heartbeat(&beat);
	beat.features |= peer->its_port << QDB_FEATURE_PORT_SHIFT;
	if (qdb_heartbeat_encode(&beat, buf, &length))
		(void) qdb_channel_send(peer->out, QDB_FRAME_HEARTBEAT, buf, length);
}

void
qdb_send_heartbeat_now(uint64 member)
{
	QdbPeer    *peer = qdb_mesh_peer(member);

	if (peer != NULL && peer->out_up)
		send_heartbeat(peer, 0, 0, qdb_co.now_us);
}

void
qdb_show_life(void)
{
	uint64		epoch = qdb_lease_request();

	for (int i = 0; i < QDB_MAX_MEMBERS; i++)
	{
		QdbPeer    *peer = qdb_mesh_slot(i);

		if (peer->member != 0 && peer->out_up)
			send_heartbeat(peer, epoch == 0 ? 0 : QDB_BEAT_FOLLOW_REQUEST, epoch, qdb_now_us());
	}
}

/*
 * What a node needs to replay the cluster's WAL: this node's own limits, and those of the
 * seat's holder as it last said them.
 */
void
qdb_wanted_limits(int32 *wanted)
{
	const QdbGrant *grant = qdb_current_grant(qdb_co.state);
	const QdbPeer *holder = grant != NULL ? qdb_mesh_peer(grant->holder) : NULL;

	qdb_own_limits(wanted);
	for (int i = 0; holder != NULL && i < QDB_NLIMITS; i++)
		wanted[i] = Max(wanted[i], holder->limits[i]);
}

/*
 * More often than the setting says where a lease would run out between two heartbeats, or a
 * node that is well would be taken for dead.
 */
static int64
beat_interval_us(uint64 lease_epoch)
{
	const QdbGrant *grant = qdb_grant_of_epoch(qdb_co.state, lease_epoch);
	int64		interval = Min(qdb_heartbeat_ms * INT64CONST(1000),
							   qdb_co.state->settings.failover_ms * INT64CONST(200));

	if (lease_epoch != 0 && grant != NULL)
		interval = Min(interval, grant->lease_ms * INT64CONST(250));
	return Max(interval, 1000);
}

int64
qdb_heartbeat_interval_us(void)
{
	return beat_interval_us(0);
}

int64
qdb_next_heartbeat_us(void)
{
	return next_beat_us;
}

void
qdb_heartbeat_turn(void)
{
	static uint64 last_epoch = 0;
	static uint64 last_open_epoch = 0;
	static bool asked_for_lease = false;
	static bool was_eligible = false;
	static bool lacked_ca_key = false;
	uint64		lease_epoch = qdb_lease_request();
	bool		lease = lease_epoch != 0 && qdb_lease_is_wanted();

	/*
	 * A primary that has opened says so soon, however long the interval is:
	 * the old one waits only briefly to answer quantadb_promote().
	 */
	if (qdb_shared->seat.open_epoch != last_open_epoch)
		next_beat_us = Min(next_beat_us, qdb_co.now_us + ANNOUNCE_US);
	last_open_epoch = qdb_shared->seat.open_epoch;

	/*
	 * The Raft leader chooses the primary by the last heartbeats.  It must
	 * know of a change before this node can request a switchover to itself.
	 */
	if (is_eligible() != was_eligible)
		next_beat_us = 0;
	was_eligible = is_eligible();

	/* The next vote can depend on this. */
	if (qdb_co.lacks_ca_key != lacked_ca_key)
		next_beat_us = 0;
	lacked_ca_key = qdb_co.lacks_ca_key;

	/*
	 * A new seat asks at once: its gate waits for nothing else.  So does a
	 * strict read.
	 */
	if (qdb_co.now_us < next_beat_us && lease_epoch == last_epoch && (asked_for_lease || !lease))
		return;
	last_epoch = lease_epoch;
	asked_for_lease = lease;
	next_beat_us = qdb_co.now_us + beat_interval_us(lease_epoch);
	for (int i = 0; i < QDB_MAX_MEMBERS; i++)
	{
		QdbPeer    *peer = qdb_mesh_slot(i);

		if (peer->member != 0 && peer->out_up)
			send_heartbeat(peer, lease_epoch == 0 ? 0 : lease ? QDB_BEAT_LEASE_REQUEST : QDB_BEAT_FOLLOW_REQUEST,
						   lease_epoch, qdb_now_us());
	}
}

/* A holder that restarts says for a while how far it has replayed, which is less than it has. */
static void
note_end_of_holder(QdbPeer *peer, XLogRecPtr end)
{
	const QdbState *state = qdb_co.state;
	const QdbGrant *last = state->ngrants > 0 ? &state->grants[state->ngrants - 1] : NULL;

	if (last == NULL || last->holder != peer->member || last->boot != peer->boot)
		return;
	peer->primary_wal_end = peer->seat_epoch == last->epoch ? Max(peer->primary_wal_end, end) : end;
	peer->seat_epoch = last->epoch;
}

/* A primary is also fenced during a switchover, but then it requests neither a lease nor followers. */
static void
note_fence(QdbPeer *peer, const QdbHeartbeat *beat)
{
	if (beat->gate_epoch == 0 || (beat->flags & (QDB_BEAT_LEASE_REQUEST | QDB_BEAT_FOLLOW_REQUEST)) == 0 ||
		strcmp(beat->state, qdb_node_state_text(QDB_NODE_FENCED)) != 0)
		peer->fenced_us = 0;
	else if (peer->fenced_us == 0 || peer->gate_epoch != beat->gate_epoch)
		peer->fenced_us = qdb_co.now_us;
}

static void
note_heartbeat(QdbPeer *peer, const QdbHeartbeat *beat)
{
	note_fence(peer, beat);
	note_end_of_holder(peer, beat->wal_end);
	peer->wal_end = beat->wal_end;
	strlcpy(peer->state, beat->state, sizeof(peer->state));
	strlcpy(peer->why_not, beat->why_not, sizeof(peer->why_not));
	strlcpy(peer->progress.step, beat->step, sizeof(peer->progress.step));
	peer->progress.done = beat->done;
	peer->progress.total = beat->total;
	qdb_resync_note(&peer->rewound, qdb_co.state->epoch, peer->boot, beat->step, beat->done, qdb_co.now_us);
	qdb_watch_replay(&peer->replay, beat->pace.replayed, beat->wal_end, qdb_co.now_us);
	peer->upstream = beat->upstream;
	peer->chosen_upstream = beat->chosen_upstream;
	peer->router_port = beat->router_port;
	peer->slots_lost = beat->slots_lost;
	peer->pace = beat->pace;
	peer->drain = beat->drain;
	peer->kept_from = beat->kept_from;
	peer->retention_mb = beat->retention_mb;
	peer->redo = beat->redo;
	peer->promised = beat->promised;
	peer->gate_epoch = beat->gate_epoch;
	peer->closed_membership = beat->closed_membership;
	peer->voters_digest = beat->voters_digest;
	memcpy(peer->limits, beat->limits, sizeof(peer->limits));
	peer->ncaught_up = beat->ncaught_up;
	memcpy(peer->caught_up, beat->caught_up, sizeof(peer->caught_up));
	peer->able = (beat->flags & QDB_BEAT_ABLE) != 0;
	peer->failing = (beat->flags & QDB_BEAT_FAILING) != 0;
	peer->fitness = beat->fitness;
	if (beat->level <= QDB_OLDEST_LEVEL && strcmp(beat->why_not, QDB_RAFT_LOST_WHY) == 0)
		peer->fitness |= QDB_FITNESS_LACKS_RAFT_LOG;
	peer->lacks_ca_key = (beat->features & QDB_FEATURE_NO_CA_KEY) != 0;
	peer->wal_damaged = (beat->features & QDB_FEATURE_WAL_DAMAGED) != 0;
	peer->told_boot = peer->boot;
	peer->lost_floor = (beat->features & QDB_FEATURE_LOST_FLOOR) != 0;
	peer->our_port = (beat->features & QDB_FEATURE_PORT_MASK) >> QDB_FEATURE_PORT_SHIFT;
	peer->wants_upstream = (beat->flags & QDB_BEAT_WANTS_UPSTREAM) != 0;
	peer->primary_heard_us = beat->primary_age_us < (uint64) qdb_co.now_us ?
		qdb_co.now_us - (int64) beat->primary_age_us : 0;
}

/* The holder's position is one in this node's WAL only once that matches the holder's history (I3). */
static void
note_quorum(const QdbHeartbeat *beat)
{
	SpinLockAcquire(&qdb_shared->mutex);
	if (beat->gate_epoch != 0 && beat->gate_epoch == qdb_shared->target.epoch && !qdb_shared->target.donor)
		qdb_shared->target.quorum = beat->quorum;
	SpinLockRelease(&qdb_shared->mutex);
}

/*
 * An idle replica has just answered the primary's heartbeat, and now sends its own to the other members.
 * All heartbeats then travel at the same moment, which saves wakeups.  The replica's own timer is set a
 * little late, so that it expires only if the primary's next heartbeat does not arrive.
 */
static void
beat_with_primary(const QdbPeer *primary)
{
	for (int i = 0; i < QDB_MAX_MEMBERS; i++)
	{
		QdbPeer    *peer = qdb_mesh_slot(i);

		if (peer != primary && peer->member != 0 && peer->out_up)
			send_heartbeat(peer, 0, 0, qdb_co.now_us);
	}
	next_beat_us = qdb_co.now_us + beat_interval_us(0) * 21 / 20;
}

void
qdb_receive_heartbeat(QdbPeer *peer, const QdbFrame *frame)
{
	QdbHeartbeat beat;
	bool		is_first = peer->level == 0;

	if (!qdb_heartbeat_decode(frame->payload, frame->length, &beat))
		return;

	/* 0.5.0 omits its level and all that follows until it has heard from this node, so ask for the rest. */
	if (beat.level == 0 && (beat.flags & QDB_BEAT_LEVELS) != 0)
	{
		qdb_send_heartbeat_now(peer->member);
		return;
	}
	peer->level = Max(beat.level, QDB_LEVEL_FIRST);
	if (qdb_why_too_old(qdb_co.state, peer->level) != NULL)
	{
		qdb_mesh_disconnect(peer);
		return;
	}
	note_heartbeat(peer, &beat);
	note_quorum(&beat);
	qdb_note_archived(beat.archived, beat.archived_timeline);
	qdb_learn_commit(beat.known_commit);
	qdb_note_peer_time(peer, beat.unix_us);

	/* An election may be waiting for this peer to hear from us. */
	if (is_first)
		qdb_send_heartbeat_now(peer->member);

	if ((beat.flags & (QDB_BEAT_LEASE_GRANT | QDB_BEAT_FOLLOWS)) != 0)
		qdb_lease_take(peer, beat.lease_epoch, (int64) beat.lease_sent, (beat.flags & QDB_BEAT_LEASE_GRANT) != 0);
	if ((beat.flags & (QDB_BEAT_LEASE_REQUEST | QDB_BEAT_FOLLOW_REQUEST)) != 0 && peer->out_up)
	{
		bool		binding = (beat.flags & QDB_BEAT_LEASE_REQUEST) != 0;

		if (!qdb_lease_grant(peer, beat.lease_epoch, binding))
			return;
		send_heartbeat(peer, binding ? QDB_BEAT_LEASE_GRANT : QDB_BEAT_FOLLOWS,
					   beat.lease_epoch, (int64) beat.lease_sent);
		if (!binding && !qdb_is_active())
			beat_with_primary(peer);
	}
}

/* What users see of the peers. */
void
qdb_publish_peers(void)
{
	LWLockAcquire(qdb_shared->state_lock, LW_EXCLUSIVE);
	qdb_shared->flush_lag_us = qdb_measure_own_lag();
	qdb_shared->stuck = qdb_watch_own_progress();
	qdb_shared->lacks_raft_log = qdb_lacks_raft_log(qdb_co.self.member);
	qdb_shared->pace = qdb_co.pace;
	qdb_shared->drain = qdb_co.drain;
	for (int i = 0; i < QDB_MAX_MEMBERS; i++)
	{
		QdbPeer    *peer = qdb_mesh_slot(i);
		QdbPeerStatus *status = &qdb_shared->peers[i];

		status->member = peer->member;
		status->boot = peer->boot;
		status->connected = qdb_peer_connected(peer);
		status->failing = peer->failing;
		status->heard_us = peer->heard_us;
		status->wal_end = peer->wal_end;
		status->known_wal_end = qdb_peer_wal_end(peer);
		strlcpy(status->state, peer->state, sizeof(status->state));
		strlcpy(status->why_not, peer->why_not, sizeof(status->why_not));
		status->progress = peer->progress;
		status->needs = peer->needs;
		status->level = peer->level;
		status->kept_from = peer->kept_from;
		status->upstream = peer->upstream;
		status->flush_lag_us = qdb_measure_peer_lag(peer);
		status->stuck = qdb_watch_peer_progress(peer);
		status->lacks_raft_log = (peer->fitness & QDB_FITNESS_LACKS_RAFT_LOG) != 0;
		status->reserved = peer->able && peer->why_not[0] != '\0';
		status->promised = peer->promised;
		status->slots_lost = peer->slots_lost;
		status->pace = peer->pace;
		status->drain = peer->drain;
	}
	LWLockRelease(qdb_shared->state_lock);
}

XLogRecPtr
qdb_peer_wal_end(const QdbPeer *peer)
{
	return qdb_known_wal_end(peer->wal_end, peer->pace.replayed, peer->stored.end);
}

/* Is it the primary, or does it stream and acknowledge commits? */
bool
qdb_member_is_working(const QdbMember *member)
{
	const QdbPeer *peer = qdb_mesh_peer(member->id);

	if (qdb_lacks_raft_log(member->id))
		return false;
	if (member->id == qdb_co.self.member)
		return (qdb_shared->node_state == QDB_NODE_REPLICA && !qdb_shared->stuck) ||
			(qdb_shared->node_state == QDB_NODE_PRIMARY && !qdb_co.handing_over);
	return qdb_peer_connected(peer) && peer->goodbye_boot != peer->boot && !peer->standstill.stuck &&
		qdb_co.now_us - peer->heard_us < qdb_co.state->settings.failover_ms * INT64CONST(1000) &&
		(strcmp(peer->state, "replica") == 0 || strcmp(peer->state, "primary") == 0);
}
