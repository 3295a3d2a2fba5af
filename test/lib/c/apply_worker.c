/*-------------------------------------------------------------------------
 *
 * apply_worker.c
 *		A background worker that commits like the apply worker of a replication extension.
 *
 * As pglogical does, it turns synchronous_commit off, commits under a replication origin, and
 * reports the commit by a route that QuantaDB cannot intercept, here the server log.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/xact.h"
#include "executor/spi.h"
#include "fmgr.h"
#include "miscadmin.h"
#include "postmaster/bgworker.h"
#include "utils/builtins.h"
#include "utils/guc.h"
#include "utils/snapmgr.h"

PG_MODULE_MAGIC;

PG_FUNCTION_INFO_V1(start_apply_worker);
extern PGDLLEXPORT void apply_worker_main(Datum arg);

/* start_apply_worker(library text, statements text) returns whether a worker was free. */
Datum
start_apply_worker(PG_FUNCTION_ARGS)
{
	BackgroundWorker worker = {
		.bgw_name = "test apply",
		.bgw_type = "test apply",
		.bgw_flags = BGWORKER_SHMEM_ACCESS | BGWORKER_BACKEND_DATABASE_CONNECTION,
		.bgw_start_time = BgWorkerStart_RecoveryFinished,
		.bgw_restart_time = BGW_NEVER_RESTART,
		.bgw_function_name = "apply_worker_main"
	};

	text_to_cstring_buffer(PG_GETARG_TEXT_PP(0), worker.bgw_library_name, sizeof(worker.bgw_library_name));
	text_to_cstring_buffer(PG_GETARG_TEXT_PP(1), worker.bgw_extra, sizeof(worker.bgw_extra));
	PG_RETURN_BOOL(RegisterDynamicBackgroundWorker(&worker, NULL));
}

void
apply_worker_main(Datum arg)
{
	BackgroundWorkerUnblockSignals();
	BackgroundWorkerInitializeConnection("postgres", NULL, 0);
	SetConfigOption("synchronous_commit", "off", PGC_BACKEND, PGC_S_OVERRIDE);

	StartTransactionCommand();
	PushActiveSnapshot(GetTransactionSnapshot());
	SPI_connect();
	if (SPI_execute(MyBgworkerEntry->bgw_extra, false, 0) < 0)
		elog(ERROR, "could not execute \"%s\"", MyBgworkerEntry->bgw_extra);
	SPI_finish();
	PopActiveSnapshot();
	CommitTransactionCommand();

	/* A report over a connection would not check for interrupts first. */
	HOLD_INTERRUPTS();
	elog(LOG, "reported to the provider: %s", MyBgworkerEntry->bgw_extra);
}
