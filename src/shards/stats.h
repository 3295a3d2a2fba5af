/*-------------------------------------------------------------------------
 *
 * stats.h
 *		What the shard launcher, its resolvers, backends and /metrics share.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_SHARDS_STATS_H
#define QDB_SHARDS_STATS_H

#include "port/atomics.h"

/* The result of one visit to a database. */
typedef struct QdbShardVisit
{
	bool		has_citus;
	bool		coordinator;	/* this group is Citus's coordinator */
	bool		probed;			/* the counts below are known */
	uint32		groups;
	uint32		unfit;			/* groups with a why_not */
	uint32		in_doubt;
} QdbShardVisit;

typedef struct QdbShardStats
{
	/* Sums over the databases that this primary coordinates. */
	pg_atomic_uint32 groups;
	pg_atomic_uint32 unfit;
	pg_atomic_uint32 in_doubt;
	pg_atomic_uint64 resolved;

	/* Advanced by a backend that has added or removed a group. */
	pg_atomic_uint32 changes;

	/* A resolver writes these last; the launcher reads them after its exit. */
	QdbShardVisit visit;
	bool		visit_complete;
} QdbShardStats;

extern QdbShardStats *qdb_shard_stats;

extern void qdb_shard_stats_shmem_request(void);
extern void qdb_shard_stats_shmem_startup(void);

#endif							/* QDB_SHARDS_STATS_H */
