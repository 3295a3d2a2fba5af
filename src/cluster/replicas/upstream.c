/*-------------------------------------------------------------------------
 *
 * upstream.c
 *		What the choice of the member to stream from is made of (core/wal/upstream.c):
 *		quantadb.upstream or the relay of this node's region (core/wal/region_relay.c),
 *		the heartbeats of that member, our receiver.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "cluster/replicas/replicas.h"
#include "core/wal/region_relay.h"
#include "core/state/input.h"
#include "core/wal/upstream.h"

static QdbUpstream upstream;
static QdbRelayChoice region;

/* This node would stream from an upstream, and so is none. */
bool
qdb_wants_upstream(void)
{
	const QdbMember *self = qdb_self_member();

	return qdb_upstream != NULL && qdb_upstream[0] != '\0' &&
		self != NULL && self->role == QDB_ROLE_REPLICA;
}

static void
look_at_peer(QdbUpstreamView *view)
{
	const QdbPeer *peer = qdb_mesh_peer(view->named);

	if (peer == NULL)
		return;
	view->connected = qdb_peer_connected(peer);
	view->heard_us = peer->heard_us;
	view->wants_upstream = peer->wants_upstream;
	view->streaming = strcmp(peer->state, "replica") == 0 && !peer->standstill.stuck && peer->upstream == view->holder;
	view->named_end = peer->wal_end;
	view->promised = peer->promised;
}

/* NULL: none is wanted, or none has that name, which is said once. */
static const QdbMember *
named_upstream(void)
{
	static char unknown[QDB_NAME_SIZE] = "";
	const QdbMember *named = qdb_wants_upstream() ? qdb_member_typed(qdb_co.state, qdb_upstream) : NULL;

	if (named != NULL && named->witness)
		named = NULL;
	if (named != NULL || !qdb_wants_upstream())
		unknown[0] = '\0';
	else if (strncmp(unknown, qdb_upstream, sizeof(unknown) - 1) != 0)
	{
		strlcpy(unknown, qdb_upstream, sizeof(unknown));
		ereport(LOG,
				(errmsg("[replication] streaming from the primary because quantadb.upstream \"%s\" is not a member or is a witness", qdb_upstream),
				 errhint("The members are listed in the view quantadb_nodes.")));
	}
	return named;
}

/* For heartbeats: the member that quantadb.upstream names, or else the relay of this region. */
uint64
qdb_chosen_upstream(void)
{
	const QdbMember *named = named_upstream();

	if (named != NULL)
		return named->id;
	return !qdb_wants_upstream() && region.epoch == qdb_co.state->epoch ? region.relay : 0;
}

/* Until a restarted peer has sent a heartbeat, its level is 0 and its other fields are stale. */
static bool
is_responsive(const QdbPeer *peer, const QdbUpstreamView *view)
{
	return qdb_peer_connected(peer) && peer->level != 0 &&
		view->now_us - peer->heard_us < QDB_UPSTREAM_SILENT_BEATS * view->beat_us;
}

static bool
is_named_by_another(uint64 member, const QdbUpstreamView *view)
{
	for (int i = 0; i < QDB_MAX_MEMBERS; i++)
	{
		const QdbPeer *peer = qdb_mesh_slot(i);

		if (peer->member != 0 && peer->wants_upstream && peer->chosen_upstream == member && is_responsive(peer, view))
			return true;
	}
	return false;
}

static QdbRelayNode
describe_node(const QdbMember *member, const QdbUpstreamView *view)
{
	const QdbPeer *peer = qdb_mesh_peer(member->id);
	QdbRelayNode node = {
		.member = member->id,
		.pinned = member->role != QDB_ROLE_REPLICA || is_named_by_another(member->id, view),
	};

	if (member->id == view->self)
	{
		node.following = true;
		node.direct = view->receiver_epoch == view->epoch && view->receiver_member == view->holder;
		node.claims = qdb_chosen_upstream() == member->id;
		node.wal_end = qdb_co.wal_end;
	}
	else if (is_responsive(peer, view))
	{
		node.following = peer->promised == view->epoch;
		node.direct = node.following && peer->upstream == view->holder;
		node.manual = peer->wants_upstream;
		node.claims = peer->chosen_upstream == member->id;
		node.wal_end = peer->wal_end;
	}
	return node;
}

/* The relay that this node should stream from; NULL for the primary. */
static const QdbMember *
relay_of_region(const QdbMember *holder, const QdbUpstreamView *view)
{
	const QdbMember *self = qdb_self_member();
	QdbRelayView relays;
	uint64		source;
	int64		trial_until_us = region.trial_until_us;

	if (self == NULL || self->witness || qdb_wants_upstream() ||
		self->region[0] == '\0' || strcmp(self->region, holder->region) == 0)
	{
		memset(&region, 0, sizeof(region));
		return NULL;
	}
	relays = (QdbRelayView)
	{
		.now_us = view->now_us,.beat_us = view->beat_us,.epoch = view->epoch,.self = view->self,
			.primary_end = qdb_primary_wal_end()
	};
	for (uint32 i = 0; i < qdb_co.state->nmembers; i++)
	{
		const QdbMember *member = &qdb_co.state->members[i];

		if (!member->witness && strcmp(member->region, self->region) == 0)
			relays.nodes[relays.nnodes++] = describe_node(member, view);
	}
	source = qdb_relay_choose(&region, &relays);
	if (region.trial_until_us > trial_until_us)
		ereport(LOG, (errmsg("[replication] streaming from the primary instead of %s: that node is lagging",
							 qdb_member_label(region.relay))));
	return qdb_member_by_id(qdb_co.state, source);
}

/*
 * Whom to stream from in this epoch.  Asked in each turn: the state, the settings and the
 * peers change.
 */
const QdbMember *
qdb_stream_source(const QdbGrant *grant, const QdbMember *holder)
{
	const QdbMember *named = named_upstream();
	QdbUpstreamView view = {
		.now_us = qdb_co.now_us,
		.beat_us = qdb_heartbeat_ms * INT64CONST(1000),
		.self = qdb_co.self.member,
		.epoch = grant->epoch,
		.holder = holder->id,
		.opened = grant->opened,
		.own_end = qdb_co.wal_end,
	};
	const QdbMember *relay;
	const char *left;
	uint64		source;

	SpinLockAcquire(&qdb_shared->mutex);
	view.receiver_epoch = qdb_shared->receiver.epoch;
	view.receiver_member = qdb_shared->receiver.member;
	SpinLockRelease(&qdb_shared->mutex);
	relay = relay_of_region(holder, &view);
	if (named == NULL)
		named = relay;
	if (named != NULL)
	{
		view.named = named->id;
		look_at_peer(&view);
	}
	source = qdb_upstream_choose(&upstream, &view, &left);
	if (left != NULL)
		ereport(LOG, (errmsg("[replication] streaming from the primary instead of %s: %s",
							 qdb_member_label(view.named), left)));
	return named != NULL && source == named->id ? named : holder;
}

/* A receiver that still has a connection to the earlier source ends; the next one asks anew. */
void
qdb_leave_other_source(void)
{
	bool		other;

	SpinLockAcquire(&qdb_shared->mutex);
	other = qdb_receiver_is_elsewhere(qdb_shared->receiver.epoch, qdb_shared->receiver.member,
									  qdb_shared->target.epoch, qdb_shared->target.member);
	SpinLockRelease(&qdb_shared->mutex);
	if (other)
		(void) qdb_effects.park_receiver();
}
