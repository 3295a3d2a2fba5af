/*-------------------------------------------------------------------------
 *
 * witness.c
 *		Start the WAL streamer on a witness.
 *
 * The postmaster starts the streamer once the server accepts connections,
 * which a witness never does (failover/witness.c).  The coordinator starts it
 * instead.
 *
 */
#include "postgres.h"

#include "postmaster/bgworker.h"
#include "utils/memutils.h"

#include "cluster/internal.h"

#define START_US			(1000 * 1000)

void
qdb_witness_tick(void)
{
	static BackgroundWorkerHandle *streamer = NULL;
	static int64 next_us = 0;
	BackgroundWorker worker = {.bgw_flags = BGWORKER_SHMEM_ACCESS,.bgw_start_time = BgWorkerStart_PostmasterStart,
	.bgw_restart_time = BGW_NEVER_RESTART};
	MemoryContext old;
	pid_t		pid;

	if (!qdb_is_witness() || qdb_is_router_member() ||
		qdb_shared->workers.streamer_pid != 0 || qdb_co.now_us < next_us ||
		(streamer != NULL && GetBackgroundWorkerPid(streamer, &pid) != BGWH_STOPPED))
		return;
	next_us = qdb_co.now_us + START_US;
	if (streamer != NULL)
		pfree(streamer);
	streamer = NULL;
	strlcpy(worker.bgw_name, "quantadb streamer", BGW_MAXLEN);
	strlcpy(worker.bgw_type, "quantadb streamer", BGW_MAXLEN);
	strlcpy(worker.bgw_library_name, "quantadb", BGW_MAXLEN);
	strlcpy(worker.bgw_function_name, "qdb_streamer_main", BGW_MAXLEN);
	old = MemoryContextSwitchTo(TopMemoryContext);
	if (!RegisterDynamicBackgroundWorker(&worker, &streamer))
		ereport(LOG, (errmsg("[cluster] could not start the WAL streamer of this witness: no background worker slot is free"),
					  errhint("Increase max_worker_processes.")));
	MemoryContextSwitchTo(old);
}
