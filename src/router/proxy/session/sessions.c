/*-------------------------------------------------------------------------
 *
 * sessions.c
 *		The router's list of sessions, error reports, and session termination.
 *
 *-------------------------------------------------------------------------
 */
#include "router/proxy/session/session.h"

#include "utils/memutils.h"

dlist_head	qdb_sessions = DLIST_STATIC_INIT(qdb_sessions);

/* The router does not know the client encoding, so it sends only ASCII. */
static void
add_field(QdbBuffer *body, char code, const char *text)
{
	if (text == NULL)
		return;
	qdb_buffer_add(body, &code, 1);
	do
		qdb_buffer_add(body, IS_HIGHBIT_SET(*text) ? "?" : text, 1);
	while (*text++ != '\0');
}

/* Where an error that does not end the session must be put. */
QdbBuffer *
qdb_error_output(QdbSession *session)
{
	return qdb_request_awaits_nothing(&session->request) && !session->relay.half_closed ?
		&session->relay.held_error : &session->client.out;
}

void
qdb_report_error(QdbSession *session, const char *severity, const char *sqlstate,
				 const char *message, const char *detail, const char *hint)
{
	QdbBuffer	body = {0};

	add_field(&body, 'S', severity);
	add_field(&body, 'V', severity);
	add_field(&body, 'C', sqlstate);
	add_field(&body, 'M', message);
	add_field(&body, 'D', detail);
	add_field(&body, 'H', hint);
	qdb_buffer_add(&body, "", 1);
	qdb_buffer_add_message(strcmp(severity, "ERROR") == 0 ? qdb_error_output(session) : &session->client.out, QDB_MSG_ERROR, body.data, body.length);
	qdb_buffer_clear(&body);
}

/* Output that is already queued for the client is still sent. */
void
qdb_end_session(QdbSession *session)
{
	if (session->stage >= QDB_CLIENT_CLOSING)
		return;
	qdb_steps->withdraw(session);
	session->stage = QDB_CLIENT_CLOSING;
	session->stage_us = qdb_router_now_us;
	session->search.held_us = 0;
	qdb_file_session(session);
}

void
qdb_refuse_session(QdbSession *session, const char *sqlstate, const char *message, const char *detail, const char *hint)
{
	/* In the middle of a message, the client would read an error as data. */
	if (session->stage < QDB_CLIENT_CLOSING && session->stage != QDB_CLIENT_HANDSHAKE && session->link.socket.rest == 0)
		qdb_report_error(session, "FATAL", sqlstate, message, detail, hint);
	qdb_end_session(session);
}

void
qdb_drop_client(QdbSession *session)
{
	qdb_end_session(session);
	qdb_socket_close(&session->client);
	session->stage = QDB_CLIENT_CLOSED;
}

/* A slab does not round the size of a session up to a power of two. */
QdbSession *
qdb_new_session(void)
{
	static MemoryContext slab = NULL;
	QdbSession *session;

	if (slab == NULL)
		slab = SlabContextCreate(TopMemoryContext, "quantadb router sessions", 64 * 1024, sizeof(QdbSession));
	session = MemoryContextAllocZero(slab, sizeof(QdbSession));
	session->stage_us = qdb_router_now_us;
	session->client.fd = session->link.socket.fd = -1;
	dlist_push_tail(&qdb_sessions, &session->node);
	qdb_file_session(session);
	return session;
}
