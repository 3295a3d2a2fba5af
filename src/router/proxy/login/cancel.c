/*-------------------------------------------------------------------------
 *
 * cancel.c
 *		Pass a cancel request to the session's server or, if its key is unknown, to the other routers.
 *
 * A cancel request comes on a connection of its own, which a load balancer can send to any router.  The
 * forwarded request has another request code and is never forwarded again.  A member announces its
 * router's port in its heartbeats only if it knows that code.
 *
 * A cancel key stays valid for the whole session, so what leaves this machine is encrypted, unless the
 * recipient's release cannot do that.  Only an authenticated source says so: a router's heartbeat, or a
 * server's TLS handshake.
 *
 * The client takes the end of its connection to mean that the request cannot hit a later statement.  So
 * that connection stays open until each recipient has closed ours, or we have given up on it.
 *
 *-------------------------------------------------------------------------
 */
#include "router/proxy/login/login.h"

#include "libpq/pqcomm.h"

#include "net/tls.h"

#define PATIENCE_US		INT64CONST(5000000)
#define MAX_SOCKETS		1024	/* for all requests, which need no login */

typedef enum Stage
{
	STAGE_GREETING,				/* waiting for the byte after which TLS begins */
	STAGE_HANDSHAKE,
	STAGE_SENT
} Stage;

typedef struct Recipient
{
	uint64		member;
	Stage		stage;
	uint32		attempts;		/* selects the address */
	QdbSocket	socket;
} Recipient;

struct QdbForwardedCancel
{
	QdbBuffer	packet;
	uint64		link;			/* if not 0, the one recipient is the server of this link */
	struct sockaddr_storage address;	/* of that server */
	int64		deadline_us;
	uint32		n;
	Recipient	recipients[FLEXIBLE_ARRAY_MEMBER];
};

static int	nsockets = 0;		/* to routers */

/* Returns NULL unless the member has a router that may be running. */
static const QdbMemberRoute *
find_router(uint64 id)
{
	int			slot = qdb_member_slot(id);
	const QdbMemberRoute *route = slot >= 0 ? &qdb_router_state.routes[slot] : NULL;

	return route != NULL && route->router_port != 0 && !route->timed_out ? route : NULL;
}

/* After an ordinary close, the kernel would go on trying to deliver the request. */
static void
disconnect(const QdbForwardedCancel *forwarded, Recipient *recipient)
{
	static const struct linger discard = {.l_onoff = 1,.l_linger = 0};

	if (recipient->socket.fd < 0)
		return;
	(void) setsockopt(recipient->socket.fd, SOL_SOCKET, SO_LINGER, &discard, sizeof(discard));
	qdb_socket_close(&recipient->socket);
	nsockets -= forwarded->link == 0;
}

static bool
has_free_socket(void)
{
	static bool complained = false;

	if (nsockets >= MAX_SOCKETS && !complained)
		ereport(LOG, (errmsg("[router] could not forward a cancel request: too many are in progress"),
					  errhint("Check that the members can connect to each other's quantadb.router_port.")));
	complained = nsockets >= MAX_SOCKETS || (complained && nsockets > 0);
	return nsockets < MAX_SOCKETS;
}

static void
send_packet(const QdbForwardedCancel *forwarded, Recipient *recipient)
{
	qdb_buffer_add(&recipient->socket.out, forwarded->packet.data, forwarded->packet.length);
	recipient->stage = STAGE_SENT;
}

/* Leaves the socket closed if no address is left. */
static void
connect_next_address(QdbSession *canceler, Recipient *recipient)
{
	const QdbMemberRoute *route = find_router(recipient->member);

	while (route != NULL && recipient->attempts < route->addresses.n && has_free_socket())
	{
		struct sockaddr_storage address = route->addresses.list[recipient->attempts++];

		qdb_set_port(&address, route->router_port);
		if (qdb_socket_connect(&recipient->socket, &address, canceler))
		{
			recipient->stage = STAGE_GREETING;
			if (route->takes_tls)
			{
				qdb_buffer_add_u32(&recipient->socket.out, 8);
				qdb_buffer_add_u32(&recipient->socket.out, QDB_MEMBER_TLS_CODE);
			}
			else
				send_packet(canceler->forwarded, recipient);
			nsockets++;
			return;
		}
		qdb_socket_close(&recipient->socket);
	}
}

/* Leaves the socket closed if that fails. */
static void
connect_server(QdbSession *canceler, bool tls)
{
	QdbForwardedCancel *forwarded = canceler->forwarded;
	Recipient  *server = &forwarded->recipients[0];

	server->stage = STAGE_GREETING;
	if (!(tls ? qdb_socket_connect_backend : qdb_socket_connect) (&server->socket, &forwarded->address, canceler))
		qdb_socket_close(&server->socket);
	else if (!tls)
		send_packet(forwarded, server);
}

static QdbForwardedCancel *
begin_forwarding(QdbSession *canceler, uint32 n, uint32 code, const uint8 *key, uint32 length)
{
	QdbForwardedCancel *forwarded = palloc0(offsetof(QdbForwardedCancel, recipients) + n * sizeof(Recipient));

	qdb_buffer_add_u32(&forwarded->packet, 8 + length);
	qdb_buffer_add_u32(&forwarded->packet, code);
	qdb_buffer_add(&forwarded->packet, key, length);
	forwarded->n = n;
	for (uint32 i = 0; i < n; i++)
		forwarded->recipients[i].socket.fd = -1;
	canceler->forwarded = forwarded;
	canceler->stage = QDB_CLIENT_CANCELING;
	return forwarded;
}

/* authentication_timeout limits the wait. */
void
qdb_pass_cancel_to_server(QdbSession *canceler, const QdbLink *link)
{
	QdbForwardedCancel *forwarded;

	forwarded = begin_forwarding(canceler, 1, CANCEL_REQUEST_CODE, link->cancel_key, sizeof(link->cancel_key));
	forwarded->link = link->name.id;
	forwarded->address = link->address;
	forwarded->deadline_us = PG_INT64_MAX;
	forwarded->recipients[0].member = link->member;
	connect_server(canceler, qdb_cluster_link != NULL || link->member != qdb_router_state.self);
}

void
qdb_forward_cancel_to_members(QdbSession *canceler, QdbBytes key)
{
	const QdbState *state = &qdb_router_state.state;
	QdbForwardedCancel *forwarded;

	forwarded = begin_forwarding(canceler, state->nmembers, QDB_FORWARDED_CANCEL_CODE, key.data, key.length);
	forwarded->deadline_us = qdb_router_now_us + PATIENCE_US;
	for (uint32 i = 0; i < forwarded->n; i++)
	{
		forwarded->recipients[i].member = state->members[i].id;
		connect_next_address(canceler, &forwarded->recipients[i]);
	}
}

/* Returns false if the greeting is wrong, or this node has no certificate. */
static bool
start_handshake(const QdbForwardedCancel *forwarded, Recipient *recipient)
{
	QdbSocket  *socket = &recipient->socket;
	const char *why;

	if (socket->in.length != 1 || socket->in.data[0] != (forwarded->link != 0 ? QDB_NOTE : 'S'))
		return false;
	qdb_buffer_clear(&socket->in);
	recipient->stage = STAGE_HANDSHAKE;
	if (qdb_cluster_link != NULL)
	{
		qdb_offer_link_token(socket);
		return true;
	}
	qdb_socket_start_tls(socket, qdb_tls_connect(&why));
	return socket->ssl != NULL &&
		SSL_set_alpn_protos(socket->ssl, (const uint8 *) QDB_CANCEL_ALPN, strlen(QDB_CANCEL_ALPN)) == 0;
}

/* Sends the request once the recipient is authenticated.  Returns false if it cannot be. */
static bool
continue_handshake(QdbSession *canceler, Recipient *recipient)
{
	QdbForwardedCancel *forwarded = canceler->forwarded;
	QdbSocket  *socket = &recipient->socket;
	const char *why = NULL;
	const uint8 *protocol;
	unsigned int length;

	if (qdb_cluster_link != NULL ? !qdb_continue_token_handshake(socket, QDB_CANCEL_ALPN, &why) :
		!qdb_socket_handshake(socket))
		return why == NULL;
	if (qdb_cluster_link == NULL && !qdb_leads_to_member(socket, recipient->member))
		return false;
	SSL_get0_alpn_selected(socket->ssl, &protocol, &length);
	if (forwarded->link == 0)
		send_packet(forwarded, recipient);
	else if (length == 0)
	{
		qdb_socket_close(socket);
		connect_server(canceler, false);
	}
	else
	{
		qdb_buffer_add_u32(&socket->out, forwarded->link >> 32);
		qdb_buffer_add_u32(&socket->out, forwarded->link);
		recipient->stage = STAGE_SENT;
	}
	return true;
}

static void
drive_recipient(QdbSession *canceler, Recipient *recipient)
{
	const QdbForwardedCancel *forwarded = canceler->forwarded;
	QdbSocket  *socket = &recipient->socket;
	bool		ok = true;

	if (recipient->stage == STAGE_GREETING && socket->in.length > 0)
		ok = start_handshake(forwarded, recipient);
	if (ok && recipient->stage == STAGE_HANDSHAKE)
		ok = continue_handshake(canceler, recipient);
	qdb_socket_flush(socket);
	if (!ok || socket->write_closed || (socket->read_closed && recipient->stage != STAGE_SENT))
	{
		disconnect(forwarded, recipient);
		if (forwarded->link == 0)
			connect_next_address(canceler, recipient);
	}
	else if (socket->read_closed || (recipient->stage == STAGE_SENT && socket->in.length > 0) ||
			 (forwarded->link == 0 && find_router(recipient->member) == NULL))
		disconnect(forwarded, recipient);
	qdb_socket_watch(socket, true);
}

/* Ends the session when no recipient is left to wait for. */
void
qdb_drive_forwarded_cancel(QdbSession *canceler)
{
	QdbForwardedCancel *forwarded = canceler->forwarded;
	bool		waits = false;

	for (uint32 i = 0; i < forwarded->n; i++)
	{
		if (forwarded->recipients[i].socket.fd >= 0)
			drive_recipient(canceler, &forwarded->recipients[i]);
		waits |= forwarded->recipients[i].socket.fd >= 0;
	}
	if (!waits || qdb_router_now_us > forwarded->deadline_us)
		qdb_end_session(canceler);
}

/* The memory stays until the session is freed, because a pending event can refer to a socket. */
void
qdb_close_forwarded_cancel(QdbForwardedCancel *forwarded)
{
	for (uint32 i = 0; i < forwarded->n; i++)
		disconnect(forwarded, &forwarded->recipients[i]);
	qdb_buffer_clear(&forwarded->packet);
}
