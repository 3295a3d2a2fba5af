/*-------------------------------------------------------------------------
 *
 * shmem.h
 *		Memory shared between the router and the server.
 *
 * The router survives crash restarts, so it must not use PostgreSQL's shared memory.  The postmaster
 * maps this segment once for its whole lifetime.  It has no locks, so a process that is killed while
 * writing cannot block another.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_BASE_ROUTER_SHMEM_H
#define QDB_BASE_ROUTER_SHMEM_H

#include "postgres.h"

#include "datatype/timestamp.h"
#include "port/atomics.h"

#include "base/hosts.h"
#include "core/drain/dismissal.h"

/* What the coordinator knows of state.members[i]. */
typedef struct QdbMemberRoute
{
	QdbAddresses addresses;
	bool		reachable;		/* recently reachable */
	bool		timed_out;		/* was reachable, but has timed out */
	bool		replica;		/* a streaming replica, neither witness nor drained */
	uint16		router_port;	/* for forwarded cancel requests; 0 for this
								 * node, or if it takes none */
	bool		takes_tls;		/* on that port, from members */
} QdbMemberRoute;

typedef struct QdbRouterState
{
	uint64		self;			/* 0 if this node is no longer a member */
	uint64		incarnation;
	uint64		boot;
	char		name[QDB_NAME_SIZE];
	uint32		key_generation;
	TimestampTz reloaded;
	int			can_lose;		/* maintained only while there are link tokens */
	QdbMemberRoute routes[QDB_MAX_MEMBERS];
	QdbState	state;
} QdbRouterState;

/* Routers of different releases exchange these by number, so a new one goes to the end. */
typedef enum QdbRouterCount
{
	QDB_ROUTER_CLIENTS,			/* currently connected */
	QDB_ROUTER_WAITING,			/* currently waiting for a server */
	QDB_ROUTER_ACCEPTED,
	QDB_ROUTER_MOVED,
	QDB_ROUTER_RESENT,
	QDB_ROUTER_RECOVERED,		/* responses recovered from receipts */
	QDB_ROUTER_ENDED,			/* sessions that could not move */
	QDB_ROUTER_LISTENS,			/* 0 or 1 */
	QDB_ROUTER_REPLAYED,
	QDB_ROUTER_REPLAY_FAILED,
	QDB_ROUTER_RELEASED,		/* currently without a backend */
	QDB_ROUTER_PINNED,			/* currently unable to give theirs up */
	QDB_ROUTER_QUEUED,			/* currently waiting for room in a pool */
	QDB_ROUTER_REATTACHED,
	QDB_ROUTER_QUEUE_US,
	QDB_ROUTER_REBALANCED,
	QDB_ROUTER_READY_LINKS,		/* currently kept */
	QDB_ROUTER_MEMORY,			/* of the sessions that have logged in */
	QDB_ROUTER_MEMORY_LIMIT,
	QDB_ROUTER_REPLICA_READS,	/* these four count transactions of sessions with the route auto */
	QDB_ROUTER_PRIMARY_READS,
	QDB_ROUTER_PRIMARY_WRITES,
	QDB_ROUTER_PRIMARY_LOCKS,
	QDB_ROUTER_DECLINED,		/* requests that a replica has left to the primary */
	QDB_ROUTER_HANDOVERS,		/* blocks that began on a replica and continued on the primary */
	QDB_ROUTER_NCOUNTS
} QdbRouterCount;

/* What the router of a cluster link last learned about the other cluster. */
typedef struct QdbLinkStatus
{
	uint64		revision;		/* of the link's definition */
	bool		connected;		/* a member sends its state */
	bool		failed;			/* why_not will not go away by waiting */
	bool		open;			/* its primary is reachable and accepts writes */
	uint64		epoch;			/* 0 if unknown */
	int			can_lose;
	int			sessions;
	char		cluster_name[QDB_NAME_SIZE];
	char		primary[QDB_NAME_SIZE]; /* empty unless open */
	char		addresses[QDB_VALUE_SIZE];
	char		why_not[QDB_REASON_SIZE];	/* empty if the link is usable */
} QdbLinkStatus;

/* What a session of the main router has that would not survive a stop of the servers. */
typedef enum QdbRouterObstacle
{
	QDB_ROUTER_IS_IDLE,
	QDB_ROUTER_HAS_REQUEST,
	QDB_ROUTER_HAS_TRANSACTION,
	QDB_ROUTER_HAS_PIN,
	QDB_ROUTER_HAS_PREDECESSOR
} QdbRouterObstacle;

/* Between the main router (router/proxy/pool/hold.c) and a coordinator that stops an idle cluster. */
typedef struct QdbRouterHold
{
	/* Written by the coordinator. */
	pg_atomic_uint32 watching;	/* the router must keep obstacle current */
	pg_atomic_uint64 wanted;	/* a new value for each hold; 0: none */
	pg_atomic_uint32 asleep;	/* the servers are stopped on purpose */

	/* Written by the router. */
	pg_atomic_uint64 granted;	/* the hold for which it has closed all links */
	pg_atomic_uint64 active_us; /* when a client that has logged in last needed a server */
	pg_atomic_uint64 login_us;	/* when a login last waited for the end of a hold */
	char		client[64];		/* address of the first one that waits; written before those two */
	pg_atomic_uint32 obstacle;	/* QdbRouterObstacle */
} QdbRouterHold;

/* Routers are numbered.  That of state.links.links[i] has the number i + 1. */
#define QDB_MAIN_ROUTER		0

extern void qdb_make_router_shmem(void);

/* For the coordinator.  The primary of the given epoch has written WAL at least up to position. */
extern void qdb_publish_router_state(const QdbRouterState *state);
extern void qdb_post_position(uint64 epoch, uint64 position);

/* By when the coordinator will run again, and by when it should hear from state.members[slot]; 0 if unknown. */
extern void qdb_post_coordinator_due(int64 due_us);
extern void qdb_post_member_due(int slot, int64 due_us);
extern int64 qdb_coordinator_due_us(void);
extern int64 qdb_member_due_us(int slot);

/*
 * For the router.  The descriptor becomes readable when the state changes.  qdb_read_router_state
 * returns false if *state is not a consistent copy.
 */
extern int	qdb_router_shmem_fd(void);
extern bool qdb_read_router_state(QdbRouterState *state);
extern uint64 qdb_posted_position(uint64 epoch);

/* For other processes.  The version changes with the state.  Returns false if the copy is not consistent. */
extern uint32 qdb_router_state_version(void);
extern bool qdb_copy_router_state(QdbRouterState *state);

/* During a shutdown, routed sessions stay until the coordinator has drained them. */
extern void qdb_end_shutdown_grace(void);
extern bool qdb_shutdown_grace_ended(void);

/* The router holds a claim until it exits.  Returns false if another router holds it. */
extern bool qdb_claim_router_shmem(int number);
extern pid_t qdb_router_pid(void);	/* 0 if no router is running */
extern pid_t qdb_link_router_pid(int slot);

/* A router calls this at least once a second. */
extern void qdb_post_router_beat(int64 now_us);
extern int64 qdb_router_beat(int number);

/*
 * "is not listening" or "is not responding" if clients cannot use the main router, else NULL.  Silence before
 * watched_us does not count.
 */
extern const char *qdb_router_fault(int64 watched_us);

/* quantadb.router_drain_delay, and how far the routers of a drained node have come. */
extern int	qdb_router_drain_delay_ms;
extern void qdb_post_dismissal(QdbDismissalStage stage, uint32 sessions);
extern QdbDismissalStage qdb_posted_dismissal(uint32 *sessions);

extern QdbRouterHold *qdb_router_hold(void);
extern void qdb_want_router_hold(uint64 hold);	/* also wakes the router */

extern void qdb_publish_link_status(const QdbLinkStatus *status);

/* Always fills *status, if need be with the reason that nothing is known. */
extern void qdb_read_link_status(const QdbState *state, int slot, QdbLinkStatus *status);

extern pg_atomic_uint64 *qdb_router_count(QdbRouterCount count);

#endif							/* QDB_BASE_ROUTER_SHMEM_H */
