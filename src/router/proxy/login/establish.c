/*-------------------------------------------------------------------------
 *
 * establish.c
 *		Choose the server for a session, and establish a link to it.
 *
 * The router connects to a new primary as soon as it is elected, so that backend startup and the TLS
 * handshake are complete by the time it accepts writes.
 *
 *-------------------------------------------------------------------------
 */
#include "router/proxy/login/login.h"

#include "libpq/pqcomm.h"
#include "postmaster/postmaster.h"

#include "net/pass.h"

#define START_US		INT64CONST(100000)	/* a backend that takes longer may be
											 * waiting for a lock */

/* Where a message of the server must be put during the login. */
static QdbBuffer *
login_output(QdbSession *session)
{
	if (session->login.authenticated)
		return &session->login.withheld;
	session->login.asked = true;
	return &session->client.out;
}

static void
send_withheld(QdbSession *session)
{
	QdbBuffer  *withheld = &session->login.withheld;

	qdb_buffer_add(&session->client.out, withheld->data, withheld->length);
	qdb_buffer_clear(withheld);
	session->login.asked = true;
}

/*
 * Called before WELCOME is consumed.  Returns false if the login has to wait, or has been refused.  A session that is
 * about to give up its backend needs no room.
 */
static bool
admit_login(QdbSession *session)
{
	if (session->queue.server != NULL || (session->role == NULL && !qdb_join_accounts(session)) ||
		(!session->link.shares && !qdb_enter_pool(session, session->link.member)))
		return false;
	send_withheld(session);
	return true;
}

/* The count of open transactions would miss a session that already has an authenticated link. */
static bool
use_ready_link(QdbSession *session)
{
	QdbLink    *link = &session->link;

	if (session->stage != QDB_CLIENT_SERVED || session->read_only || !qdb_has_counted_for(link->epoch) ||
		!qdb_take_ready_link(session))
		return false;
	link->deadline_us = qdb_router_now_us + QDB_CONNECT_US;
	link->starts_until_us = qdb_router_now_us + START_US;
	qdb_announce_transactions(session);
	qdb_drive_link(session);
	return true;
}

void
qdb_open_link(QdbSession *session)
{
	const QdbState *state = &qdb_router_state.state;
	const QdbGrant *grant = state->seat_released ? NULL : qdb_current_grant(state);
	QdbLink    *link = &session->link;
	int			replica = session->read_only ? qdb_pick_replica(session) : -1;
	int			slot = replica;

	if (qdb_links_are_held())
	{
		qdb_set_last_failure(session, "The cluster was stopped because it was idle, and has not started again yet.");
		return;
	}
	if (qdb_cluster_link != NULL && session->stage == QDB_CLIENT_LOGIN && !qdb_confirm_caller(&session->caller))
	{
		qdb_set_last_failure(session, "This node has been promoted, but is not yet accepting writes.");
		return;
	}
	if (slot < 0 && (grant == NULL || (slot = qdb_member_slot(grant->holder)) < 0))
	{
		qdb_use_pick(session, replica);
		qdb_set_last_failure(session, qdb_cluster_link != NULL && qdb_feed_failure() != NULL ? qdb_feed_failure() : "The cluster has no primary.");
		return;
	}
	if (!qdb_enter_pool(session, state->members[slot].id) || !qdb_take_turn(session, state->members[slot].id))
		return;
	qdb_use_pick(session, replica);
	link->member = state->members[slot].id;
	link->epoch = session->read_only ? 0 : grant->epoch;
	if (use_ready_link(session) || qdb_take_login_backend(session))
		return;
	if (qdb_address_link(link, slot))
		qdb_start_connect(session);
	else
	{
		session->search.avoided |= 1U << slot;
		qdb_fail_link(session, "The quantadb.advertise_host of the server could not be resolved, or is not in its listen_addresses.");
	}
}

/*
 * The handshake authenticates both ends.  If the link stays on this machine and the client does
 * not use TLS, encryption protects nothing.  Compare the socket addresses too, because a
 * member's own address may be routed through a gateway.
 */
static bool
needs_no_tls(const QdbSession *session)
{
	struct sockaddr_storage ends[2] = {0};
	socklen_t	length = sizeof(ends[0]);

	if (session->client.ssl != NULL || session->link.member != qdb_router_state.self ||
		getsockname(session->link.socket.fd, (struct sockaddr *) &ends[0], &length) != 0 ||
		getpeername(session->link.socket.fd, (struct sockaddr *) &ends[1], &length) != 0)
		return false;
	qdb_set_port(&ends[0], 0);
	qdb_set_port(&ends[1], 0);
	return memcmp(&ends[0], &ends[1], length) == 0;
}

static void
start_handshake(QdbSession *session)
{
	QdbSocket  *socket = &session->link.socket;
	const char *why;

	if (session->link.probes)
	{
		session->request.crashed = true;
		qdb_close_link(session);
	}
	else if (socket->in.length != 1 || socket->in.data[0] != QDB_NOTE)
		qdb_fail_link(session, "The server did not accept the router's connection.");
	else
	{
		session->link.starts_until_us = qdb_router_now_us + START_US;
		qdb_server_of(session->link.member)->round_trip_us = qdb_socket_round_trip_us(socket);
		qdb_buffer_clear(&socket->in);
		if ((why = qdb_start_link_auth(&session->link, needs_no_tls(session))) != NULL)
			qdb_fail_link(session, why);
	}
}

static QdbBytes
pack_certificate(const X509 *certificate)
{
	uint8	   *der = NULL;
	int			length = certificate != NULL ? i2d_X509(certificate, &der) : 0;

	return (QdbBytes)
	{
		der, Max(length, 0)
	};
}

static void
pack_chain(const SSL *tls, QdbBuffer *packed)
{
	STACK_OF(X509) * chain = tls != NULL ? SSL_get_peer_cert_chain(tls) : NULL;

	for (int i = 0; i < sk_X509_num(chain); i++)
	{
		QdbBytes	der = pack_certificate(sk_X509_value(chain, i));

		qdb_buffer_add(packed, der.data, der.length);
		OPENSSL_free(unconstify(uint8 *, der.data));
	}
}

static void
send_hello(QdbSession *session)
{
	QdbLink    *link = &session->link;
	const SSL  *tls = session->client.ssl;
	QdbNote		note = {.kind = QDB_NOTE_HELLO};
	QdbRouteHello *hello = &note.hello;
	QdbBuffer	chain = {0};
	QdbBuffer	parameters = {0};

	if (!pg_strong_random(&link->name, sizeof(link->name)))
		elog(ERROR, "could not generate a connection ID");
	strlcpy(hello->host, session->host, sizeof(hello->host));
	strlcpy(hello->port, session->port, sizeof(hello->port));
	link->name.id |= 1;
	hello->member = qdb_router_state.self;
	hello->incarnation = qdb_router_state.incarnation;
	strlcpy(hello->name, qdb_router_state.name, sizeof(hello->name));
	hello->epoch = link->epoch;
	hello->link = link->name;
	hello->server_certificate = pack_certificate(tls != NULL ? SSL_get_certificate(tls) : NULL);
	hello->client_certificate = pack_certificate(tls != NULL && qdb_cluster_link == NULL ? SSL_get0_peer_certificate(tls) : NULL);
	qdb_buffer_add(&parameters, session->parameters.data, session->parameters.length);
	qdb_buffer_add(&parameters, QDB_ROUTE_OFFERS, sizeof(QDB_ROUTE_OFFERS));
	qdb_buffer_add(&parameters, QDB_FEATURE_SUPPLY, 1);
	qdb_buffer_add(&parameters, QDB_FEATURE_CONFIRM, 1);
	if (session->split != NULL)
		qdb_buffer_add(&parameters, QDB_FEATURE_SPLIT QDB_FEATURE_STAND_IN, 2);
	else if (qdb_pool_shares() && (session->stage == QDB_CLIENT_SERVED || session->has_own_key))
		qdb_buffer_add(&parameters, QDB_FEATURE_SHARE, 1);
	hello->parameters = qdb_buffer_bytes(&parameters);
	hello->resumes = session->stage == QDB_CLIENT_SERVED;
	hello->ends_tls = link->socket.ends_tls = link->socket.ssl != NULL && needs_no_tls(session);
	hello->ticket = session->state.ticket;
	hello->former = qdb_is_away(session) ? 0 : session->state.former;
	hello->committed = session->state.committed;
	if (!session->read_only)
		hello->doubt = session->relay.doubt;
	pack_chain(tls, &chain);
	hello->client_chain = qdb_buffer_bytes(&chain);
	hello->client_pid = hello->resumes || session->has_own_key ? qdb_read_u32(session->cancel_key) : 0;
	hello->seen = qdb_is_away(session) ? qdb_position_for_replica(session) : session->state.seen;
	hello->caller = session->caller;
	qdb_buffer_add_note(&link->socket.out, &note);
	qdb_buffer_clear(&chain);
	qdb_buffer_clear(&parameters);
	OPENSSL_free(unconstify(uint8 *, hello->server_certificate.data));
	OPENSSL_free(unconstify(uint8 *, hello->client_certificate.data));
	link->stage = QDB_LINK_LOGIN;
}

static void
handle_login_error(QdbSession *session, QdbBytes error)
{
	const char *sqlstate = qdb_error_field(error, 'C');
	bool		resumes = session->stage == QDB_CLIENT_SERVED;

	if (qdb_is_away(session))
		qdb_take_replica_refusal(session, error);
	else if (strcmp(sqlstate, "57P03") == 0 || strcmp(sqlstate, "57P01") == 0 || strcmp(sqlstate, "40001") == 0 ||
		(resumes && strcmp(sqlstate, "53300") == 0))
		qdb_fail_link(session, qdb_error_field(error, 'M'));
	else if (resumes)
		qdb_refuse_move(session, error);
	else
	{
		send_withheld(session);
		qdb_buffer_add_message(&session->client.out, QDB_MSG_ERROR, error.data, error.length);
		qdb_end_session(session);
	}
}

static void
handle_login_note(QdbSession *session, QdbBytes body)
{
	QdbLink    *link = &session->link;
	QdbNote		note;

	if (!qdb_note_decode(body.data, body.length, &note) ||
		(note.kind != QDB_NOTE_TICKET && note.kind != QDB_NOTE_DATABASE && note.kind != QDB_NOTE_SUPPLY &&
		 note.kind != QDB_NOTE_POSITION && note.kind != QDB_NOTE_RECALL && note.kind != QDB_NOTE_SHARING &&
		 note.kind != QDB_NOTE_WELCOME))
		qdb_fail_link(session, "The router received an invalid message from the server.");
	else if (note.kind == QDB_NOTE_TICKET)
	{
		session->state.ticket = note.ticket;
		session->login.authenticated = true;
		session->login.prompted_us = 0;
	}
	else if (note.kind == QDB_NOTE_SUPPLY)
		link->supply.accepted = true;
	else if (note.kind == QDB_NOTE_SHARING)
		link->shares = link->supply.active = true;
	else if (note.kind == QDB_NOTE_DATABASE)
		link->database = note.database;
	else if (note.kind == QDB_NOTE_RECALL)
		qdb_take_recall_note(session, &note.recall);
	else if (note.kind == QDB_NOTE_POSITION)
	{
		link->supply.active = true;
		qdb_take_position_note(session, note.position);
	}
	else if (qdb_check_backend(session))
	{
		link->stage = QDB_LINK_UP;
		link->suspect = true;
		session->queue.admitted = false;
		link->requests_done = 0;
		link->position = note.welcome.position;
		if (!qdb_is_away(session))
			session->state.former = link->name.id;

		/* The previous backend may have been lost during its wait for commits. */
		if (session->split != NULL)
			session->split->shown = (QdbCommitEnd) {0};
		session->search.tries = 0;
		if (session->stage == QDB_CLIENT_SERVED)
			qdb_resume_session(session, note.welcome.outcome, note.welcome.answer);
	}
}

/* Without a pool, the client keeps the cancel key of its first backend.  In protocol 3.2, the router extends it. */
static void
take_cancel_key(QdbSession *session, const uint8 *key)
{
	memcpy(session->link.cancel_key, key, sizeof(session->link.cancel_key));
	if (session->stage != QDB_CLIENT_LOGIN)
		return;
	if (!session->has_own_key)
		memcpy(session->cancel_key, key, sizeof(session->link.cancel_key));
	qdb_buffer_add_message(login_output(session), QDB_MSG_BACKEND_KEY_DATA, session->cancel_key,
						   session->cancel_key_length);
}

/*
 * The server counts a cluster link as encrypted, and so offers channel binding.  libpq rejects that offer
 * on a connection without TLS.
 */
static void
remove_channel_binding(QdbSession *session, QdbBytes mechanisms)
{
	QdbBuffer	body = {0};
	const char *name;

	qdb_buffer_add_u32(&body, AUTH_REQ_SASL);
	mechanisms.data += body.length;
	mechanisms.length -= body.length;
	while ((name = qdb_take_string(&mechanisms)) != NULL)
	{
		if (strstr(name, "-PLUS") == NULL)
			qdb_buffer_add(&body, name, strlen(name) + 1);
	}
	qdb_buffer_add_message(login_output(session), QDB_MSG_AUTHENTICATION, body.data, body.length);
	qdb_buffer_clear(&body);
}

static void
forward_to_client(QdbSession *session, const QdbMessage *message)
{
	if (message->type == QDB_MSG_PARAMETER_STATUS && qdb_take_connection_limits(session, message->body))
		return;
	if (message->type == QDB_MSG_AUTHENTICATION && !session->login.authenticated)
		session->login.prompted_us = qdb_router_now_us;
	if (qdb_cluster_link != NULL && session->client.ssl == NULL && message->type == QDB_MSG_AUTHENTICATION &&
		message->body.length >= 4 && qdb_read_u32(message->body.data) == AUTH_REQ_SASL)
		remove_channel_binding(session, message->body);
	else
		qdb_buffer_add_message(login_output(session), message->type, message->body.data, message->body.length);
}

static void
handle_login_message(QdbSession *session, QdbMessage *message)
{
	if (message->type == QDB_NOTE || !message->whole)
		handle_login_note(session, message->body);
	else if (message->type == QDB_MSG_ERROR)
		handle_login_error(session, message->body);
	else if (message->type == QDB_MSG_PASS)
		qdb_keep_pass(&session->link, message->body);
	else if (message->type == QDB_MSG_BACKEND_KEY_DATA && message->body.length == sizeof(session->link.cancel_key))
		take_cancel_key(session, message->body.data);
	else if (session->stage == QDB_CLIENT_LOGIN)
		forward_to_client(session, message);
}

static bool
is_welcome(const QdbMessage *message)
{
	return message->type == QDB_NOTE && message->body.length > 0 && message->body.data[0] == QDB_NOTE_WELCOME;
}

/* Relays the authentication exchange.  Any other messages from the client stay queued. */
static void
relay_login(QdbSession *session)
{
	QdbSocket  *server = &session->link.socket;
	QdbBuffer  *input = &session->client.in;
	QdbMessage	message;

	while (session->link.stage == QDB_LINK_LOGIN && qdb_peek_message(qdb_buffer_bytes(&server->in), &message))
	{
		if (session->stage == QDB_CLIENT_LOGIN && is_welcome(&message) && !admit_login(session))
			return;
		handle_login_message(session, &message);
		qdb_buffer_drop(&server->in, message.size);
	}
	while (session->link.stage == QDB_LINK_LOGIN && session->stage == QDB_CLIENT_LOGIN && session->login.asked &&
		   qdb_peek_message(qdb_buffer_bytes(input), &message) && message.type == QDB_MSG_PASSWORD && message.whole)
	{
		qdb_buffer_add(&server->out, input->data, message.size);
		qdb_buffer_drop(input, message.size);
		session->login.prompted_us = 0;
	}
}

/*
 * If the startup packet was sent, the postmaster will start a backend for it in any case, and a new connection
 * would only come later.  A session that has chosen a replica can try another server.
 */
static bool
should_keep_waiting(const QdbSession *session)
{
	const QdbLink *link = &session->link;
	const QdbGrant *grant = qdb_current_grant(&qdb_router_state.state);

	return !link->probes && link->socket.out.length == 0 &&
		(!session->read_only || (grant != NULL && grant->holder == link->member));
}

/* Advances a link that is not yet established as far as possible without blocking. */
void
qdb_drive_link(QdbSession *session)
{
	QdbLink    *link = &session->link;
	const QdbGrant *grant = qdb_current_grant(&qdb_router_state.state);
	const char *why;

	if (qdb_link_is_stale(session))
	{
		qdb_fail_link(session, "The primary changed, or the replica became unreachable, while the router was connecting.");
		link->deadline_us = 0;
	}
	if (link->stage == QDB_LINK_CONNECTING && link->socket.in.length > 0)
		start_handshake(session);
	if (link->stage == QDB_LINK_HANDSHAKE)
	{
		if ((why = qdb_continue_link_auth(link)) != NULL)
			qdb_fail_link(session, why);
		else if (link->stage == QDB_LINK_EARLY)
			qdb_announce_transactions(session);
	}
	if (link->stage == QDB_LINK_EARLY && (session->read_only || (grant != NULL && grant->opened)))
		send_hello(session);
	if (link->stage == QDB_LINK_LOGIN && !link->awaits_lease)
		relay_login(session);
	if (link->stage == QDB_LINK_NONE || link->stage == QDB_LINK_UP)
		return;
	if (link->socket.read_closed && link->probes > 1)
	{
		link->probes--;
		qdb_socket_close(&link->socket);
		qdb_start_connect(session);
	}
	else if (link->socket.read_closed)
	{
		if (link->probes)
			qdb_blame_for_kill(session);
		qdb_fail_link(session, link->stage == QDB_LINK_CONNECTING ? "The router could not connect to the server's PostgreSQL port." :
					  "The server closed the connection unexpectedly.");
	}
	else if (link->stage == QDB_LINK_CONNECTING && qdb_router_now_us > link->deadline_us &&
			 !should_keep_waiting(session))
	{
		/*
		 * If the packet was sent, a postmaster is listening but is busy with
		 * a crash restart.
		 */
		session->request.crashed |= link->probes && link->socket.out.length == 0;
		qdb_fail_link(session, "The connection to the server's PostgreSQL port timed out.");
	}
	else if (qdb_router_now_us > link->deadline_us + AuthenticationTimeout * USECS_PER_SEC)
		qdb_fail_link(session, "The server did not complete the login within authentication_timeout.");
}
