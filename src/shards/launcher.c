/*-------------------------------------------------------------------------
 *
 * launcher.c
 *		Decide when to visit the databases that have Citus.
 *
 * A transaction is left in doubt when its coordinator or one of its groups changes the primary.  So a
 * series of visits begins when this node starts accepting writes, and when a linked cluster does so
 * in a new epoch.  One visit is not enough: a PREPARE may still be on its way, and Citus skips a
 * transaction whose backend has not yet noticed the failure.
 *
 * After the series, the coordinator group keeps visiting, and also probes the groups for /metrics.  A
 * worker group, which coordinates the transactions of its own clients, goes on only while some are
 * in doubt.  Otherwise n groups would make n * n connections every few seconds.
 *
 * Process: quantadb shards, which exists on a primary that has loaded Citus.
 *
 *-------------------------------------------------------------------------
 */
#include "shards/internal.h"

#include "access/heapam.h"
#include "access/tableam.h"
#include "access/xact.h"
#include "catalog/pg_database.h"
#include "miscadmin.h"
#include "postmaster/interrupt.h"
#include "storage/ipc.h"
#include "storage/shmem.h"
#include "tcop/tcopprot.h"
#include "utils/guc.h"
#include "utils/memutils.h"
#include "utils/wait_event.h"

#include "base/router/shmem.h"

#define POLL_MS				100
#define IDLE_POLL_MS		500
#define FIRST_PAUSE_US		INT64CONST(200000)
#define LAST_PAUSE_US		INT64CONST(5000000)

/* A visit that has taken this long gives way to a new series.  It may wait for a lost primary. */
#define YIELD_US			INT64CONST(500000)

/* No visit keeps the other databases waiting for longer. */
#define VISIT_LIMIT_US		INT64CONST(300000000)

typedef struct Database
{
	Oid			oid;
	bool		wanted;			/* needs another visit */
	QdbShardVisit last;
} Database;

QdbShardStats *qdb_shard_stats = NULL;

static List *databases = NIL;	/* those with Citus first */
static bool has_links = false;
static bool series_due = false;

void
qdb_shard_stats_shmem_request(void)
{
	RequestAddinShmemSpace(sizeof(QdbShardStats));
}

void
qdb_shard_stats_shmem_startup(void)
{
	bool		found;

	qdb_shard_stats = ShmemInitStruct("quantadb shards", sizeof(QdbShardStats), &found);
	if (found)
		return;
	memset(qdb_shard_stats, 0, sizeof(QdbShardStats));
	pg_atomic_init_u32(&qdb_shard_stats->groups, 0);
	pg_atomic_init_u32(&qdb_shard_stats->unfit, 0);
	pg_atomic_init_u32(&qdb_shard_stats->in_doubt, 0);
	pg_atomic_init_u64(&qdb_shard_stats->resolved, 0);
	pg_atomic_init_u32(&qdb_shard_stats->changes, 0);
}

/* Sets series_due if something has happened that can leave transactions in doubt. */
static void
watch(void)
{
	static bool could_write = false;
	static uint32 changes = 0;
	static uint64 epochs[QDB_MAX_LINKS];
	QdbState   *state = qdb_copy_state();
	bool		can_write = qdb_shared->member && qdb_may_write();
	uint32		changes_now = pg_atomic_read_u32(&qdb_shard_stats->changes);

	series_due |= (can_write && !could_write) || changes_now != changes;
	could_write = can_write;
	changes = changes_now;
	has_links = false;
	for (int i = 0; i < QDB_MAX_LINKS; i++)
	{
		bool		used = state->links.links[i].port != 0;
		QdbLinkStatus status = {0};
		uint64		epoch;

		/* Our own epoch would arrive a moment after can_write, and end the first visit. */
		if (used && strcmp(state->links.links[i].cluster_id, qdb_shared->identity.cluster_id) != 0)
			qdb_read_link_status(state, i, &status);
		epoch = status.open ? status.epoch : 0;
		series_due |= epoch != 0 && epoch != epochs[i];
		epochs[i] = epoch;
		has_links |= used;
	}
	pfree(state);
}

static void
nap(void)
{
	qdb_nap(has_links ? POLL_MS : IDLE_POLL_MS, PG_WAIT_EXTENSION);
	if (ShutdownRequestPending)
		qdb_worker_end();
	if (ConfigReloadPending)
	{
		ConfigReloadPending = false;
		ProcessConfigFile(PGC_SIGHUP);
	}
	watch();
}

/* Forgets dropped databases.  For a new series, all others are visited, since any may have got Citus. */
static void
list_databases(bool new_series)
{
	List	   *known = databases;
	Relation	relation;
	TableScanDesc scan;
	HeapTuple	tuple;

	databases = NIL;
	StartTransactionCommand();
	relation = table_open(DatabaseRelationId, AccessShareLock);
	scan = table_beginscan_catalog(relation, 0, NULL);
	MemoryContextSwitchTo(TopMemoryContext);
	while ((tuple = heap_getnext(scan, ForwardScanDirection)) != NULL)
	{
		Form_pg_database row = (Form_pg_database) GETSTRUCT(tuple);
		Database   *database;
		ListCell   *cell;

		if (!row->datallowconn || row->datistemplate || database_is_invalid_form(row))
			continue;
		database = palloc0(sizeof(Database));
		database->oid = row->oid;
		foreach(cell, known)
		{
			if (((Database *) lfirst(cell))->oid == row->oid)
				*database = *(Database *) lfirst(cell);
		}
		database->wanted |= new_series;
		databases = database->last.has_citus ? lcons(database, databases) : lappend(databases, database);
	}
	table_endscan(scan);
	table_close(relation, AccessShareLock);
	CommitTransactionCommand();
	list_free_deep(known);
}

static void
visit(Database *database, bool probe)
{
	static QdbWorker resolver = {
		"quantadb shard resolver", "qdb_shard_resolver_main", BgWorkerStart_RecoveryFinished,
		.connects = true,.notifies = true,.extra_size = sizeof(probe)
	};
	const QdbShardVisit *result = &qdb_shard_stats->visit;
	int64		began = qdb_now_us();

	memset(&qdb_shard_stats->visit, 0, sizeof(QdbShardVisit));
	qdb_shard_stats->visit_complete = false;
	resolver.arg = ObjectIdGetDatum(database->oid);
	resolver.extra = &probe;
	if (!qdb_start_worker(&resolver))
		return;
	while (qdb_worker_is_running(&resolver))
	{
		if (qdb_now_us() - began > (series_due ? YIELD_US : VISIT_LIMIT_US))
			qdb_stop_worker(&resolver);
		nap();
	}
	if (result->probed || (qdb_shard_stats->visit_complete && (probe || !result->has_citus)))
		database->last = *result;
	database->last.has_citus |= result->has_citus;
	if (qdb_shard_stats->visit_complete)
		database->wanted = result->has_citus && (!probe || result->coordinator || result->in_doubt > 0);
}

static void
publish(void)
{
	QdbShardVisit sum = {0};
	ListCell   *cell;

	foreach(cell, databases)
	{
		const QdbShardVisit *last = &((Database *) lfirst(cell))->last;

		if (!last->coordinator || !has_links)
			continue;
		sum.groups += last->groups;
		sum.unfit += last->unfit;
		sum.in_doubt += last->in_doubt;
	}
	pg_atomic_write_u32(&qdb_shard_stats->groups, sum.groups);
	pg_atomic_write_u32(&qdb_shard_stats->unfit, sum.unfit);
	pg_atomic_write_u32(&qdb_shard_stats->in_doubt, sum.in_doubt);
}

void
qdb_shard_launcher_main(Datum arg)
{
	int64		pause_us = LAST_PAUSE_US;
	int64		next_us = 0;

	pqsignal(SIGHUP, SignalHandlerForConfigReload);
	pqsignal(SIGTERM, SignalHandlerForShutdownRequest);
	BackgroundWorkerUnblockSignals();
	BackgroundWorkerInitializeConnection(NULL, NULL, 0);
	for (watch();; nap())
	{
		bool		new_series = series_due;
		ListCell   *cell;

		if (!has_links)
			publish();
		if (!has_links || !qdb_may_write() || (!new_series && qdb_now_us() < next_us))
			continue;
		series_due = false;
		pause_us = new_series ? FIRST_PAUSE_US : Min(pause_us * 2, LAST_PAUSE_US);
		list_databases(new_series);
		foreach(cell, databases)
		{
			if (((Database *) lfirst(cell))->wanted && !series_due)
				visit(lfirst(cell), pause_us == LAST_PAUSE_US);
		}
		publish();
		next_us = qdb_now_us() + pause_us;
	}
}
