/*-------------------------------------------------------------------------
 *
 * copy.c
 *		Report a copied volume or a seed that cannot accept connections.
 *
 * Hot standby needs a complete list of the running transactions.  If one with
 * many subtransactions was open when the volume was copied, no more WAL arrives
 * to end it, and neither a session nor the bootstrap worker can start.
 *
 * Process: coordinator.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/xlog.h"
#include "access/xlogrecovery.h"

#include "base/datadir/former_identity.h"
#include "base/datadir/seed.h"
#include "base/bootstrap.h"
#include "cluster/membership/membership.h"

#define STALLED_US		(3 * 1000 * 1000)

static void
report_seed(void)
{
	const char *why = "this restored standby cannot accept connections, so it cannot join";

	(void) qdb_set_bootstrap_reason(why);
	ereport(LOG,
			(errmsg("[cluster] %s", why),
			 errdetail("A transaction with many subtransactions was open at the end of the archive."),
			 errhint("Empty the data directory. Restore again when that transaction has ended, or join a newly initialized server.")));
}

void
qdb_copy_tick(void)
{
	static XLogRecPtr last = InvalidXLogRecPtr;
	static int64 check_us = 0;
	XLogRecPtr	replayed;
	XLogRecPtr	end;
	TimeLineID	timeline;
	char		why[QDB_REASON_SIZE];

	if (qdb_shared->member || !RecoveryInProgress() || HotStandbyActive())
		return;
	replayed = GetXLogReplayRecPtr(NULL);
	if (replayed != last || replayed == InvalidXLogRecPtr)
	{
		last = replayed;
		check_us = qdb_now_us() + STALLED_US;
	}
	if (qdb_now_us() < check_us)
		return;
	check_us = PG_INT64_MAX;
	if (!EnableHotStandby || !(qdb_is_volume_copy() || qdb_is_seed()))
		return;
	qdb_effects.end_of_copy(&timeline, &end);
	if (replayed < end)
		return;
	if (qdb_is_seed())
	{
		report_seed();
		return;
	}
	snprintf(why, sizeof(why), "this copy cannot accept connections, and its WAL ends on timeline %u at %X/%X",
			 timeline, LSN_FORMAT_ARGS(end));
	(void) qdb_set_bootstrap_reason(why);
	ereport(LOG,
			(errmsg("[cluster] %s", why),
			 errdetail("The copy is incomplete, or a transaction with many subtransactions was open when it was taken."),
			 errhint("If all members were copied and this copy has the most WAL, run \"pg_ctl promote\" on it and empty the other data directories. Otherwise, empty this one.")));
}
