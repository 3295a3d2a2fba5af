/*-------------------------------------------------------------------------
 *
 * verify.c
 *		quantadb verify: compare the members' tables, and say what to do about a difference.
 *
 * The call of quantadb_verify() must be a statement of its own, or its snapshot would hold back VACUUM
 * and replay.  Further statements format the report.
 *
 * Every statement has a snapshot for a moment.  A standby that has used up max_standby_streaming_delay
 * cancels it without waiting, so the statement is then repeated, in a new session.
 *
 *-------------------------------------------------------------------------
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "bin/cli.h"

/* The server limits each step.  This is the most that poll() can wait: 24 days. */
#define RUN_MS		INT32_MAX

#define CONFLICT_PAUSE_MS	50

/* With the connection check, an interruption of this program also ends the comparison. */
static const char *const prepare_query =
"SELECT count(set_config(name, value, false))"
" FROM (VALUES ('statement_timeout', '0'), ('transaction_timeout', '0'), ('client_connection_check_interval', '200ms'))"
" v (name, value) JOIN pg_settings USING (name)";

static const char *const nodes_query =
"SELECT name AS \"NODE\", result AS \"RESULT\", detail AS \"DETAIL\""
" FROM json_to_recordset($1::json->'nodes') n (name text, result text, detail text) ORDER BY name";

static const char *const findings_query =
"SELECT array_to_string(nodes, ',') AS \"NODE\", database AS \"DATABASE\", relation AS \"RELATION\", path AS \"FILE\","
" nullif(pages, 0) AS \"PAGES\","
" (SELECT string_agg(concat_ws('-', b->>0, nullif(b->>1, b->>0)), ',') ||"
"   CASE WHEN sum((b->>1)::bigint - (b->>0)::bigint + 1) < pages THEN ',...' ELSE '' END"
"  FROM json_array_elements(blocks) b) AS \"BLOCKS\","
" CASE problem WHEN 'not_compared' THEN 'not compared: ' ELSE '' END || detail AS \"PROBLEM\""
" FROM json_to_recordset($1::json->'findings')"
" f (nodes text[], problem text, database text, relation text, path text, pages bigint, blocks json, detail text)";

static const char *const summary_query =
"SELECT * FROM json_to_record($1::json)"
" r (result text, pages_compared bigint, pages_only_read bigint, truncated bool, repair_refused text)";

static const char *const remedies_query =
"SELECT *, EXISTS (SELECT FROM json_array_elements($1::json->'findings') f WHERE f->>'problem' = 'undecided')"
" OR bool_or(result = 'undecided') OVER () AS undecided FROM json_to_recordset($1::json->'nodes')"
" n (name text, result text, marked bool, recloning bool, \"primary\" bool) ORDER BY name";

static const char *
field(const PGresult *result, int row, const char *name)
{
	return PQgetvalue(result, row, PQfnumber(result, name));
}

static bool
has(const PGresult *result, int row, const char *name, const char *value)
{
	return strcmp(field(result, row, name), value) == 0;
}

static void
print_table(const PGresult *result)
{
	if (PQntuples(result) == 0)
		return;
	qdb_cli_print_table(result);
	putchar('\n');
}

static void
print_summary(const PGresult *result)
{
	if (has(result, 0, "truncated", "t"))
		qdb_cli_say("Further findings are not shown.");
	qdb_cli_say("Pages compared: %s. Only checked for being readable: %s.",
				field(result, 0, "pages_compared"), field(result, 0, "pages_only_read"));
	if (has(result, 0, "result", "equal"))
		qdb_cli_say("The members are equal.");
	else if (has(result, 0, "result", "incomplete"))
		qdb_cli_say("No difference was found, but the comparison is incomplete.");
	if (!has(result, 0, "repair_refused", ""))
		qdb_cli_say("Nothing was repaired, because %s.", field(result, 0, "repair_refused"));
}

static void
print_remedies(const PGresult *result)
{
	bool		undecided = PQntuples(result) > 0 && has(result, 0, "undecided", "t");
	int			differing = 0;

	for (int row = 0; row < PQntuples(result); row++)
	{
		const char *node = field(result, row, "name");

		differing += has(result, row, "result", "differs");
		if (has(result, row, "marked", "t"))
			qdb_cli_say("Node %s is marked, and refuses queries on your tables%s.", node,
						has(result, row, "primary", "t") ? ". It hands over to a sound member" : "");
		if (has(result, row, "recloning", "t"))
			qdb_cli_say("A clone of %s was requested. Follow it with \"quantadb status\", then verify again.", node);
		else if (has(result, row, "result", "differs") && has(result, row, "marked", "f"))
			qdb_cli_say("Node %s repairs unreadable pages itself. Verify again, and reclone it if it differs.", node);
		else if (has(result, row, "result", "differs") && !undecided)
			qdb_cli_say("To repair %s, %srun \"quantadb reclone %s\" on that node.", node,
						has(result, row, "primary", "t") ? "wait for the new primary, and then " : "", node);
	}
	if (differing > 1)
		qdb_cli_say("Several members differ. Before you reclone one, make sure that a sound member is the primary.");
	if (undecided)
		qdb_cli_say("Cannot tell which member is right. Inspect the data on each before you reclone any. "
					"See \"If the comparison is undecided\" in the manual.");
}

static int64_t
timeout_ms(void)
{
	return qdb_cli_duration("timeout", 60000);
}

/* Called after a failure.  *deadline is 0 before the first one. */
static bool
should_repeat(int64_t *deadline)
{
	if (*deadline == 0)
		*deadline = qdb_cli_now_ms() + timeout_ms();
	if (!qdb_cli_met_conflict() || qdb_cli_now_ms() > *deadline)
		return false;
	qdb_cli_sleep(CONFLICT_PAUSE_MS);
	return true;
}

static bool
print_part(const char *report, const char *query, void (*print) (const PGresult *))
{
	int64_t		deadline = 0;
	PGresult   *result;

	while ((result = qdb_cli_query(QDB_CLI_QUERY_MS, query, report, QDB_CLI_END)) == NULL)
	{
		if (should_repeat(&deadline))
			continue;
		(void) qdb_cli_report_failure();
		return false;
	}
	print(result);
	PQclear(result);
	return true;
}

/* The result is the first key, so the exit status does not depend on the server still being there. */
static QdbExit
exit_status(const char *report)
{
	char		result[16];

	if (sscanf(report, "{\"result\":\"%15[a-z]", result) != 1)
		return QDB_EXIT_UNKNOWN;
	if (strcmp(result, "equal") == 0)
		return QDB_EXIT_OK;
	return strcmp(result, "incomplete") == 0 ? QDB_EXIT_DEGRADED : QDB_EXIT_FAILED;
}

/* Prints the failure and returns NULL if there is no report. */
static PGresult *
call_verify(void)
{
	const char *rate = qdb_cli_option("max-rate");
	char		timeout[32];
	int64_t		deadline = 0;
	PGresult   *result;

	snprintf(timeout, sizeof(timeout), "%d ms", (int) timeout_ms());
	if (rate != NULL && (rate[0] == '\0' || strlen(rate) > 9 || rate[strspn(rate, "0123456789")] != '\0'))
	{
		qdb_cli_error("invalid value for --max-rate: \"%s\"", rate);
		qdb_cli_fail_usage();
	}
	do
	{
		result = qdb_cli_query(QDB_CLI_QUERY_MS, prepare_query, QDB_CLI_END);
		if (result == NULL)
			continue;
		PQclear(result);
		result = qdb_cli_query(RUN_MS, "SELECT quantadb_verify($1::bool, $2::int, $3::interval)",
							   qdb_cli_option("repair") != NULL ? "t" : "f", rate != NULL ? rate : "0", timeout,
							   QDB_CLI_END);
	} while (result == NULL && should_repeat(&deadline));
	if (result == NULL)
		(void) qdb_cli_report_failure();
	return result;
}

static QdbExit
run_verify(int count, char **arguments)
{
	PGresult   *result = call_verify();
	const char *report;
	QdbExit		status;

	if (result == NULL)
	{
		if (qdb_cli_option("json") != NULL)
			puts("{\"result\":\"unknown\"}");
		return QDB_EXIT_UNKNOWN;
	}
	report = PQgetvalue(result, 0, 0);

	/* A report that cannot be formatted is not lost. */
	if (qdb_cli_option("json") != NULL ||
		!(print_part(report, nodes_query, print_table) && print_part(report, findings_query, print_table) &&
		  print_part(report, summary_query, print_summary) && print_part(report, remedies_query, print_remedies)))
		puts(report);
	status = exit_status(report);
	PQclear(result);
	return status;
}

static const QdbCliOption options[] = {
	{"json", 0, NULL, "print one line of JSON"},
	{"max-rate", 0, "MB", "megabytes that each member reads per second (default: no limit)"},
	{"repair", 0, NULL, "reclone the member that differs, if all others are sound"},
	{"timeout", 0, "SECONDS", "time to wait for a member that lags or does not answer (default: 60)"},
	{NULL}
};

const QdbCliCommand qdb_cli_verify = {
	.name = "verify",
	.help = "compare the tables of all members",
	.options = options,
	.run = run_verify
};
