/*-------------------------------------------------------------------------
 *
 * own_port.c
 *		Find out at which addresses this server's PostgreSQL port is not open.
 *
 * PostgreSQL opens its sockets once.  If an entry of listen_addresses does not
 * exist or resolve at that moment, it logs a warning and starts without it.
 * The setting therefore says nothing about where the server listens.  We bind
 * a socket as PostgreSQL would: that succeeds only if the address is local
 * and nothing listens there.
 *
 * Process: coordinator.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include <sys/socket.h>
#include <unistd.h>

#include "postmaster/postmaster.h"

#include "cluster/peers/peers.h"
#include "net/connect.h"

#define CHECK_US			(10 * 1000 * 1000)
#define EAGER_US			(500 * 1000)	/* while a change is likely */
#define BOOT_US				(60 * 1000 * 1000)
#define SEPARATORS			", \t\""

static bool
can_bind(const struct sockaddr_storage *address)
{
	struct sockaddr_storage target = *address;
	int			fd = socket(address->ss_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
	int			on = 1;
	bool		bound;

	if (fd < 0)
		return false;
	qdb_set_port(&target, PostPortNumber);
	bound = setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on)) == 0 &&
		bind(fd, (struct sockaddr *) &target, qdb_address_size(&target)) == 0;
	close(fd);
	return bound;
}

/* The kernel may redirect a port on which nothing listens.  A local refusal is immediate. */
static bool
is_refused(const struct sockaddr_storage *address)
{
	struct sockaddr_storage target = *address;
	int			error;
	int			fd;

	qdb_set_port(&target, PostPortNumber);
	fd = qdb_begin_connect(&target, NULL, &error);
	if (fd < 0)
		return false;
	if (error == EINPROGRESS)
		error = qdb_connect_result(fd);
	close(fd);
	return error == ECONNREFUSED;
}

static void
resolve(const char *host, QdbAddresses *found)
{
	const char *why;

	if (qdb_find_host(host, 0, found, &why) != QDB_LOOKUP_KNOWN)
		found->n = 0;
}

/* An address that is not local may be forwarded to this host.  Only other members can test that. */
static bool
is_closed(const QdbAddresses *advertised)
{
	for (int i = 0; i < advertised->n; i++)
	{
		if (!can_bind(&advertised->list[i]) || !is_refused(&advertised->list[i]))
			return false;
	}
	return advertised->n > 0;
}

static bool
contains(const QdbAddresses *addresses, const struct sockaddr_storage *address)
{
	for (int i = 0; i < addresses->n; i++)
	{
		if (memcmp(&addresses->list[i], address, sizeof(*address)) == 0)
			return true;
	}
	return false;
}

/* Copies an entry of listen_addresses at which a restart would open the port, or "". */
static void
find_unused_entry(const QdbAddresses *advertised, bool closed, char *entry)
{
	for (const char *p = ListenAddresses + strspn(ListenAddresses, SEPARATORS); *p != '\0'; p += strspn(p, SEPARATORS))
	{
		size_t		length = strcspn(p, SEPARATORS);
		QdbAddresses found;

		strlcpy(entry, p, Min(length + 1, QDB_HOST_SIZE));
		p += length;
		resolve(strcmp(entry, "*") == 0 ? "0.0.0.0" : entry, &found);
		for (int i = 0; i < found.n; i++)
		{
			/* Half of "localhost" is not worth a restart. */
			if (qdb_is_loopback((struct sockaddr *) &found.list[i]) && !(closed && contains(advertised, &found.list[i])))
				continue;
			if (can_bind(&found.list[i]))
				return;
		}
	}
	entry[0] = '\0';
}

const QdbOwnPort *
qdb_own_port(void)
{
	static QdbOwnPort port;
	static int64 next_us = 0;
	QdbAddresses advertised;
	bool		closed;

	if (qdb_co.now_us < next_us || qdb_is_witness())
		return &port;
	resolve(qdb_advertise_host, &advertised);
	closed = is_closed(&advertised);
	find_unused_entry(&advertised, closed, port.unused_entry);
	if (closed && !port.closed)
		ereport(LOG,
				(errmsg("[cluster] clients will not be directed to this node, because PostgreSQL is not listening on \"%s\" port %d",
						qdb_advertise_host, PostPortNumber),
				 port.unused_entry[0] != '\0' ? errhint("The address was not available when the server started.") :
				 errhint("Add the address to listen_addresses and restart the server.")));
	port.closed = closed;
	next_us = qdb_co.now_us + (port.unused_entry[0] != '\0' || qdb_co.now_us - qdb_co.started_us < BOOT_US ? EAGER_US : CHECK_US);
	return &port;
}
