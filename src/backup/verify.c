/*-------------------------------------------------------------------------
 *
 * verify.c
 *		Schedule quantadb.backup_verify_command on the primary.
 *
 * A verification writes a whole copy of the database, so the primary has a standby
 * run the command (errand.c), and does that itself only if none will.  Each primary
 * keeps its own results.  A verification never delays a backup.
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

#define STORE_AGAIN_US		(60 * USECS_PER_SEC)
#define ASK_AGAIN_US		USECS_PER_SEC
#define AWAIT_STANDBY_US	(60 * USECS_PER_SEC)
#define VERIFIED_PATH		QDB_DIR "/verified"
#define TIMES				"format=1\nsuccess=%lld\nfailure=%lld\n"

static QdbJob job;
static int64 started_us;
static bool timed_out;
static bool canceled;

/* The standby that runs the current verification. */
static struct
{
	uint64		member;			/* 0: none */
	char		name[QDB_NAME_SIZE];
	uint64		errand;
	int64		ask_at_us;
	int64		answered_us;
}			verifier;

/* These have refused the current verification, or have stopped answering. */
static uint64 declined[QDB_MAX_MEMBERS];
static int	ndeclined;
static uint64 failed_member;
static int64 awaiting_since_us;	/* 0: the primary is not waiting for a standby */

static QdbVerified verified;
static int64 store_at_us = 0;	/* 0: the file is current */

QdbVerified
qdb_load_verified(void)
{
	QdbVerified stored = {0};
	long long	success;
	long long	failure;
	char		cluster[64];

	if (qdb_scan_file(VERIFIED_PATH, false, TIMES "cluster=%63s", &success, &failure, cluster) == 3 &&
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

static bool
can_be_asked(uint64 member)
{
	for (int i = 0; i < ndeclined; i++)
	{
		if (declined[i] == member)
			return false;
	}
	return ndeclined < lengthof(declined);
}

static bool
is_ready(uint64 member)
{
	return can_be_asked(member) && qdb_standby_streams(member);
}

/* After a failover or a wake, a verification can be due before any standby has reported that it streams. */
static bool
awaits_standby(void)
{
	if (qdb_choose_backup_standby(can_be_asked, failed_member) == NULL)
		return false;
	if (awaiting_since_us == 0)
	{
		awaiting_since_us = qdb_co.now_us;
		ereport(LOG, (errmsg("[cluster] waiting for a standby that can verify the newest backup")));
	}
	return qdb_co.now_us - awaiting_since_us < AWAIT_STANDBY_US;
}

static void
start_verification(void)
{
	const QdbMember *standby = qdb_choose_backup_standby(is_ready, failed_member);

	if (standby == NULL && awaits_standby())
		return;
	awaiting_since_us = 0;
	started_us = qdb_co.now_us;
	timed_out = canceled = false;
	verifier.member = standby != NULL ? standby->id : 0;
	strlcpy(verifier.name, standby != NULL ? standby->name : qdb_co.self.name, sizeof(verifier.name));
	verifier.errand = (uint64) qdb_unix_us();
	verifier.ask_at_us = verifier.answered_us = qdb_co.now_us;
	ereport(LOG, (errmsg("[cluster] starting to verify the newest backup on node \"%s\"", verifier.name)));
	if (standby == NULL && !qdb_start_job(&job, "quantadb verify", qdb_verify_command))
		note_result(false, psprintf("could not start the verification command: %m"));
}

static void
finish_verification(int status)
{
	double		seconds = (qdb_co.now_us - started_us) / 1e6;

	if (timed_out)
		note_result(false, psprintf("verification of the backup was stopped after %.0f s by quantadb.backup_timeout", seconds));
	else if (!canceled && status == 0)
		note_result(true, psprintf("backup was verified in %.1f s on node \"%s\"", seconds, verifier.name));
	else if (!canceled && qdb_may_write())
		note_result(false, psprintf("verification of the backup failed: %s on node \"%s\"", wait_result_to_str(status),
									verifier.name));
	else
		ereport(LOG, (errmsg("[cluster] verification of the backup was canceled because this node stopped accepting writes")));
	failed_member = verified.failure_us != 0 ? verifier.member : 0;
	verifier.member = 0;
	ndeclined = 0;
}

static bool
must_stop(bool primary)
{
	canceled = !primary;
	timed_out = primary && qdb_backup_timeout_s > 0 &&
		qdb_co.now_us - started_us > qdb_backup_timeout_s * USECS_PER_SEC;
	return canceled || timed_out;
}

/* The verification is still due, so the next turn chooses another node. */
static void
dismiss_standby(const char *why)
{
	ereport(LOG, (errmsg("[cluster] node \"%s\" does not verify the backup: %s", verifier.name, why)));
	declined[ndeclined++] = verifier.member;
	verifier.member = 0;
}

static void
take_answer(uint64 member, const QdbErrand *answer)
{
	if (member != verifier.member || answer->id != verifier.errand)
		return;
	verifier.answered_us = qdb_co.now_us;
	if (answer->kind == QDB_ERRAND_REFUSED)
		dismiss_standby("its verification is disabled, or could not be started");
	else if (answer->kind == QDB_ERRAND_ENDED)
		finish_verification(answer->status);
}

void
qdb_receive_errand(QdbPeer *peer, const QdbFrame *frame)
{
	const QdbGrant *grant = qdb_current_grant(qdb_co.state);
	QdbErrand	errand;

	if (!qdb_errand_decode(frame->payload, frame->length, &errand))
		return;
	if (errand.kind != QDB_ERRAND_REQUEST)
		take_answer(peer->member, &errand);
	else if (grant != NULL && grant->holder == peer->member)
	{
		/* A request cancels the previous one, so that of a former primary or any other member must not count. */
		QdbErrand	answer = qdb_answer_errand(errand.id);

		qdb_send_errand(peer->member, &answer);
	}
}

static void
watch_standby(bool primary)
{
	if (must_stop(primary))
		finish_verification(0);
	else if (qdb_co.now_us - verifier.answered_us > QDB_ERRAND_SILENCE_US)
		dismiss_standby("it does not answer");
	else if (qdb_co.now_us >= verifier.ask_at_us)
	{
		verifier.ask_at_us = qdb_co.now_us + ASK_AGAIN_US;
		qdb_send_errand(verifier.member, &(QdbErrand) {.kind = QDB_ERRAND_REQUEST,.id = verifier.errand});
	}
}

static void
watch_verification(bool primary)
{
	int			status;

	if (qdb_job_has_ended(&job, &status))
		finish_verification(status);
	else if (!timed_out && !canceled && must_stop(primary))
		qdb_stop_job(&job);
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
	else if (verifier.member != 0)
		watch_standby(primary);
	else if (may_start && qdb_verify_command[0] != '\0')
	{
		QdbVerified last = qdb_last_verified();

		if (qdb_verification_is_due(&last, &qdb_co.state->backups, qdb_verify_interval_s * USECS_PER_SEC,
									qdb_unix_us()))
			start_verification();
		else
			awaiting_since_us = ndeclined = 0;
	}
	if (store_at_us != 0 && qdb_co.now_us >= store_at_us)
		store_at_us = store_verified() ? 0 : qdb_co.now_us + STORE_AGAIN_US;
}

bool
qdb_is_verifying(void)
{
	return job.supervisor != 0 || verifier.member != 0 || store_at_us != 0;
}
