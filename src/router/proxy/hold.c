/*-------------------------------------------------------------------------
 *
 * hold.c
 *		Keep the clients of a cluster whose servers are stopped because it is idle.
 *
 * During a hold the router opens no link.  It grants the hold once every session has released its
 * backend, as in a full pool, so a session either keeps its state or prevents the sleep.
 *
 *-------------------------------------------------------------------------
 */
#include "router/proxy/internal.h"

#define SCAN_US		INT64CONST(100000)

static uint64 hold = 0;

bool
qdb_links_are_held(void)
{
	return hold != 0;
}

static bool
needs_server(const QdbSession *session)
{
	return session->stage == QDB_CLIENT_LOGIN || (session->stage == QDB_CLIENT_SERVED && session->request.open);
}

static void
note_activity(void)
{
	pg_atomic_write_u64(&qdb_router_hold()->active_us, qdb_router_now_us);
}

void
qdb_note_demand(const QdbSession *session)
{
	if (needs_server(session) && pg_atomic_read_u32(&qdb_router_hold()->watching) != 0)
		note_activity();
}

static QdbRouterObstacle
obstacle_of(const QdbSession *session)
{
	if (needs_server(session))
		return QDB_ROUTER_HAS_REQUEST;
	if (session->stage != QDB_CLIENT_SERVED)
		return QDB_ROUTER_IS_IDLE;
	if (session->half_closed || session->client.rest > 0 || session->link.socket.rest > 0)
		return QDB_ROUTER_HAS_REQUEST;
	if (session->status != 'I')
		return QDB_ROUTER_HAS_TRANSACTION;
	if ((session->pins & ~QDB_PIN_DISTRIBUTED) != 0 || session->carry.pins != 0 || session->statements.overflowed ||
		(hold != 0 && session->departure.stays_until_us > qdb_router_now_us))
		return QDB_ROUTER_HAS_PIN;
	return QDB_ROUTER_IS_IDLE;
}

/* The clients of an earlier router cannot wake the cluster, so they count as active while they exist. */
static QdbRouterObstacle
find_obstacle(void)
{
	QdbRouterObstacle obstacle = qdb_has_predecessors() ? QDB_ROUTER_HAS_PREDECESSOR : QDB_ROUTER_IS_IDLE;
	dlist_iter	iter;

	dlist_foreach(iter, &qdb_sessions)
	{
		if (obstacle != QDB_ROUTER_IS_IDLE)
			break;
		obstacle = obstacle_of(dlist_container(QdbSession, node, iter.cur));
	}
	return obstacle;
}

/* Returns true if no session has a link.  One that is being set up has no state of its own yet. */
static bool
release_backends(void)
{
	bool		done = true;
	dlist_iter	iter;

	dlist_foreach(iter, &qdb_sessions)
	{
		QdbSession *session = dlist_container(QdbSession, node, iter.cur);

		if (session->stage != QDB_CLIENT_SERVED || session->link.stage == QDB_LINK_NONE)
			continue;
		done = false;
		if (session->departure.purpose == QDB_PURPOSE_RELEASE)
			continue;
		qdb_stop_parting(session);
		if (session->link.stage != QDB_LINK_UP)
		{
			qdb_close_link(session);
			session->avoided = 0;
			qdb_advance_session(session);
		}
		else if (!session->link.asked && session->client.in.length == 0)
			qdb_begin_parting(session, QDB_PURPOSE_RELEASE);
		else
			qdb_advance_session(session);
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

		if (session->held_us != 0)
			session->held_us = qdb_router_now_us;
	}
	qdb_tick_soon();
}

void
qdb_hold_tick(void)
{
	static int64 next_scan_us = 0;
	QdbRouterHold *shared = qdb_router_hold();
	uint64		wanted = pg_atomic_read_u64(&shared->wanted);
	QdbRouterObstacle obstacle;

	if (wanted == hold && (qdb_router_now_us < next_scan_us || pg_atomic_read_u32(&shared->watching) == 0))
		return;
	if (wanted == 0 && hold != 0)
		end_hold();
	hold = wanted;
	next_scan_us = qdb_router_now_us + SCAN_US;
	obstacle = find_obstacle();
	pg_atomic_write_u32(&shared->obstacle, obstacle);
	if (obstacle != QDB_ROUTER_IS_IDLE)
		note_activity();
	else if (hold != 0 && pg_atomic_read_u64(&shared->granted) != hold && release_backends())
		pg_atomic_write_u64(&shared->granted, hold);
}
