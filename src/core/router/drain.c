/*-------------------------------------------------------------------------
 *
 * drain.c
 *		Decide how long a switchover waits for routed sessions, and when it blocks new transactions.
 *
 * Every open transaction gets the whole grace period to finish, even if it could be replayed: a replay
 * can fail where waiting would not, and the transaction's next statement may write.
 *
 * A session that idles in a read-only transaction, or waits for a lock, often uses all of that time.  So
 * the grace period of repeatable transactions that are already open runs while other sessions keep
 * working.  For any other transaction it starts when new transactions are blocked.
 *
 *-------------------------------------------------------------------------
 */
#include "core/router/drain.h"

#define MAX_WATCH_US	2000000 /* part of MOVE_US in failover.c */

void
qdb_drain_begin(QdbDrain *drain, int64_t now_us, bool shutdown)
{
	drain->stage = shutdown ? QDB_DRAIN_BLOCK : QDB_DRAIN_WATCH;
	drain->began_us = drain->blocked_us = now_us;
}

void
qdb_drain_count(QdbDrainCensus *census, QdbActivity activity, bool predates_drain)
{
	if (activity == QDB_ACTIVITY_REPEATABLE && predates_drain)
		census->watched++;
	else if (activity != QDB_ACTIVITY_IDLE)
		census->others++;
}

bool
qdb_drain_advance(QdbDrain *drain, const QdbDrainCensus *census, int64_t now_us, int64_t grace_us)
{
	bool		awaits_watched = census->watched > 0 && now_us - drain->began_us < grace_us;
	bool		awaits_others = census->others > 0 && now_us - drain->blocked_us < grace_us;

	if (drain->stage == QDB_DRAIN_WATCH && (!awaits_watched || now_us - drain->began_us >= MAX_WATCH_US))
	{
		drain->stage = QDB_DRAIN_BLOCK;
		drain->blocked_us = now_us;
		return true;
	}
	if (drain->stage == QDB_DRAIN_BLOCK && !awaits_watched && !awaits_others)
	{
		drain->stage = QDB_DRAIN_DONE;
		return true;
	}
	return false;
}
