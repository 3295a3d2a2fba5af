/*-------------------------------------------------------------------------
 *
 * peer_worker.c
 *		Retry held changes, copy home tables, compare shared tables and schemas, purge
 *		deleted keys, and report to /metrics.
 *
 * The work is done by SQL functions, each in a transaction of its own.  The apply
 * workers of a database start this worker every few seconds.  It exits when it is
 * done, because it may have taken the last slot, which a rewind or the router needs.
 *
 * Process: quantadb peer worker, and apply workers.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/xact.h"
#include "miscadmin.h"
#include "pgstat.h"
#include "postmaster/bgworker.h"
#include "storage/ipc.h"
#include "tcop/tcopprot.h"
#include "utils/guc.h"
#include "utils/snapmgr.h"

#include "base/base.h"
#include "multimaster/engine.h"
#include "multimaster/peers.h"
#include "multimaster/rights.h"

#define WORKER_NAME			"quantadb peer worker"
#define SECOND_US			INT64CONST(1000000)
#define MAX_INTERVAL_S		10
#define RETRY_INTERVAL_US	(2 * SECOND_US)
#define MAX_ROWS_PER_STEP	10000

PGDLLEXPORT void qdb_peer_worker_main(Datum arg);

/* As of the last transaction. */
static bool has_migrations = false;

static int
interval_seconds(void)
{
	return Min(qdb_compare_interval_s, MAX_INTERVAL_S);
}

void
qdb_retry_held_soon(void)
{
	qdb_hasten_peer_visit(MyDatabaseId, RETRY_INTERVAL_US);
}

void
qdb_keep_peer_worker(void)
{
	static QdbWorker worker = {WORKER_NAME, "qdb_peer_worker_main", BgWorkerStart_RecoveryFinished,.connects = true};

	if (!qdb_claim_peer_visit(MyDatabaseId, interval_seconds() * SECOND_US))
		return;
	worker.arg = ObjectIdGetDatum(MyDatabaseId);
	(void) qdb_start_worker(&worker);
}

/* Run a query that returns one row of bigint values.  The worker ends if it has no place here. */
static void
run(const char *query, int64 *results)
{
	SetCurrentStatementStartTimestamp();
	StartTransactionCommand();
	if (!qdb_may_write() || !qdb_has_multimaster())
		proc_exit(0);
	has_migrations = qdb_has_migrations();
	SPI_connect();
	PushActiveSnapshot(GetTransactionSnapshot());
	pgstat_report_activity(STATE_RUNNING, query);
	if (SPI_execute(query, false, 0) != SPI_OK_SELECT || SPI_processed != 1)
		elog(ERROR, "could not execute \"%s\"", query);
	for (int i = 0; i < SPI_tuptable->tupdesc->natts; i++)
	{
		bool		isnull;

		results[i] = DatumGetInt64(SPI_getbinval(SPI_tuptable->vals[0], SPI_tuptable->tupdesc, i + 1, &isnull));
	}
	PopActiveSnapshot();
	SPI_finish();
	CommitTransactionCommand();
	pgstat_report_activity(STATE_IDLE, NULL);
	pgstat_report_stat(false);
}

/* Run a query that returns how many things it has done or found.  Returns whether there were any. */
static bool
any(const char *query)
{
	int64		count;

	run(query, &count);
	return count > 0;
}

/* Returns whether changes are held. */
static bool
report(void)
{
	int64		gauges[6] = {0};

	run("SELECT * FROM quantadb_mm.gauges(), quantadb_mm.low_sequences(), quantadb_mm.differing_objects()", gauges);
	qdb_publish_peer_gauges(&(QdbPeerGauges) {gauges[0], gauges[1], gauges[2], gauges[3], gauges[4], gauges[5]});
	return gauges[0] > 0;
}

/* Returns whether any row was compared. */
static bool
compare(void)
{
	int64		allowed = (int64) qdb_compare_rate * interval_seconds();
	int64		total = 0;
	int64		compared = 1;

	for (; total < allowed && compared > 0; total += compared)
		run(psprintf("SELECT quantadb_mm.compare_due(%d, %d)", (int) Min(allowed - total, MAX_ROWS_PER_STEP), qdb_compare_interval_s), &compared);
	return total > 0;
}

/* Each visit takes one step of each.  Returns whether the schemas were compared with a peer. */
static bool
keep_up(void)
{
	int64		checked = 0;
	int64		purged;

	if (qdb_compare_rate > 0)
		run(psprintf("SELECT quantadb_mm.check_schemas_due(%d)", qdb_compare_interval_s), &checked);
	if (qdb_keep_deleted_s >= 0)
		run(psprintf("SELECT quantadb_mm.purge_due(%d)", qdb_keep_deleted_s), &purged);
	if (has_migrations)
		run("SELECT quantadb_mm.drop_old_versions()", &purged);
	return checked > 0;
}

void
qdb_peer_worker_main(Datum arg)
{
	pqsignal(SIGTERM, die);
	BackgroundWorkerUnblockSignals();
	if (!qdb_become_peer_worker(DatumGetObjectId(arg)))
		return;
	BackgroundWorkerInitializeConnectionByOid(DatumGetObjectId(arg), InvalidOid, 0);
	qdb_use_worker_settings();
	SetConfigOption("session_replication_role", "replica", PGC_SUSET, PGC_S_OVERRIDE);
	while (any("SELECT quantadb_mm.renew_ranges()"))
		CHECK_FOR_INTERRUPTS();
	if (report() || any("SELECT quantadb_mm.awaited_homes()"))
	{
		qdb_retry_held_soon();

		/* A copy that has failed is not due again for a while. */
		while (any("SELECT quantadb_mm.retry_due()") || any("SELECT quantadb_mm.follow_homes()"))
			(void) report();
	}
	else if (compare())
		(void) report();
	if (keep_up())
		(void) report();
}
