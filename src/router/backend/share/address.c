/*-------------------------------------------------------------------------
 *
 * address.c
 *		Give the connection the address of the router's client, and check a new address against pg_hba.conf.
 *
 *-------------------------------------------------------------------------
 */
#include "router/backend/share/share.h"

#include <arpa/inet.h>
#include <netinet/in.h>

#include "access/xact.h"
#include "miscadmin.h"
#include "utils/backend_status.h"
#include "utils/hsearch.h"
#include "utils/memutils.h"

#include "net/channel.h"
#include "server/client.h"

#define MAX_ADMITTED	10000

/* The connection's own address. */
static Port link_port;

static char client_host[INET6_ADDRSTRLEN];
static char client_service[8];

/* The hosts that this backend's rules admit.  It is outdated before those change. */
static HTAB *admitted = NULL;

static bool
parse_address(const char *host, const char *service, SockAddr *address)
{
	struct sockaddr_in *v4 = (struct sockaddr_in *) &address->addr;
	struct sockaddr_in6 *v6 = (struct sockaddr_in6 *) &address->addr;

	memset(address, 0, sizeof(*address));
	if (inet_pton(AF_INET, host, &v4->sin_addr) == 1)
		v4->sin_family = AF_INET;
	else if (inet_pton(AF_INET6, host, &v6->sin6_addr) == 1)
		v6->sin6_family = AF_INET6;
	else
		return false;
	qdb_set_port(&address->addr, atoi(service));
	address->salen = qdb_address_size(&address->addr);
	return true;
}

/*
 * pg_hba.conf often trusts loopback addresses, meaning the users of this machine.  A client that is
 * local to another machine therefore keeps that machine's address, as if it had connected directly.
 */
bool
qdb_take_address(Port *port, uint64 member, const char *host, const char *service)
{
	if (link_port.remote_host == NULL)
		link_port = *port;
	if (!parse_address(host, service, &port->raddr))
		return false;
	port->remote_hostname = NULL;
	port->remote_hostname_resolv = 0;
	if (qdb_is_loopback((struct sockaddr *) &port->raddr.addr) && member != qdb_shared->identity.member &&
		!qdb_is_loopback((struct sockaddr *) &link_port.raddr.addr))
	{
		port->raddr = link_port.raddr;
		port->remote_host = link_port.remote_host;
		port->remote_port = link_port.remote_port;
		return true;
	}
	strlcpy(client_host, host, sizeof(client_host));
	strlcpy(client_service, service, sizeof(client_service));
	port->remote_host = client_host;
	port->remote_port = client_service;
	return true;
}

void
qdb_switch_address(const QdbSwitch *change)
{
	volatile PgBackendStatus *status = MyBEEntry;

	if (!qdb_take_address(MyProcPort, qdb_route_hello->member, (const char *) change->host.data,
						  (const char *) change->port.data))
		elog(ERROR, "router has sent an invalid client address");
	PGSTAT_BEGIN_WRITE_ACTIVITY(status);
	MyBEEntry->st_clientaddr = MyProcPort->raddr;
	status->st_clienthostname[0] = '\0';
	PGSTAT_END_WRITE_ACTIVITY(status);
}

static bool
is_same_text(const char *a, const char *b)
{
	return a == NULL || b == NULL ? a == b : strcmp(a, b) == 0;
}

/* The sessions of a backend have the same ticket and certificate, which its own rule has accepted. */
bool
qdb_rule_is_like_own(bool or_trust)
{
	Port		port = *MyProcPort;
	const HbaLine *own = MyProcPort->hba;

	port.ssl_in_use = !qdb_client_lacks_tls;
	hba_getauthmethod(&port);
	return (port.hba->auth_method == own->auth_method || (or_trust && port.hba->auth_method == uaTrust)) &&
		port.hba->clientcert == own->clientcert && port.hba->clientcertname == own->clientcertname &&
		is_same_text(port.hba->usermap, own->usermap);
}

bool
qdb_address_is_admitted(void)
{
	static char last[sizeof(client_host)];
	HASHCTL		control = {.keysize = sizeof(client_host),.entrysize = sizeof(client_host)};
	MemoryContext context = CurrentMemoryContext;
	const char *host = MyProcPort->remote_host;

	if (strcmp(host, last) == 0)
		return true;
	if (admitted == NULL)
		admitted = hash_create("quantadb admitted hosts", 16, &control, HASH_ELEM | HASH_STRINGS);
	if (hash_search(admitted, host, HASH_FIND, NULL) == NULL)
	{
		StartTransactionCommand();
		qdb_lift_transaction_timeout();
		if (!qdb_rule_is_like_own(true))
			return false;
		CommitTransactionCommand();
		MemoryContextSwitchTo(context);
		if (hash_get_num_entries(admitted) < MAX_ADMITTED)
			(void) hash_search(admitted, host, HASH_ENTER, NULL);
	}
	strlcpy(last, host, sizeof(last));
	return true;
}
