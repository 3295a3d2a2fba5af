/*-------------------------------------------------------------------------
 *
 * cluster_links.c
 *		Run the routers of this cluster's links, and keep the links' addresses current.
 *
 * Process: coordinator.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include <signal.h>

#include "utils/memutils.h"

#include "base/callbacks.h"
#include "base/router_shmem.h"
#include "base/status.h"
#include "cluster/internal.h"
#include "core/link/link_commands.h"

/* Each start briefly needs a background worker slot, so starts are spread out. */
#define START_INTERVAL_US	INT64CONST(50000)
#define RESTART_US			INT64CONST(1000000)

void
qdb_start_router(int number)
{
	static bool complained = false;
	QdbWorker	worker = {
		"quantadb router", "qdb_router_main", BgWorkerStart_PostmasterStart,.arg = Int32GetDatum(number)
	};
	bool		started = qdb_start_worker(&worker, NULL);

	if (!started && !complained)
		ereport(LOG, (errmsg("[router] could not start the router: no background worker slot is available"),
					  errhint("Increase max_worker_processes. The router needs a slot only while it starts.")));
	complained = !started;
}

/* Only other clusters read this value, so it is not computed unless they can connect. */
int
qdb_can_lose_for_links(void)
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

/* Returns true if a router remains to be started. */
static bool
start_routers(void)
{
	static int64 started_us[QDB_MAX_LINKS];
	static int64 next_start_us = 0;

	for (int i = 0; i < QDB_MAX_LINKS; i++)
	{
		if (qdb_co.state->links.links[i].port == 0 || qdb_co.now_us - started_us[i] < RESTART_US || qdb_link_router_pid(i) != 0)
			continue;
		if (qdb_co.now_us < next_start_us)
			return true;
		qdb_start_router(i + 1);
		started_us[i] = qdb_co.now_us;
		next_start_us = qdb_co.now_us + START_INTERVAL_US;
	}
	return false;
}

static void
wake_routers(void)
{
	for (int i = 0; i < QDB_MAX_LINKS; i++)
	{
		pid_t		pid = qdb_link_router_pid(i);

		if (pid != 0)
			(void) kill(pid, SIGUSR1);
	}
}

/* A proposal that fails is made again at the next refresh. */
static void
record_addresses(void)
{
	for (int i = 0; i < QDB_MAX_LINKS; i++)
	{
		const QdbClusterLink *link = &qdb_co.state->links.links[i];
		QdbLinkStatus status;

		if (link->port == 0)
			continue;
		qdb_read_link_status(qdb_co.state, i, &status);
		if (status.open && strcmp(status.addresses, link->addresses) != 0)
		{
			QdbCmdLinkAddresses args = {.revision = link->revision};
			QdbCommand	command;

			strlcpy(args.name, link->name, sizeof(args.name));
			strlcpy(args.addresses, status.addresses, sizeof(args.addresses));
			command = qdb_pack_link_addresses(&args);
			(void) qdb_propose(&command, NULL, 0, 0);
			return;
		}
	}
}

/* Called after the state was published.  "changed" refers to links and tokens; "refresh" is set once a second. */
void
qdb_cluster_links_tick(bool changed, bool refresh)
{
	static bool starting = false;
	const QdbMember *self = qdb_self_member();
	const QdbGrant *grant = qdb_current_grant(qdb_co.state);

	if (self == NULL || self->witness)
		return;
	if (changed)
	{
		wake_routers();
		qdb_effects.end_revoked_sessions(qdb_co.state);
	}
	if (changed || refresh || starting)
		starting = start_routers();
	if (refresh && grant != NULL && qdb_grant_is_ours(grant))
		record_addresses();
}
