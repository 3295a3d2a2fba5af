/*-------------------------------------------------------------------------
 *
 * members.c
 *		Ask the members of a cluster for their state, and run SQL on them.
 *
 * The operator has no password.  It reads the status pages with the chart's monitoring token, and
 * runs psql in a pod while a change is in progress.  No text of a resource is part of a command.
 *
 *-------------------------------------------------------------------------
 */
#include "operator/operator.h"

#include <openssl/evp.h>

#define MAX_ASKED		3
#define UPDATE_SECONDS	60
#define TUNNEL_SECONDS	300
#define BACKUP_SECONDS	60

/* The owner of a database can set these for it. */
#define OPTIONS		"PGOPTIONS=-c search_path=pg_catalog,pg_temp -c role=none -c default_transaction_read_only=off" \
					" -c default_transaction_isolation=read\\ committed -c statement_timeout=0 -c client_encoding=SQL_ASCII"

/* A member needs a moment after a reload to find out what is pending. */
static const char *const probe_query =
"WITH own AS (SELECT p.* FROM public.quantadb_pending p JOIN public.quantadb_status() s USING (node))"
" SELECT json_build_object("
"'mark', CASE WHEN now() - pg_conf_load_time() > '3s' THEN current_setting('" QDB_MARK_PARAMETER "', true) END,"
" 'restart', (SELECT min(reason) FROM own WHERE needs = 'restart'),"
" 'reload', (SELECT min(reason) FROM own WHERE needs = 'reload'),"
" 'restarting', EXISTS (SELECT FROM public.quantadb_restarts WHERE state = 'running'))";

/*
 * The pod sets the passwords by itself too, but a moment later.  PGDATABASE, unlike psql's
 * argument, is never read as a connection string.
 */
static const char *const update_script =
"set -o pipefail\n"
"[ -z \"$QUANTADB_APP_DATABASE$QUANTADB_PASSWORD_DIR$QUANTADB_ACCOUNTS_FILE\" ] ||\n"
"  /usr/local/lib/quantadb/accounts.sh apply || exit\n"
"psql -XAtq0 -c 'SELECT datname FROM pg_database WHERE datallowconn AND datconnlimit <> -2' |\n"
"while IFS= read -r -d '' name; do\n"
"  PGDATABASE=$name psql -XAtq -v ON_ERROR_STOP=1 -f - <<<\"SELECT 'ALTER EXTENSION quantadb UPDATE'\n"
"    FROM pg_available_extensions WHERE name = 'quantadb' AND installed_version <> default_version \\\\gexec\" || exit\n"
"done";

/* ---- HTTP ---- */

static const char *
address_of(json_t *pod)
{
	return TEXT(pod, "status", "podIP");
}

/* The token is 64 hexadecimal digits, so no other contents of that Secret can reach a header. */
static void
read_token(const QdbVisit *visit)
{
	QdbMemory  *memory = visit->memory;
	const char *path = qdb_path("Secret", visit->namespace, qdb_format("%s-monitor-token", NAME(visit->map)));
	const char *encoded;
	char		token[2 * sizeof(memory->token)] = "";

	memory->token[0] = '\0';
	if (visit->map == NULL || visit->seen.npods == 0)
		return;
	encoded = TEXT(qdb_request("GET", path, NULL), "data", "token");
	if (strlen(encoded) < sizeof(token) &&
		EVP_DecodeBlock((unsigned char *) token, (const unsigned char *) encoded, (int) strlen(encoded)) > 0 &&
		strspn(token, "0123456789abcdef") == strlen(token))
		COPY(memory->token, token);
}

/* A network policy can keep us from the port, and the token can be outdated.  The pod then makes the request. */
static const char *
ask(const QdbVisit *visit, int pod, const char *route)
{
	const char *command[] = {"curl", "--silent", "--show-error", "--noproxy", "*",
	qdb_format("http://localhost:8432%s", route), NULL};
	bool		tunnel = qdb_clock() < visit->memory->tunnel_until;
	const char *answer = NULL;

	if (!visit->seen.pods[pod].running || address_of(visit->pods[pod])[0] == '\0')
		return NULL;
	if (!tunnel && (answer = qdb_ask_member(address_of(visit->pods[pod]), route, visit->memory->token)) != NULL)
		return qdb_http_status == 401 || qdb_http_status == 403 ? qdb_exec(visit->pods[pod], 2, command) : answer;
	if (tunnel || visit->seen.pods[pod].ready)
		answer = qdb_exec(visit->pods[pod], 2, command);
	if (answer != NULL && !tunnel && qdb_ask_member(address_of(visit->pods[pod]), "/liveness", "") == NULL)
		visit->memory->tunnel_until = qdb_clock() + TUNNEL_SECONDS;
	return answer;
}

static json_t *
parse(const char *answer)
{
	return answer != NULL ? qdb_keep(json_loads(answer, 0, NULL)) : NULL;
}

json_t *
qdb_ask_pod(const QdbVisit *visit, int pod, const char *route)
{
	return parse(ask(visit, pod, route));
}

static bool
has_primary(json_t *status)
{
	return json_is_true(AT(status, "healthy")) && TEXT(status, "primary")[0] != '\0';
}

int
qdb_find_pod(const QdbVisit *visit, const char *name)
{
	for (int i = 0; i < visit->seen.npods; i++)
	{
		if (EQUAL(visit->seen.pods[i].name, name))
			return i;
	}
	return -1;
}

bool
qdb_primary_is_unchanged(const QdbVisit *visit)
{
	const QdbMemory *memory = visit->memory;
	json_t	   *status = parse(qdb_ask_member(memory->primary_address, "/cluster/status", memory->token));
	json_t	   *reported = AT(visit->resource, "status");

	return has_primary(status) && EQUAL(TEXT(status, "primary"), TEXT(reported, "primary")) &&
		EQUAL(TEXT(status, "node"), TEXT(reported, "primary")) &&
		EQUAL(TEXT(status, "cluster_id"), TEXT(reported, "clusterId")) &&
		NUMBER(status, "can_lose") == NUMBER(reported, "canLose") &&
		qdb_same_problems(qdb_read_problems(status), AT(reported, "problems"));
}

/* A standby that stores no WAL can be in the state "replica". */
static bool
is_listed_as_not_streaming(json_t *status, const char *name)
{
	EACH(problem, AT(status, "problems"))
	{
		if (EQUAL(TEXT(problem, "name"), "not_streaming") && EQUAL(TEXT(problem, "node"), name))
			return true;
	}
	return false;
}

static void
read_status(QdbVisit *visit, json_t *status)
{
	QdbSeenCluster *cluster = &visit->seen.cluster;

	visit->cluster_status = status;
	COPY(cluster->primary, TEXT(status, "primary"));
	COPY(cluster->id, TEXT(status, "cluster_id"));
	cluster->postgres = NUMBER(status, "postgresql");
	cluster->can_lose = NUMBER(status, "can_lose");
	cluster->paused = json_is_true(AT(status, "paused"));
	EACH(node, AT(status, "nodes"))
	{
		const char *role = TEXT(node, "role");
		const char *dash = strrchr(TEXT(node, "name"), '-');
		int			ordinal = dash != NULL ? atoi(dash + 1) : 0;
		int			pod = qdb_find_pod(visit, TEXT(node, "name"));
		bool		in_quorum = (EQUAL(role, "voter") || EQUAL(role, "witness")) &&
			json_is_true(AT(node, "connected")) && !is_listed_as_not_streaming(status, TEXT(node, "name")) &&
			(EQUAL(TEXT(node, "state"), "primary") || EQUAL(TEXT(node, "state"), "replica"));

		cluster->in_quorum += in_quorum;
		if (pod >= 0)
			visit->seen.pods[pod].in_quorum = in_quorum;
		cluster->witness |= EQUAL(role, "witness");
		cluster->learners |= EQUAL(role, "learner");
		if (!EQUAL(role, "voter") && !EQUAL(role, "learner"))
			continue;
		cluster->voters++;
		if (ordinal >= cluster->voter_pods && ordinal < QDB_MAX_PODS)
			cluster->voter_pods = ordinal + 1;
	}
}

/* Returns false if that pod knows no primary. */
static bool
ask_for_status(QdbVisit *visit, int pod)
{
	json_t	   *status = qdb_ask_pod(visit, pod, "/cluster/status");

	/* A member that has a majority knows more than one that is cut off. */
	if (json_is_true(AT(status, "majority")) || visit->problems == NULL)
		visit->problems = qdb_read_problems(status);
	if (has_primary(status))
	{
		read_status(visit, status);
		visit->reports_problems = AT(status, "problems") != NULL;
	}
	else if (TEXT(status, "why_not")[0] != '\0')
	{
		COPY(visit->seen.cluster.why_not, TEXT(status, "why_not"));
		COPY(visit->seen.pods[pod].why, TEXT(status, "why_not"));
	}
	return has_primary(status);
}

/* The last primary is asked first, then the ready pods, and then the others. */
static void
observe_status(QdbVisit *visit)
{
	int			last = qdb_find_pod(visit, TEXT(visit->resource, "status", "primary"));
	int			asked = 0;

	visit->seen.cluster.postgres = NUMBER(visit->resource, "status", "postgresVersion");
	COPY(visit->seen.cluster.last_id, TEXT(visit->resource, "status", "clusterId"));
	for (int rank = 0; rank < 3; rank++)
	{
		for (int i = 0; i < visit->seen.npods && asked < MAX_ASKED; i++)
		{
			const QdbSeenPod *pod = &visit->seen.pods[i];

			if (pod->witness || !pod->running || rank != (!pod->ready ? 2 : i != last))
				continue;
			asked++;
			if (ask_for_status(visit, i))
				return;
		}
	}
}

static void
observe_upgrade(QdbVisit *visit)
{
	QdbSeenCluster *cluster = &visit->seen.cluster;

	for (int i = 0; i < visit->seen.npods; i++)
	{
		QdbSeenPod *pod = &visit->seen.pods[i];
		json_t	   *upgrade = qdb_ask_pod(visit, i, "/upgrade");
		const char *state = TEXT(upgrade, "state");
		const char *phase = TEXT(upgrade, "phase");

		pod->upgraded = EQUAL(state, "done");
		cluster->upgrading |= EQUAL(phase, "preparing") || EQUAL(phase, "draining") || EQUAL(phase, "frozen") ||
			EQUAL(phase, "switching");
		if (EQUAL(state, "failed"))
			COPY(cluster->upgrade_error, qdb_format("pod %s could not upgrade: %s", pod->name, TEXT(upgrade, "why_not")));
		else if (EQUAL(state, "waiting") && cluster->upgrade_wait[0] == '\0')
			COPY(cluster->upgrade_wait, TEXT(upgrade, "why_not"));
	}
}

static double
read_metric(const char *metrics, const char *name)
{
	const char *line = metrics != NULL ? strstr(metrics, qdb_format("\n%s", name)) : NULL;
	const char *value = line != NULL ? memrchr(line, ' ', strcspn(line + 1, "\n") + 1) : NULL;

	return value != NULL ? strtod(value, NULL) : 0;
}

void
qdb_observe_members(QdbVisit *visit)
{
	int			primary;

	read_token(visit);
	observe_status(visit);
	if (visit->seen.release.applied.upgrade_from != 0)
		observe_upgrade(visit);
	if ((primary = qdb_find_pod(visit, visit->seen.cluster.primary)) < 0)
		return;
	if (qdb_clock() >= visit->memory->tunnel_until)
		visit->primary_address = address_of(visit->pods[primary]);
	if (qdb_clock() >= visit->memory->backups_at)
	{
		const char *metrics = ask(visit, primary, "/metrics");

		visit->last_backup = read_metric(metrics, "quantadb_backup_last_success_timestamp_seconds");
		visit->last_verified = read_metric(metrics, "quantadb_backup_verify_last_success_timestamp_seconds");
		visit->memory->backups_at = qdb_clock() + BACKUP_SECONDS;
	}
}

/* ---- SQL ---- */

static const char *
run(const QdbVisit *visit, int pod, int seconds, const char *const *command, const char *what)
{
	const char *output;

	if (pod < 0)
	{
		qdb_fail("could not %s: the primary has no pod", what);
		return NULL;
	}
	if ((output = qdb_exec(visit->pods[pod], seconds, command)) == NULL)
		qdb_fail("could not %s in pod %s: %s", what, visit->seen.pods[pod].name, qdb_error);
	return output;
}

const char *
qdb_query(const QdbVisit *visit, int pod, int seconds, const char *sql, const char *what)
{
	const char *command[] = {"env", OPTIONS, "psql", "-XAtq", "-c", sql, NULL};

	return run(visit, pod, seconds, command, what);
}

/*
 * A server that refuses our login, as with a wrong pgHba or auth.username, still works as a member.  If its pod
 * is outdated, the replacement may be the only cure, and so must not wait for an answer.
 */
static bool
needs_replacement(const QdbVisit *visit, int pod)
{
	const char *command[] = {"pg_isready", "--quiet", NULL};

	return visit->seen.pods[pod].outdated && qdb_exec(visit->pods[pod], QDB_QUERY_SECONDS, command) != NULL;
}

/*
 * A member that restarts refuses connections before Kubernetes notices.  If another one has
 * answered, such a pod therefore counts as not ready, and the probe has not failed.
 */
bool
qdb_probe_members(QdbVisit *visit)
{
	QdbSeenCluster *cluster = &visit->seen.cluster;

	qdb_fail("no pod with data is ready");
	for (int i = 0; i < visit->seen.npods; i++)
	{
		QdbSeenPod *pod = &visit->seen.pods[i];
		json_t	   *answer;

		if (!pod->ready || pod->witness)
			continue;
		if ((answer = parse(qdb_query(visit, i, QDB_QUERY_SECONDS, probe_query, "read the configuration"))) == NULL)
		{
			COPY(pod->why, qdb_error);
			if (!(pod->ready = needs_replacement(visit, i)))
				continue;
			COPY(cluster->reload_error, pod->why);
		}
		cluster->probed = true;
		pod->loaded = EQUAL(TEXT(answer, "mark"), visit->mark);
		cluster->restarting |= json_is_true(AT(answer, "restarting"));
		if (AT(answer, "restart") != NULL)
			COPY(cluster->needs_restart, TEXT(answer, "restart"));
		if (AT(answer, "reload") != NULL)
			COPY(cluster->reload_error, qdb_format("pod %s: %s", pod->name, TEXT(answer, "reload")));
	}
	return cluster->probed;
}

bool
qdb_restart_members(const QdbVisit *visit)
{
	return qdb_query(visit, qdb_find_pod(visit, visit->seen.cluster.primary), QDB_QUERY_SECONDS,
					 "SELECT public.quantadb_restart(true)",
					 qdb_format("apply %s", visit->seen.cluster.needs_restart)) != NULL;
}

bool
qdb_update_extension(const QdbVisit *visit)
{
	const char *command[] = {"env", OPTIONS, "bash", "-c", update_script, NULL};

	return run(visit, qdb_find_pod(visit, visit->seen.cluster.primary), UPDATE_SECONDS, command,
			   "set the passwords and update the extension") != NULL;
}
