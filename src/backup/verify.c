/*-------------------------------------------------------------------------
 *
 * verify.c
 *		Run quantadb.backup_verify_command on the primary.
 *
 * Each node keeps its own results, so a new primary proves that it can read
 * the store too.  A verification never delays a backup.
 *
 * The coordinator writes the results to a file, and the HTTP worker reads it for
 * metrics.  It names the cluster, because a recovered cluster has a new repository.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "datatype/timestamp.h"

#include "backup/backup.h"
#include "base/datadir/file.h"
#include "base/job.h"
#include "cluster/internal.h"

int			qdb_backup_timeout_s = SECS_PER_DAY;
char	   *qdb_verify_command = NULL;
int			qdb_verify_interval_s = 7 * SECS_PER_DAY;

#define STORE_AGAIN_US		(60 * USECS_PER_SEC)
#define VERIFIED_PATH		QDB_DIR "/verified"
#define TIMES				"format=1\nsuccess=%lld\nfailure=%lld\n"

static QdbJob job;
static int64 started_us;
static bool timed_out;
static bool canceled;

static QdbVerified verified;
static int64 store_at_us = 0;	/* 0: the file is current */

QdbVerified
qdb_load_verified(void)
{
	QdbVerified stored = {0};
	char		text[256] = "";
	long long	success;
	long long	failure;
	char		cluster[64];

	if (qdb_read_file(VERIFIED_PATH, text, sizeof(text) - 1) > 0 &&
		sscanf(text, TIMES "cluster=%63s", &success, &failure, cluster) == 3 &&
		strcmp(cluster, qdb_shared->identity.cluster_id) == 0)
		stored = (QdbVerified) {success, failure};
	return stored;
}

/* On failure, logs the error and returns false. */
static bool
store_verified(void)
{
	const char *text = psprintf(TIMES "cluster=%s\n", (long long) verified.success_us, (long long) verified.failure_us,
								qdb_shared->identity.cluster_id);

	return qdb_write_file(VERIFIED_PATH, text, strlen(text));
}

static void
note_result(bool success, const char *text)
{
	if (success)
		verified.success_us = qdb_unix_us();
	verified.failure_us = success ? 0 : qdb_unix_us();
	store_at_us = qdb_co.now_us;
	ereport(success ? LOG : WARNING, (errmsg("[cluster] %s", text)));
}

static void
start_verification(void)
{
	ereport(LOG, (errmsg("[cluster] starting to verify the newest backup")));
	started_us = qdb_co.now_us;
	timed_out = canceled = false;
	if (!qdb_start_job(&job, "quantadb verify", qdb_verify_command))
		note_result(false, psprintf("could not start the verification command: %m"));
}

static void
finish_verification(int status)
{
	double		seconds = (qdb_co.now_us - started_us) / 1e6;

	if (timed_out)
		note_result(false, psprintf("verification of the backup was stopped after %.0f s by quantadb.backup_timeout", seconds));
	else if (!canceled && status == 0)
		note_result(true, psprintf("backup was verified in %.1f s", seconds));
	else if (!canceled && qdb_may_write())
		note_result(false, psprintf("verification of the backup failed: %s", wait_result_to_str(status)));
	else
		ereport(LOG, (errmsg("[cluster] verification of the backup was canceled because this node stopped accepting writes")));
}

static void
watch_verification(bool primary)
{
	int			status;

	if (qdb_job_has_ended(&job, &status))
		finish_verification(status);
	else if (!timed_out && !canceled)
	{
		canceled = !primary;
		timed_out = primary && qdb_backup_timeout_s > 0 && qdb_co.now_us - started_us > qdb_backup_timeout_s * USECS_PER_SEC;
		if (canceled || timed_out)
			qdb_stop_job(&job);
	}
}

QdbVerified
qdb_last_verified(void)
{
	static bool loaded = false;

	if (!loaded)
		verified = qdb_load_verified();
	loaded = true;
	return verified;
}

void
qdb_verify_tick(bool primary, bool may_start)
{
	if (job.supervisor != 0)
		watch_verification(primary);
	else if (may_start && qdb_verify_command[0] != '\0')
	{
		QdbVerified last = qdb_last_verified();

		if (qdb_verification_is_due(&last, &qdb_co.state->backups, qdb_verify_interval_s * USECS_PER_SEC, qdb_unix_us()))
			start_verification();
	}
	if (store_at_us != 0 && qdb_co.now_us >= store_at_us)
		store_at_us = store_verified() ? 0 : qdb_co.now_us + STORE_AGAIN_US;
}

bool
qdb_is_verifying(void)
{
	return job.supervisor != 0 || store_at_us != 0;
}
