/*-------------------------------------------------------------------------
 *
 * drain.c
 *		Decide which routed sessions a switchover waits for, and which ones it blocks.
 *
 * A replay can fail where waiting would not, so replayable transactions first get time to finish while
 * all other sessions keep running.  After that, only a transaction that cannot be replayed and a
 * running statement delay other clients for more than a moment.
 *
 *-------------------------------------------------------------------------
 */
#include "core/drain.h"

#define MAX_WATCH_US	2000000 /* the leader allows a switchover 10 s */
#define FINISH_US		100000	/* for all open transactions */

void
qdb_drain_count(QdbDrainCensus *census, const QdbDrainSession *session)
{
	if (session->activity == QDB_ACTIVITY_IDLE)
		return;
	if (session->activity == QDB_ACTIVITY_UNREPEATABLE)
	{
		census->unrepeatable++;
		return;
	}
	census->watched += session->has_worked && session->predates_drain;
	if (session->activity == QDB_ACTIVITY_PARKED)
		census->paused += session->has_worked;
	else if (session->awaits_lock)
		census->paused++;
	else
		census->running++;
}

/* Parked sessions keep running while an unrepeatable transaction is open, because it may need their locks. */
static QdbDrainStage
next_stage(QdbDrainStage stage, const QdbDrainCensus *census, int64_t elapsed_us, int64_t grace_us)
{
	if (stage == QDB_DRAIN_NONE)
		return QDB_DRAIN_WATCH;
	if (stage == QDB_DRAIN_WATCH)
		return census->watched > 0 && elapsed_us < grace_us && elapsed_us < MAX_WATCH_US ? stage : QDB_DRAIN_BLOCK_NEW;
	if (stage == QDB_DRAIN_DONE || elapsed_us >= grace_us)
		return QDB_DRAIN_DONE;
	if (census->unrepeatable > 0 || (elapsed_us < FINISH_US && census->running + census->paused > 0))
		return QDB_DRAIN_BLOCK_NEW;
	return stage == QDB_DRAIN_BLOCK_PARKED && census->running == 0 ? QDB_DRAIN_DONE : QDB_DRAIN_BLOCK_PARKED;
}

bool
qdb_drain_advance(QdbDrain *drain, const QdbDrainCensus *census, int64_t now_us, int64_t grace_us)
{
	QdbDrainStage before = drain->stage;

	drain->stage = next_stage(before, census, now_us - drain->since_us, grace_us);
	if (drain->stage != before && before <= QDB_DRAIN_WATCH)
		drain->since_us = now_us;
	return drain->stage != before;
}

bool
qdb_drain_blocks(QdbDrainStage stage, QdbActivity activity)
{
	return (activity == QDB_ACTIVITY_IDLE && stage >= QDB_DRAIN_BLOCK_NEW) ||
		(activity == QDB_ACTIVITY_PARKED && stage >= QDB_DRAIN_BLOCK_PARKED);
}
