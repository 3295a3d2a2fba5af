/*-------------------------------------------------------------------------
 *
 * hold.c
 *		Pause replay while WAL that it could read next is removed.
 *
 * While the startup process runs, any replay position that we read is
 * immediately stale.  If replay passes the timeline switch point while the WAL
 * after it is being removed, the node needs a rewind.  The rewind needs that
 * same WAL, so only a full clone could repair the node.
 *
 * The startup process pauses between two records.  The pause request stays in
 * effect until it is honored, so replay stops after the current record,
 * however long that record takes.
 *
 * Process: coordinator, in recovery.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/xlog.h"
#include "access/xlogrecovery.h"
#include "failover/failover.h"

#define MAX_POLLS			10
#define POLL_US			500
#define IDLE_US		(1000 * 1000)

static uint64 held_epoch = 0;	/* promised epoch of the pause, or 0 */

/*
 * The startup process does not pause before hot standby is active.  Until then
 * it replays all that it can read, and only stops to wait for more WAL.
 */
static bool
waits_for_wal(void)
{
	static XLogRecPtr seen = InvalidXLogRecPtr;
	static int64 since_us = 0;
	XLogRecPtr	begun = GetCurrentReplayRecPtr(NULL);

	if (begun != seen || begun != GetXLogReplayRecPtr(NULL))
	{
		seen = begun;
		since_us = qdb_now_us();
	}
	return qdb_now_us() - since_us > IDLE_US;
}

bool
qdb_hold_replay(void)
{
	if (!HotStandbyActive())
		return waits_for_wal();
	if (!qdb_holds_replay())
	{
		held_epoch = qdb_shared->promise.epoch;
		ereport(LOG, (errmsg("[failover] pausing replay at %X/%X to remove diverged WAL",
							 LSN_FORMAT_ARGS(GetXLogReplayRecPtr(NULL)))));
	}
	if (GetRecoveryPauseState() == RECOVERY_NOT_PAUSED)
		SetRecoveryPause(true);
	WakeupRecovery();
	for (int i = 0; i < MAX_POLLS && GetRecoveryPauseState() != RECOVERY_PAUSED; i++)
		pg_usleep(POLL_US);
	return GetRecoveryPauseState() == RECOVERY_PAUSED;
}

void
qdb_release_replay(void)
{
	if (held_epoch != 0)
		SetRecoveryPause(false);
	held_epoch = 0;
}

bool
qdb_holds_replay(void)
{
	return held_epoch != 0 && held_epoch == qdb_shared->promise.epoch;
}
