/*-------------------------------------------------------------------------
 *
 * bootstrap.c
 *		Start the bootstrap worker, and end the forming phase of a new cluster.
 *
 * Process: coordinator.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "miscadmin.h"
#include "postmaster/bgworker.h"
#include "utils/memutils.h"

#include "base/bootstrap.h"
#include "cluster/membership/membership.h"

#define RESTART_US		(1000 * 1000)

static BackgroundWorkerHandle *handle = NULL;

static bool
worker_is_running(void)
{
	pid_t		pid;

	if (handle != NULL && GetBackgroundWorkerPid(handle, &pid) == BGWH_STOPPED)
	{
		pfree(handle);
		handle = NULL;
	}
	return handle != NULL;
}

static void
start_worker(void)
{
	BackgroundWorker worker = {
		.bgw_name = "quantadb bootstrap",
		.bgw_type = "quantadb bootstrap",
		.bgw_flags = BGWORKER_SHMEM_ACCESS | BGWORKER_BACKEND_DATABASE_CONNECTION,
		.bgw_start_time = BgWorkerStart_ConsistentState,
		.bgw_restart_time = BGW_NEVER_RESTART,
		.bgw_library_name = "quantadb",
		.bgw_function_name = "qdb_bootstrap_main",
	};
	const char *no_slot = "no background worker slot is free; increase max_worker_processes";
	MemoryContext old_context = MemoryContextSwitchTo(TopMemoryContext);

	if (!RegisterDynamicBackgroundWorker(&worker, &handle) && qdb_set_bootstrap_reason(no_slot))
		ereport(LOG, (errmsg("[cluster] bootstrap: %s", no_slot)));
	MemoryContextSwitchTo(old_context);
}

bool
qdb_bootstrap_tick(void)
{
	static int64 next_start_us = 0;

	if (!qdb_awaits_cluster())
	{
		if (qdb_shared->member && qdb_co.raft != NULL)
			qdb_check_forming(qdb_co.state);
		return false;
	}
	if (qdb_co.now_us >= next_start_us && !worker_is_running() && !qdb_bootstrap_worker_exists())
	{
		next_start_us = qdb_co.now_us + RESTART_US;
		start_worker();
	}
	return true;
}
