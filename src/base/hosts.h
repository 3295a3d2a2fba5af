/*-------------------------------------------------------------------------
 *
 * hosts.h
 *		Addresses of hosts, without ever waiting for a name server.
 *
 * A name is looked up by a thread, while the caller goes on with the address that
 * is known: a name server that is silent, or was lost together with a member,
 * then costs the cluster nothing.  Addresses that worked are shared by the
 * processes of a server and outlive its restart.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_BASE_HOSTS_H
#define QDB_BASE_HOSTS_H

#include <sys/socket.h>

#include "core/state.h"

#define QDB_HOST_ADDRESSES		8

typedef struct QdbAddresses
{
	int			n;
	struct sockaddr_storage list[QDB_HOST_ADDRESSES];
} QdbAddresses;

typedef enum QdbLookup
{
	QDB_LOOKUP_KNOWN,
	QDB_LOOKUP_WAITS,			/* ask again a little later */
	QDB_LOOKUP_FAILED
} QdbLookup;

/* Where a member was that goes by this name; in shared memory.  ss_family 0: no address. */
typedef struct QdbKnownHost
{
	char		host[QDB_HOST_SIZE];	/* empty: unused */
	struct sockaddr_storage reached;	/* where it was connected to last */
	struct sockaddr_storage came_from;	/* where it connected from since */
	int64_t		noted_us;		/* monotonic */
} QdbKnownHost;

/*
 * All addresses that this host, a name or an address, may have, the likeliest first; their port is
 * 0.  Answers at once; *why is set where it failed.  patience_ms: how long a look-up that
 * begins now may take.
 */
extern QdbLookup qdb_find_host(const char *host, int patience_ms, QdbAddresses *found, const char **why);

/* The same for one attempt to connect: the address after that which failed last. */
extern QdbLookup qdb_next_address(const char *host, struct sockaddr_storage *address, const char **why);
extern void qdb_address_failed(const char *host);

/* A member that goes by this name was connected to, or has connected, from there. */
extern void qdb_note_host(const char *host, const struct sockaddr_storage *address, bool reached);

/* Postmaster, while it makes the shared memory. */
extern void qdb_hosts_load(void);

/* Coordinator: makes durable what is new, now and then. */
extern void qdb_hosts_tick(void);

extern void qdb_set_port(struct sockaddr_storage *address, int port);
extern socklen_t qdb_address_size(const struct sockaddr_storage *address);

#endif							/* QDB_BASE_HOSTS_H */
