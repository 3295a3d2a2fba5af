/*-------------------------------------------------------------------------
 *
 * pause.c
 *		quantadb pause and quantadb resume.
 *
 *-------------------------------------------------------------------------
 */
#include <stddef.h>

#include "bin/cli.h"

/* Longer than the server waits for the Raft leader. */
#define REQUEST_MS		30000

static QdbExit
request(const char *sql, const char *done)
{
	PGresult   *result = qdb_cli_query(REQUEST_MS, sql, QDB_CLI_END);

	if (result == NULL)
		return qdb_cli_report_failure();
	PQclear(result);
	qdb_cli_say("%s", done);
	return QDB_EXIT_OK;
}

static QdbExit
run_pause(int count, char **arguments)
{
	return request("SELECT quantadb_pause()", "Automatic failover is paused.");
}

static QdbExit
run_resume(int count, char **arguments)
{
	return request("SELECT quantadb_resume()", "Automatic failover is enabled.");
}

const QdbCliCommand qdb_cli_pause = {
	.name = "pause",
	.help = "disable automatic failover",
	.run = run_pause
};

const QdbCliCommand qdb_cli_resume = {
	.name = "resume",
	.help = "enable automatic failover",
	.run = run_resume
};
