/*-------------------------------------------------------------------------
 *
 * feature.c
 *		Links to other clusters: start their routers, record their addresses, and report their status.
 *
 * Each link has its own router, which finds the other cluster's current addresses.  src/router/README.md lists the
 * parts that run inside the routers and the backends.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include <signal.h>

#include "base/router/shmem.h"
#include "cluster/hung.h"
#include "cluster/part.h"
#include "core/link/link_commands.h"
#include "http/http.h"

/* Each start briefly needs a background worker slot, so starts are spread out. */
#define START_INTERVAL_US	INT64CONST(50000)
#define RESTART_US			INT64CONST(1000000)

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

static void
after_router_state(bool changed, bool refresh)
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
	for (int i = 0; refresh && i < QDB_MAX_LINKS; i++)
		qdb_end_hung_router(i + 1);
	if (changed || refresh || starting)
		starting = start_routers();
	if (refresh && grant != NULL && qdb_grant_is_ours(grant))
		record_addresses();
}

static void
put_metrics(StringInfo out, const QdbStatus *status)
{
	const QdbState *state = status->state;
	QdbLinkStatus *links = palloc(QDB_MAX_LINKS * sizeof(QdbLinkStatus));
	const char *names[QDB_MAX_LINKS];
	int			n = 0;

	for (int i = 0; i < QDB_MAX_LINKS; i++)
	{
		if (state->links.links[i].port == 0)
			continue;
		names[n] = state->links.links[i].name;
		qdb_read_link_status(state, i, &links[n++]);
	}
	qdb_put_family(out, "link_up", "gauge", "1 if this node can use the link to another cluster.");
	for (int i = 0; i < n; i++)
		qdb_put_sample(out, "link_up", "link", names[i], links[i].why_not[0] == '\0');
	qdb_put_family(out, "link_sessions", "gauge", "Sessions that use the link on this node.");
	for (int i = 0; i < n; i++)
		qdb_put_sample(out, "link_sessions", "link", names[i], links[i].sessions);
	qdb_put_family(out, "link_can_lose_nodes", "gauge",
				   "Number of additional voter failures that the linked cluster can tolerate.");
	for (int i = 0; i < n; i++)
	{
		if (links[i].open)
			qdb_put_sample(out, "link_can_lose_nodes", "link", names[i], links[i].can_lose);
	}
	pfree(links);
}

static void
put_status(StringInfo body)
{
	const QdbState *state = qdb_copy_state();
	bool		first = true;

	qdb_put_key(body, "links");
	appendStringInfoChar(body, '[');
	for (int i = 0; i < QDB_MAX_LINKS; i++)
	{
		const QdbClusterLink *link = &state->links.links[i];
		QdbLinkStatus status;

		if (link->port == 0)
			continue;
		qdb_read_link_status(state, i, &status);
		appendStringInfoString(body, first ? "{" : ", {");
		first = false;
		qdb_put_text(body, "name", link->name);
		qdb_put_int(body, "port", link->port);
		qdb_put_text(body, "cluster", status.cluster_name);
		qdb_put_text(body, "primary", status.primary);
		qdb_put_known(body, "epoch", status.epoch != 0 ? (int64) status.epoch : -1);
		qdb_put_known(body, "can_lose", status.open ? status.can_lose : -1);
		qdb_put_int(body, "sessions", status.sessions);
		qdb_put_text(body, "why_not", status.why_not);
		appendStringInfoChar(body, '}');
	}
	appendStringInfoChar(body, ']');
}

static const QdbCoordinatorPart coordinator_part = {.after_router_state = after_router_state};

const QdbFeature qdb_link_feature = {
	.coordinator = &coordinator_part,
	.put_metrics = put_metrics,
	.put_status = put_status,
};
