/*-------------------------------------------------------------------------
 *
 * reclone.c
 *		quantadb reclone: replace the data of a replica, and show the progress.
 *
 * The server restarts its processes at the end, so the outcome is read from
 * the journal.
 *
 *-------------------------------------------------------------------------
 */
#include <stdio.h>
#include <string.h>

#include "bin/cli.h"

#define POLL_MS			500
#define PROGRESS_MS		2000

/* The journal can report the end a moment after the node streams again. */
#define JOURNAL_MS		30000

/*
 * Returns no row if a list of hosts has led to another member.  The last column changes as long as
 * the node copies data or replays the WAL of its new data.
 */
static const char *const progress_query =
"SELECT n.state, j.event, j.reason,"
" 'Copied ' || pg_size_pretty(n.resync_done) || ' of ' || pg_size_pretty(n.resync_total) || '.',"
" pg_catalog.concat_ws(' ', n.state, n.resync_done, CASE WHEN j.event IS NOT NULL THEN pg_last_wal_replay_lsn() END)"
" FROM quantadb_status() s JOIN quantadb_nodes n ON n.name = s.node LEFT JOIN"
" (SELECT * FROM quantadb_journal WHERE node = $1::text AND number > $2::bigint"
"  AND event IN ('clone_done', 'clone_failed') ORDER BY number DESC LIMIT 1) j ON true"
" WHERE n.name = $1::text";

typedef struct Progress
{
	char		position[128];	/* the last column of the query */
	int64_t		advanced_ms;	/* when that last changed */
	int64_t		cloning_ms;		/* when it was last seen not streaming */
	int64_t		shown_ms;
} Progress;

/* Returns true if the clone has ended, and then sets *status. */
static bool
has_ended(const char *node, const PGresult *result, Progress *progress, QdbExit *status)
{
	bool		streams = strcmp(PQgetvalue(result, 0, 0), "replica") == 0;
	const char *event = PQgetvalue(result, 0, 1);
	int64_t		now = qdb_cli_now_ms();

	if (strcmp(progress->position, PQgetvalue(result, 0, 4)) != 0)
		progress->advanced_ms = now;
	snprintf(progress->position, sizeof(progress->position), "%s", PQgetvalue(result, 0, 4));
	if (!streams && strcmp(PQgetvalue(result, 0, 0), "primary") != 0)
		progress->cloning_ms = now;
	*status = QDB_EXIT_FAILED;
	if (strcmp(event, "clone_failed") == 0)
		qdb_cli_error("node \"%s\" %s", node, PQgetvalue(result, 0, 2));
	else if (streams && strcmp(event, "clone_done") == 0)
	{
		qdb_cli_say("Node %s has new data and is streaming.", node);
		*status = QDB_EXIT_OK;
	}
	else if (now - progress->cloning_ms > JOURNAL_MS)
	{
		qdb_cli_error("node \"%s\" is running, but the journal does not report the end of its clone", node);
		qdb_cli_hint("A restart cancels a clone. Run the command again.");
		*status = QDB_EXIT_UNKNOWN;
	}
	else
	{
		if (!PQgetisnull(result, 0, 3) && now - progress->shown_ms >= PROGRESS_MS)
		{
			qdb_cli_say("%s", PQgetvalue(result, 0, 3));
			progress->shown_ms = now;
		}
		return false;
	}
	return true;
}

static QdbExit
await_clone(const char *node, const char *last_event, int64_t timeout_ms)
{
	Progress	progress = {.advanced_ms = qdb_cli_now_ms(),.cloning_ms = qdb_cli_now_ms()};

	for (;;)
	{
		PGresult   *result = qdb_cli_query(QDB_CLI_QUERY_MS, progress_query, node, last_event, QDB_CLI_END);
		QdbExit		status = QDB_EXIT_UNKNOWN;
		bool		ended = result != NULL && PQntuples(result) > 0 && has_ended(node, result, &progress, &status);

		if (result == NULL)
			progress.cloning_ms = qdb_cli_now_ms();
		PQclear(result);
		if (ended)
			return status;
		if (qdb_cli_now_ms() - progress.advanced_ms > timeout_ms)
		{
			qdb_cli_error("timed out waiting for the clone of node \"%s\" to advance, the outcome is unknown", node);
			qdb_cli_hint("Run \"quantadb status\" on another member. A restart cancels a clone.");
			return QDB_EXIT_UNKNOWN;
		}
		qdb_cli_sleep(POLL_MS);
	}
}

static QdbExit
run_reclone(int count, char **arguments)
{
	int64_t		timeout_ms = qdb_cli_duration("timeout", 600000);
	PGresult   *result = qdb_cli_query(QDB_CLI_QUERY_MS, "SELECT coalesce(max(number), 0) FROM quantadb_journal", QDB_CLI_END);
	char		last_event[32];

	if (result == NULL)
		return qdb_cli_report_failure();
	snprintf(last_event, sizeof(last_event), "%s", PQgetvalue(result, 0, 0));
	PQclear(result);
	result = qdb_cli_query(QDB_CLI_QUERY_MS, "SELECT quantadb_reclone($1::text)", arguments[0], QDB_CLI_END);
	if (result == NULL && !qdb_cli_outcome_unknown())
		return qdb_cli_report_failure();
	if (result == NULL)
		qdb_cli_say("The request was not answered. Waiting to see whether %s is being cloned.", arguments[0]);
	else
		qdb_cli_say("Cloning %s.", arguments[0]);
	PQclear(result);
	return await_clone(arguments[0], last_event, timeout_ms);
}

static const QdbCliOption options[] = {
	{"timeout", 0, "SECONDS", "time to wait while the clone makes no progress (default: 600)"},
	{NULL}
};

const QdbCliCommand qdb_cli_reclone = {
	.name = "reclone",
	.arguments = "NODE",
	.min_arguments = 1,
	.max_arguments = 1,
	.help = "replace the data of the replica that you connect to",
	.options = options,
	.run = run_reclone
};
