/*-------------------------------------------------------------------------
 *
 * peers.c
 *		The problems that a node finds by watching the other members.
 *
 * A heartbeat has the time of day of its sender.  Its difference from the time of its arrival is the offset between
 * the clocks, less the delay.  Within a window, the highest difference is therefore the best estimate of the offset,
 * and the spread is the extra delay.  A constant offset does no harm to elections or leases, and is not reported.
 *
 *-------------------------------------------------------------------------
 */
#include "core/problems/judge.h"

#include <inttypes.h>
#include <stddef.h>

#define WINDOW_US			INT64_C(3000000)
#define WINDOW_SAMPLES		3
#define STEP_US				INT64_C(1000000)
#define DELAY_US			INT64_C(250000)

/* The windows of two peers can end at different times. */
#define STEP_MEMORY_US		(3 * WINDOW_US)

/* A member that has restarted needs a moment to reconnect to all others. */
#define PARTITION_US		INT64_C(3000000)

static void
end_window(QdbPeerWatch *watch, int64_t now_us)
{
	int64_t		step = watch->has_last_offset ? watch->highest_offset - watch->last_offset : 0;
	bool		stepped = step >= STEP_US || step <= -STEP_US;

	if (stepped)
		watch->stepped_us = now_us;
	watch->delay_us = stepped ? 0 : watch->highest_offset - watch->lowest_offset;
	watch->last_offset = watch->highest_offset;
	watch->has_last_offset = true;
	watch->samples = 0;
}

void
qdb_watch_clock(QdbPeerWatch *watch, int64_t offset_us, int64_t now_us)
{
	if (watch->samples == 0)
	{
		watch->window_us = now_us;
		watch->highest_offset = watch->lowest_offset = offset_us;
	}
	if (offset_us > watch->highest_offset)
		watch->highest_offset = offset_us;
	if (offset_us < watch->lowest_offset)
		watch->lowest_offset = offset_us;
	if (++watch->samples >= WINDOW_SAMPLES && now_us - watch->window_us >= WINDOW_US)
		end_window(watch, now_us);
}

static void
judge_peer(const QdbNodeFacts *self, const QdbPeerFacts *peer, int64_t now_us, QdbProblemList *list)
{
	QdbPeerWatch *watch = peer->watch;

	if (peer->connected || watch->reached_us == 0)
		watch->reached_us = now_us;
	if (now_us - watch->reached_us >= PARTITION_US)
		qdb_add_problem(list, QDB_PROBLEM_PARTITION, watch->member, NULL,
						"node %s cannot reach node %s", self->name, peer->name);
	if (watch->delay_us >= DELAY_US)
		qdb_add_problem(list, QDB_PROBLEM_NETWORK_SLOW, self->member, NULL,
						"heartbeats from node %s to node %s were up to %" PRId64 " ms late",
						peer->name, self->name, watch->delay_us / 1000);
	watch->delay_us = 0;

	if (!peer->connected || !peer->working)
	{
		watch->interrupted = true;
		return;
	}
	if (watch->working_boot != 0 && (watch->interrupted || watch->working_boot != peer->boot))
		qdb_add_problem(list, QDB_PROBLEM_INTERRUPTED, watch->member, NULL, "node %s %s", peer->name,
						watch->working_boot != peer->boot ? "has restarted" : "was unreachable or not streaming");
	watch->working_boot = peer->boot;
	watch->interrupted = false;
}

void
qdb_judge_peers(const QdbNodeFacts *self, const QdbPeerFacts *peers, int npeers, int64_t now_us, QdbProblemList *list)
{
	int			compared = 0;
	int			stepped = 0;

	for (int i = 0; i < npeers; i++)
	{
		const QdbPeerWatch *watch = peers[i].watch;

		judge_peer(self, &peers[i], now_us, list);
		if (!peers[i].connected || !watch->has_last_offset)
			continue;
		compared++;
		stepped += watch->stepped_us != 0 && now_us - watch->stepped_us < STEP_MEMORY_US;
	}
	if (stepped * 2 > compared)
		qdb_add_problem(list, QDB_PROBLEM_CLOCK_UNSTEADY, self->member, NULL,
						"the clock of node %s jumped or drifted against those of the other members", self->name);
}
