/*-------------------------------------------------------------------------
 *
 * internal.h
 *		The groups of a sharded database, and how to run SQL on them.
 *
 * Each node of Citus is a cluster, called a group.  pg_dist_node has the port of the link to it,
 * which is the same in all groups.  Only SQL functions and tables of Citus are used.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_SHARDS_INTERNAL_H
#define QDB_SHARDS_INTERNAL_H

#include "postgres.h"

#include "fmgr.h"
#include "nodes/pg_list.h"
#include "port/atomics.h"

#include "base/base.h"
#include "shards/citus.h"
#include "core/link/cluster_link.h"
#include "core/shards/shard_check.h"
#include "net/peer_client.h"

/* The host of every group in pg_dist_node. */
#define QDB_GROUP_HOST			"localhost"
#define QDB_COORDINATOR_GROUP	0

typedef struct QdbGroup
{
	int			node_id;		/* in pg_dist_node; 0 if it is not there yet */
	int			group_id;
	const char *host;
	int			port;
	const QdbClusterLink *link; /* NULL if host and port are no link */

	/* Set while the group is asked. */
	int64		timeout_us;
	PGconn	   *conn;
	const char *schema;			/* of its extension quantadb, quoted */
	QdbPeerError error;			/* of the last call that failed */
} QdbGroup;

/* ---- groups.c: the caller is connected to SPI ---- */

/* Runs a query in this session.  Returns the first value, or NULL. */
extern char *qdb_query_here(const char *query);

/* A secret is passed as $1, so that it stays out of messages. */
extern void qdb_run_here_with(const char *query, const char *secret);

/* The nodes in pg_dist_node, as QdbGroup, with links that point into state. */
extern List *qdb_list_groups(const QdbState *state);
extern QdbGroup *qdb_group_of_link(const QdbState *state, const QdbClusterLink *link);
extern const char *qdb_group_name(const QdbGroup *group);

/* ---- remote.c: a connection ends with the memory context of its group ---- */

/* Logs in as Citus would.  These three return false with group->error set. */
extern bool qdb_connect_group(QdbGroup *group, const char *database);
extern bool qdb_ask_group(QdbGroup *group, const char *query, char **value);
extern bool qdb_find_extension(QdbGroup *group);

extern void qdb_disconnect_group(QdbGroup *group);

/* group->error in one line. */
extern char *qdb_group_error(const QdbGroup *group);

/* Like qdb_ask_group and qdb_find_extension, but they raise the error. */
extern char *qdb_demand_of_group(QdbGroup *group, const char *query);
extern void qdb_run_on_group_with(QdbGroup *group, const char *query, const char *secret);
extern const char *qdb_schema_of_group(QdbGroup *group);

/* ---- probe.c ---- */

typedef struct QdbGroupProbe
{
	int64		in_doubt;		/* -1: unknown */
	const char *why_not;		/* NULL: the group is fit */
} QdbGroupProbe;

/* Why this cluster is unfit to be a group, or NULL.  The caller is connected to SPI. */
extern char *qdb_check_own_group(const char *citus_version);

/* The same for a connected group, which must have this server's version of Citus. */
extern const char *qdb_check_group(QdbGroup *group);

/* Why a connected cluster is not the worker with that group_id, or NULL. */
extern const char *qdb_check_identity(QdbGroup *group);

/* Takes a few seconds at most.  A group that fails is reported in why_not. */
extern QdbGroupProbe qdb_probe_group(QdbGroup *group, const List *groups);

/* ---- change.c ---- */

/* Checks the caller, takes the lock on changes, and connects to SPI.  Returns our quoted schema. */
extern const char *qdb_begin_group_change(FunctionCallInfo fcinfo, const char *function);
extern void qdb_end_group_change(void);
extern void qdb_require_preload(void);

/* ---- launcher.c and resolver.c, and what they share with backends and /metrics ---- */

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

extern PGDLLEXPORT void qdb_shard_launcher_main(Datum arg);

/* The argument is the database.  bgw_extra[0] is true if the groups are to be probed too. */
extern PGDLLEXPORT void qdb_shard_resolver_main(Datum arg);

#endif							/* QDB_SHARDS_INTERNAL_H */
