/*-------------------------------------------------------------------------
 *
 * status.c
 *		quantadb status: the cluster as one member sees it.
 *
 * One statement collects everything into a JSON document.  The tables are
 * made from that document, so that they agree with the exit status.
 * The server says what the problems are.
 *
 *-------------------------------------------------------------------------
 */
#include <stdio.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "bin/cli.h"

#define CLEAR_SCREEN	"\033[H\033[2J"

static const char *const report_query =
"WITH s AS MATERIALIZED (SELECT * FROM quantadb_status()),"
" n AS MATERIALIZED (SELECT * FROM quantadb_nodes),"
" d AS MATERIALIZED (SELECT * FROM quantadb_differences),"
" w AS MATERIALIZED (SELECT * FROM quantadb_pending),"
" p(rank, node, name, severity, cause, runbook) AS MATERIALIZED"
"  (SELECT row_number() OVER (), * FROM quantadb_problems),"
" report AS (SELECT"
"  (SELECT CASE WHEN bool_or(severity = 'critical') THEN 'unavailable'"
"   WHEN bool_or(severity = 'warning') THEN 'degraded' ELSE 'healthy' END FROM p) AS health,"
"  ARRAY(SELECT cause FROM p WHERE severity <> 'notice' ORDER BY rank, cause) AS problems, s.*,"
"  ARRAY(SELECT n FROM n ORDER BY name) AS nodes,"
"  ARRAY(SELECT d FROM d ORDER BY setting, node) AS differences,"
"  ARRAY(SELECT w FROM w ORDER BY node, needs) AS pending,"
"  ARRAY(SELECT slot FROM quantadb_slots slot ORDER BY name) AS slots,"
"  ARRAY(SELECT json_build_object('node', p.node, 'name', name, 'severity', severity, 'cause', cause,"
"   'runbook', runbook) FROM p ORDER BY rank, cause) AS problem_list FROM s)"
" SELECT row_to_json(report), health, cluster, node, state, why_not FROM report";

enum
{
	REPORT_JSON, REPORT_HEALTH, REPORT_CLUSTER, REPORT_NODE, REPORT_STATE, REPORT_WHY_NOT
};

/* Each is given the document, and is left out if it returns no rows. */
static const char *const table_queries[] = {
	"SELECT name AS \"NODE\", role AS \"ROLE\", state AS \"STATE\", region AS \"REGION\","
	" host AS \"HOST\", sql_port AS \"PORT\","
	" CASE WHEN state <> 'primary' THEN pg_size_pretty(lag_bytes) END AS \"LAG\","
	" CASE WHEN state <> 'primary' THEN lag_ms || ' ms' END AS \"REPLAY LAG\","
	" coalesce(resync || ' ' || pg_size_pretty(resync_done) || coalesce(' of ' || pg_size_pretty(resync_total), ''),"
	"  why_not) AS \"NOTE\""
	" FROM json_populate_recordset(NULL::quantadb_nodes, $1::json->'nodes')",

	"SELECT setting AS \"SETTING\", node AS \"NODE\", value AS \"VALUE\","
	" CASE WHEN pending_restart THEN 'pending' END AS \"RESTART\""
	" FROM json_populate_recordset(NULL::quantadb_differences, $1::json->'differences')",

	"SELECT node AS \"NODE\", needs AS \"NEEDS\", reason AS \"REASON\""
	" FROM json_populate_recordset(NULL::quantadb_pending, $1::json->'pending')",

	"SELECT name AS \"SLOT\", kind AS \"KIND\", CASE WHEN active THEN 'yes' ELSE 'no' END AS \"ACTIVE\","
	" pg_size_pretty(keeps_bytes) AS \"RETAINS\", after_failover AS \"AFTER FAILOVER\""
	" FROM json_populate_recordset(NULL::quantadb_slots, $1::json->'slots')",

	"SELECT json_array_elements_text($1::json->'problems') AS \"PROBLEM\"",

	"SELECT name AS \"NAME\", severity AS \"SEVERITY\", runbook AS \"RUNBOOK\""
	" FROM json_to_recordset($1::json->'problem_list') AS p(name text, severity text, runbook text)"
	" WHERE severity <> 'notice' GROUP BY 1, 2, 3 ORDER BY 2, 1",

	"SELECT cause AS \"NOTICE\", runbook AS \"RUNBOOK\""
	" FROM json_to_recordset($1::json->'problem_list') AS p(severity text, cause text, runbook text)"
	" WHERE severity = 'notice'",
	NULL
};

static bool
print_tables(const PGresult *report)
{
	qdb_cli_say("Cluster %s is %s, as seen from %s.", PQgetvalue(report, 0, REPORT_CLUSTER),
				PQgetvalue(report, 0, REPORT_HEALTH), PQgetvalue(report, 0, REPORT_NODE));
	for (int i = 0; table_queries[i] != NULL; i++)
	{
		PGresult   *table = qdb_cli_query(QDB_CLI_QUERY_MS, table_queries[i], PQgetvalue(report, 0, REPORT_JSON), QDB_CLI_END);

		if (table == NULL)
			return false;
		if (PQntuples(table) > 0)
		{
			putchar('\n');
			qdb_cli_print_table(table);
		}
		PQclear(table);
	}
	return true;
}

static void
explain_nonmember(const PGresult *report)
{
	const char *state = PQgetvalue(report, 0, REPORT_STATE);

	if (strcmp(state, "witness") == 0 || strcmp(state, "router") == 0)
		qdb_cli_error("this server only hosts a %s, and has no view of the cluster", state);
	else if (!PQgetisnull(report, 0, REPORT_WHY_NOT))
		qdb_cli_error("this server is not a member of a cluster: %s", PQgetvalue(report, 0, REPORT_WHY_NOT));
	else
		qdb_cli_error("this server is not a member of a cluster");
	qdb_cli_hint("Connect to a member that stores data.");
}

static QdbExit
exit_status_of(const char *health)
{
	if (strcmp(health, "healthy") == 0)
		return QDB_EXIT_OK;
	return strcmp(health, "degraded") == 0 ? QDB_EXIT_DEGRADED : QDB_EXIT_FAILED;
}

static QdbExit
show_status(bool json)
{
	PGresult   *report = qdb_cli_read_extension() ? qdb_cli_query(QDB_CLI_QUERY_MS, report_query, QDB_CLI_END) : NULL;
	QdbExit		status = QDB_EXIT_UNKNOWN;

	if (report != NULL && PQgetisnull(report, 0, REPORT_CLUSTER))
		explain_nonmember(report);
	else if (report != NULL && (json || print_tables(report)))
		status = exit_status_of(PQgetvalue(report, 0, REPORT_HEALTH));
	else
		(void) qdb_cli_report_failure();
	if (json)
		puts(status == QDB_EXIT_UNKNOWN ? "{\"health\":\"unknown\"}" : PQgetvalue(report, 0, REPORT_JSON));
	PQclear(report);
	return status;
}

static void
print_time(bool first)
{
	time_t		now = time(NULL);
	char		text[64];

	strftime(text, sizeof(text), "%Y-%m-%d %H:%M:%S %Z", localtime(&now));
	printf("%s%s\n", isatty(STDOUT_FILENO) ? CLEAR_SCREEN : first ? "" : "\n", text);
}

static QdbExit
run_status(int count, char **arguments)
{
	bool		json = qdb_cli_option("json") != NULL;
	int64_t		interval_ms = qdb_cli_duration("interval", 2000);

	qdb_cli_accept_any_host();
	if (qdb_cli_option("watch") == NULL && qdb_cli_option("interval") == NULL)
		return show_status(json);
	for (bool first = true;; first = false)
	{
		if (!json)
			print_time(first);
		(void) show_status(json);
		if (fflush(stdout) != 0 || ferror(stdout))
			return QDB_EXIT_UNKNOWN;
		qdb_cli_sleep(interval_ms);
	}
}

static const QdbCliOption options[] = {
	{"json", 0, NULL, "print one line of JSON"},
	{"watch", 0, NULL, "repeat until interrupted"},
	{"interval", 0, "SECONDS", "time between repetitions (default: 2); implies --watch"},
	{NULL}
};

const QdbCliCommand qdb_cli_status = {
	.name = "status",
	.help = "show the members and the health of the cluster",
	.options = options,
	.run = run_status
};
