/*-------------------------------------------------------------------------
 *
 * parting.c
 *		Ask the backend of an idle session whether the session can give it up.
 *
 * The question is a Sync and a Flush, which backend/parting.c answers with a PARTING note.  That is true only until
 * the next request, so the client's input stays unread until the session has been released or rebalanced.  If that
 * takes too long, the session stays.
 *
 *-------------------------------------------------------------------------
 */
#include "router/proxy/internal.h"

#include "base/router_pool.h"

#define PARTING_US		INT64CONST(10000000)
#define CLIENT_WAIT_US	INT64CONST(1000000)
#define STAY_US			INT64CONST(5000000) /* the reason may be a lock */

void
qdb_ask_backend(QdbSession *session)
{
	qdb_buffer_add_message(&session->link.socket.out, QDB_MSG_SYNC, NULL, 0);
	qdb_buffer_add_message(&session->link.socket.out, QDB_MSG_FLUSH, NULL, 0);
	session->link.asked = true;
	session->link.requests_done++;
}

void
qdb_begin_parting(QdbSession *session, QdbPurpose purpose)
{
	session->departure.purpose = purpose;
	session->departure.deadline_us = qdb_router_now_us + PARTING_US;
	qdb_ask_backend(session);
	qdb_advance_session(session);
}

/* Our question has stopped the backend's timer, so from now on the router enforces idle_session_timeout. */
void
qdb_take_parting_note(QdbSession *session, const QdbParting *parting, QdbBytes body)
{
	QdbDeparture *departure = &session->departure;

	if (!session->link.asked || session->request.open)
		return;
	if (parting->idle_timeout_ms > 0)
		departure->expires_us = session->idle_since_us + parting->idle_timeout_ms * INT64CONST(1000);
	if (departure->purpose == QDB_PURPOSE_NONE)
		return;
	qdb_buffer_add(&departure->note, body.data, body.length);
	qdb_buffer_trim(&departure->note);
}

/* The session continues as it was. */
void
qdb_stop_parting(QdbSession *session)
{
	QdbDeparture *departure = &session->departure;

	if (departure->purpose == QDB_PURPOSE_NONE)
		return;
	if (departure->parked != NULL)
		qdb_return_to_parked_link(session);
	departure->purpose = QDB_PURPOSE_NONE;
	qdb_buffer_clear(&departure->note);
}

void
qdb_quit_backend(QdbSocket *socket)
{
	qdb_buffer_add_message(&socket->out, QDB_MSG_TERMINATE, NULL, 0);
	qdb_socket_flush(socket);
	qdb_socket_close(socket);
}

/* Must be called just before RESTORE is sent.  The next request can change sequence values, so this works once. */
void
qdb_send_parting(QdbSession *session)
{
	QdbBuffer  *note = &session->departure.note;

	if (note->length > 0)
		qdb_buffer_add_message(&session->link.socket.out, QDB_NOTE, note->data, note->length);
	qdb_buffer_clear(note);
}

static void
act_on_answer(QdbSession *session)
{
	QdbDeparture *departure = &session->departure;
	QdbPool		pool = qdb_pool_of(qdb_server_of(session->link.member));
	QdbNote		note;

	if (!qdb_note_decode(departure->note.data, departure->note.length, &note) || note.parting.stays ||
		(session->pins & ~QDB_PIN_DISTRIBUTED) != 0 || session->link.socket.in.length > 0 ||
		!qdb_can_publish_released())
	{
		departure->stays_until_us = qdb_router_now_us + STAY_US;
		qdb_stop_parting(session);
	}
	else if (departure->purpose == QDB_PURPOSE_REBALANCE)
		qdb_try_other_replica(session);
	else if (session->client.in.length == 0 || qdb_pool_is_starved(&pool))
		qdb_release_backend(session, &note.parting);
	else
		qdb_stop_parting(session);
}

/* Called after the backend's messages have been relayed, and before those of the client. */
void
qdb_drive_parting(QdbSession *session)
{
	QdbDeparture *departure = &session->departure;

	if (departure->expires_us != 0 && (session->request.open || session->client.in.length > 0))
		departure->expires_us = 0;
	if (departure->expires_us != 0 && qdb_router_now_us >= departure->expires_us)
		qdb_refuse_session(session, "57P05", "terminating connection due to idle-session timeout", NULL, NULL);
	if (departure->purpose == QDB_PURPOSE_NONE)
		return;
	if (session->client.in.length > 0)
		departure->deadline_us = Min(departure->deadline_us, qdb_router_now_us + CLIENT_WAIT_US);
	if (qdb_router_now_us >= departure->deadline_us || session->client.read_closed)
	{
		departure->settled_until_us = qdb_router_now_us + QDB_SETTLE_US;
		qdb_stop_parting(session);
	}
	else if (departure->parked != NULL)
		return;
	else if (session->link.stage != QDB_LINK_UP)
		qdb_stop_parting(session);
	else if (!session->link.asked)
		act_on_answer(session);
}
