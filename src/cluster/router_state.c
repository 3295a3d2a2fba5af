/*-------------------------------------------------------------------------
 *
 * router_state.c
 *		Start this member's router, and tell it where the others are.
 *
 * Process: coordinator.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "postmaster/bgworker.h"
#include "utils/timestamp.h"

#include "base/router_shmem.h"
#include "cluster/internal.h"

#define LOOK_US			INT64CONST(1000000)
#define LEAST_SILENCE_US INT64CONST(1000000)

static QdbRouterState news;

static void
start_router(void)
{
	static bool complained = false;
	BackgroundWorker worker = {
		.bgw_name = "quantadb router",.bgw_type = "quantadb router",
		.bgw_library_name = "quantadb",.bgw_function_name = "qdb_router_main",
		.bgw_flags = BGWORKER_SHMEM_ACCESS,.bgw_start_time = BgWorkerStart_PostmasterStart,
		.bgw_restart_time = BGW_NEVER_RESTART
	};
	bool		started = RegisterDynamicBackgroundWorker(&worker, NULL);

	if (!started && !complained)
		ereport(LOG, (errmsg("[router] could not start the router: no background worker slot is available"),
					  errhint("Increase max_worker_processes. The router needs a slot only while it starts.")));
	complained = !started;
}

/* True: it has changed. */
static bool
renew(void *known, const void *fresh, size_t size)
{
	if (memcmp(known, fresh, size) == 0)
		return false;
	memcpy(known, fresh, size);
	return true;
}

static bool
renew_way(QdbWay *known, const QdbMember *member, bool look_up)
{
	const QdbPeer *peer = qdb_mesh_peer(member->id);
	int64		patience = Max(LEAST_SILENCE_US, qdb_co.state->settings.failover_ms * INT64CONST(1000));
	const char *state = "";
	const char *why;
	QdbWay		way;

	memset(&way, 0, sizeof(way));
	if (!look_up)
		way.addresses = known->addresses;
	else if (qdb_find_host(member->host, 0, &way.addresses, &why) != QDB_LOOKUP_KNOWN)
		way.addresses.n = 0;
	if (member->id == qdb_co.self.member)
	{
		way.heard = true;
		state = qdb_shared->node_state == QDB_NODE_REPLICA ? "replica" : "";
	}
	else if (peer != NULL && peer->heard_us != 0)
	{
		way.silent = qdb_co.now_us - peer->heard_us > patience;
		way.heard = !way.silent && qdb_peer_connected(peer);
		state = peer->state;
	}
	way.replica = way.heard && !member->witness && strcmp(state, "replica") == 0;
	return renew(known, &way, sizeof(way));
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

void
qdb_router_state_tick(void)
{
	static int64 next_look_us = 0;
	uint64		self = qdb_shared->member && !qdb_shared->removed ? qdb_co.self.member : 0;
	uint32		keys = pg_atomic_read_u32(&qdb_shared->key_generation);
	bool		changed = next_look_us == 0;
	bool		look = qdb_co.now_us >= next_look_us;
	bool		moved;

	/* Without certificates no backend could tell a router from a stranger. */
	if (qdb_router_port == 0 || qdb_development_plaintext)
		return;
	news.incarnation = qdb_co.self.incarnation;
	news.boot = qdb_co.self.boot;
	strlcpy(news.name, qdb_co.self.name, sizeof(news.name));
	moved = renew(news.state.members, qdb_co.state->members, sizeof(news.state.members));
	changed |= moved;
	changed |= renew(&news.state, qdb_co.state, sizeof(news.state));
	changed |= renew(&news.self, &self, sizeof(self));
	changed |= renew(&news.key_generation, &keys, sizeof(keys));
	changed |= renew(&news.reloaded, &PgReloadTime, sizeof(PgReloadTime));
	for (uint32 i = 0; self != 0 && i < news.state.nmembers; i++)
		changed |= renew_way(&news.ways[i], &news.state.members[i], look || moved);
	if (changed)
		qdb_publish_router_state(&news);
	if (look)
		next_look_us = qdb_co.now_us + LOOK_US;
	if (self == 0)
		return;
	post_position();
	if (look && qdb_router_pid() == 0)
		start_router();
}
