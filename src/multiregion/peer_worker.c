/*-------------------------------------------------------------------------
 *
 * peer_worker.c
 *		Retry held changes, compare the copies of shared tables, and report to /metrics.
 *
 * The work is done by SQL functions, each in a transaction of its own.  The apply
 * workers of a database start this worker, and again if it has ended.  A server
 * without peers therefore has no such process.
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
#include "postmaster/interrupt.h"
#include "storage/ipc.h"
#include "tcop/tcopprot.h"
#include "utils/guc.h"
#include "utils/snapmgr.h"
#include "utils/wait_event.h"

#include "base/base.h"
#include "base/peer_stats.h"
#include "multiregion/engine.h"
#include "multiregion/peers.h"

#define WORKER_NAME			"quantadb peer worker"
#define NAP_MS				1000
#define SECOND_US			INT64CONST(1000000)
#define START_INTERVAL_US	(10 * SECOND_US)

/* Each step of the comparison connects to a peer, so it takes the rows of several seconds. */
#define SECONDS_PER_STEP	10
#define MAX_ROWS_PER_STEP	10000

PGDLLEXPORT void qdb_peer_worker_main(Datum arg);

void
qdb_use_worker_settings(void)
{
	SetConfigOption("default_transaction_isolation", "read committed", PGC_SUSET, PGC_S_OVERRIDE);
	SetConfigOption("default_transaction_read_only", "off", PGC_SUSET, PGC_S_OVERRIDE);
}

void
qdb_keep_peer_worker(void)
{
	static int64 next_us = 0;
	static bool complained = false;
	BackgroundWorker worker = {0};
	bool		started;

	if (qdb_now_us() < next_us)
		return;
	next_us = qdb_now_us() + START_INTERVAL_US;
	if (qdb_has_peer_worker(MyDatabaseId))
		return;
	worker.bgw_flags = BGWORKER_SHMEM_ACCESS | BGWORKER_BACKEND_DATABASE_CONNECTION;
	worker.bgw_start_time = BgWorkerStart_RecoveryFinished;
	worker.bgw_restart_time = BGW_NEVER_RESTART;
	worker.bgw_main_arg = ObjectIdGetDatum(MyDatabaseId);
	strlcpy(worker.bgw_name, WORKER_NAME, BGW_MAXLEN);
	strlcpy(worker.bgw_type, WORKER_NAME, BGW_MAXLEN);
	strlcpy(worker.bgw_library_name, "quantadb", BGW_MAXLEN);
	strlcpy(worker.bgw_function_name, "qdb_peer_worker_main", BGW_MAXLEN);
	started = RegisterDynamicBackgroundWorker(&worker, NULL);
	if (!started && !complained)
		ereport(WARNING,
				(errmsg("no background worker is free to retry held changes and to compare shared tables"),
				 errhint("Increase max_worker_processes.")));
	complained = !started;
}

/* Run a query that returns one row of bigint values.  The worker ends if there is no row. */
static void
run(const char *query, int64 *results)
{
	SetCurrentStatementStartTimestamp();
	StartTransactionCommand();
	if (!qdb_extension_is_updated())
		proc_exit(0);
	qdb_connect_spi();
	PushActiveSnapshot(GetTransactionSnapshot());
	pgstat_report_activity(STATE_RUNNING, query);
	if (SPI_execute(query, false, 0) != SPI_OK_SELECT)
		elog(ERROR, "could not execute \"%s\"", query);
	if (SPI_processed == 0)
		proc_exit(0);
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

/* Returns true if there is more to do at once. */
static bool
work(void)
{
	static int64 compare_us = 0;
	int64		results[3];

	run("SELECT * FROM quantadb_mm.gauges()", results);
	qdb_publish_peer_gauges(&(QdbPeerGauges) {.held_tables = results[0],.differing_rows = results[1],.read_only_tables = results[2]});
	if (results[0] > 0)
	{
		run("SELECT quantadb_mm.retry_due()", results);
		return results[0] > 0;
	}
	if (qdb_compare_rate > 0 && qdb_now_us() >= compare_us)
	{
		char		query[64];

		snprintf(query, sizeof(query), "SELECT quantadb_mm.compare_due(%d, %d)",
				 Min(qdb_compare_rate * SECONDS_PER_STEP, MAX_ROWS_PER_STEP), qdb_compare_interval_s);
		run(query, results);
		compare_us = qdb_now_us() + results[0] * SECOND_US / qdb_compare_rate;
		return results[0] > 0;
	}
	return false;
}

/* After an error, the process ends.  The apply workers start another within START_INTERVAL_US. */
void
qdb_peer_worker_main(Datum arg)
{
	pqsignal(SIGHUP, SignalHandlerForConfigReload);
	pqsignal(SIGTERM, die);
	BackgroundWorkerUnblockSignals();
	if (!qdb_become_peer_worker(DatumGetObjectId(arg)))
		return;
	BackgroundWorkerInitializeConnectionByOid(DatumGetObjectId(arg), InvalidOid, 0);
	qdb_use_worker_settings();
	SetConfigOption("search_path", "pg_catalog, pg_temp", PGC_SUSET, PGC_S_OVERRIDE);
	SetConfigOption("session_replication_role", "replica", PGC_SUSET, PGC_S_OVERRIDE);
	for (;;)
	{
		if (!qdb_may_write() || !work())
			(void) WaitLatch(MyLatch, WL_LATCH_SET | WL_TIMEOUT | WL_EXIT_ON_PM_DEATH, NAP_MS, PG_WAIT_EXTENSION);
		ResetLatch(MyLatch);
		CHECK_FOR_INTERRUPTS();
		if (ConfigReloadPending)
		{
			ConfigReloadPending = false;
			ProcessConfigFile(PGC_SIGHUP);
		}
	}
}
