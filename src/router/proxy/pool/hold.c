/*-------------------------------------------------------------------------
 *
 * hold.c
 *		Keep the clients of a cluster whose servers are stopped because it is idle.
 *
 * During a hold the router opens no link.  It grants the hold once every session has released its
 * backend, as in a full pool, so a session either keeps its state or prevents the sleep.
 *
 * A login that has not succeeded does not count as use, but it wakes the cluster.
 *
 *-------------------------------------------------------------------------
 */
#include "router/proxy/pool/pool.h"

#include "common/ip.h"

#define SCAN_US		INT64CONST(100000)
#define WAITING_US	INT64CONST(1000000)		/* a client that still waits is noted again within this time */
#define LOGIN_US	INT64CONST(10000000)	/* for a login that began before the hold */

static uint64 hold = 0;
static int64 hold_us;
static int64 next_scan_us = 0;

bool
qdb_links_are_held(void)
{
	return hold != 0;
}

static bool
needs_server(const QdbSession *session)
{
	return session->stage == QDB_CLIENT_SERVED && session->request.open;
}

/* Is this the first client that waits for the hold? */
static bool
is_first_to_wait(void)
{
	static int64 waited_us = 0;
	bool		first = hold != 0 && (waited_us < hold_us || qdb_router_now_us - waited_us > WAITING_US);

	if (hold != 0)
		waited_us = qdb_router_now_us;
	return first;
}

static void
stamp(pg_atomic_uint64 *time)
{
	pg_write_barrier();
	pg_atomic_write_u64(time, qdb_router_now_us);
}

static void
note_client(const QdbSession *session, pg_atomic_uint64 *time)
{
	QdbRouterHold *shared = qdb_router_hold();

	if (is_first_to_wait())
		(void) pg_getnameinfo_all(&session->address, sizeof(session->address), shared->client, sizeof(shared->client),
								  NULL, 0, NI_NUMERICHOST);
	stamp(time);
}

void
qdb_note_demand(const QdbSession *session, bool was_logging_in)
{
	QdbRouterHold *shared = qdb_router_hold();

	if (pg_atomic_read_u32(&shared->watching) == 0)
		return;
	if (needs_server(session) || (was_logging_in && session->stage == QDB_CLIENT_SERVED))
		note_client(session, &shared->active_us);
	else if (hold != 0 && session->stage == QDB_CLIENT_LOGIN && session->link.stage == QDB_LINK_NONE)
		note_client(session, &shared->login_us);
}

static QdbRouterObstacle
obstacle_of(const QdbSession *session)
{
	if (needs_server(session))
		return QDB_ROUTER_HAS_REQUEST;
	if (session->stage != QDB_CLIENT_SERVED)
		return QDB_ROUTER_IS_IDLE;
	if (session->relay.half_closed || session->client.rest > 0 || session->link.socket.rest > 0)
		return QDB_ROUTER_HAS_REQUEST;
	if (session->state.status != 'I')
		return QDB_ROUTER_HAS_TRANSACTION;
	if ((session->state.pins & ~QDB_PIN_DISTRIBUTED) != 0 || session->carry.pins != 0 ||
		session->statements.overflowed || (hold != 0 && session->departure.stays_until_us > qdb_router_now_us))
		return QDB_ROUTER_HAS_PIN;
	return QDB_ROUTER_IS_IDLE;
}

static QdbRouterObstacle
find_obstacle(bool *others_grant)
{
	QdbRouterObstacle obstacle = qdb_obstacle_of_predecessors(others_grant);
	dlist_iter	iter;

	dlist_foreach(iter, &qdb_sessions)
	{
		const QdbSession *session = dlist_container(QdbSession, node, iter.cur);

		qdb_note_demand(session, false);
		if (obstacle != QDB_ROUTER_IS_IDLE)
			break;
		obstacle = obstacle_of(session);
	}
	return obstacle;
}

/* A client that stalls its authentication must not prevent the sleep. */
static void
end_stalled_login(QdbSession *session)
{
	if (qdb_router_now_us - hold_us < LOGIN_US)
		return;
	qdb_refuse_session(session, "57P03", "the cluster is idle and is being stopped", NULL,
					   "Connect again to start it.");
	qdb_steps->advance(session);
}

/* Returns true if no session has a link.  One that is being set up has no state of its own yet. */
static bool
release_backends(void)
{
	bool		done = true;
	dlist_iter	iter;

	qdb_steps->close_shared_backends();
	dlist_foreach(iter, &qdb_sessions)
	{
		QdbSession *session = dlist_container(QdbSession, node, iter.cur);

		if ((session->stage != QDB_CLIENT_SERVED && session->stage != QDB_CLIENT_LOGIN) ||
			session->link.stage == QDB_LINK_NONE)
			continue;
		done = false;
		if (session->stage == QDB_CLIENT_LOGIN)
		{
			end_stalled_login(session);
			continue;
		}
		if (session->departure.purpose == QDB_PURPOSE_RELEASE)
			continue;
		qdb_stop_parting(session);
		if (session->link.stage != QDB_LINK_UP)
		{
			qdb_close_link(session);
			session->search.avoided = 0;
			qdb_steps->advance(session);
		}
		else if (!session->link.asked && session->client.in.length == 0)
			qdb_begin_release(session);
		else
			qdb_steps->advance(session);
	}
	return done;
}

/* A login that has waited for the wake must not be mistaken for one on an isolated node. */
static void
end_hold(void)
{
	dlist_iter	iter;

	dlist_foreach(iter, &qdb_sessions)
	{
		QdbSession *session = dlist_container(QdbSession, node, iter.cur);

		if (session->search.held_us != 0)
			session->search.held_us = qdb_router_now_us;
	}
	qdb_tick_soon();
}

/* The shared memory of an earlier router is its own, so it writes the coordinator's fields too. */
void
qdb_obey_hold(const QdbFeedHold *order)
{
	QdbRouterHold *shared = qdb_router_hold();

	pg_atomic_write_u32(&shared->watching, order->watching);
	pg_atomic_write_u64(&shared->wanted, order->wanted);
	if (!order->watching)
	{
		pg_atomic_write_u64(&shared->active_us, 0);
		pg_atomic_write_u64(&shared->login_us, 0);
	}
	next_scan_us = 0;
}

void
qdb_merge_hold(const QdbFeedHold *answer, const QdbFeedHold *previous)
{
	QdbRouterHold *shared = qdb_router_hold();
	bool		is_active = answer->active_us > previous->active_us;

	if (answer->granted != previous->granted || answer->obstacle != previous->obstacle)
		next_scan_us = 0;
	if (!is_active && answer->login_us <= previous->login_us)
		return;
	if (is_first_to_wait())
		strlcpy(shared->client, answer->client, sizeof(shared->client));
	stamp(is_active ? &shared->active_us : &shared->login_us);
}

static void
answer_successor(QdbRouterHold *shared)
{
	QdbFeedHold answer = {
		.granted = pg_atomic_read_u64(&shared->granted),
		.active_us = pg_atomic_read_u64(&shared->active_us),
		.login_us = pg_atomic_read_u64(&shared->login_us),
		.obstacle = pg_atomic_read_u32(&shared->obstacle),
	};

	strlcpy(answer.client, shared->client, sizeof(answer.client));
	qdb_answer_hold(&answer);
}

void
qdb_hold_tick(void)
{
	QdbRouterHold *shared = qdb_router_hold();
	uint64		wanted = pg_atomic_read_u64(&shared->wanted);
	bool		watching = pg_atomic_read_u32(&shared->watching) != 0;
	bool		others_grant = true;
	QdbRouterObstacle obstacle;

	qdb_order_hold(watching, wanted);
	if (wanted == hold && (qdb_router_now_us < next_scan_us || !watching))
		return;
	if (wanted == 0 && hold != 0)
		end_hold();
	if (wanted != hold)
	{
		hold_us = qdb_router_now_us;
		shared->client[0] = '\0';
	}
	hold = wanted;
	next_scan_us = qdb_router_now_us + SCAN_US;
	obstacle = find_obstacle(&others_grant);
	pg_atomic_write_u32(&shared->obstacle, obstacle);
	if (obstacle != QDB_ROUTER_IS_IDLE)
		stamp(&shared->active_us);
	else if (hold != 0 && pg_atomic_read_u64(&shared->granted) != hold && release_backends() && others_grant)
		pg_atomic_write_u64(&shared->granted, hold);
	answer_successor(shared);
}
