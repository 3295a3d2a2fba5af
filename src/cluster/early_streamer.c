/*-------------------------------------------------------------------------
 *
 * early_streamer.c
 *		Start the WAL streamer on a member that accepts no sessions.
 *
 * The postmaster starts the streamer once the server accepts sessions.  A witness never does (failover/witness.c), a
 * donor may still be recovering, and a standby may be waiting for a snapshot (postgres.md 170).
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "base/monitor/consistency.h"
#include "cluster/internal.h"

#define START_US			(1000 * 1000)

void
qdb_early_streamer_tick(void)
{
	static QdbWorker streamer = {
		"quantadb streamer", "qdb_early_streamer_main", BgWorkerStart_PostmasterStart,.pause_us = START_US
	};
	bool		is_needed = qdb_is_witness() || qdb_shared->donation.epoch != 0 || qdb_is_consistent();

	if (is_needed && !qdb_accepts_sessions() && !qdb_is_router_member() &&
		qdb_shared->workers.streamer_pid == 0 && qdb_worker_is_due(&streamer))
		(void) qdb_start_worker(&streamer);
}
