/*-------------------------------------------------------------------------
 *
 * feature.c
 *		Clusters as the nodes of Citus.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "utils/guc.h"

#include "base/feature.h"
#include "core/problems/list.h"
#include "http/http.h"
#include "shards/backend.h"
#include "shards/internal.h"

/* Citus is always the first library to be loaded. */
static bool
has_citus(void)
{
	return GetConfigOption(QDB_CITUS_VERSION, true, false) != NULL;
}

static const QdbSessionCallbacks *
session_callbacks(void)
{
	return has_citus() ? &qdb_citus_callbacks : NULL;
}

static const struct QdbDistributed *
distributed(void)
{
	return has_citus() ? &qdb_routed_citus : NULL;
}

static void
install(void)
{
	if (!has_citus())
		return;
	qdb_install_shard_hooks();
	qdb_register_worker("quantadb shards", "qdb_shard_launcher_main", BgWorkerStart_RecoveryFinished,
						BGWORKER_SHMEM_ACCESS | BGWORKER_BACKEND_DATABASE_CONNECTION);
}

/* Only the primary of a coordinator group knows the groups. */
static void
put_metrics(StringInfo out, const QdbStatus *status)
{
	uint32		groups = pg_atomic_read_u32(&qdb_shard_stats->groups);

	qdb_put_metric(out, "shard_resolved_total", "counter",
				   "Distributed transactions in doubt that this node committed or rolled back.",
				   pg_atomic_read_u64(&qdb_shard_stats->resolved));
	if (groups == 0)
		return;
	qdb_put_metric(out, "shard_groups", "gauge",
				   "Groups of the sharded databases that this node coordinates.", groups);
	qdb_put_metric(out, "shard_unfit_groups", "gauge", "Groups that are unreachable or have unsafe settings.",
				   pg_atomic_read_u32(&qdb_shard_stats->unfit));
	qdb_put_metric(out, "shard_in_doubt_transactions", "gauge",
				   "Transactions of Citus that have been prepared for more than 2 seconds, in all groups.",
				   pg_atomic_read_u32(&qdb_shard_stats->in_doubt));
}

static void
own_problems(QdbProblemList *list)
{
	uint32		unfit = pg_atomic_read_u32(&qdb_shard_stats->unfit);
	uint32		in_doubt = pg_atomic_read_u32(&qdb_shard_stats->in_doubt);

	if (pg_atomic_read_u32(&qdb_shard_stats->groups) > 0 && (unfit > 0 || in_doubt > 0))
		qdb_add_problem(list, QDB_PROBLEM_SHARD_UNHEALTHY, 0, NULL,
						"%u shard groups are unfit, and %u transactions are in doubt", unfit, in_doubt);
}

const QdbFeature qdb_shards_feature = {
	.install = install,
	.shmem_request = qdb_shard_stats_shmem_request,
	.shmem_startup = qdb_shard_stats_shmem_startup,
	.session_callbacks = session_callbacks,
	.distributed = distributed,
	.put_metrics = put_metrics,
	.own_problems = own_problems,
};
