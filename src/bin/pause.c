/*-------------------------------------------------------------------------
 *
 * pause.c
 *		quantadb pause and quantadb resume.
 *
 *-------------------------------------------------------------------------
 */
#include "bin/cli.h"

static QdbExit
run_pause(int count, char **arguments)
{
	return qdb_cli_request("SELECT quantadb_pause()", "Automatic failover is paused.");
}

static QdbExit
run_resume(int count, char **arguments)
{
	return qdb_cli_request("SELECT quantadb_resume()", "Automatic failover is enabled.");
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
