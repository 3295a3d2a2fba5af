/*-------------------------------------------------------------------------
 *
 * feature.c
 *		Scheduled backups: their settings, shared memory and metrics.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include <limits.h>

#include "datatype/timestamp.h"
#include "storage/shmem.h"
#include "utils/guc.h"

#include "backup/backup.h"
#include "cluster/part.h"
#include "core/problems/list.h"
#include "http/http.h"

static bool
check_backup_time(char **value, void **extra, GucSource source)
{
	if ((*value)[0] == '\0' || qdb_parse_time_of_day(*value) >= 0)
		return true;
	GUC_check_errdetail("The value must be a time of day in UTC, such as \"02:30\".");
	return false;
}

static void
define_settings(void)
{
	DefineCustomStringVariable("quantadb.backup_command", "Sets the shell command with which the primary takes a backup.",
							   NULL, &qdb_backup_command, "", PGC_SIGHUP, GUC_SUPERUSER_ONLY, NULL, NULL, NULL);
	DefineCustomIntVariable("quantadb.backup_interval", "Sets the time between the end of a successful backup and the start of the next.",
							"0 takes backups only on request.", &qdb_backup_interval_s, SECS_PER_DAY, 0, INT_MAX,
							PGC_SIGHUP, GUC_UNIT_S, NULL, NULL, NULL);
	DefineCustomStringVariable("quantadb.backup_time", "Sets the time of day, in UTC, at which scheduled backups start.",
							   "If it is empty, the interval counts from the end of the last backup.",
							   &qdb_backup_time, "", PGC_SIGHUP, 0, check_backup_time, NULL, NULL);
	DefineCustomIntVariable("quantadb.backup_timeout", "Sets the time after which a running backup is stopped and counts as failed.",
							"0 disables the timeout.", &qdb_backup_timeout_s, SECS_PER_DAY, 0, INT_MAX,
							PGC_SIGHUP, GUC_UNIT_S, NULL, NULL, NULL);
	DefineCustomStringVariable("quantadb.backup_verify_command", "Sets the shell command with which a member verifies the newest backup.",
							   NULL, &qdb_verify_command, "", PGC_SIGHUP, GUC_SUPERUSER_ONLY, NULL, NULL, NULL);
	DefineCustomIntVariable("quantadb.backup_verify_interval", "Sets the time between the end of a successful verification and the start of the next.",
							"0 disables verification.", &qdb_verify_interval_s, 7 * SECS_PER_DAY, 0, INT_MAX,
							PGC_SIGHUP, GUC_UNIT_S, NULL, NULL, NULL);
}

static void
shmem_request(void)
{
	RequestAddinShmemSpace(sizeof(QdbSharedBackup));
}

static void
shmem_startup(void)
{
	bool		found;

	qdb_shared_backup = ShmemInitStruct("quantadb backup", sizeof(QdbSharedBackup), &found);
	if (!found)
		memset(qdb_shared_backup, 0, sizeof(QdbSharedBackup));
}

static void
put_metrics(StringInfo out, const QdbStatus *status)
{
	const QdbBackups *backups = &status->state->backups;
	bool		scheduled = qdb_verify_command[0] != '\0' && qdb_verify_interval_s > 0;
	QdbVerified verified = scheduled ? qdb_load_verified() : (QdbVerified) {0};

	if (qdb_backup_command[0] != '\0' && qdb_backup_interval_s > 0)
		qdb_put_metric(out, "backup_interval_seconds", "gauge",
					   "Time between scheduled backups, as configured on this node.", qdb_backup_interval_s);
	if (backups->success_us != 0)
		qdb_put_metric(out, "backup_last_success_timestamp_seconds", "gauge",
					   "Unix time at which the cluster's last successful backup ended.", backups->success_us / 1e6);
	qdb_put_metric(out, "backup_failures", "gauge",
				   "Backups that have failed since the last successful one.", backups->failures);
	qdb_put_metric(out, "backup_verify_interval_seconds", "gauge",
				   "Time between verifications of the newest backup, as configured on this node, or 0.",
				   scheduled ? qdb_verify_interval_s : 0);
	qdb_put_metric(out, "backup_verify_last_success_timestamp_seconds", "gauge",
				   "Unix time at which this node, as the primary, last had a backup verified, or 0.", verified.success_us / 1e6);
	qdb_put_metric(out, "backup_verify_last_failure_timestamp_seconds", "gauge",
				   "Unix time at which this node's last verification failed, or 0 if it succeeded.",
				   verified.failure_us / 1e6);
}

static bool
is_overdue(int64 last_us, int interval_s)
{
	return interval_s > 0 && (last_us == 0 || qdb_unix_us() - last_us > interval_s * USECS_PER_SEC / 2 * 3);
}

/* The primary schedules backups and their verification, so its settings and its results count. */
static void
own_problems(QdbProblemList *list)
{
	const QdbBackups *backups = &qdb_co.state->backups;
	QdbVerified verified;

	if (qdb_store_fault() != NULL)
		qdb_add_problem(list, QDB_PROBLEM_BACKUP_STORE_UNUSABLE, qdb_co.self.member, qdb_store_fault(),
						"node %s cannot use the backup store, and could not archive as the primary", qdb_co.self.name);
	if (!qdb_may_write())
		return;
	if (backups->failures > 0 && qdb_backup_command[0] != '\0')
		qdb_add_problem(list, QDB_PROBLEM_BACKUP_FAILING, 0, backups->error, "the last backup has failed");
	if (qdb_backup_command[0] != '\0' && is_overdue(backups->success_us, qdb_backup_interval_s))
		qdb_add_problem(list, QDB_PROBLEM_BACKUP_OVERDUE, 0, NULL, "there is no recent backup");
	if (qdb_verify_command[0] == '\0' || qdb_verify_interval_s == 0)
		return;
	verified = qdb_last_verified();
	if (verified.failure_us != 0)
		qdb_add_problem(list, QDB_PROBLEM_BACKUP_NOT_RESTORABLE, 0, NULL, "the newest backup could not be verified");
	else if (backups->success_us != 0 && !qdb_is_verifying() && is_overdue(verified.success_us, qdb_verify_interval_s))
		qdb_add_problem(list, QDB_PROBLEM_BACKUP_UNVERIFIED, 0, NULL, "no backup has been verified recently");
}

static const QdbCoordinatorPart coordinator_part = {
	.tick = qdb_backup_tick,
	.why_not_idle = qdb_backup_why_not_idle,
	.frames = {[QDB_FRAME_VERIFY] = qdb_receive_errand},
};

const QdbFeature qdb_backup_feature = {
	.define_settings = define_settings,
	.install = qdb_count_database_copies,
	.shmem_request = shmem_request,
	.shmem_startup = shmem_startup,
	.coordinator = &coordinator_part,
	.put_metrics = put_metrics,
	.own_problems = own_problems,
};
