/*-------------------------------------------------------------------------
 *
 * cancel.c
 *		Forward a cancel request whose key is unknown here to the routers of the other members.
 *
 * A cancel request comes on a connection of its own, which a load balancer can send to any router.  The
 * forwarded request has another request code and is never forwarded again.  A member announces its
 * router's port in its heartbeats only if it knows that code.
 *
 * The client takes the end of its connection to mean that the request cannot hit a later statement.  So
 * that connection stays open until each router has closed ours, or we have given up on that router.
 *
 *-------------------------------------------------------------------------
 */
#include "router/proxy/login/login.h"

#include "libpq/pqcomm.h"

#define PATIENCE_US		INT64CONST(5000000)
#define MAX_SOCKETS		1024	/* for all requests, which need no login */

typedef struct Recipient
{
	uint64		member;
	uint32		attempts;		/* selects the address */
	QdbSocket	socket;
} Recipient;

struct QdbForwardedCancel
{
	QdbBuffer	packet;
	int64		deadline_us;
	uint32		n;
	Recipient	recipients[FLEXIBLE_ARRAY_MEMBER];
};

static int	nsockets = 0;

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
disconnect(Recipient *recipient)
{
	static const struct linger discard = {.l_onoff = 1,.l_linger = 0};

	if (recipient->socket.fd < 0)
		return;
	(void) setsockopt(recipient->socket.fd, SOL_SOCKET, SO_LINGER, &discard, sizeof(discard));
	qdb_socket_close(&recipient->socket);
	nsockets--;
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

/* Leaves the socket closed if no address is left. */
static void
connect_next_address(QdbSession *canceler, Recipient *recipient)
{
	const QdbMemberRoute *route = find_router(recipient->member);
	const QdbBuffer *packet = &canceler->forwarded->packet;

	while (route != NULL && recipient->attempts < route->addresses.n && has_free_socket())
	{
		struct sockaddr_storage address = route->addresses.list[recipient->attempts++];

		qdb_set_port(&address, route->router_port);
		if (qdb_socket_connect(&recipient->socket, &address, canceler))
		{
			qdb_buffer_add(&recipient->socket.out, packet->data, packet->length);
			nsockets++;
			return;
		}
		qdb_socket_close(&recipient->socket);
	}
}

void
qdb_forward_cancel_to_members(QdbSession *canceler, QdbBytes key)
{
	const QdbState *state = &qdb_router_state.state;
	QdbForwardedCancel *forwarded = palloc0(offsetof(QdbForwardedCancel, recipients) + state->nmembers * sizeof(Recipient));

	qdb_buffer_add_u32(&forwarded->packet, 8 + key.length);
	qdb_buffer_add_u32(&forwarded->packet, QDB_FORWARDED_CANCEL_CODE);
	qdb_buffer_add(&forwarded->packet, key.data, key.length);
	forwarded->deadline_us = qdb_router_now_us + PATIENCE_US;
	forwarded->n = state->nmembers;
	canceler->forwarded = forwarded;
	canceler->stage = QDB_CLIENT_CANCELING;
	for (uint32 i = 0; i < forwarded->n; i++)
	{
		forwarded->recipients[i].member = state->members[i].id;
		forwarded->recipients[i].socket.fd = -1;
		connect_next_address(canceler, &forwarded->recipients[i]);
	}
}

/* Ends the session when no router is left to wait for. */
void
qdb_drive_forwarded_cancel(QdbSession *canceler)
{
	QdbForwardedCancel *forwarded = canceler->forwarded;
	bool		waits = false;

	for (uint32 i = 0; i < forwarded->n; i++)
	{
		Recipient  *recipient = &forwarded->recipients[i];
		QdbSocket  *socket = &recipient->socket;

		if (socket->fd < 0)
			continue;
		qdb_socket_flush(socket);
		if (socket->write_closed)
		{
			disconnect(recipient);
			connect_next_address(canceler, recipient);
		}
		else if (socket->read_closed || socket->in.length > 0 || find_router(recipient->member) == NULL)
			disconnect(recipient);
		qdb_socket_watch(socket, true);
		waits |= socket->fd >= 0;
	}
	if (!waits || qdb_router_now_us > forwarded->deadline_us)
		qdb_end_session(canceler);
}

/* The memory stays until the session is freed, because a pending event can refer to a socket. */
void
qdb_close_forwarded_cancel(QdbForwardedCancel *forwarded)
{
	for (uint32 i = 0; i < forwarded->n; i++)
		disconnect(&forwarded->recipients[i]);
	qdb_buffer_clear(&forwarded->packet);
}
