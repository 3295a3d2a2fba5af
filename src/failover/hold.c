/*-------------------------------------------------------------------------
 *
 * hold.c
 *		Replay stands still while WAL that it could read next is taken away.
 *
 * A position that was looked at while startup works says nothing a moment later.  Where
 * replay passes the fork while the WAL behind it is removed, the node needs a rewind, and the
 * rewind needs that very WAL: only a copy of everything would bring the node back.
 *
 * Startup pauses between two records.  The request stays until it is answered, so that replay
 * goes no further than the record that it is at, however long that one takes.
 *
 * Process: coordinator, in recovery.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/xlog.h"
#include "access/xlogrecovery.h"
#include "failover/hold.h"

#define LOOKS			10
#define LOOK_US			500
#define STILL_US		(1000 * 1000)

static uint64 held_epoch = 0;	/* the promise under which it is held; 0: none */

/*
 * Before it takes connections startup does not pause.  Then it replays what it can read, and
 * stands still only where it waits for WAL.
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
	return qdb_now_us() - since_us > STILL_US;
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
	for (int i = 0; i < LOOKS && GetRecoveryPauseState() != RECOVERY_PAUSED; i++)
		pg_usleep(LOOK_US);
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
