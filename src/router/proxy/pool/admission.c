/*-------------------------------------------------------------------------
 *
 * admission.c
 *		Start the links to each server a few at a time, in order of need.
 *
 * A session that needs a link joins its server's line, and the lines are served after each batch of events.
 * So sessions that learn of a new primary in the same tick start in the right order.  core/router/admission.c
 * decides.
 *
 *-------------------------------------------------------------------------
 */
#include "router/proxy/pool/pool.h"

static QdbSession *called = NULL;	/* the session whose turn it is */
static uint32 nlined = 0;

QdbNeed
qdb_need_of(const QdbSession *session)
{
	bool		served = session->stage == QDB_CLIENT_SERVED;

	if (session->link.stage == QDB_LINK_UP)
		return QDB_NEED_NONE;
	if (served && (session->transcript.counted != QDB_REPLAY_NONE || session->carry.pins != 0))
		return QDB_NEED_AWAITED;
	return session->search.held_us != 0 || (served && session->transcript.request_counted) ?
		QDB_NEED_CLIENT : QDB_NEED_NONE;
}

static bool
has_room(const QdbServer *server, QdbNeed need)
{
	QdbStarts	starts = {
		.starting = server->counts[QDB_CLASS_STARTING],
		.connecting = server->counts[QDB_CLASS_CONNECTING],
		.round_trip_us = server->round_trip_us
	};

	return qdb_may_start_link(&starts, need);
}

/* Idle and rebalanced sessions move so few at a time that they need no turn.  One that is away must not wait. */
bool
qdb_take_turn(QdbSession *session, uint64 member)
{
	QdbPlace   *place = &session->place;
	QdbServer  *server = qdb_server_of(member);
	QdbNeed		need = qdb_need_of(session);

	if (need == QDB_NEED_NONE || session->departure.parked != NULL || qdb_pool_paces(session) ||
		qdb_is_away(session) || (session == called && has_room(server, need)))
		return true;
	place->server = server;
	place->claim.need = need;
	place->claim.since_us = session->relay.sent_us != 0 ? session->relay.sent_us : session->search.held_us;
	pairingheap_add(&server->line, &place->node);
	server->nlined++;
	nlined++;
	return false;
}

void
qdb_leave_line(QdbSession *session)
{
	QdbPlace   *place = &session->place;

	if (place->server == NULL)
		return;
	pairingheap_remove(&place->server->line, &place->node);
	place->server->nlined--;
	nlined--;
	place->server = NULL;
}

uint32
qdb_count_lined_sessions(void)
{
	return nlined;
}

/* A session chooses its server again when its turn has come.  It joins a line again only if that has no room. */
static void
serve_line(QdbServer *server)
{
	while (!pairingheap_is_empty(&server->line))
	{
		QdbSession *session = pairingheap_container(QdbSession, place.node, pairingheap_first(&server->line));

		if (!has_room(server, session->place.claim.need))
			return;
		qdb_leave_line(session);
		called = session;
		qdb_steps->advance(session);
		called = NULL;
	}
}

/* Called after each batch of events. */
void
qdb_serve_lines(void)
{
	for (int i = 0; nlined > 0 && i < list_length(qdb_servers); i++)
		serve_line(list_nth(qdb_servers, i));
}
