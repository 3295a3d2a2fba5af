/*-------------------------------------------------------------------------
 *
 * cluster_link.c
 *		Make this router process serve a cluster link.
 *
 * In this process qdb_router_state describes the other cluster, of which it is not a member, and comes
 * from that cluster's feed (follow.c).  The link's definition comes from this cluster's state.
 *
 * Each feed occupies a process of the other cluster.  So a replica without sessions only checks the link
 * now and then.
 *
 *-------------------------------------------------------------------------
 */
#include "router/proxy/feed/feed.h"

#include "utils/guc.h"
#include "utils/timestamp.h"

#define CHECK_INTERVAL_US	INT64CONST(30000000)
#define CHECK_US			INT64CONST(4000000)
#define IDLE_US				INT64CONST(60000000)

static int	own_slot;
static QdbClusterLink definition;
static QdbCaller caller;
static bool caller_is_open = false;
static int64 follow_until_us = 0;
static QdbLinkStatus status;

void
qdb_become_link_router(int slot)
{
	own_slot = slot;
	qdb_cluster_link = &definition;
}

/* A different port or cluster needs a new process, which the coordinator starts. */
static void
adopt_definition(const QdbClusterLink *fresh)
{
	if (fresh->port == 0 || (definition.port != 0 &&
							 (fresh->port != definition.port || strcmp(fresh->cluster_id, definition.cluster_id) != 0)))
	{
		qdb_router_stops = true;
		return;
	}
	if (fresh->revision != definition.revision)
	{
		qdb_follow_members(false);
		follow_until_us = Max(follow_until_us, qdb_router_now_us + IDLE_US);
		qdb_tick_soon();
	}
	definition = *fresh;
	strlcpy(qdb_router_state.state.cluster_id, definition.cluster_id, sizeof(definition.cluster_id));
	qdb_set_feed_seeds(definition.addresses);
}

void
qdb_refresh_cluster_link(void)
{
	static uint32 known_version = 1;	/* no consistent state has an odd one */
	static uint64 journal_next = 0;
	static QdbRouterState local;
	uint32		version = qdb_router_state_version();

	if (version == known_version || !qdb_copy_router_state(&local))
		return;
	known_version = version;
	if (local.self == 0)
		qdb_router_stops = true;
	if (local.state.cluster_id[0] != '\0')	/* empty after the coordinator's
											 * restart */
		strlcpy(caller.cluster_id, local.state.cluster_id, sizeof(caller.cluster_id));
	caller.epoch = qdb_caller_epoch(&local.state, local.self, local.boot);
	caller_is_open = caller.epoch != 0 && qdb_current_grant(&local.state)->opened;
	if (local.reloaded > PgReloadTime)
	{
		ProcessConfigFile(PGC_SIGHUP);
		qdb_load_client_tls();
	}

	/* A coordinator replays old states after a restart. */
	if (local.state.journal_next < journal_next)
		return;
	journal_next = local.state.journal_next;
	adopt_definition(&local.state.links.links[own_slot]);
}

/* Called for each new client.  The state may have changed since this process woke up. */
QdbCaller
qdb_current_caller(void)
{
	qdb_refresh_cluster_link();
	if (qdb_router_now_us >= follow_until_us)
		qdb_tick_soon();
	follow_until_us = qdb_router_now_us + IDLE_US;
	return caller;
}

/*
 * Called before a client logs in; returns false if it has to wait.  Until a new primary accepts writes,
 * its decisions to commit may yet be discarded, so it must not resolve prepared transactions (I19).
 */
bool
qdb_confirm_caller(QdbCaller *claimed)
{
	qdb_refresh_cluster_link();
	if (claimed->epoch != caller.epoch)
		claimed->epoch = 0;
	return claimed->epoch == 0 || caller_is_open;
}

static void
update_status(const char *port_failure)
{
	const QdbState *state = &qdb_router_state.state;
	const QdbGrant *grant = qdb_current_grant(state);
	const QdbMember *primary = grant != NULL && grant->opened && !state->seat_released ? qdb_member_by_id(state, grant->holder) : NULL;
	const char *failure = qdb_feed_failure();
	int			can_lose = primary != NULL ? qdb_feed_can_lose(primary->id) : -1;

	/* Keep the previous result while the first attempts are in progress. */
	if (status.revision == definition.revision && qdb_feeds_are_starting() && can_lose < 0)
		return;
	memset(&status, 0, sizeof(status));
	status.revision = definition.revision;
	status.connected = failure == NULL;
	status.failed = failure == qdb_token_refused || port_failure != NULL;
	status.open = can_lose >= 0;
	status.epoch = state->epoch;
	status.can_lose = Max(can_lose, 0);
	strlcpy(status.cluster_name, state->cluster_name, sizeof(status.cluster_name));
	qdb_list_link_addresses(state, status.addresses);
	if (status.open)
		strlcpy(status.primary, primary->name, sizeof(status.primary));
	if (port_failure != NULL || failure != NULL)
		strlcpy(status.why_not, port_failure != NULL ? port_failure : failure, sizeof(status.why_not));
	else if (primary == NULL)
		strlcpy(status.why_not, "The other cluster has no primary.", sizeof(status.why_not));
	else if (!status.open)
		snprintf(status.why_not, sizeof(status.why_not), "The primary of the other cluster is not reachable at %s, port %d.",
				 primary->host, primary->sql_port);
}

bool
qdb_cluster_link_tick(int sessions, const char *port_failure)
{
	bool		follows;

	if (sessions > 0 || caller.epoch != 0)
		follow_until_us = qdb_router_now_us + IDLE_US;
	else if (qdb_router_now_us >= follow_until_us + CHECK_INTERVAL_US)
		follow_until_us = qdb_router_now_us + CHECK_US;
	follows = qdb_router_now_us < follow_until_us;
	qdb_follow_members(follows);
	if (follows)
		update_status(port_failure);
	status.sessions = sessions;
	qdb_publish_link_status(&status);
	return follows;
}
