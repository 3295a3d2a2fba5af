/*-------------------------------------------------------------------------
 *
 * coordinator.c
 *		Run quantadb.backup_command on the primary, and report the results.
 *
 * A result cannot always be committed at once: the cluster version is raised
 * only when every member has confirmed that it supports it.  The schedule
 * therefore also counts the results that are still to be reported.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include <sys/stat.h>
#include <unistd.h>

#include "access/xlog.h"
#include "catalog/pg_control.h"
#include "datatype/timestamp.h"
#include "server/settings.h"

#include "backup/backup.h"
#include "base/bootstrap.h"
#include "base/datadir/file.h"
#include "base/job.h"
#include "base/settings/limit_change.h"
#include "cluster/peers/peers.h"
#include "core/problems/list.h"

char	   *qdb_backup_command = NULL;
int			qdb_backup_interval_s = SECS_PER_DAY;
char	   *qdb_backup_time = NULL;
QdbSharedBackup *qdb_shared_backup = NULL;

#define REPORT_AGAIN_US		(1000 * 1000)
#define LOOK_AGAIN_US		USECS_PER_SEC

/* The archive command creates this file if its WAL could not be restored from the backups that it finds. */
#define NEEDED_PATH			QDB_DIR "/backup_needed"

typedef enum StopReason
{
	NOT_STOPPED,
	STOPPED_BY_TIMEOUT,
	STOPPED_NOT_PRIMARY
} StopReason;

static QdbJob job;
static int64 started_us;
static StopReason stopped;
static uint64 offered_standby;	/* to the latest command; 0: none */
static uint64 copies_before;	/* of databases, that had ended when it started */

/* The latest success, and the latest failure after it. */
static QdbCmdBackup last_success;
static QdbCmdBackup last_failure;

static bool needed = false;		/* NEEDED_PATH was taken, and no backup has started since */

static bool reporting = false;
static bool report_refused = false;
static int64 next_report_us = 0;

static QdbBackups
known_backups(void)
{
	QdbBackups	backups = qdb_co.state->backups;

	(void) qdb_add_backup_result(&backups, &last_success);
	(void) qdb_add_backup_result(&backups, &last_failure);
	return backups;
}

/*
 * Takes the file unless a backup is running, which removes it if it has satisfied the request.  A file that cannot be
 * removed does not count, because it would cause one backup after the other.  The journal passes the request on to the
 * next primary, for which a first backup is due anyway.
 */
static void
look_for_need(void)
{
	static int64 next_look_us = 0;
	static uint64 noted_run = 0;
	QdbBackups	backups;

	if (qdb_backup_interval_s == 0 || needed || qdb_co.now_us < next_look_us)
		return;
	next_look_us = qdb_co.now_us + LOOK_AGAIN_US;
	if (qdb_file_presence(NEEDED_PATH) != QDB_PRESENT)
		return;
	if (job.supervisor == 0 && !(needed = unlink(NEEDED_PATH) == 0))
		return;
	backups = known_backups();
	if (backups.success_us != 0 && noted_run != backups.runs)
		qdb_note_event(QDB_BACKUP_NEEDED_EVENT, qdb_co.self.name,
					   "the archive has a gap, or no backup from which its WAL can be restored");
	noted_run = backups.runs;
}

/* A request that this node made as the primary has been met if another primary has completed a backup since. */
static void
drop_met_need(void)
{
	static int64 judged_us = 0;
	const QdbBackups *backups = &qdb_co.state->backups;
	struct stat st;

	if (backups->success_us == judged_us)
		return;
	judged_us = backups->success_us;
	if (strcmp(backups->node, qdb_co.self.name) == 0)
		return;
	if (stat(NEEDED_PATH, &st) != 0)
	{
		if (errno != ENOENT)
			ereport(LOG,
					(errcode_for_file_access(),
					 errmsg("[cluster] could not stat file \"%s\": %m", NEEDED_PATH)));
	}
	else if (st.st_mtim.tv_sec * USECS_PER_SEC + st.st_mtim.tv_nsec / 1000 < backups->success_us)
		qdb_discard_file(NEEDED_PATH);
}

/* A failed backup is retried at its own pace, and a success that is not recorded yet will end the request. */
static bool
is_needed(const QdbBackups *backups)
{
	bool		owed = qdb_backup_is_owed(qdb_co.state);

	return qdb_backup_interval_s > 0 &&
		(needed || (owed && backups->failures == 0 && last_success.run <= qdb_co.state->backups.runs));
}

/* Between the reload that sets up backups and the restart that turns on archiving, the first one would fail. */
static bool
awaits_archiving(const QdbBackups *backups)
{
	const struct config_generic *setting;

	if (backups->success_us != 0 || XLogArchivingActive())
		return false;
	setting = qdb_find_setting("archive_mode");
	return (setting->status & GUC_PENDING_RESTART) != 0 && (setting->status & GUC_IS_IN_FILE) != 0;
}

static bool
is_due(const QdbBackups *backups)
{
	int64		interval_us = qdb_backup_interval_s * USECS_PER_SEC;

	if (is_needed(backups))
		return true;
	if (qdb_backup_time[0] == '\0')
		return qdb_backup_is_due(backups, interval_us, qdb_unix_us());
	return qdb_timed_backup_is_due(backups, interval_us, qdb_parse_time_of_day(qdb_backup_time), qdb_unix_us());
}

static void
note_result(bool success, const char *text)
{
	QdbCmdBackup result = {.run = known_backups().runs + 1,.succeeded = success,.ended_us = qdb_unix_us()};

	strlcpy(result.node, qdb_co.self.name, sizeof(result.node));
	strlcpy(result.message, text, sizeof(result.message));
	*(success ? &last_success : &last_failure) = result;
	ereport(success ? LOG : WARNING, (errmsg("[cluster] %s", text)));
}

static void
report_done(uint64 a, uint64 b, bool known, QdbResult result)
{
	bool		refused = known && result != QDB_OK && result != QDB_UNCHANGED;

	if (refused && !report_refused)
		ereport(LOG, (errmsg("[cluster] could not record the result of a backup: %s", qdb_result_text(result))));
	reporting = false;
	report_refused = refused;
	next_report_us = known && !refused ? 0 : qdb_co.now_us + REPORT_AGAIN_US;
}

/* Returns true if a result is not yet in the replicated state. */
static bool
report_results(void)
{
	uint64		recorded = qdb_co.state->backups.runs;
	const QdbCmdBackup *result = last_success.run > recorded ? &last_success : &last_failure;

	if (result->run <= recorded)
	{
		report_refused = false;
		return false;
	}
	if (!reporting && qdb_co.now_us >= next_report_us)
	{
		QdbCommand	command = qdb_pack_backup(result);

		reporting = true;
		if (!qdb_propose(&command, report_done, 0, 0))
			reporting = false;
	}
	return true;
}

/* A backup from a standby inherits its damage, and waits for its replay. */
static bool
is_good_source(uint64 member)
{
	const QdbProblemReport *report = qdb_copy_problem_report(member);
	QdbProblem	problem;

	for (uint32 offset = 0; report != NULL && qdb_next_problem(report, &offset, &problem);)
	{
		if (problem.kind == QDB_PROBLEM_DAMAGED || problem.kind == QDB_PROBLEM_UNHEALTHY ||
			problem.kind == QDB_PROBLEM_REPLAY_LAG)
			return false;
	}
	return qdb_standby_streams(member);
}

/* The command gets the address of a standby from which it can read.  After a failure, that is another one. */
static void
start_backup(void)
{
	uint64		failed = known_backups().failures > 0 ? offered_standby : 0;
	const QdbMember *standby = qdb_choose_backup_standby(is_good_source, failed);
	const char *arguments[] = {"", "", NULL};

	offered_standby = standby != NULL ? standby->id : 0;
	if (standby != NULL)
		arguments[0] = standby->host;
	if (standby != NULL && standby->sql_port != 0)
		arguments[1] = psprintf("%u", standby->sql_port);
	job.arguments = arguments;
	ereport(LOG, (errmsg("[cluster] starting a backup")));
	started_us = qdb_co.now_us;
	stopped = NOT_STOPPED;
	needed = false;
	SpinLockAcquire(&qdb_shared->mutex);
	copies_before = qdb_shared_backup->copies_ended;
	SpinLockRelease(&qdb_shared->mutex);
	if (!qdb_start_job(&job, "quantadb backup", qdb_backup_command))
		note_result(false, psprintf("could not start the backup command: %m"));
	job.arguments = NULL;
}

static bool
overlaps_copy(void)
{
	bool		overlaps;

	SpinLockAcquire(&qdb_shared->mutex);
	overlaps = qdb_shared_backup->copies_begun != copies_before;
	SpinLockRelease(&qdb_shared->mutex);
	return overlaps;
}

/* A command that is stopped may exit with 0 although its backup is incomplete. */
static void
finish_backup(int status)
{
	double		seconds = (qdb_co.now_us - started_us) / 1e6;

	if (stopped == STOPPED_BY_TIMEOUT)
		note_result(false, psprintf("backup command was stopped after %.0f s by quantadb.backup_timeout", seconds));
	else if (stopped == NOT_STOPPED && status == 0 && overlaps_copy())
		note_result(false, "backup is unreliable because a database was copied or moved while it ran");
	else if (stopped == NOT_STOPPED && status == 0)
		note_result(true, psprintf("backup completed in %.1f s", seconds));
	else if (stopped == NOT_STOPPED && qdb_may_write())
		note_result(false, psprintf("backup command failed: %s", wait_result_to_str(status)));
	else
		ereport(LOG, (errmsg("[cluster] backup was canceled because this node stopped accepting writes")));
}

static void
watch_backup(bool primary)
{
	int			status;

	if (qdb_job_has_ended(&job, &status))
		finish_backup(status);
	else if (stopped == NOT_STOPPED &&
			 (!primary || (qdb_backup_timeout_s > 0 && qdb_co.now_us - started_us > qdb_backup_timeout_s * USECS_PER_SEC)))
	{
		stopped = primary ? STOPPED_BY_TIMEOUT : STOPPED_NOT_PRIMARY;
		qdb_stop_job(&job);
	}
}

/* Takes the request and sets "running" in one step, so that a waiting client sees no gap. */
static bool
take_request(void)
{
	bool		requested;

	SpinLockAcquire(&qdb_shared->mutex);
	requested = qdb_shared_backup->requested;
	qdb_shared_backup->requested = false;
	qdb_shared_backup->running |= requested;
	SpinLockRelease(&qdb_shared->mutex);
	return requested;
}

static bool
is_requested(void)
{
	bool		requested;

	SpinLockAcquire(&qdb_shared->mutex);
	requested = qdb_shared_backup->requested;
	SpinLockRelease(&qdb_shared->mutex);
	return requested;
}

/*
 * pgBackRest fails while the control file names the timeline from before the
 * promotion.  qdb_promotion_checkpoint_tick requests the checkpoint.
 */
static bool
has_own_checkpoint(void)
{
	/* Without ControlFileLock, whose holder may be waiting for the disk. */
	return !RecoveryInProgress() &&
		((const volatile ControlFileData *) qdb_control_file())->checkPointCopy.ThisTimeLineID == GetWALInsertionTimeLine();
}

void
qdb_backup_tick(void)
{
	/* A switchover may still be canceled.  If it completes, this process exits. */
	bool		primary = qdb_may_write() || qdb_co.handing_over;
	bool		unreported;

	if (primary && qdb_backup_command[0] != '\0')
		look_for_need();
	else if (RecoveryInProgress())
		drop_met_need();
	if (job.supervisor != 0)
		watch_backup(primary);
	else if (!primary || qdb_backup_command[0] == '\0')
		(void) take_request();
	else if (qdb_is_followed() && !qdb_is_bootstrapping())
	{
		QdbBackups	backups = known_backups();

		if ((is_requested() || (is_due(&backups) && !awaits_archiving(&backups))) && has_own_checkpoint())
		{
			(void) take_request();
			start_backup();
		}
	}
	if (qdb_backup_command[0] != '\0' && qdb_backup_interval_s > 0 && qdb_backup_request_is_fading(qdb_co.state))
		(void) qdb_ask_level(QDB_FACTS_LEVEL);
	unreported = report_results();
	qdb_errand_tick();
	qdb_store_check_tick();
	qdb_verify_tick(primary, qdb_may_write() && qdb_is_followed() && job.supervisor == 0);

	SpinLockAcquire(&qdb_shared->mutex);
	qdb_shared_backup->running = job.supervisor != 0 || (unreported && !report_refused);
	SpinLockRelease(&qdb_shared->mutex);
}

const char *
qdb_backup_why_not_idle(void)
{
	QdbBackups	backups = known_backups();

	if (qdb_is_verifying() || qdb_runs_errand())
		return "a backup is being verified";
	if (job.supervisor != 0 || reporting || is_requested())
		return "a backup is running";
	if (!qdb_may_write() || qdb_backup_command[0] == '\0' || qdb_backup_interval_s == 0)
		return "";
	if (backups.failures > 0 || is_due(&backups))
		return "a backup is due";
	return "";
}
