/*-------------------------------------------------------------------------
 *
 * globals.c
 *		What all subjects of the router process share.
 *
 *-------------------------------------------------------------------------
 */
#include "router/proxy/session/session.h"

#include "utils/timestamp.h"

QdbRouterState qdb_router_state;
const QdbClusterLink *qdb_cluster_link = NULL;
const QdbRouterSteps *qdb_steps;
int64		qdb_router_now_us;
int64		qdb_next_tick_us = 0;
volatile sig_atomic_t qdb_router_stops = false;

void
qdb_tick_soon(void)
{
	qdb_next_tick_us = 0;
}

void
qdb_count_routed(QdbRouterCount count)
{
	pg_atomic_fetch_add_u64(qdb_router_count(count), 1);
}

/* Converts a time of the router's clock. */
TimestampTz
qdb_router_timestamp(int64 us)
{
	static int64 measured_us = 0;
	static int64 difference;

	if (measured_us != qdb_router_now_us)
		difference = GetCurrentTimestamp() - qdb_now_us();
	measured_us = qdb_router_now_us;
	return us + difference;
}

/* Returns the index in the member list, or -1 if there is no such member. */
int
qdb_member_slot(uint64 id)
{
	const QdbMember *member = qdb_member_by_id(&qdb_router_state.state, id);

	return member != NULL ? member - qdb_router_state.state.members : -1;
}
