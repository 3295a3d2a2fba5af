/*-------------------------------------------------------------------------
 *
 * witness.c
 *		Start the WAL streamer on a witness, or on a donor that is still recovering.
 *
 * The postmaster starts the streamer once the server accepts connections,
 * which a witness never does (failover/witness.c).  The coordinator starts it
 * instead.
 *
 */
#include "postgres.h"

#include "access/xlog.h"
#include "access/xlogrecovery.h"

#include "cluster/internal.h"

#define START_US			(1000 * 1000)

void
qdb_witness_tick(void)
{
	static BackgroundWorkerHandle *streamer = NULL;
	static int64 next_us = 0;
	bool		donor = !qdb_is_witness() && qdb_shared->donation.epoch != 0 && !HotStandbyActive() &&
		RecoveryInProgress();
	QdbWorker	worker = {
		"quantadb streamer", "qdb_streamer_main", BgWorkerStart_PostmasterStart,.arg = BoolGetDatum(donor)
	};

	if (!(qdb_is_witness() || donor) || qdb_is_router_member() ||
		qdb_shared->workers.streamer_pid != 0 || qdb_co.now_us < next_us || qdb_worker_is_running(&streamer))
		return;
	next_us = qdb_co.now_us + START_US;
	if (!qdb_start_worker(&worker, &streamer))
		ereport(LOG, (errmsg("[cluster] could not start the WAL streamer: no background worker slot is free"),
					  errhint("Increase max_worker_processes.")));
}
