/*-------------------------------------------------------------------------
 *
 * balance.h
 *		Decide on which replica a read-only session runs.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_CORE_ROUTER_BALANCE_H
#define QDB_CORE_ROUTER_BALANCE_H

#include <stdbool.h>
#include <stdint.h>

/* How long a replica is shunned after it has refused a session, and must serve before sessions are moved to it. */
#define QDB_SETTLE_US		INT64_C(10000000)

/* A request that this many replicas have given up runs on the primary. */
#define QDB_MAX_LEAVES		2

/* A member, as one router sees it. */
typedef struct QdbReadTarget
{
	bool		replica;
	bool		local;			/* in the router's region */
	bool		shunned;
	bool		settled;		/* a replica for QDB_SETTLE_US */
	bool		full;			/* its pool has no room */
	uint32_t	readers;		/* read-only sessions of this router */
} QdbReadTarget;

/*
 * Both return an index, or -1 if no replica is suitable.  "avoided" is a bitmap of indexes.  Among equals, the
 * first from "start" on is chosen.
 */
extern int	qdb_choose_replica(const QdbReadTarget *targets, uint32_t n, uint32_t avoided, uint32_t start);
extern int	qdb_choose_rebalance_target(const QdbReadTarget *targets, uint32_t n);

/* The same for a session that leaves a drained node, and cannot wait for a replica to settle. */
extern int	qdb_choose_refuge(const QdbReadTarget *targets, uint32_t n);

/*
 * The same for a session that can use the primary instead.  That is better than a shunned replica, and if the router
 * has a region, than a replica outside it.
 */
extern int	qdb_choose_nearby_replica(const QdbReadTarget *targets, uint32_t n, bool has_region, uint32_t start);

/* "to" is the result of qdb_choose_rebalance_target. */
extern bool qdb_should_rebalance(const QdbReadTarget *from, const QdbReadTarget *to);

#endif							/* QDB_CORE_ROUTER_BALANCE_H */
