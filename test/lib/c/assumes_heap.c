/*
 * assumes_heap.c
 *		A background worker that runs some SQL, and then creates a slot for a table, as pglogical's apply worker does,
 *		and a function that calls heap_insert() for any table, as TimescaleDB's compression does.
 */
#include "postgres.h"

#include "access/heapam.h"
#include "access/table.h"
#include "access/tableam.h"
#include "access/xact.h"
#include "executor/spi.h"
#include "miscadmin.h"
#include "postmaster/bgworker.h"
#include "utils/builtins.h"
#include "utils/snapmgr.h"

PG_MODULE_MAGIC;
PG_FUNCTION_INFO_V1(run_worker);
PG_FUNCTION_INFO_V1(insert_as_heap);

PGDLLEXPORT void worker_main(Datum table);

void
worker_main(Datum table)
{
	BackgroundWorkerUnblockSignals();
	BackgroundWorkerInitializeConnection("postgres", NULL, 0);
	StartTransactionCommand();
	PushActiveSnapshot(GetTransactionSnapshot());
	SPI_connect();
	SPI_execute(MyBgworkerEntry->bgw_extra, false, 0);
	table_slot_create(table_open(DatumGetObjectId(table), RowExclusiveLock), NULL);
	elog(LOG, "the worker has its slot");
}

/* run_worker(library text, sql text, table regclass) returns when the worker has ended. */
Datum
run_worker(PG_FUNCTION_ARGS)
{
	BackgroundWorkerHandle *handle;
	BackgroundWorker worker = {
		.bgw_name = "apply",
		.bgw_flags = BGWORKER_SHMEM_ACCESS | BGWORKER_BACKEND_DATABASE_CONNECTION,
		.bgw_start_time = BgWorkerStart_RecoveryFinished,
		.bgw_restart_time = BGW_NEVER_RESTART,
		.bgw_function_name = "worker_main",
		.bgw_main_arg = PG_GETARG_DATUM(2),
		.bgw_notify_pid = MyProcPid
	};

	text_to_cstring_buffer(PG_GETARG_TEXT_PP(0), worker.bgw_library_name, sizeof(worker.bgw_library_name));
	text_to_cstring_buffer(PG_GETARG_TEXT_PP(1), worker.bgw_extra, sizeof(worker.bgw_extra));
	if (!RegisterDynamicBackgroundWorker(&worker, &handle))
		elog(ERROR, "could not start the worker");
	WaitForBackgroundWorkerShutdown(handle);
	PG_RETURN_VOID();
}

/* insert_as_heap(table regclass) inserts a null into a table of one column. */
Datum
insert_as_heap(PG_FUNCTION_ARGS)
{
	Relation	table = table_open(PG_GETARG_OID(0), RowExclusiveLock);

	simple_heap_insert(table, heap_form_tuple(RelationGetDescr(table), (Datum[]) {0}, (bool[]) {true}));
	table_close(table, NoLock);
	PG_RETURN_VOID();
}
