/*-------------------------------------------------------------------------
 *
 * resolver.c
 *		Visit one database: let Citus finish the transactions that are in doubt.
 *
 * Citus makes the decisions, in recover_prepared_transactions().  By itself it does so once a minute,
 * and the rows stay locked until then.  The process exits after one visit, so that it does not stand
 * in the way of DROP DATABASE.
 *
 * Process: quantadb shard resolver.
 *
 *-------------------------------------------------------------------------
 */
#include "shards/internal.h"

#include "access/xact.h"
#include "executor/spi.h"
#include "miscadmin.h"
#include "pgstat.h"
#include "tcop/tcopprot.h"
#include "utils/guc.h"
#include "utils/snapmgr.h"

static void
override(const char *name, const char *value)
{
	SetConfigOption(name, value, PGC_SUSET, PGC_S_OVERRIDE);
}

static void
begin(void)
{
	SetCurrentStatementStartTimestamp();
	StartTransactionCommand();
	SPI_connect();
	PushActiveSnapshot(GetTransactionSnapshot());
}

static void
commit(void)
{
	PopActiveSnapshot();
	SPI_finish();
	CommitTransactionCommand();
}

/* Runs a step in a transaction, as the role with which Citus's own recovery logs in to other nodes. */
static void
run_as_owner(void (*step) (void))
{
	Oid			user;
	int			context;

	begin();
	GetUserIdAndSecContext(&user, &context);
	SetUserIdAndSecContext(atooid(qdb_query_here("SELECT relowner FROM pg_class WHERE oid = 'pg_dist_node'::regclass")),
						   context | SECURITY_LOCAL_USERID_CHANGE);
	step();
	SetUserIdAndSecContext(user, context);
	commit();
}

/* An operator turns Citus's recovery off in order to decide by hand. */
static bool
recovery_is_enabled(void)
{
	const char *interval = GetConfigOption("citus.recover_2pc_interval", true, false);

	return interval == NULL || atoi(interval) > 0;
}

static void
resolve(void)
{
	int			resolved = atoi(qdb_query_here("SELECT recover_prepared_transactions()"));

	if (resolved == 0)
		return;
	pg_atomic_fetch_add_u64(&qdb_shard_stats->resolved, resolved);
	ereport(LOG,
			(errmsg_plural("[cluster] resolved %d distributed transaction that was in doubt",
						   "[cluster] resolved %d distributed transactions that were in doubt", resolved, resolved)));
}

/* A group that is down costs this time in each visit, and delays all others. */
static void
limit_connection_time(void)
{
	if (GetConfigOption("citus.node_connection_timeout", true, false) != NULL)
		override("citus.node_connection_timeout", MyBgworkerEntry->bgw_extra[0] ? "3s" : "1s");
}

static void
probe(void)
{
	QdbShardVisit *visit = &qdb_shard_stats->visit;
	List	   *groups = qdb_list_groups(qdb_copy_state());
	ListCell   *cell;

	foreach(cell, groups)
	{
		QdbGroupProbe result = qdb_probe_group(lfirst(cell), groups);

		visit->groups++;
		visit->unfit += result.why_not != NULL;
		visit->in_doubt += Max(result.in_doubt, 0);
	}
	visit->probed = true;
}

void
qdb_shard_resolver_main(Datum arg)
{
	QdbShardVisit *visit = &qdb_shard_stats->visit;
	bool		has_links = false;

	pqsignal(SIGTERM, die);
	BackgroundWorkerUnblockSignals();

	/* The owner of the database may have set other defaults. */
	SetConfigOption("role", "none", PGC_SUSET, PGC_S_OVERRIDE);
	BackgroundWorkerInitializeConnectionByOid(DatumGetObjectId(arg), InvalidOid, 0);
	override("search_path", "pg_catalog");
	override("default_transaction_isolation", "read committed");
	override("default_transaction_read_only", "off");
	override("synchronous_commit", "on");
	pgstat_report_activity(STATE_RUNNING, "resolving distributed transactions");

	begin();
	visit->has_citus = qdb_database_has_citus();
	if (visit->has_citus)
	{
		ListCell   *cell;

		limit_connection_time();
		foreach(cell, qdb_list_groups(qdb_copy_state()))
			has_links |= ((QdbGroup *) lfirst(cell))->link != NULL;
		visit->coordinator = qdb_query_here("SELECT 1 FROM pg_dist_local_group WHERE groupid = 0") != NULL;
	}
	commit();

	/* First the counts, which must be reported even if the recovery fails. */
	if (has_links && MyBgworkerEntry->bgw_extra[0])
		run_as_owner(probe);
	if (has_links && recovery_is_enabled())
		run_as_owner(resolve);
	qdb_shard_stats->visit_complete = true;
}
