/*-------------------------------------------------------------------------
 *
 * router_state.c
 *		Keep this node's router running, and publish the cluster state and member addresses to all of its routers.
 *
 * Process: coordinator.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "utils/memutils.h"
#include "utils/timestamp.h"

#include "base/router/shmem.h"
#include "base/status.h"
#include "cluster/hung.h"
#include "cluster/part.h"
#include "cluster/peers/peers.h"

#define REFRESH_US		INT64CONST(1000000)
#define CANCEL_TLS_LEVEL	7
#define MIN_TIMEOUT_US	INT64CONST(1000000)

static QdbRouterState published;

void
qdb_start_router(int number)
{
	static QdbWorker worker = {"quantadb router", "qdb_router_main", BgWorkerStart_PostmasterStart};

	worker.arg = Int32GetDatum(number);
	(void) qdb_start_worker(&worker);
}

static void
keep_router_running(void)
{
	if (qdb_router_port != 0 && qdb_router_pid() == 0)
		qdb_start_router(QDB_MAIN_ROUTER);
	qdb_end_hung_router(QDB_MAIN_ROUTER);
}

/* Only other clusters read this value, so it is not computed unless they can connect. */
static int
can_lose_for_links(void)
{
	for (int i = 0; i < QDB_MAX_LINK_TOKENS; i++)
	{
		if (qdb_co.state->links.tokens[i].id != 0)
		{
			MemoryContext context = AllocSetContextCreate(CurrentMemoryContext, "quantadb status", ALLOCSET_DEFAULT_SIZES);
			MemoryContext previous = MemoryContextSwitchTo(context);
			int			can_lose = qdb_collect_status()->can_lose;

			MemoryContextSwitchTo(previous);
			MemoryContextDelete(context);
			return can_lose;
		}
	}
	return 0;
}

/* Copies fresh to known.  Returns true if they differed. */
static bool
update(void *known, const void *fresh, size_t size)
{
	if (memcmp(known, fresh, size) == 0)
		return false;
	memcpy(known, fresh, size);
	return true;
}

static bool
update_route(QdbMemberRoute *known, const QdbMember *member, bool resolve)
{
	const QdbPeer *peer = qdb_mesh_peer(member->id);
	int64		timeout_us = Max(MIN_TIMEOUT_US, qdb_co.state->settings.failover_ms * INT64CONST(1000));
	const char *state = "";
	const char *why;
	QdbMemberRoute route;

	memset(&route, 0, sizeof(route));
	if (!resolve)
		route.addresses = known->addresses;
	else if (qdb_find_host(member->host, 0, &route.addresses, &why) != QDB_LOOKUP_KNOWN)
		route.addresses.n = 0;
	if (member->id == qdb_co.self.member)
	{
		route.reachable = true;
		state = qdb_shared->node_state == QDB_NODE_REPLICA ? "replica" : "";
	}
	else if (peer != NULL && peer->heard_us != 0)
	{
		route.timed_out = qdb_co.now_us - peer->heard_us > timeout_us;
		route.reachable = !route.timed_out && qdb_peer_connected(peer);
		route.router_port = peer->router_port;
		route.takes_tls = peer->level == 0 || peer->level >= CANCEL_TLS_LEVEL;
		state = peer->state;
	}
	route.replica = route.reachable && !member->witness && member->drained_us == 0 && strcmp(state, "replica") == 0;
	return update(known, &route, sizeof(route));
}

static void
post_position(void)
{
	const QdbGrant *grant = qdb_current_grant(qdb_co.state);
	const QdbPeer *holder = grant != NULL ? qdb_mesh_peer(grant->holder) : NULL;

	if (grant != NULL && qdb_shared->seat.open_epoch == grant->epoch)
		qdb_post_position(grant->epoch, qdb_co.wal_end);
	else if (holder != NULL && holder->gate_epoch == grant->epoch)
		qdb_post_position(grant->epoch, holder->wal_end);
}

/* An idle coordinator sleeps until its next heartbeat. */
static void
post_due_times(void)
{
	int64		interval_us = qdb_heartbeat_interval_us();

	qdb_post_coordinator_due(qdb_co.now_us + interval_us);
	for (uint32 i = 0; i < published.state.nmembers; i++)
	{
		uint64		member = published.state.members[i].id;
		const QdbPeer *peer = qdb_mesh_peer(member);
		int64		heard_us = member == qdb_co.self.member ? qdb_co.now_us : peer != NULL ? peer->heard_us : 0;

		qdb_post_member_due(i, heard_us != 0 ? heard_us + interval_us : 0);
	}
}

void
qdb_router_state_tick(void)
{
	static int64 next_refresh_us = 0;
	static uint64 compared = 0;
	uint64		self = qdb_shared->member && !qdb_shared->removed ? qdb_co.self.member : 0;
	uint32		keys = pg_atomic_read_u32(&qdb_shared->key_generation);
	bool		changed = next_refresh_us == 0;
	bool		refresh = qdb_co.now_us >= next_refresh_us;
	bool		moved = false;
	bool		relinked = false;

	/* Without certificates, a backend could not authenticate a router. */
	if (qdb_development_plaintext)
		return;
	published.incarnation = qdb_co.self.incarnation;
	published.boot = qdb_co.self.boot;
	strlcpy(published.name, qdb_co.self.name, sizeof(published.name));

	/* The state is too large to compare in every iteration. */
	if (refresh || compared != qdb_co.state_changes)
	{
		compared = qdb_co.state_changes;
		moved = update(published.state.members, qdb_co.state->members, sizeof(published.state.members));
		relinked = update(&published.state.links, &qdb_co.state->links, sizeof(published.state.links));
		changed |= update(&published.state, qdb_co.state, sizeof(published.state)) || moved || relinked;
	}
	changed |= update(&published.self, &self, sizeof(self));
	changed |= update(&published.key_generation, &keys, sizeof(keys));
	changed |= update(&published.reloaded, &PgReloadTime, sizeof(PgReloadTime));
	for (uint32 i = 0; self != 0 && i < published.state.nmembers; i++)
		changed |= update_route(&published.routes[i], &published.state.members[i], refresh || moved);
	if (self != 0 && (refresh || changed))
	{
		int			can_lose = can_lose_for_links();

		changed |= update(&published.can_lose, &can_lose, sizeof(can_lose));
	}
	if (changed)
		qdb_publish_router_state(&published);
	if (refresh)
		next_refresh_us = qdb_co.now_us + REFRESH_US;
	if (self == 0)
		return;
	post_position();
	post_due_times();
	qdb_call_parts(after_router_state, relinked, refresh);

	/* A node without a router still serves the state to other nodes' routers. */
	if (refresh)
		keep_router_running();
}
