/*-------------------------------------------------------------------------
 *
 * ports.c
 *		The router's listening sockets.
 *
 *-------------------------------------------------------------------------
 */
#include "router/proxy/login/login.h"

#include <netinet/in.h>

#include "common/hashfn.h"
#include "postmaster/postmaster.h"

#include "net/listener.h"

#define MAX_LISTENERS		16
#define MAX_PENDING_LOGINS	1024	/* connections that have not logged in */
#define MIN_PENDING_LOGINS	16		/* even if file descriptors are scarce */

typedef struct RouterPort
{
	const char *setting;
	const int  *number;
	QdbRoute	route;			/* the default */
	bool		complete;		/* listening on all addresses */
	int			n;
	int			fds[MAX_LISTENERS];
	QdbSocket	sockets[MAX_LISTENERS];
	char		logged[QDB_REASON_SIZE];
} RouterPort;

static RouterPort ports[] = {
	{"quantadb.router_port", &qdb_router_port, QDB_ROUTE_PRIMARY},
	{"quantadb.router_replica_port", &qdb_router_replica_port, QDB_ROUTE_REPLICA},
	{"quantadb.router_auto_port", &qdb_router_auto_port, QDB_ROUTE_AUTO}
};

/*
 * Returns the address of more than half of the connections that have not logged in, if there is one.
 * Otherwise the result is an arbitrary address, or NULL.  This is the Boyer-Moore majority vote.
 */
static const struct sockaddr_storage *
find_majority_address(void)
{
	const struct sockaddr_storage *candidate = NULL;
	dlist_iter	iter;
	int			lead = 0;

	dlist_foreach(iter, &qdb_pending_sessions)
	{
		QdbSession *session = dlist_container(QdbSession, filing.pending, iter.cur);

		if (lead == 0)
			candidate = &session->address;
		lead += qdb_same_client(&session->address, candidate) ? 1 : -1;
	}
	return candidate;
}

/*
 * At the limit, drops the oldest unauthenticated connection.  If one address has most of them, its oldest
 * is dropped instead, so that it cannot displace the logins of other clients.  Half of the spare file
 * descriptors are left for sessions that need a backend.
 */
static void
limit_pending_logins(void)
{
	int			npending = qdb_class_counts[QDB_CLASS_PENDING];
	const struct sockaddr_storage *address;
	QdbSession *oldest = NULL;
	QdbSession *oldest_same = NULL;
	dlist_iter	iter;
	int			nsame = 0;

	if (npending < MIN_PENDING_LOGINS || (npending < MAX_PENDING_LOGINS && npending < qdb_count_spare_files() / 2))
		return;
	address = find_majority_address();
	dlist_reverse_foreach(iter, &qdb_pending_sessions)
	{
		QdbSession *session = dlist_container(QdbSession, filing.pending, iter.cur);

		oldest = session;
		if (qdb_same_client(&session->address, address))
		{
			oldest_same = session;
			nsame++;
		}
	}
	if (nsame > npending / 2)
		oldest = oldest_same;
	qdb_refuse_session(oldest, "53300", "the router has too many connections that have not logged in", NULL,
					   "Try connecting again.");
	qdb_socket_flush(&oldest->client);
	qdb_drop_client(oldest);
}

/* Agrees with qdb_same_client, for which a host has a whole /64. */
static uint32
hash_address(const struct sockaddr_storage *address)
{
	if (address->ss_family == AF_INET)
		return hash_bytes_uint32(((const struct sockaddr_in *) address)->sin_addr.s_addr);
	return hash_bytes(((const struct sockaddr_in6 *) address)->sin6_addr.s6_addr, 8);
}

static void
accept_client(QdbSocket *listener, QdbRoute route)
{
	struct sockaddr_storage address;
	socklen_t	length = sizeof(address);
	int			fd = accept4(listener->fd, (struct sockaddr *) &address, &length, SOCK_NONBLOCK | SOCK_CLOEXEC);
	QdbSession *session;

	if (fd < 0)
	{
		if (errno != EMFILE && errno != ENFILE)
			return;
		ereport(LOG, (errmsg("[router] could not accept new connection: %m")));
		qdb_socket_watch(listener, false);	/* until open_port runs again */
		return;
	}
	limit_pending_logins();
	session = qdb_new_session();
	session->address = address;
	session->login.address_hash = hash_address(&address);
	session->login.route = route;
	if (qdb_cluster_link != NULL)
		session->caller = qdb_current_caller();
	qdb_socket_open(&session->client, fd, session);
	qdb_socket_watch(&session->client, true);
	qdb_count_routed(QDB_ROUTER_ACCEPTED);
}

static void
open_port(RouterPort *port, const char *addresses, int number)
{
	char		why[QDB_REASON_SIZE] = "";
	int			had = port->n;

	port->complete = port->complete || qdb_listen(addresses, number, port->fds, &port->n, MAX_LISTENERS, why);
	if (why[0] != '\0' && strcmp(why, port->logged) != 0)
		ereport(LOG, (errmsg("[router] %s", why),
					  qdb_cluster_link != NULL ?
					  errhint("Check the port of link \"%s\" and quantadb.link_address. The router retries every second.", qdb_cluster_link->name) :
					  errhint("Check %s and listen_addresses. The router retries every second.", port->setting)));
	strlcpy(port->logged, why, sizeof(port->logged));
	if (had == 0 && port->n > 0)
		ereport(LOG, (errmsg("[router] Listening on port %d", number)));
	for (int i = 0; i < port->n; i++)
	{
		/* Pools connect in bursts. */
		if (i >= had)
			(void) listen(port->fds[i], MAX_PENDING_LOGINS);
		port->sockets[i].fd = port->fds[i];
		qdb_socket_watch(&port->sockets[i], true);
	}
}

const char *
qdb_link_port_failure(void)
{
	return ports[0].complete || ports[0].logged[0] == '\0' ? NULL : ports[0].logged;
}

/*
 * The main router listens on the same addresses as PostgreSQL, so that it exposes the server on no
 * additional network.
 */
void
qdb_open_router_ports(void)
{
	if (qdb_cluster_link != NULL && qdb_cluster_link->port != 0)
		open_port(&ports[0], qdb_link_address, qdb_cluster_link->port);
	for (int i = 0; qdb_cluster_link == NULL && i < lengthof(ports); i++)
	{
		if (*ports[i].number != 0)
			open_port(&ports[i], qdb_host_addresses != NULL ? qdb_host_addresses : ListenAddresses, *ports[i].number);
	}
	pg_atomic_write_u64(qdb_router_count(QDB_ROUTER_LISTENS), ports[0].n > 0);
}

void
qdb_close_router_ports(void)
{
	for (int i = 0; i < lengthof(ports); i++)
	{
		while (ports[i].n > 0)
			qdb_socket_close(&ports[i].sockets[--ports[i].n]);
	}
}

void
qdb_router_port_event(QdbSocket *socket)
{
	for (int i = 0; i < lengthof(ports); i++)
	{
		for (int j = 0; j < ports[i].n; j++)
		{
			if (socket == &ports[i].sockets[j])
				accept_client(socket, ports[i].route);
		}
	}
}
