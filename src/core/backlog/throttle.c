/*-------------------------------------------------------------------------
 *
 * throttle.c
 *		How far the primary may write, so that a failover stays within a time limit.
 *
 * The best successor allows as much WAL beyond its replay position as it can replay in time.  In a
 * steady state, writers therefore advance exactly as fast as that node replays.
 *
 *-------------------------------------------------------------------------
 */
#include "core/backlog/throttle.h"

#include <string.h>

/* The rest is for the election, and for changes of the rate. */
#define USED_PART		0.8

/* With less, writers would mostly wait for heartbeats. */
#define LEAST_US		500000
#define LEAST_BYTES		8192
#define MOST_BYTES		1e15

/* Beyond the limit, writers still get this fraction of what is replayed.  A large backlog is then no outage. */
#define SHARE_DIVISOR	4

/* Most conflicts end by themselves.  The best successor does not act if it is paused, so the others follow. */
#define BEST_UNBLOCKS_US	200000
#define OTHER_UNBLOCKS_US	3000000

#define SLOW_REPLAY_US	30000000

static uint64_t
allowed_by(const QdbPace *pace, const QdbState *state, int64_t limit_us)
{
	int64_t		left_us = limit_us - qdb_detection_us(state);
	int64_t		replay_us = left_us > LEAST_US ? left_us : LEAST_US;
	double		bytes = (double) pace->rate * ((double) replay_us * USED_PART - pace->stalled_ms * 1e3) / 1e6;

	return pace->replayed + (uint64_t) (bytes < LEAST_BYTES ? LEAST_BYTES : bytes > MOST_BYTES ? MOST_BYTES : bytes);
}

/* Returns the most that one successor has replayed since the last call. */
static uint64_t
note_progress(QdbThrottle *throttle, const QdbSuccessors *view)
{
	QdbAck		seen[QDB_MAX_MEMBERS] = {0};
	size_t		n = 0;
	uint64_t	most = 0;

	for (size_t i = 0; i < view->n; i++)
	{
		const QdbRehearsalNode *node = &view->nodes[i];

		if (!qdb_is_contender(view, node))
			continue;
		seen[n++] = (QdbAck) {node->member, node->pace.replayed};
		for (const QdbAck *old = throttle->seen; old < throttle->seen + throttle->nseen; old++)
			if (old->member == node->member && node->pace.replayed > old->lsn + most)
				most = node->pace.replayed - old->lsn;
	}
	memcpy(throttle->seen, seen, n * sizeof(QdbAck));
	throttle->nseen = n;
	return most;
}

QdbWriters
qdb_adjust_throttle(QdbThrottle *throttle, const QdbSuccessors *view, uint64_t end, int64_t limit_us, int64_t now_us)
{
	QdbEstimate best = qdb_estimate_failover(view);
	uint64_t	within_limit;
	uint64_t	progress;

	if (limit_us == 0 || best.successor == 0)
	{
		*throttle = (QdbThrottle) {0};
		return QDB_WRITERS_UNLIMITED;
	}
	within_limit = allowed_by(&best.pace, view->state, limit_us);
	progress = note_progress(throttle, view);
	if (progress > 0 || end <= within_limit || throttle->moved_us == 0)
		throttle->moved_us = now_us;
	if (end <= within_limit)
	{
		throttle->allowed = within_limit;
		throttle->slowing = false;
		return QDB_WRITERS_FREE;
	}

	/* Waiting no longer helps, and replay may itself be waiting for a query that waits for a writer. */
	if (now_us - throttle->moved_us >= QDB_THROTTLE_PATIENCE_S * INT64_C(1000000))
	{
		throttle->allowed = 0;
		return QDB_WRITERS_RELEASED;
	}

	/* What was allowed at an earlier rate, and has not been used, is forfeited. */
	if (throttle->allowed == 0 || (!throttle->slowing && throttle->allowed > end))
		throttle->allowed = end;
	throttle->slowing = true;
	throttle->allowed += progress / SHARE_DIVISOR;
	if (throttle->allowed < within_limit)
		throttle->allowed = within_limit;
	return QDB_WRITERS_SLOWED;
}

/* Half of the allowed backlog is left for the time until the queries have ended. */
int64_t
qdb_unblock_after_us(const QdbSuccessors *view, uint64_t self, int64_t limit_us)
{
	QdbEstimate best = qdb_estimate_failover(view);
	const QdbRehearsalNode *own = qdb_node_in(view, self);

	if (limit_us == 0 || best.successor == 0 || own == NULL || !qdb_is_contender(view, own) ||
		(uint64_t) best.backlog_bytes < (allowed_by(&best.pace, view->state, limit_us) - best.pace.replayed) / 2)
		return -1;
	for (size_t i = 0; i < view->n; i++)
		if (qdb_is_contender(view, &view->nodes[i]) && !view->nodes[i].pace.held)
			return -1;
	return best.successor == self ? BEST_UNBLOCKS_US : OTHER_UNBLOCKS_US;
}

/* Writers are kept just below a limit, so the threshold is well above it. */
bool
qdb_failover_is_slow(const QdbState *state, int64_t estimate_us, int64_t limit_us)
{
	int64_t		replay_us = estimate_us - qdb_detection_us(state);

	return limit_us == 0 ? replay_us > SLOW_REPLAY_US : estimate_us > limit_us / 2 * 3 && replay_us > 2 * LEAST_US;
}
