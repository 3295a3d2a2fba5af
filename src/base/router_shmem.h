/*-------------------------------------------------------------------------
 *
 * router_shmem.h
 *		The memory that the router shares with the server.
 *
 * The router outlives crash cycles, so it must not touch PostgreSQL's shared memory.  The postmaster
 * maps the board once for its whole life.  Nobody locks it: a process that is killed while it
 * writes holds nobody up.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_BASE_ROUTER_SHMEM_H
#define QDB_BASE_ROUTER_SHMEM_H

#include "postgres.h"

#include "datatype/timestamp.h"
#include "port/atomics.h"

#include "base/hosts.h"

/* What the coordinator knows of state.members[i]. */
typedef struct QdbWay
{
	QdbAddresses addresses;
	bool		heard;			/* lately */
	bool		silent;			/* it was heard, but not lately */
	bool		replica;		/* it streams, and has tables */
} QdbWay;

typedef struct QdbRouterState
{
	uint64		self;			/* 0: this server is no member any more */
	uint64		incarnation;
	uint64		boot;
	char		name[QDB_NAME_SIZE];
	uint32		key_generation;
	TimestampTz reloaded;
	QdbWay		ways[QDB_MAX_MEMBERS];
	QdbState	state;
} QdbRouterState;

typedef enum QdbRouterCount
{
	QDB_ROUTER_CLIENTS,			/* now */
	QDB_ROUTER_WAITING,			/* now, for a server */
	QDB_ROUTER_ACCEPTED,
	QDB_ROUTER_MOVED,
	QDB_ROUTER_RESENT,
	QDB_ROUTER_RECOVERED,		/* answers out of receipts */
	QDB_ROUTER_ENDED,			/* sessions that could not move */
	QDB_ROUTER_LISTENS,			/* 0 or 1 */
	QDB_ROUTER_NCOUNTS
} QdbRouterCount;

extern void qdb_make_router_shmem(void);

/* Coordinator.  position: the primary of that epoch has written WAL at least up to there. */
extern void qdb_publish_router_state(const QdbRouterState *news);
extern void qdb_post_position(uint64 epoch, uint64 position);

/* Router.  The descriptor is readable when there is news; false: *news is of no use. */
extern int	qdb_router_shmem_fd(void);
extern bool qdb_read_router_state(QdbRouterState *news);
extern uint64 qdb_posted_position(uint64 epoch);

/* The router holds the board until it ends.  False: another one does. */
extern bool qdb_claim_router_shmem(void);
extern pid_t qdb_router_pid(void);	/* 0: none runs */

extern pg_atomic_uint64 *qdb_router_count(QdbRouterCount count);

#endif							/* QDB_BASE_ROUTER_SHMEM_H */
