/*-------------------------------------------------------------------------
 *
 * rebalance.c
 *		Choose replicas for read-only sessions, and move open sessions so that they stay evenly spread.
 *
 * Such a move must not cost the session anything.  So its link is parked, and closed only when the new backend has
 * restored the session and has confirmed that it can serve it.  After any failure, the session returns to the
 * parked link, whose backend has noticed nothing.  core/router/balance.c decides.
 *
 *-------------------------------------------------------------------------
 */
#include "router/proxy/pool/pool.h"

#define INTERVAL_US		INT64CONST(100000)	/* a new replica has a cold cache */
#define REFUSED_US		INT64CONST(60000000)

static uint32 next_slot = 0;	/* equal replicas take turns */

static void
describe_members(QdbReadTarget *targets)
{
	const QdbState *state = &qdb_router_state.state;
	const QdbMember *self = qdb_member_by_id(state, qdb_router_state.self);

	for (uint32 i = 0; i < state->nmembers; i++)
	{
		QdbServer  *server = qdb_server_of(state->members[i].id);
		QdbPool		pool = qdb_pool_of(server);
		QdbReadTarget *target = &targets[i];

		target->replica = qdb_router_state.routes[i].replica;
		if (!target->replica || server->replica_since_us == 0)
			server->replica_since_us = target->replica ? qdb_router_now_us : 0;
		target->local = self != NULL && self->region[0] != '\0' && strcmp(self->region, state->members[i].region) == 0;
		target->shunned = qdb_router_now_us < server->shunned_until_us;
		target->settled = target->replica && qdb_router_now_us - server->replica_since_us >= QDB_SETTLE_US;
		target->full = !qdb_pool_admits(&pool, false);
		target->readers = server->counts[QDB_CLASS_READER] + server->nsplit + server->nsharers;
	}
}

static bool
gives_up_on_replicas(const QdbSession *session)
{
	const QdbState *state = &qdb_router_state.state;

	return session->search.leaves >= QDB_MAX_LEAVES && !state->seat_released && qdb_current_grant(state) != NULL;
}

/*
 * For a session with the route auto.  One with the route replica can leave a server for reasons of its own, so that
 * does not count here.
 */
static int
choose_nearby(QdbReadTarget *targets)
{
	for (uint32 i = 0; i < qdb_router_state.state.nmembers; i++)
	{
		const QdbStanding *standing = &qdb_server_of(qdb_router_state.state.members[i].id)->standing;

		targets[i].shunned = qdb_is_paused(standing, qdb_router_now_us) ||
			qdb_router_now_us < standing->closed_until_us;
		targets[i].settled &= standing->pause_us == 0 || qdb_router_now_us - standing->paused_until_us >= QDB_SETTLE_US;
	}
	return qdb_choose_nearby_replica(targets, qdb_router_state.state.nmembers,
									 qdb_region != NULL && qdb_region[0] != '\0', next_slot);
}

int
qdb_pick_replica(const QdbSession *session)
{
	const QdbState *state = &qdb_router_state.state;
	QdbReadTarget targets[QDB_MAX_MEMBERS];

	if (session->departure.parked != NULL)
		return qdb_member_slot(session->departure.target);
	if (gives_up_on_replicas(session))
		return -1;
	describe_members(targets);
	if (session->split != NULL)
		return choose_nearby(targets);
	return qdb_choose_replica(targets, state->nmembers, session->search.avoided, next_slot);
}

bool
qdb_has_better_replica(int slot)
{
	static int64 next_us = 0;
	QdbReadTarget targets[QDB_MAX_MEMBERS];
	const QdbServer *server;
	int			to;

	if (qdb_router_now_us < next_us)
		return false;
	next_us = qdb_router_now_us + INTERVAL_US;
	describe_members(targets);
	to = choose_nearby(targets);
	server = qdb_server_of(qdb_router_state.state.members[slot].id);
	if (qdb_is_paused_for_long(&server->standing, qdb_router_now_us))
		return to >= 0;
	return qdb_router_rebalance && to >= 0 && targets[to].settled && qdb_should_rebalance(&targets[slot], &targets[to]);
}

/* If the primary fails too, the replicas get another chance. */
void
qdb_use_pick(QdbSession *session, int slot)
{
	if (!session->read_only || session->departure.parked != NULL)
		return;
	if (slot >= 0)
		next_slot = slot + 1;
	else if (gives_up_on_replicas(session))
		session->search.leaves = 0;
	else
		session->search.avoided = 0;
}

/* Fills "sources" with the servers that should give up a session, and returns their number. */
static int
plan_move(QdbServer **sources, uint64 *target)
{
	const QdbState *state = &qdb_router_state.state;
	QdbReadTarget targets[QDB_MAX_MEMBERS];
	int			to;
	int			n = 0;

	describe_members(targets);
	if (!qdb_router_rebalance || qdb_class_counts[QDB_CLASS_REBALANCING] > 0 ||
		(to = qdb_choose_rebalance_target(targets, state->nmembers)) < 0)
		return 0;
	*target = state->members[to].id;
	for (uint32 i = 0; i < state->nmembers; i++)
	{
		if (targets[i].readers > 0 && qdb_should_rebalance(&targets[i], &targets[to]))
			sources[n++] = qdb_server_of(state->members[i].id);
	}
	return n;
}

/* A busy session is asked most often, so it is the most likely to move. */
bool
qdb_should_leave_server(uint64 member)
{
	static int64 next_plan_us = 0;
	static QdbServer *sources[QDB_MAX_MEMBERS];
	static int	nsources = 0;
	uint64		target;

	if (qdb_router_now_us >= next_plan_us)
	{
		next_plan_us = qdb_router_now_us + INTERVAL_US;
		nsources = plan_move(sources, &target);
	}
	for (int i = 0; i < nsources; i++)
	{
		if (sources[i]->member == member)
		{
			nsources = 0;
			return true;
		}
	}
	return false;
}

static void
try_other_replica(QdbSession *session, const QdbParting *parting)
{
	QdbLink    *link = &session->link;

	if (qdb_member_by_id(&qdb_router_state.state, session->departure.target) == NULL)
	{
		qdb_stop_parting(session);
		return;
	}
	qdb_socket_watch(&link->socket, false);
	session->departure.parked = memcpy(palloc(sizeof(QdbLink)), link, sizeof(QdbLink));
	memset(link, 0, sizeof(QdbLink));
	link->socket.fd = -1;
	session->state.former = 0;
	qdb_steps->open_link(session);
	qdb_drive_rebalance(session);
}

/* Unlike rebalancing, this has no pause and cannot be turned off, and the primary will do as a target. */
static void
leave_drained_nodes(void)
{
	const QdbState *state = &qdb_router_state.state;
	const QdbGrant *grant = state->seat_released ? NULL : qdb_current_grant(state);

	for (uint32 i = 0; grant != NULL && i < state->nmembers && qdb_class_counts[QDB_CLASS_REBALANCING] == 0; i++)
	{
		const QdbMember *member = &state->members[i];
		QdbServer  *from = member->drained_us != 0 && member->id != grant->holder ? qdb_server_of(member->id) : NULL;
		QdbReadTarget targets[QDB_MAX_MEMBERS];
		QdbSession *session;
		int			to;

		if (from == NULL || dlist_is_empty(&from->idle_readers))
			continue;
		describe_members(targets);
		to = qdb_choose_refuge(targets, state->nmembers);
		session = dlist_head_element(QdbSession, filing.idle_reader, &from->idle_readers);
		session->departure.target = to >= 0 ? state->members[to].id : grant->holder;
		qdb_begin_parting(session, QDB_PURPOSE_REBALANCE, try_other_replica);
	}
}

/* Called after each batch of events, so that it also finds a busy session between two requests. */
void
qdb_rebalance_sessions(void)
{
	static int64 next_plan_us = 0;
	static QdbServer *sources[QDB_MAX_MEMBERS];
	static int	nsources = 0;
	static uint64 target;
	QdbServer  *from = NULL;
	QdbSession *session;

	leave_drained_nodes();
	if (qdb_router_now_us >= next_plan_us)
	{
		next_plan_us = qdb_router_now_us + INTERVAL_US;
		nsources = plan_move(sources, &target);
	}
	for (int i = 0; i < nsources; i++)
	{
		if (!dlist_is_empty(&sources[i]->idle_readers) &&
			(from == NULL || sources[i]->counts[QDB_CLASS_READER] > from->counts[QDB_CLASS_READER]))
			from = sources[i];
	}
	if (from == NULL)
		return;
	nsources = 0;
	session = dlist_head_element(QdbSession, filing.idle_reader, &from->idle_readers);
	session->departure.target = target;
	qdb_begin_parting(session, QDB_PURPOSE_REBALANCE, try_other_replica);
}

/*
 * Looks at the new backend's answer to our Sync, without consuming it.  Returns false if that is incomplete.
 * Otherwise sets *parting, in which "unfit" stands for any failure.
 */
static bool
peek_answer(const QdbSocket *socket, QdbParting *parting)
{
	QdbBytes	rest = qdb_buffer_bytes(&socket->in);
	QdbMessage	message;
	QdbNote		note;
	bool		pinned = false;

	memset(parting, 0, sizeof(*parting));
	parting->unfit = true;
	for (; qdb_peek_message(rest, &message); rest.data += message.size, rest.length -= message.size)
	{
		if (message.type == QDB_MSG_READY_FOR_QUERY)
		{
			parting->unfit |= pinned || rest.length > message.size || socket->read_closed;
			return true;
		}
		if (message.type == QDB_MSG_PARAMETER_STATUS && message.whole)
			continue;
		if (message.type != QDB_NOTE || !qdb_note_decode(message.body.data, message.body.length, &note) ||
			note.kind == QDB_NOTE_LEAVE)
		{
			parting->unfit = true;
			return true;
		}
		if (note.kind == QDB_NOTE_PARTING)
			*parting = note.parting;
		pinned |= note.kind == QDB_NOTE_HOLDS && (note.holds.pins & ~QDB_PIN_DISTRIBUTED) != 0;
	}
	parting->unfit = true;
	return socket->read_closed;
}

static void
stay(QdbSession *session, int64 us)
{
	session->departure.settled_until_us = qdb_router_now_us + us;
	qdb_stop_parting(session);
}

/* Does nothing unless the session has a parked link. */
void
qdb_drive_rebalance(QdbSession *session)
{
	QdbLink    *parked = session->departure.parked;
	QdbParting	parting;

	if (parked != NULL && session->link.stage == QDB_LINK_NONE)
		stay(session, session->link.refused ? REFUSED_US : QDB_SETTLE_US);
	if (session->departure.parked == NULL || session->link.stage != QDB_LINK_UP ||
		!peek_answer(&session->link.socket, &parting))
		return;
	if (parting.lags)
		qdb_shun_server(session->link.member);

	/* An administrator may have terminated the parked backend. */
	qdb_socket_read(&parked->socket);
	if (parting.lags || parting.unfit || parked->socket.in.length > 0 || parked->socket.read_closed)
	{
		stay(session, parting.lags ? QDB_SETTLE_US : REFUSED_US);
		return;
	}
	qdb_quit_backend(&parked->socket);
	qdb_forget_parked_link(session);
	qdb_stop_parting(session);
	qdb_count_routed(QDB_ROUTER_REBALANCED);
}
