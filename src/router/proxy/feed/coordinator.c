/*-------------------------------------------------------------------------
 *
 * stall.c
 *		Follow the other members while this node's coordinator does not run.
 *
 * The coordinator may hang on its disk, or be absent during a long crash restart.  The state that it last
 * published then says nothing about the primary.  The router must not touch that disk either, so it keeps its
 * log messages until the coordinator is back.
 *
 *-------------------------------------------------------------------------
 */
#include "router/proxy/internal.h"

#define STALL_US	INT64CONST(1000000)

static bool stalled = false;
static int64 replaced_us;		/* from when another node may be the primary */

bool
qdb_is_stalled(void)
{
	return stalled;
}

/* After a restart, the coordinator may take a while to catch up with the state that the feed has brought. */
static bool
coordinator_is_back(int64 silent_us)
{
	return silent_us <= STALL_US && qdb_refresh_state();
}

/* Silence that the router did not watch does not count, because the whole machine may have been paused. */
static int64
time_of_replacement(const QdbState *state)
{
	if (state->nmembers == 1 || !state->settings.auto_failover)
		return PG_INT64_MAX;
	return qdb_router_now_us + Max(state->settings.failover_ms * INT64CONST(1000) - STALL_US, STALL_US / 4);
}

static void
judge_own_node(void)
{
	const QdbState *state = &qdb_router_state.state;
	const QdbMember *self = qdb_member_by_id(state, qdb_router_state.self);

	if (self != NULL)
	{
		QdbMemberRoute *route = &qdb_router_state.routes[self - state->members];

		route->timed_out = qdb_router_now_us > replaced_us;
		route->reachable = !route->timed_out;
	}
}

/* Called at each tick, until the postmaster exits. */
void
qdb_stall_tick(void)
{
	int64		silent_us = qdb_router_now_us - qdb_coordinator_due_us();

	if (!stalled && silent_us > STALL_US && !dlist_is_empty(&qdb_sessions))
	{
		stalled = true;
		replaced_us = time_of_replacement(&qdb_router_state.state);
		qdb_defer_log();
		ereport(LOG, (errmsg("[router] coordinator is not responding, getting the cluster state from other members")));
	}
	else if (stalled && coordinator_is_back(silent_us))
	{
		qdb_end_stall();
		qdb_close_feeds();
		qdb_resume_log();
		ereport(LOG, (errmsg("[router] coordinator is responding again")));
	}
	if (!stalled)
		return;
	qdb_follow_members(true);
	judge_own_node();
}

void
qdb_end_stall(void)
{
	stalled = false;
}
