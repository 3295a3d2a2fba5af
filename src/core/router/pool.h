/*-------------------------------------------------------------------------
 *
 * pool.h
 *		Decide which sessions get a backend, and which give theirs up.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_CORE_ROUTER_POOL_H
#define QDB_CORE_ROUTER_POOL_H

#include <stdbool.h>
#include <stdint.h>

/* The next statement of a client often follows at once, and a new backend costs as much as 100 small queries. */
#define QDB_POOL_MIN_IDLE_US	INT64_C(100000)

/* After this wait in the queue, busy sessions take turns. */
#define QDB_POOL_STARVED_US		INT64_C(1000000)

/* A larger burst would only share the processors, and delay the sessions that move. */
#define QDB_POOL_MAX_CONNECTING	8

/* The backends of one router on one server. */
typedef struct QdbPool
{
	uint32_t	size;			/* 0 if there is no limit */
	int64_t		release_after_us;	/* 0 if idle sessions keep their backends */
	uint32_t	used;			/* including those that sessions are due after
								 * a failover, but not those of logins */
	uint32_t	parting;		/* of those, how many are about to be released */
	uint32_t	connecting;		/* and how many have not started yet */
	uint32_t	queued;
	int64_t		longest_wait_us;
} QdbPool;

extern bool qdb_pool_has_room(const QdbPool *pool);

/* "first" is true for a session that has already had its turn. */
extern bool qdb_pool_admits(const QdbPool *pool, bool first);

/* For the session that has been idle longest. */
extern bool qdb_pool_wants_backend(const QdbPool *pool, int64_t idle_us);

/* Is a release carried out although the client has sent its next request meanwhile? */
extern bool qdb_pool_is_starved(const QdbPool *pool);

#endif							/* QDB_CORE_ROUTER_POOL_H */
