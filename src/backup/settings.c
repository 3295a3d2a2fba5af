/*-------------------------------------------------------------------------
 *
 * settings.c
 *		Define the parameters of scheduled backups.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include <limits.h>

#include "datatype/timestamp.h"
#include "utils/guc.h"

#include "backup/settings.h"

char	   *qdb_backup_command = NULL;
int			qdb_backup_interval_s = SECS_PER_DAY;
int			qdb_backup_timeout_s = SECS_PER_DAY;
char	   *qdb_verify_command = NULL;
int			qdb_verify_interval_s = 7 * SECS_PER_DAY;
char	   *qdb_restore_tablespaces = NULL;

void
qdb_define_backup_settings(void)
{
	DefineCustomStringVariable("quantadb.backup_command", "Sets the shell command with which the primary takes a backup.",
							   NULL, &qdb_backup_command, "", PGC_SIGHUP, GUC_SUPERUSER_ONLY, NULL, NULL, NULL);
	DefineCustomIntVariable("quantadb.backup_interval", "Sets the time between the end of a successful backup and the start of the next.",
							"0 takes backups only on request.", &qdb_backup_interval_s, SECS_PER_DAY, 0, INT_MAX,
							PGC_SIGHUP, GUC_UNIT_S, NULL, NULL, NULL);
	DefineCustomIntVariable("quantadb.backup_timeout", "Sets the time after which a running backup is stopped and counts as failed.",
							"0 disables the timeout.", &qdb_backup_timeout_s, SECS_PER_DAY, 0, INT_MAX,
							PGC_SIGHUP, GUC_UNIT_S, NULL, NULL, NULL);
	DefineCustomStringVariable("quantadb.backup_verify_command", "Sets the shell command with which the primary verifies the newest backup.",
							   NULL, &qdb_verify_command, "", PGC_SIGHUP, GUC_SUPERUSER_ONLY, NULL, NULL, NULL);
	DefineCustomIntVariable("quantadb.backup_verify_interval", "Sets the time between the end of a successful verification and the start of the next.",
							"0 disables verification.", &qdb_verify_interval_s, 7 * SECS_PER_DAY, 0, INT_MAX,
							PGC_SIGHUP, GUC_UNIT_S, NULL, NULL, NULL);
	DefineCustomStringVariable("quantadb.restore_tablespaces", "Sets where a restore by quantadb-backup places new tablespaces.",
							   NULL, &qdb_restore_tablespaces, "", PGC_POSTMASTER,
							   GUC_NO_SHOW_ALL | GUC_NOT_IN_SAMPLE | GUC_DISALLOW_IN_FILE, NULL, NULL, NULL);
}
