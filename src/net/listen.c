/*-------------------------------------------------------------------------
 *
 * listen.c
 *		Listening sockets for quantadb.listen_addresses.
 *
 * As in PostgreSQL, an address that is not there now, such as a virtual one that another
 * server has, keeps nobody from the others.  It is tried again: qdb_listen adds what is
 * missing to the sockets that are open.
 *
 * In the clear (quantadb.development_plaintext) only loopback addresses are
 * listened on.
 *
 *-------------------------------------------------------------------------
 */
#include "net/channel_internal.h"

#include <errno.h>
#include <netinet/in.h>
#include <string.h>
#include <unistd.h>

#include "core/typed.h"

#define BACKLOG			128
#define PATIENCE_MS		100		/* for names from /etc/hosts, such as
								 * localhost */

/* What the addresses are bound to so far. */
typedef struct Listeners
{
	int		   *fds;
	int			n;
	int			max;
	int			port;
	int			patience_ms;
	char	   *why;			/* of the first address that is missing;
								 * QDB_REASON_SIZE */
} Listeners;

static void
pg_attribute_printf(2, 3)
complain(Listeners *all, const char *format,...)
{
	va_list		args;

	if (all->why[0] != '\0')
		return;
	va_start(args, format);
	vsnprintf(all->why, QDB_REASON_SIZE, format, args);
	va_end(args);
}

static bool
is_any(const struct sockaddr_storage *address)
{
	return address->ss_family == AF_INET ?
		((const struct sockaddr_in *) address)->sin_addr.s_addr == INADDR_ANY :
		IN6_IS_ADDR_UNSPECIFIED(&((const struct sockaddr_in6 *) address)->sin6_addr);
}

static bool
is_same(const struct sockaddr_storage *a, const struct sockaddr_storage *b)
{
	return a->ss_family == AF_INET ?
		((const struct sockaddr_in *) a)->sin_addr.s_addr == ((const struct sockaddr_in *) b)->sin_addr.s_addr :
		memcmp(&((const struct sockaddr_in6 *) a)->sin6_addr, &((const struct sockaddr_in6 *) b)->sin6_addr, 16) == 0;
}

/* One socket is enough for an address that is there twice, or as a part of "*". */
static bool
is_covered(const Listeners *all, const struct sockaddr_storage *address)
{
	for (int i = 0; i < all->n; i++)
	{
		struct sockaddr_storage bound = {0};
		socklen_t	length = sizeof(bound);

		if (getsockname(all->fds[i], (struct sockaddr *) &bound, &length) == 0 &&
			bound.ss_family == address->ss_family && (is_any(&bound) || is_same(&bound, address)))
			return true;
	}
	return false;
}

/* True: the address is listened on. */
static bool
listen_one(Listeners *all, const struct sockaddr_storage *address, const char *host)
{
	int			on = 1;
	int			fd;

	if (is_covered(all, address))
		return true;
	if (all->n == all->max)
	{
		complain(all, "cannot listen on more than %d addresses", all->max);
		return false;
	}
	if (qdb_plaintext() && !qdb_is_loopback((const struct sockaddr *) address))
	{
		complain(all, "cannot listen on \"%s\": quantadb.development_plaintext only allows loopback addresses", host);
		return false;
	}
	fd = socket(address->ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
	if (fd < 0)
	{
		complain(all, "could not create a socket: %s", strerror(errno));
		return false;
	}
	(void) setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on));
	if (address->ss_family == AF_INET6)
		(void) setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &on, sizeof(on));
	if (bind(fd, (const struct sockaddr *) address, qdb_address_size(address)) != 0 || listen(fd, BACKLOG) != 0)
	{
		complain(all, "could not listen on \"%s\" port %d: %s", host, all->port, strerror(errno));
		close(fd);
		return false;
	}
	all->fds[all->n++] = fd;
	return true;
}

static bool
find_addresses(Listeners *all, const char *host, QdbAddresses *found)
{
	char		bare[QDB_HOST_SIZE];
	char		why[QDB_REASON_SIZE];
	const char *reason = "";
	QdbLookup	lookup;

	memset(found, 0, sizeof(*found));
	if (strcmp(host, "*") == 0)
	{
		found->n = 2;
		found->list[0].ss_family = AF_INET;
		found->list[1].ss_family = AF_INET6;	/* all zeros: any address */
		return true;
	}
	if (!qdb_read_host(host, bare, why))
	{
		complain(all, "cannot listen on \"%s\": %s", host, why);
		return false;
	}
	lookup = qdb_find_host(bare, all->patience_ms, found, &reason);
	if (lookup == QDB_LOOKUP_WAITS)
		complain(all, "still resolving host name \"%s\"", host);
	else if (lookup == QDB_LOOKUP_FAILED)
		complain(all, "could not resolve host name \"%s\": %s", host, reason);
	return lookup == QDB_LOOKUP_KNOWN;
}

/* True: at least one address of the host is listened on; a machine without IPv6 has only the others. */
static bool
listen_host(Listeners *all, const char *host)
{
	char		before[QDB_REASON_SIZE];
	QdbAddresses found;
	bool		heard = false;

	strlcpy(before, all->why, sizeof(before));
	if (!find_addresses(all, host, &found))
		return false;
	for (int i = 0; i < found.n; i++)
	{
		qdb_set_port(&found.list[i], all->port);
		heard |= listen_one(all, &found.list[i], host);
	}
	if (heard)
		strlcpy(all->why, before, QDB_REASON_SIZE);
	return heard;
}

bool
qdb_listen(const char *addresses, int port, int *fds, int *n, int max, char *why)
{
	Listeners	all = {.fds = fds,.n = *n,.max = max,.port = port,.why = why};
	bool		complete = true;
	int			nhosts = 0;

	why[0] = '\0';
	/* A node that listens already has other work. */
	all.patience_ms = *n > 0 ? 0 : PATIENCE_MS;

	/*
	 * "*" first: nothing can be bound to all addresses once one of them is
	 * taken.
	 */
	for (int everywhere = 1; everywhere >= 0; everywhere--)
	{
		char	   *copy = strdup(addresses);
		char	   *save = NULL;

		for (char *host = copy ? strtok_r(copy, ", \t\r\n", &save) : NULL; host; host = strtok_r(NULL, ", \t\r\n", &save))
		{
			if ((strcmp(host, "*") == 0 || strcmp(host, "0.0.0.0") == 0 || strcmp(host, "::") == 0) != everywhere)
				continue;
			complete &= listen_host(&all, host);
			nhosts++;
		}
		free(copy);
	}
	if (nhosts == 0)
		complain(&all, "no listen address is configured");
	*n = all.n;
	return complete && nhosts > 0;
}
