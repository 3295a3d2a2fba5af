/*-------------------------------------------------------------------------
 *
 * usage.c
 *		Measure disks, connections and transaction IDs.
 *
 *-------------------------------------------------------------------------
 */
#include "base/monitor/usage.h"

#include "access/multixact.h"
#include "access/xlog.h"
#include "access/xlog_internal.h"
#include "miscadmin.h"
#include "server/stored.h"
#include "storage/proc.h"
#include "utils/guc.h"

#include "base/datadir/volume.h"

/* SetMultiXactIdLimit() stops this far before the wraparound, and does not export its limit. */
#define MULTIXACT_MARGIN	3000000

int
qdb_read_disks(QdbDiskUsage disks[QDB_NDISKS])
{
	static const char *const paths[QDB_NDISKS] = {".", XLOGDIR};
	static const char *const names[QDB_NDISKS] = {"data", "wal"};
	int			n = 0;

	for (int i = 0; i < QDB_NDISKS; i++)
	{
		QdbVolumeSpace space;

		if (!qdb_measure_volume(paths[i], &space) || space.size_bytes == 0)
			continue;
		disks[n].name = names[i];
		disks[n].free_bytes = (int64) space.free_bytes;
		disks[n].size_bytes = (int64) space.size_bytes;
		n++;
	}
	return n;
}

uint64
qdb_webhook_backlog(const QdbState *state)
{
	uint64		waiting = 0;

	for (int i = 0; i < QDB_MAX_WEBHOOKS; i++)
	{
		if (state->webhook_told[i] != 0)
			waiting = Max(waiting, state->journal_next - 1 - state->webhook_told[i]);
	}
	return waiting;
}

/* Client backends get the first entries.  Before PostgreSQL 17, a free entry keeps its pid, but not its latch. */
int
qdb_count_connections(void)
{
	int			n = 0;

	for (int i = 0; i < MaxConnections; i++)
		n += ProcGlobal->allProcs[i].procLatch.owner_pid != 0;
	return n;
}

static int
reserved_slots(const char *setting)
{
	const char *value = GetConfigOption(setting, true, false);

	return value != NULL ? atoi(value) : 0;
}

int
qdb_connection_limit(void)
{
	return MaxConnections - reserved_slots("superuser_reserved_connections") - reserved_slots("reserved_connections");
}

/* Each of the two reads is atomic, and a slightly old value does no harm. */
int64
qdb_xids_left(void)
{
	return (int32) (TransamVariables->xidStopLimit - XidFromFullTransactionId(TransamVariables->nextXid));
}

/* While the lock is taken, this repeats the last result.  A second share lock is granted at once. */
int64
qdb_multixacts_left(void)
{
	static int64 left = PG_INT32_MAX;
	MultiXactId oldest;
	MultiXactId next;

	if (!LWLockConditionalAcquire(MultiXactGenLock, LW_SHARED))
		return left;
	ReadMultiXactIdRange(&oldest, &next);
	LWLockRelease(MultiXactGenLock);
	left = PG_INT32_MAX - MULTIXACT_MARGIN - (int64) (MultiXactId) (next - oldest);
	return left;
}
