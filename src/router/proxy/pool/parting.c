/*-------------------------------------------------------------------------
 *
 * parting.c
 *		Ask the backend of an idle session whether the session can give it up.
 *
 * The question is a Sync and a Flush, which backend/pool/parting.c answers with a PARTING note.  That is true
 * only until the next request, so the client's input stays unread until the session has been released or rebalanced.
 * If that takes too long, the session stays.
 *
 *-------------------------------------------------------------------------
 */
#include "router/proxy/pool/pool.h"

#include "base/router/pool.h"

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
qdb_begin_parting(QdbSession *session, QdbPurpose purpose, QdbAgreed agreed)
{
	session->departure.agreed = agreed;
	session->departure.purpose = purpose;
	session->departure.deadline_us = qdb_router_now_us + PARTING_US;
	qdb_ask_backend(session);
	qdb_steps->advance(session);
}

/* A shared backend sends the note unasked. */
static void
keep_for_leases(QdbShare *share, QdbBytes body)
{
	QdbNote		note;

	qdb_buffer_clear(&share->note);
	qdb_buffer_add(&share->note, body.data, body.length);
	(void) qdb_note_decode(share->note.data, share->note.length, &note);
	share->parting = note.parting;
	share->has_new_note = true;
}

/* Our question has stopped the backend's timer, so from now on the router enforces idle_session_timeout. */
void
qdb_take_parting_note(QdbSession *session, const QdbParting *parting, QdbBytes body)
{
	QdbDeparture *departure = &session->departure;

	if (!session->link.asked)
		keep_for_leases(&session->share, body);
	if (!session->link.asked || session->request.open)
		return;
	if (parting->idle_timeout_ms > 0)
		departure->expires_us = session->departure.idle_since_us + parting->idle_timeout_ms * INT64CONST(1000);
	if (departure->purpose == QDB_PURPOSE_NONE)
		return;
	qdb_buffer_add(&departure->note, body.data, body.length);
	qdb_buffer_trim(&departure->note);
}

void
qdb_quit_backend(QdbSocket *socket)
{
	qdb_buffer_add_message(&socket->out, QDB_MSG_TERMINATE, NULL, 0);
	qdb_socket_flush(socket);
	qdb_socket_close(socket);
}

void
qdb_forget_parked_link(QdbSession *session)
{
	explicit_bzero(session->departure.parked, sizeof(QdbLink));
	pfree(session->departure.parked);
	session->departure.parked = NULL;
	session->state.former = session->link.name.id;
	session->search.tries = 0;
	session->search.avoided = 0;
}

static void
return_to_parked_link(QdbSession *session)
{
	if (session->link.stage == QDB_LINK_UP)
		qdb_quit_backend(&session->link.socket);
	qdb_close_link(session);
	session->link = *session->departure.parked;
	session->link.suspect = true;
	qdb_forget_parked_link(session);
}

/* The session continues as it was. */
void
qdb_stop_parting(QdbSession *session)
{
	QdbDeparture *departure = &session->departure;

	if (departure->purpose == QDB_PURPOSE_NONE)
		return;
	if (departure->parked != NULL)
		return_to_parked_link(session);
	departure->purpose = QDB_PURPOSE_NONE;
	qdb_buffer_clear(&departure->note);
}

/* Must be called just before RESTORE is sent.  The next request can change sequence values, so this works once. */
void
qdb_send_parting(QdbSession *session)
{
	QdbBuffer  *note = session->departure.note.length > 0 ? &session->departure.note : &session->share.note;

	if (note->length > 0)
		qdb_buffer_add_message(&session->link.socket.out, QDB_NOTE, note->data, note->length);
	qdb_buffer_clear(&session->departure.note);
	qdb_buffer_clear(&session->share.note);
}

static void
act_on_answer(QdbSession *session)
{
	QdbDeparture *departure = &session->departure;
	QdbNote		note;

	if (!qdb_note_decode(departure->note.data, departure->note.length, &note) || note.parting.stays ||
		(session->state.pins & ~QDB_PIN_DISTRIBUTED) != 0 || session->link.socket.in.length > 0 ||
		!qdb_can_publish_released())
	{
		departure->stays_until_us = qdb_router_now_us + STAY_US;
		qdb_stop_parting(session);
	}
	else
		departure->agreed(session, &note.parting);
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
