/*-------------------------------------------------------------------------
 *
 * store_check.c
 *		Test on each standby that it could continue the archive of quantadb-backup.
 *
 * Only the primary archives, so a missing mount or a wrong key would otherwise show only after a failover.  The
 * command follows from archive_command, and so tests the program that would run.  A parameter of its own could not be
 * added to a configuration that the previous release still reads.
 *
 * Process: coordinator.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include <sys/wait.h>

#include "access/xlog.h"
#include "utils/timestamp.h"

#include "backup/backup.h"
#include "base/job.h"
#include "cluster/internal.h"

#define ARCHIVE_ARGUMENTS	" pgbackrest-archive %p"
#define AFTER_SUCCESS_US	USECS_PER_HOUR
#define AFTER_FAILURE_US	USECS_PER_MINUTE
#define TIMEOUT_US			(5 * USECS_PER_MINUTE)

/* A copy of the script from an earlier release answers an unknown subcommand with this. */
#define USAGE_STATUS		2

static QdbJob job = {.captures = true};
static int64 due_us = 0;		/* of the next test, or of the end of the running one */
static bool timed_out;
static char fault[QDB_REASON_SIZE];

/* As of the start of the last test. */
static TimestampTz reloaded;
static int64 backup_us;

/* Returns the length of the program's part of archive_command, or 0 if that is not quantadb-backup's. */
static int
find_program(void)
{
	const char *arguments = strstr(XLogArchiveCommand, ARCHIVE_ARGUMENTS);

	if (arguments == NULL || strcmp(arguments, ARCHIVE_ARGUMENTS) != 0 || strchr(XLogArchiveCommand, '%') < arguments)
		return 0;
	return arguments - XLogArchiveCommand;
}

/* Before the first backup, the cluster may have no repository. */
static bool
is_wanted(void)
{
	return RecoveryInProgress() && !qdb_is_witness() && !qdb_shared->removed && XLogArchivingActive() &&
		qdb_co.state->backups.success_us != 0 && find_program() > 0;
}

/* The last words of the output say the most. */
static void
note_fault(const char *text)
{
	size_t		length = strlen(text);

	if (fault[0] == '\0')
		ereport(WARNING,
				(errmsg("[cluster] this node cannot use the backup store"),
				 errdetail_internal("%s", text)));
	strlcpy(fault, text + length - Min(length, sizeof(fault) - 1), sizeof(fault));
	due_us = qdb_co.now_us + AFTER_FAILURE_US;
}

static void
finish_check(int status)
{
	if (timed_out)
		note_fault("the test of the store did not end");
	else if (status != 0 && !(WIFEXITED(status) && WEXITSTATUS(status) == USAGE_STATUS))
		note_fault(job.output[0] != '\0' ? job.output : wait_result_to_str(status));
	else
	{
		if (status != 0)
			ereport(LOG, (errmsg("[cluster] the quantadb-backup in \"archive_command\" is too old to test the store")));
		else if (fault[0] != '\0')
			ereport(LOG, (errmsg("[cluster] this node can use the backup store again")));
		fault[0] = '\0';
		due_us = qdb_co.now_us + AFTER_SUCCESS_US;
	}
}

static void
start_check(void)
{
	reloaded = PgReloadTime;
	backup_us = qdb_co.state->backups.success_us;
	timed_out = false;
	due_us = qdb_co.now_us + TIMEOUT_US;
	if (!qdb_start_job(&job, "quantadb store check", psprintf("%.*s check", find_program(), XLogArchiveCommand)))
		note_fault(psprintf("could not start the test of the store: %m"));
}

void
qdb_store_check_tick(void)
{
	int			status;

	if (job.supervisor != 0)
	{
		if (qdb_job_has_ended(&job, &status))
			finish_check(status);
		else if (!timed_out && (timed_out = qdb_co.now_us >= due_us))
			qdb_stop_job(&job);
	}
	else if (is_wanted() &&
			 (qdb_co.now_us >= due_us || reloaded != PgReloadTime ||
			  (fault[0] != '\0' && backup_us != qdb_co.state->backups.success_us)))
		start_check();
}

const char *
qdb_store_fault(void)
{
	return fault[0] != '\0' && is_wanted() ? fault : NULL;
}
