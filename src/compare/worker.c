/*-------------------------------------------------------------------------
 *
 * worker.c
 *		Answer the requests of a comparison.
 *
 * The worker exits when it is idle, and after it has read a catalog, because a connection
 * would obstruct DROP DATABASE.  An error also ends it, and becomes the answer.
 *
 * Process: quantadb compare.
 *
 *-------------------------------------------------------------------------
 */
#include "compare/compare.h"

#include "access/xlog.h"
#include "access/xlogrecovery.h"
#include "miscadmin.h"
#include "server/hooks.h"
#include "server/stored.h"
#include "storage/ipc.h"
#include "storage/proc.h"
#include "storage/procarray.h"
#include "tcop/tcopprot.h"
#include "utils/guc.h"
#include "utils/resowner.h"
#include "utils/wait_event.h"

#define IDLE_MS			1000
#define STREAM_WAIT_US	(2 * 1000 * 1000)
#define MAX_POLL_MS		100

/* A primary that is to be cloned ends its sessions, so the caller first gets time to report. */
#define REPORT_US		(1000 * 1000)

static QdbMessage request;
static QdbCompareMessage job;
static bool has_job = false;
static char last_error[QDB_REASON_SIZE] = "the worker has exited";
static emit_log_hook_type next_log_hook = NULL;

/* A member that asks again no longer waits for its earlier request. */
static bool
is_abandoned(void)
{
	return has_job && qdb_has_request_from(qdb_compare_service, request.member);
}

static bool
take_job(void)
{
	while (qdb_take_message(qdb_compare_service, QDB_TO_WORKER, &request))
	{
		has_job = qdb_compare_decode(request.payload, request.length, &job) && !job.is_answer;
		if (has_job && !is_abandoned())
			return true;
	}
	return has_job = false;
}

static void
put_answer(const char *failure)
{
	has_job = false;
	qdb_send_compare_answer(&request, &job, failure);
}

static void
pause_job(long ms)
{
	qdb_nap(ms, PG_WAIT_EXTENSION);
	if (is_abandoned())
		proc_exit(0);
}

/* A failure to connect is FATAL, and so cannot be caught. */
static void
note_error(ErrorData *error)
{
	if (error->elevel >= ERROR && error->message != NULL)
		strlcpy(last_error, error->message, sizeof(last_error));
	if (next_log_hook != NULL)
		next_log_hook(error);
}

static void
leave(int code, Datum arg)
{
	LWLockReleaseAll();
	qdb_unwatch_queue(qdb_compare_service, QDB_TO_WORKER);
	if (has_job)
		put_answer(last_error);

	/* A request that has just come has woken only this process. */
	qdb_wake_coordinator();
}

/* Is this node's WAL a prefix of that of the epoch's primary (I3)?  Only then can positions be compared. */
static bool
follows_epoch(void)
{
	uint64		promised;
	bool		follows;

	SpinLockAcquire(&qdb_shared->mutex);
	promised = qdb_shared->promise.making;
	follows = qdb_shared->seat.open_epoch == job.epoch ||
		(qdb_shared->node_state == QDB_NODE_REPLICA && qdb_shared->receiver.epoch == job.epoch);
	SpinLockRelease(&qdb_shared->mutex);
	if (promised > job.epoch)
		ereport(ERROR, (errmsg("an election has interrupted the comparison")));
	return follows;
}

static void
await_position(void)
{
	int64		began_us = qdb_now_us();
	int64		followed_us = began_us;

	for (;;)
	{
		if (follows_epoch())
		{
			if (!RecoveryInProgress() || GetXLogReplayRecPtr(NULL) >= job.position)
				return;
			followed_us = qdb_now_us();
		}
		else if (qdb_now_us() - followed_us > STREAM_WAIT_US)
			ereport(ERROR, (errmsg("the node is not streaming")));
		if ((qdb_now_us() - began_us) / 1000 > job.replay_wait_ms)
			ereport(ERROR, (errmsg("timed out waiting for replay to reach %X/%X", LSN_FORMAT_ARGS(job.position))));
		pause_job(Min(1 + (qdb_now_us() - began_us) / 20000, MAX_POLL_MS));
	}
}

/* A standby can replay a commit before the primary has noted it in pg_xact (postgres.md 112). */
static void
await_commits(void)
{
	int			count;
	VirtualTransactionId *committing = GetVirtualXIDsDelayingChkpt(&count, DELAY_CHKPT_START);

	while (count > 0 && HaveVirtualXIDsDelayingChkpt(committing, count, DELAY_CHKPT_START))
		pause_job(1);
	pfree(committing);
}

static void
report_position(void)
{
	LWLockAcquire(XactTruncationLock, LW_SHARED);
	job.oldest_xid = TransamVariables->oldestClogXid;
	LWLockRelease(XactTruncationLock);
	job.next_xid = ReadNextTransactionId();

	/* Standbys could otherwise wait for WAL that no commit flushes. */
	if (follows_epoch() && !RecoveryInProgress())
	{
		job.position = qdb_insert_end();
		XLogFlush(job.position);
	}
}

static void
connect_to_database(void)
{
	/* Less than the five seconds for which CREATE DATABASE and DROP DATABASE wait for other sessions. */
	SetConfigOption("lock_timeout", "3s", PGC_SUSET, PGC_S_OVERRIDE);
	SetConfigOption("default_transaction_isolation", "read committed", PGC_SUSET, PGC_S_OVERRIDE);
	CurrentResourceOwner = NULL;
	BackgroundWorkerInitializeConnectionByOid(job.database, InvalidOid, BGWORKER_BYPASS_ALLOWCONN);
}

static void
perform_task(void)
{
	switch ((QdbCompareTask) job.task)
	{
		case QDB_COMPARE_POSITION:
			if (job.argument == QDB_RUN_HAS_ENDED)
				qdb_stay_primary_for(2 * REPORT_US);
			break;
		case QDB_NCOMPARE_TASKS:
			break;
		case QDB_COMPARE_SIZES:
			qdb_measure_files(&job);
			break;
		case QDB_COMPARE_READ:
			qdb_sample_pages(&job);
			break;
		case QDB_COMPARE_WATCH:
			qdb_watch_page(&job);
			break;
		case QDB_COMPARE_AWAIT_COMMITS:
			await_commits();
			break;
		case QDB_COMPARE_NEXT_DATABASE:
		case QDB_COMPARE_RELATIONS:
		case QDB_COMPARE_SHARED_RELATIONS:
		case QDB_COMPARE_PRESENCE:
		case QDB_COMPARE_NAME:
			connect_to_database();
			qdb_answer_from_catalog(&job);
			break;
		case QDB_COMPARE_GET_MARK:
			job.argument = qdb_differs_mark_id();
			break;
		case QDB_COMPARE_SET_MARK:
		case QDB_COMPARE_RECLONE:
			if (job.argument == QDB_MARK_AND_STAY)
				qdb_stay_primary_for(QDB_AFTER_MARK_US + STREAM_WAIT_US + 2 * REPORT_US);
			qdb_set_differs_mark(job.id, job.text, job.task == QDB_COMPARE_RECLONE);
			break;
		case QDB_COMPARE_CLEAR_MARK:
			qdb_clear_differs_mark(job.argument);
			break;
	}
}

static void
perform_job(void)
{
	/* A verdict stays true after an election. */
	if (job.task != QDB_COMPARE_SET_MARK)
		await_position();
	perform_task();
	if (job.task != QDB_COMPARE_SET_MARK && job.task != QDB_COMPARE_RECLONE)
		report_position();
}

void
qdb_answer_in_this_process(QdbCompareMessage *message)
{
	job = *message;
	perform_job();
	*message = job;
}

void
qdb_compare_main(Datum arg)
{
	int64		busy_us = qdb_now_us();

	pqsignal(SIGTERM, die);
	BackgroundWorkerUnblockSignals();
	next_log_hook = emit_log_hook;
	qdb_replace_log_hook(note_error);
	before_shmem_exit(leave, 0);
	qdb_watch_queue(qdb_compare_service, QDB_TO_WORKER);
	CreateAuxProcessResourceOwner();
	while (qdb_shared->workers.coordinator_pid == DatumGetInt32(arg) && (qdb_now_us() - busy_us) / 1000 < IDLE_MS)
	{
		CHECK_FOR_INTERRUPTS();
		if (!take_job())
		{
			qdb_nap(IDLE_MS, PG_WAIT_EXTENSION);
			continue;
		}
		perform_job();
		put_answer(NULL);
		if (job.task == QDB_COMPARE_RECLONE)
		{
			pg_usleep(REPORT_US);
			qdb_load_differs_mark();
		}
		if (qdb_task_reads_catalog(job.task))
			break;
		busy_us = qdb_now_us();
	}
	proc_exit(0);
}
