/*-------------------------------------------------------------------------
 *
 * routes.c
 *		Paths, the methods they know, and what answers them.
 *
 *-------------------------------------------------------------------------
 */
#include "http/http.h"

#include "utils/memutils.h"

#include "base/feature.h"

#define READ		"GET, HEAD, OPTIONS"
#define NODES		"/cluster/nodes/"
#define RECENT_US	(10 * INT64CONST(1000))

/* Load balancers that were set up for Patroni ask for tags; the paths of the primary let them pass, as it does. */
#define TAGS		"tag_"
#define REPLICA		"lag, min_lsn, replication_state, tag_"

typedef QdbHttpRoute Route;

static const Route routes[] = {
	{"/", QDB_METHOD_GET, READ, qdb_get_root, TAGS, true},
	{"/primary", QDB_METHOD_GET, READ, qdb_get_primary, TAGS, true},
	{"/master", QDB_METHOD_GET, READ, qdb_get_primary, TAGS, true},
	{"/leader", QDB_METHOD_GET, READ, qdb_get_primary, TAGS, true},
	{"/read-write", QDB_METHOD_GET, READ, qdb_get_primary, TAGS, true},
	{"/standby-leader", QDB_METHOD_GET, READ, qdb_get_standby_leader, TAGS, true},
	{"/standby_leader", QDB_METHOD_GET, READ, qdb_get_standby_leader, TAGS, true},
	{"/replica", QDB_METHOD_GET, READ, qdb_get_replica, REPLICA, true},
	{"/sync", QDB_METHOD_GET, READ, qdb_get_sync, REPLICA, true},
	{"/synchronous", QDB_METHOD_GET, READ, qdb_get_sync, REPLICA, true},
	{"/quorum", QDB_METHOD_GET, READ, qdb_get_sync, REPLICA, true},
	{"/read-only-sync", QDB_METHOD_GET, READ, qdb_get_read_only_sync, REPLICA, true},
	{"/read-only-synchronous", QDB_METHOD_GET, READ, qdb_get_read_only_sync, REPLICA, true},
	{"/read-only-quorum", QDB_METHOD_GET, READ, qdb_get_read_only_sync, REPLICA, true},
	{"/async", QDB_METHOD_GET, READ, qdb_get_async, REPLICA, true},
	{"/asynchronous", QDB_METHOD_GET, READ, qdb_get_async, REPLICA, true},
	{"/read-only", QDB_METHOD_GET, READ, qdb_get_read_only, REPLICA, true},
	{"/health", QDB_METHOD_GET, READ, qdb_get_health, TAGS, true},
	{"/cluster/health", QDB_METHOD_GET, READ, qdb_get_cluster_health, "", true},
	{"/liveness", QDB_METHOD_GET, READ, qdb_get_liveness, "", true},
	{"/readiness", QDB_METHOD_GET, READ, qdb_get_readiness, "", true},
	{"/metrics", QDB_METHOD_GET, READ, qdb_get_metrics, ""},
	{"/node", QDB_METHOD_GET, READ, qdb_get_node, ""},
	{"/report", QDB_METHOD_GET, READ, qdb_get_report, ""},
	{"/runbook", QDB_METHOD_GET, READ, qdb_get_runbook, "", false, QDB_ACCESS_ANYONE},
	{"/patroni", QDB_METHOD_GET, READ, qdb_get_patroni, "", false, QDB_ACCESS_BRIEF},
	{"/cluster", QDB_METHOD_GET, READ, qdb_get_cluster, ""},
	{"/cluster/status", QDB_METHOD_GET, READ, qdb_get_status, "", false, QDB_ACCESS_JOINER},
	{"/cluster/nodes", QDB_METHOD_GET, READ, qdb_get_nodes, ""},
	{"/cluster/problems", QDB_METHOD_GET, READ, qdb_get_problems, ""},
	{"/cluster/journal", QDB_METHOD_GET, READ, qdb_get_journal, ""},
	{"/cluster/rehearse", QDB_METHOD_GET, READ, qdb_get_rehearse, "node"},
	{"/router/released", QDB_METHOD_GET, READ, qdb_get_released, ""},
	{NULL}
};

static const Route *
find_in(const Route *table, const char *path)
{
	for (const Route *route = table; route != NULL && route->path != NULL; route++)
	{
		if (strcmp(route->path, path) == 0)
			return route;
	}
	return NULL;
}

/* A name without a slash follows /cluster/nodes/, and nothing or /role. */
static const Route *
find_node_route(const char *path)
{
	const char *name;
	const char *slash;

	if (strncmp(path, NODES, strlen(NODES)) != 0)
		return NULL;
	name = path + strlen(NODES);
	slash = strchr(name, '/');
	if (name[0] == '\0' || slash == name)
		return NULL;
	if (slash == NULL)
		return &qdb_node_route;
	return strcmp(slash, "/role") == 0 ? &qdb_role_route : NULL;
}

/*
 * Where a misspelt argument would change the answer it is refused.  Where there is none to misspell
 * the answer is right whatever is added, and 400 would take every server out of a load balancer
 * that adds something.
 */
static bool
minds_arguments(const Route *route)
{
	return route->handler == NULL || (route->arguments[0] != '\0' && strcmp(route->arguments, TAGS) != 0);
}

/* NULL: answer is filled. */
static const Route *
find_route(const QdbHttpRequest *request, QdbHttpAnswer *answer)
{
	const Route *route = find_in(routes, request->path);

	if (route == NULL)
		route = find_in(qdb_control_routes, request->path);
	qdb_foreach_feature(feature)
	{
		if (route == NULL)
			route = find_in(feature->routes, request->path);
	}
	if (route == NULL)
		route = find_node_route(request->path);
	answer->closes |= request->probe_only;
	if (request->probe_only &&
		(route == NULL ||
		 (route->unauthenticated == NULL && route->handler != qdb_get_liveness && route->handler != qdb_get_readiness)))
	{
		qdb_answer_error(answer, 403, "unencrypted HTTP is allowed only from loopback addresses", NULL,
						 "Use HTTPS, or set quantadb.http_tls to off.");
		return NULL;
	}
	if (route == NULL)
	{
		qdb_answer_error(answer, 404, "path not found", NULL,
						 "Use /cluster/status for the state of the cluster, or /primary and /replica for health checks.");
		return NULL;
	}
	if (route->handler == NULL && request->method == QDB_METHOD_OPTIONS)
	{
		answer->status = 204;
		answer->allow = route->allow;
		return NULL;
	}
	if ((request->method & (route->methods | QDB_METHOD_OPTIONS)) == 0)
	{
		qdb_answer_error(answer, 405, "method not allowed for this path", NULL,
						 psprintf("Allowed methods are %s.", route->allow));
		answer->allow = route->allow;
		return NULL;
	}
	if (minds_arguments(route) && qdb_refuse_arguments(request, route->arguments, route->handler == NULL, answer))
		return NULL;
	return route;
}

/*
 * For health checks.  What changes at once is looked at for each; the copies of the state and
 * of what other nodes last said, which take the coordinator's lock, serve all checks of
 * a few milliseconds.
 */
static const QdbStatus *
recent_status(void)
{
	static MemoryContext context = NULL;
	static QdbStatus *recent = NULL;
	static int64 collected_us = 0;
	int64		now = qdb_now_us();

	if (recent != NULL && now - collected_us < RECENT_US && recent->member == qdb_shared->member)
	{
		qdb_refresh_own_status(recent);
		return recent;
	}
	if (context == NULL)
		context = AllocSetContextCreate(TopMemoryContext, "quantadb http status", ALLOCSET_DEFAULT_SIZES);
	recent = NULL;
	MemoryContextReset(context);
	MemoryContextSwitchTo(context);
	recent = qdb_collect_status();
	collected_us = now;
	return recent;
}

bool
qdb_route_takes_body(const QdbHttpRequest *request, QdbHttpAnswer *answer)
{
	const Route *route = find_route(request, answer);
	char		who[QDB_REASON_SIZE];

	return route != NULL &&
		(route->unauthenticated != NULL ||
		 (route->prepare != NULL && qdb_authorize(request, answer, who, sizeof(who))));
}

bool
qdb_route_request(const QdbHttpRequest *request, QdbHttpAnswer *answer, QdbControl *control)
{
	const Route *route = find_route(request, answer);
	const QdbStatus *status;
	MemoryContext old_context;

	if (route == NULL)
		return false;
	if (route->unauthenticated != NULL)
		return route->unauthenticated(request, answer, control);
	if (route->prepare != NULL)
		return qdb_start_control(route, request, answer, control);
	if (!qdb_may_read(request, answer, route))
		return false;
	old_context = CurrentMemoryContext;
	status = route->often ? recent_status() : qdb_collect_status();
	MemoryContextSwitchTo(old_context);
	route->handler(request, answer, status);
	if (request->probe_only)
	{
		resetStringInfo(&answer->body);
		appendStringInfo(&answer->body, "{\"ok\": %s}\n", answer->status == 200 ? "true" : "false");
	}
	if (request->method == QDB_METHOD_OPTIONS)
		answer->allow = route->allow;	/* HAProxy asks so by default */
	return false;
}
