/*-------------------------------------------------------------------------
 *
 * sleeper.c
 *		Stop and start the cluster, as core/sleep/sleep.c decides.
 *
 * The file quantadb/asleep exists while a wake is owed.  Without it, servers that are down were stopped
 * by someone else, and stay down.
 *
 * Process: coordinator of a router member.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include <unistd.h>

#include "datatype/timestamp.h"
#include "storage/fd.h"

#include "base/datadir/file.h"
#include "base/job.h"
#include "base/router/shmem.h"
#include "core/sleep/history.h"
#include "net/keys.h"
#include "net/tls.h"
#include "sleep/sleep.h"
#include "witness/witness.h"

#define RECORD_PATH		QDB_DIR "/asleep"
#define RECORD_FORMAT	"format=1\nrecord=%d\nepoch=%llu\nmember=%llu\n"
#define REMOVE_AGAIN_US	INT64CONST(1000000)

/* If the renewal of the certificate fails, the cluster is woken again only at the next check. */
#define CHECKS_PER_LIFETIME		20

static QdbSleeper sleeper;
static QdbSleepStatus status;
static QdbSleepRecord stored = QDB_NO_WAKE_OWED;

/* Why the last attempt was given up, until the next one begins. */
static char refusal[QDB_REASON_SIZE];

/* Why the cluster was woken, for the journal. */
static char wake_reason[QDB_REASON_SIZE] = "the servers were started";

/* The sleep command waits for its journal entry, which needs the servers. */
static enum
{
	STOP_NOT_DUE,
	STOP_DUE,
	STOP_ANNOUNCED
}			stop_step = STOP_NOT_DUE;

static QdbJob job = {.starts_servers = true};
static const char *job_setting;
static int64 job_started_us;
static const char *job_stopped; /* why, or NULL */
static bool job_failed_to_start;

static const char *const obstacles[] = {
	[QDB_ROUTER_HAS_REQUEST] = "a client is running a statement",
	[QDB_ROUTER_HAS_TRANSACTION] = "a session is in a transaction",
	[QDB_ROUTER_HAS_PIN] = "a session has state that cannot be moved, such as a temporary table, a lock or LISTEN",
	[QDB_ROUTER_HAS_PREDECESSOR] = "a router of an earlier server process does not answer",
};

static int64
router_active_us(void)
{
	return pg_atomic_read_u64(&qdb_router_hold()->active_us);
}

void
qdb_sleeper_begin(void)
{
	int			record = QDB_NO_WAKE_OWED;
	unsigned long long epoch = 0;
	unsigned long long member = 0;
	int			fields = qdb_scan_file(RECORD_PATH, false, RECORD_FORMAT, &record, &epoch, &member);

	if (fields >= 0 ? fields != 3 || member != qdb_co.self.member ||
		record < QDB_MAY_BE_STOPPED || record > QDB_MAY_BE_INCOMPLETE : errno != ENOENT)
	{
		ereport(WARNING, (errmsg("[cluster] ignoring unreadable or invalid file \"%s\"", RECORD_PATH),
						  errhint("If the cluster is asleep, start its servers yourself.")));
		record = QDB_NO_WAKE_OWED;
	}
	stored = record;
	sleeper = qdb_resume_sleeper(stored, epoch, router_active_us(), qdb_now_us());
	sleeper.login_us = pg_atomic_read_u64(&qdb_router_hold()->login_us);
}

/* Logs a failure. */
static bool
store_record(const QdbSleeper *next)
{
	static int64 remove_at_us = 0;

	if (next->record == stored)
		return true;
	if (next->record != QDB_NO_WAKE_OWED)
	{
		const char *text = psprintf(RECORD_FORMAT, (int) next->record, (unsigned long long) next->epoch,
									(unsigned long long) qdb_co.self.member);

		/* A write that fails may have left the file behind. */
		stored = next->record;
		return qdb_write_file(RECORD_PATH, text, strlen(text));
	}
	if (qdb_co.now_us < remove_at_us)
		return false;
	if ((access(RECORD_PATH, F_OK) == 0 || errno != ENOENT) && durable_unlink(RECORD_PATH, WARNING) != 0)
	{
		remove_at_us = qdb_co.now_us + REMOVE_AGAIN_US;
		return false;
	}
	stored = next->record;
	return true;
}

/* A server that the command starts must not take itself for a guest. */
static void
start_command(const char *setting, const char *command)
{
	job_setting = setting;
	job_started_us = qdb_co.now_us;
	job_stopped = NULL;
	job_failed_to_start = !qdb_start_job(&job, "quantadb sleep",
										 psprintf("unset " QDB_GUEST_VARIABLE " " QDB_GUEST_COLLECTED "; %s", command));
	if (job_failed_to_start)
		ereport(WARNING, (errmsg("[cluster] could not start %s: %m", setting)));
}

static void
stop_command(const char *why)
{
	if (job.supervisor == 0 || job_stopped != NULL)
		return;
	job_stopped = why;
	qdb_stop_job(&job);
}

static QdbCommandState
watch_command(void)
{
	int			result;

	if (stop_step != STOP_NOT_DUE)
		return QDB_COMMAND_RUNNING;
	if (job_failed_to_start)
	{
		job_failed_to_start = false;
		return QDB_COMMAND_FAILED;
	}
	if (job.supervisor == 0)
		return QDB_COMMAND_NONE;
	if (!qdb_job_has_ended(&job, &result))
	{
		if (qdb_wake_command[0] == '\0')
			stop_command("it was canceled");
		else if (qdb_co.now_us - job_started_us > qdb_sleep_timeout_ms * INT64CONST(1000))
			stop_command("it was stopped by quantadb.sleep_timeout");
		return QDB_COMMAND_RUNNING;
	}
	if (result == 0 && job_stopped == NULL)
		return QDB_COMMAND_SUCCEEDED;
	ereport(WARNING,
			(errmsg("[cluster] %s failed: %s", job_setting,
					job_stopped != NULL ? job_stopped : wait_result_to_str(result)),
			 errhint("The output of the command precedes this message.")));
	return QDB_COMMAND_FAILED;
}

static bool
primary_serves(void)
{
	const QdbGrant *grant = qdb_current_grant(qdb_co.state);
	const QdbPeer *peer = grant != NULL && grant->opened ? qdb_mesh_peer(grant->holder) : NULL;

	return qdb_peer_connected(peer) && !peer->gone && peer->boot == grant->boot && !qdb_co.state->seat_released;
}

/* What this member knows without asking the others, or NULL. */
static const char *
why_not_asking(const QdbSleepView *view)
{
	uint32		obstacle = pg_atomic_read_u32(&qdb_router_hold()->obstacle);
	int64		after_us = qdb_sleep_after_ms * INT64CONST(1000);

	if (after_us == 0 || qdb_sleep_command[0] == '\0' || !view->can_wake)
		return "quantadb.sleep_after, quantadb.sleep_command and quantadb.wake_command are not all set";
	if (view->serving_epoch == 0)
		return "no primary is reachable";
	if (sleeper.record != QDB_NO_WAKE_OWED && view->present != view->members)
		return "a member has not returned from the last sleep";
	if (pg_atomic_read_u64(qdb_router_count(QDB_ROUTER_LISTENS)) == 0 || qdb_router_pid() == 0)
		return "the router is not listening";
	if (obstacle != QDB_ROUTER_IS_IDLE)
		return obstacles[obstacle];
	if (sleeper.phase == QDB_AWAKE && view->now_us - sleeper.since_us < after_us && refusal[0] != '\0')
		return refusal;
	if (view->now_us - Max(view->active_us, sleeper.phase == QDB_AWAKE ? sleeper.since_us : 0) < after_us)
		return "the cluster has been used within quantadb.sleep_after";
	return qdb_why_state_is_busy(qdb_co.state, qdb_co.self.member, qdb_unix_us());
}

/* The journal can be read without a login, so it gets only the address of a client. */
static void
explain_wake(const QdbSleeper *next, const QdbSleepView *view)
{
	const QdbRouterHold *hold = qdb_router_hold();
	const char *reason = "a client needed it";

	pg_read_barrier();
	if (next->phase == QDB_AWAKE)
		reason = "the servers were started";
	else if (!next->stopped && hold->client[0] == '\0')
		reason = "its stop did not complete";
	else if (view->upkeep_is_due)
		reason = "the certificate of the router member had to be renewed";
	else if (hold->client[0] != '\0')
		reason = psprintf("the client at %.*s needed it", (int) sizeof(hold->client), hold->client);
	strlcpy(wake_reason, reason, sizeof(wake_reason));
}

static void
announce(const QdbSleeper *next, const QdbSleepView *view, const char *why)
{
	if ((sleeper.phase == QDB_STOPPING || sleeper.phase == QDB_ASLEEP) && next->phase != QDB_ASLEEP)
	{
		/* Counted before the election, so that monitoring never takes that for a failover. */
		status.wakes++;
		explain_wake(next, view);
	}
	if (next->phase == QDB_HOLDING)
		refusal[0] = '\0';
	else if (next->phase == QDB_STOPPING)
		ereport(LOG, (errmsg("[cluster] stopping the cluster, because it is idle")));
	else if (next->phase == QDB_ASLEEP)
		ereport(LOG, (errmsg("[cluster] the cluster is asleep")));
	else if (next->phase == QDB_WAKING)
		ereport(LOG, (errmsg("[cluster] starting the cluster, because %s", wake_reason)));
	else if (next->phase != QDB_AWAKE)
		return;
	else if (sleeper.phase < QDB_STOPPING)
	{
		if (why != NULL && view->active_us == sleeper.active_us)
			strlcpy(refusal, why, sizeof(refusal));
	}
	else if (!view->can_wake)
		ereport(LOG, (errmsg("[cluster] the cluster will not be started, because quantadb.wake_command is empty")));
	else if (view->serving_epoch != 0)
		ereport(LOG, (errmsg("[cluster] the cluster is awake")));
	else
		ereport(WARNING, (errmsg("[cluster] the cluster has no primary although quantadb.wake_command has succeeded"),
						  errhint("Check the logs of its servers.")));
}

static void
advance_stop(void)
{
	if (sleeper.phase != QDB_STOPPING)
		stop_step = STOP_NOT_DUE;
	else if (stop_step == STOP_DUE && qdb_note_sleep_event(QDB_SLEPT_EVENT, "the cluster was idle"))
		stop_step = STOP_ANNOUNCED;
	else if (stop_step == STOP_ANNOUNCED && !qdb_sleep_event_is_under_way())
	{
		stop_step = STOP_NOT_DUE;
		start_command("quantadb.sleep_command", qdb_sleep_command);
	}
}

/* This goes by the journal, so a restart of this member loses no entry.  A failure ends the wait for the primary. */
static void
record_wake(const QdbSleepView *view)
{
	const char *last;

	if ((sleeper.phase != QDB_AWAKE && sleeper.phase != QDB_WAKING) || qdb_raft_leader(qdb_co.raft) == 0)
		return;
	last = qdb_last_sleep_event(qdb_co.state);
	if (sleeper.failures > 0 && strcmp(last, QDB_SLEPT_EVENT) == 0)
		(void) qdb_note_sleep_event(QDB_WAKE_FAILED_EVENT, "the log of the router member has the cause");
	else if (view->serving_epoch != 0 && !qdb_sleeper_holds(&sleeper, view) && last[0] != '\0' &&
			 strcmp(last, QDB_WOKE_EVENT) != 0)
		(void) qdb_note_sleep_event(QDB_WOKE_EVENT, wake_reason);
}

static void
publish(const QdbSleepView *view, const char *why)
{
	static uint64 hold = 0;

	if (qdb_sleeper_holds(&sleeper, view))
		hold = hold != 0 ? hold : qdb_co.now_us;
	else if (hold != 0)
	{
		/* The router must know the new primary when it lets its clients go. */
		qdb_router_state_tick();
		hold = 0;
	}
	status.enabled = qdb_sleep_after_ms > 0 || sleeper.phase != QDB_AWAKE || sleeper.failures > 0;
	status.phase = sleeper.phase;
	status.failures = sleeper.failures;
	status.incomplete = sleeper.record == QDB_MAY_BE_INCOMPLETE;
	status.stop_failed = sleeper.stop_failed && qdb_sleep_after_ms > 0;
	strlcpy(status.why_not, why != NULL && sleeper.phase < QDB_STOPPING ? why : "", sizeof(status.why_not));
	SpinLockAcquire(&qdb_shared->mutex);
	qdb_shared_sleep->status = status;

	/* /readiness must not fail between the end of the wake and the next heartbeat. */
	if (view->serving_epoch != 0 && pg_atomic_read_u32(&qdb_router_hold()->asleep) != 0)
		qdb_shared->service.primary_seen_us = qdb_co.now_us;
	SpinLockRelease(&qdb_shared->mutex);
	pg_atomic_write_u32(&qdb_router_hold()->watching, status.enabled);
	pg_atomic_write_u32(&qdb_router_hold()->asleep, sleeper.phase >= QDB_STOPPING);
	qdb_want_router_hold(hold);
}

/* A NULL time means now. */
static int64
seconds_between(const ASN1_TIME *from, const ASN1_TIME *to)
{
	int			days;
	int			seconds;

	return ASN1_TIME_diff(&days, &seconds, from, to) ? (int64) days * SECS_PER_DAY + seconds : 0;
}

/*
 * True now and then while this member's certificate is about to expire.  Only a voter can renew it, and clients that
 * verify the HTTPS port would fail in a long sleep.
 */
static bool
certificate_needs_cluster(void)
{
	static int64 next_us = 0;
	int64		life_s = qdb_certificate_lifetime_s;
	bool		due = false;
	X509	   *cert;

	if (qdb_co.now_us < next_us || qdb_company_certificates() || qdb_plaintext())
		return false;
	if ((cert = qdb_load_certificate(QDB_NODE_PEM)) != NULL)
	{
		life_s = Min(life_s, seconds_between(X509_get0_notBefore(cert), X509_get0_notAfter(cert)));
		due = 3 * seconds_between(NULL, X509_get0_notAfter(cert)) < life_s;
		X509_free(cert);
	}
	next_us = qdb_co.now_us + Max(life_s / CHECKS_PER_LIFETIME, 1) * USECS_PER_SEC;
	return due;
}

static QdbSleepView
collect_view(void)
{
	uint64		hold = pg_atomic_read_u64(&qdb_router_hold()->wanted);
	QdbSleepView view = {
		.now_us = qdb_co.now_us,
		.timeout_us = qdb_sleep_timeout_ms * INT64CONST(1000),
		.can_wake = qdb_wake_command[0] != '\0',
		.active_us = router_active_us(),
		.login_us = pg_atomic_read_u64(&qdb_router_hold()->login_us),
		.upkeep_is_due = sleeper.phase == QDB_ASLEEP && certificate_needs_cluster(),
		.idleness = QDB_NOT_IDLE,
		.held = hold != 0 && pg_atomic_read_u64(&qdb_router_hold()->granted) == hold,
		.serving_epoch = primary_serves() ? qdb_co.state->epoch : 0,
		.command = watch_command(),
	};

	qdb_view_members(&view);
	return view;
}

void
qdb_sleeper_tick(void)
{
	QdbSleepView view = collect_view();
	const char *why = sleeper.phase < QDB_STOPPING ? why_not_asking(&view) : NULL;
	bool		asking = why == NULL;
	QdbSleeper	next;
	QdbSleepAction action;

	/* Until now, the router has not noted its clients. */
	if (!status.enabled && qdb_sleep_after_ms > 0 && sleeper.phase == QDB_AWAKE)
	{
		sleeper.since_us = qdb_co.now_us;
		asking = false;
	}
	if (asking && sleeper.phase < QDB_STOPPING)
		view.idleness = qdb_members_idleness(&sleeper, &why);
	next = sleeper;
	action = qdb_advance_sleeper(&next, &view);
	if (!store_record(&next) && action == QDB_RUN_SLEEP_COMMAND)
	{
		why = "the file \"" RECORD_PATH "\" could not be written";
		next = qdb_resume_sleeper(QDB_NO_WAKE_OWED, 0, 0, qdb_co.now_us);
		action = QDB_SLEEP_WAIT;
	}
	if (next.phase != sleeper.phase)
		announce(&next, &view, why);
	sleeper = next;
	if (action == QDB_RUN_SLEEP_COMMAND)
		stop_step = STOP_DUE;
	else if (action == QDB_CANCEL_COMMAND)
		stop_command("it was stopped, so that clients need not wait for it");
	else if (action == QDB_RUN_WAKE_COMMAND)
		start_command("quantadb.wake_command", qdb_wake_command);
	advance_stop();
	publish(&view, why);
	record_wake(&view);

	/* The seals stay for as long as the router holds its own clients. */
	if (sleeper.phase == QDB_SEALING || sleeper.phase == QDB_STOPPING || !qdb_sleeper_holds(&sleeper, &view))
		qdb_survey_tick(&sleeper, asking && sleeper.phase != QDB_WAKING);
}
