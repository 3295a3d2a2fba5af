/*-------------------------------------------------------------------------
 *
 * switchover.c
 *		quantadb switchover: make another member the primary.
 *
 * The old primary closes its connections when it steps down, often before it
 * can answer.  The request is never repeated.  Instead we reconnect and wait
 * until the member knows the outcome.
 *
 *-------------------------------------------------------------------------
 */
#include <string.h>

#include "bin/cli.h"

/* quantadb_promote() can take an hour to send unlogged relations. */
#define REQUEST_MS		3615000
#define POLL_MS			200

/* The server also accepts a name in another case, if only one member matches. */
static const char *const target_query =
"SELECT coalesce((SELECT name FROM quantadb_nodes WHERE name = btrim($1::text)),"
"  (SELECT min(name) FROM quantadb_nodes WHERE lower(name) = lower(btrim($1::text)) HAVING count(*) = 1), $1::text),"
" (SELECT min(name) FROM quantadb_nodes WHERE state = 'primary'), epoch,"
" (SELECT string_agg(name, ', ' ORDER BY name) FROM quantadb_nodes"
"  HAVING NOT bool_or(lower(name) = lower(btrim($1::text))))"
" FROM quantadb_status()";

static const char *const outcome_query =
"SELECT name, epoch FROM quantadb_status() s, quantadb_nodes n"
" WHERE n.state = 'primary' AND n.name = s.\"primary\" AND epoch > $1::bigint";

static QdbExit
report_outcome(const char *target, const char *primary, const char *epoch)
{
	if (strcmp(primary, target) != 0)
	{
		qdb_cli_error("node \"%s\" became the primary instead of \"%s\"", primary, target);
		qdb_cli_hint("The view quantadb_journal shows why.");
		return QDB_EXIT_FAILED;
	}
	qdb_cli_say("Node %s is now the primary, in epoch %s.", target, epoch);
	return QDB_EXIT_OK;
}

static QdbExit
await_outcome(const char *target, const char *old_epoch, int64_t timeout_ms)
{
	int64_t		deadline = qdb_cli_now_ms() + timeout_ms;

	qdb_cli_say("Waiting for the new primary.");
	for (;;)
	{
		PGresult   *result = qdb_cli_query(QDB_CLI_QUERY_MS, outcome_query, old_epoch, QDB_CLI_END);

		if (result != NULL && PQntuples(result) > 0)
		{
			QdbExit		status = report_outcome(target, PQgetvalue(result, 0, 0), PQgetvalue(result, 0, 1));

			PQclear(result);
			return status;
		}
		if (qdb_cli_now_ms() >= deadline)
		{
			if (result == NULL)
				(void) qdb_cli_report_failure();
			PQclear(result);
			qdb_cli_error("timed out waiting for the switchover, the outcome is unknown");
			qdb_cli_hint("Run \"quantadb status\" on another member.");
			return QDB_EXIT_UNKNOWN;
		}
		PQclear(result);
		qdb_cli_sleep(POLL_MS);
	}
}

static QdbExit
switch_to(const char *target, const char *old_epoch, int64_t timeout_ms)
{
	PGresult   *result;
	QdbExit		status;

	qdb_cli_say("Switching over to %s.", target);
	result = qdb_cli_query(REQUEST_MS, qdb_cli_option("discard-unlogged") != NULL ?
						   "SELECT quantadb_promote($1::text, $2::boolean, true)" :
						   "SELECT quantadb_promote($1::text, $2::boolean)", target,
						   qdb_cli_option("force") != NULL ? "true" : "false", QDB_CLI_END);
	if (result == NULL)
		return qdb_cli_outcome_unknown() ? await_outcome(target, old_epoch, timeout_ms) : qdb_cli_report_failure();
	status = report_outcome(target, target, PQgetvalue(result, 0, 0));
	PQclear(result);
	return status;
}

static QdbExit
run_switchover(int count, char **arguments)
{
	int64_t		timeout_ms = qdb_cli_duration("timeout", 120000);
	PGresult   *before = qdb_cli_query(QDB_CLI_QUERY_MS, target_query, arguments[0], QDB_CLI_END);
	QdbExit		status = QDB_EXIT_OK;
	const char *target;

	if (before == NULL)
		return qdb_cli_report_failure();
	target = PQgetvalue(before, 0, 0);
	if (!PQgetisnull(before, 0, 3))
	{
		qdb_cli_error("node \"%s\" does not exist", target);
		qdb_cli_hint("The members are %s.", PQgetvalue(before, 0, 3));
		status = QDB_EXIT_FAILED;
	}
	else if (!PQgetisnull(before, 0, 1) && strcmp(target, PQgetvalue(before, 0, 1)) == 0)
		qdb_cli_say("Node %s is already the primary.", target);
	else
		status = switch_to(target, PQgetvalue(before, 0, 2), timeout_ms);
	PQclear(before);
	return status;
}

static const QdbCliOption options[] = {
	{"force", 0, NULL, "override refusals; can lose committed transactions"},
	{"discard-unlogged", 0, NULL, "go on if unlogged tables cannot be sent to the new primary"},
	{"timeout", 0, "SECONDS", "time to wait after the connection is lost (default: 120)"},
	{NULL}
};

const QdbCliCommand qdb_cli_switchover = {
	.name = "switchover",
	.arguments = "NODE",
	.min_arguments = 1,
	.max_arguments = 1,
	.help = "make another member the primary",
	.options = options,
	.run = run_switchover
};
