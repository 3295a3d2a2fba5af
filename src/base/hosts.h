/*-------------------------------------------------------------------------
 *
 * hosts.h
 *		Resolve host names without blocking on a name server.
 *
 * A thread resolves the name while the caller continues with the known
 * address, so a name server that does not respond, or that failed together
 * with a member, does not delay the cluster.  Addresses that worked are shared
 * by the processes of a server and survive a restart.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_BASE_HOSTS_H
#define QDB_BASE_HOSTS_H

#include <sys/socket.h>

#include "core/state/state.h"

#define QDB_HOST_ADDRESSES		8

typedef struct QdbAddresses
{
	int			n;
	struct sockaddr_storage list[QDB_HOST_ADDRESSES];
} QdbAddresses;

typedef enum QdbLookup
{
	QDB_LOOKUP_KNOWN,
	QDB_LOOKUP_PENDING,			/* in progress; retry shortly */
	QDB_LOOKUP_FAILED
} QdbLookup;

/*
 * Known addresses of the member with this host name, in shared memory.
 * ss_family is 0 if there is none.
 */
typedef struct QdbKnownHost
{
	char		host[QDB_HOST_SIZE];	/* empty: unused */
	struct sockaddr_storage reached;	/* last outgoing connection */
	struct sockaddr_storage incoming_address;	/* incoming connection since
												 * then */
	int64_t		noted_us;		/* monotonic */
} QdbKnownHost;

/*
 * Returns the candidate addresses of a host name or address, the most likely
 * first, with port 0.  Waits at most patience_ms, and only for a lookup that
 * this call starts.  Sets *why on failure.
 */
extern QdbLookup qdb_find_host(const char *host, int patience_ms, QdbAddresses *found, const char **why);

/* Likewise for one connection attempt: returns the address after the one that failed last. */
extern QdbLookup qdb_next_address(const char *host, struct sockaddr_storage *address, const char **why);
extern void qdb_address_failed(const char *host);
extern void qdb_forget_failed_addresses(const char *host);

/* Records the address of an outgoing (reached) or incoming connection with a member. */
extern void qdb_note_host(const char *host, const struct sockaddr_storage *address, bool reached);

/* Called by the postmaster while it initializes shared memory. */
extern void qdb_hosts_load(void);

/* Called by the coordinator.  Periodically writes changed addresses to disk. */
extern void qdb_hosts_tick(void);

extern void qdb_set_port(struct sockaddr_storage *address, int port);
extern socklen_t qdb_address_size(const struct sockaddr_storage *address);

#endif							/* QDB_BASE_HOSTS_H */
