/*-------------------------------------------------------------------------
 *
 * coordinator.c
 *		Take the cluster state from this node's coordinator, or from the other members while that does not run.
 *
 * The coordinator may hang on its disk, or be absent during a long crash restart.  The state that it last
 * published then says nothing about the primary.  The router must not touch that disk either, so it keeps its
 * log messages until the coordinator is back.
 *
 *-------------------------------------------------------------------------
 */
#include "router/proxy/feed/feed.h"

#include "utils/guc.h"
#include "utils/timestamp.h"

#include "net/tls.h"

#define STALL_US	INT64CONST(1000000)
#define OPENING_US	INT64CONST(500000)	/* less than LINGER_US in cluster/election/handover.c */

static bool stalled = false;
static bool follows_successor = false;
static int64 replaced_us;		/* from when another node may be the primary */

bool
qdb_refresh_state(void)
{
	static QdbRouterState fresh;
	uint32		key_generation = qdb_router_state.key_generation;
	uint64		boot = qdb_router_state.boot;

	if (!qdb_read_router_state(&fresh))
		return false;
	if (fresh.self == 0 || (fresh.state.cluster_id[0] != '\0' && qdb_router_state.state.cluster_id[0] != '\0' &&
							strcmp(fresh.state.cluster_id, qdb_router_state.state.cluster_id) != 0))
		qdb_router_stops = true;
	if (!qdb_adopt_state(&fresh))
		return false;
	if (fresh.key_generation != key_generation || fresh.boot != boot)
	{
		const char *why;

		/* Read the files now, because the disk may hang when they are needed. */
		qdb_keys_changed();
		SSL_free(qdb_tls_connect(&why));
	}
	if (fresh.reloaded > PgReloadTime)
	{
		ProcessConfigFile(PGC_SIGHUP);
		qdb_load_client_tls();
	}
	qdb_note_marks(&fresh.state);
	qdb_serve_predecessors(true);
	return true;
}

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
	int			slot = qdb_member_slot(qdb_router_state.self);

	if (slot < 0)
		return;
	qdb_router_state.routes[slot].timed_out = qdb_router_now_us > replaced_us;
	qdb_router_state.routes[slot].reachable = !qdb_router_state.routes[slot].timed_out;
}

/*
 * A former primary restarts even if its successor does not accept writes yet.  Its coordinator would report the opening
 * only when it has caught up, and by then the successor has stopped waiting for our transactions.
 */
static bool
may_miss_opening(const QdbState *state)
{
	const QdbGrant *grant = qdb_current_grant(state);

	if (grant == NULL || grant->opened || dlist_is_empty(&qdb_sessions))
		return false;

	/* A feed has only the current grant. */
	return follows_successor || (grant > state->grants && grant[-1].holder == qdb_router_state.self &&
								 qdb_router_now_us - qdb_epoch_seen_us > OPENING_US);
}

/* Called at each tick, until the postmaster exits. */
void
qdb_stall_tick(void)
{
	int64		silent_us = qdb_router_now_us - qdb_coordinator_due_us();
	bool		has_followed = follows_successor;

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
	follows_successor = may_miss_opening(&qdb_router_state.state);
	if (stalled || follows_successor)
		qdb_follow_members(true);
	else if (has_followed)
		qdb_close_feeds();
	if (stalled)
		judge_own_node();
}

void
qdb_end_stall(void)
{
	stalled = false;
}
