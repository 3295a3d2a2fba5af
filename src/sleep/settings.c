/*-------------------------------------------------------------------------
 *
 * settings.c
 *		The settings of serverless mode.  A build without the feature keeps this file.
 *
 *-------------------------------------------------------------------------
 */
#include "sleep/sleep.h"

#include <limits.h>

#include "utils/guc.h"

int			qdb_sleep_after_ms = 0;
int			qdb_sleep_timeout_ms = 120000;
char	   *qdb_sleep_command = NULL;
char	   *qdb_wake_command = NULL;

void
qdb_define_sleep_settings(void)
{
	DefineCustomIntVariable("quantadb.sleep_after", "Sets the idle time after which a router member stops the cluster.",
							"0 disables sleep.", &qdb_sleep_after_ms, 0, 0, INT_MAX,
							PGC_SIGHUP, GUC_UNIT_MS, NULL, NULL, NULL);
	DefineCustomStringVariable("quantadb.sleep_command",
							   "Sets the shell command that stops the servers of an idle cluster.",
							   NULL, &qdb_sleep_command, "", PGC_SIGHUP, GUC_SUPERUSER_ONLY, NULL, NULL, NULL);
	DefineCustomStringVariable("quantadb.wake_command",
							   "Sets the shell command that starts the servers of a sleeping cluster.",
							   NULL, &qdb_wake_command, "", PGC_SIGHUP, GUC_SUPERUSER_ONLY, NULL, NULL, NULL);
	DefineCustomIntVariable("quantadb.sleep_timeout",
							"Sets the time after which a stop or start of the servers counts as failed.",
							NULL, &qdb_sleep_timeout_ms, 120000, 100, INT_MAX,
							PGC_SIGHUP, GUC_UNIT_MS, NULL, NULL, NULL);
}
