/*-------------------------------------------------------------------------
 *
 * ask.c
 *		Send a request to members, and wait for their answers.
 *
 * Process: the backend that runs quantadb_verify(), or quantadb comparison.
 *
 *-------------------------------------------------------------------------
 */
#include "compare/run.h"

#include <signal.h>

#include "access/transam.h"
#include "miscadmin.h"
#include "utils/wait_event.h"

#include "net/ask.h"

/* Beyond the wait for replay, so that a member can say why it has failed. */
#define GRACE_MS	5000
#define POLL_MS		100

StaticAssertDecl(QDB_MAX_MEMBERS <= sizeof(QdbMemberSet) * BITS_PER_BYTE, "a set must have a bit for each member");

void
qdb_begin_asking(const QdbRun *run)
{
	QdbSharedCompare *shared = qdb_shared_compare;

	LWLockAcquire(qdb_shared->state_lock, LW_EXCLUSIVE);

	/* A user's run goes first.  The other one resumes later. */
	while (shared->background_pid != 0 && !run->is_background)
	{
		(void) kill(shared->background_pid, SIGTERM);
		LWLockRelease(qdb_shared->state_lock);
		qdb_nap(POLL_MS, PG_WAIT_EXTENSION);
		LWLockAcquire(qdb_shared->state_lock, LW_EXCLUSIVE);
	}
	if (shared->has_run)
	{
		LWLockRelease(qdb_shared->state_lock);
		ereport(ERROR, (errcode(ERRCODE_OBJECT_IN_USE), errmsg("quantadb_verify() is already running on this node")));
	}
	shared->has_run = true;
	shared->background_pid = run->is_background ? MyProcPid : 0;
	LWLockRelease(qdb_shared->state_lock);
	qdb_watch_queue(qdb_compare_service, QDB_TO_ASKER);
}

void
qdb_end_asking(int code, Datum arg)
{
	qdb_close_request_connections();
	qdb_unwatch_queue(qdb_compare_service, QDB_TO_ASKER);
	LWLockAcquire(qdb_shared->state_lock, LW_EXCLUSIVE);
	qdb_shared_compare->has_run = false;
	qdb_shared_compare->background_pid = 0;
	LWLockRelease(qdb_shared->state_lock);
}

QdbCompareMessage *
qdb_new_request(QdbRun *run, QdbCompareTask task, uint64 argument)
{
	QdbCompareMessage *request = &run->request;

	request->task = task;
	request->argument = argument;
	request->database = task == QDB_COMPARE_NEXT_DATABASE ? InvalidOid : run->database;
	request->text[0] = '\0';
	request->nitems = 0;
	return request;
}

void
qdb_rest_until(int64 until_us)
{
	for (int64 left_us; (left_us = until_us - qdb_now_us()) > 0;)
		qdb_nap(left_us / 1000 + 1, PG_WAIT_EXTENSION);
}

/* Returns the members whose answers are still missing. */
static QdbMemberSet
take_answers(QdbRun *run, QdbMemberSet awaited)
{
	QdbCompareMessage answer;
	QdbMessage	message;

	while (qdb_receive_answer(qdb_compare_service, &message))
	{
		if (!qdb_compare_decode(message.payload, message.length, &answer) || !answer.is_answer ||
			answer.id != run->request.id)
			continue;
		qdb_foreach_in_set(i, awaited)
		{
			if (run->members[i].member->id != message.member)
				continue;
			run->members[i].answer = answer;
			awaited &= ~QDB_ONLY(i);
		}
	}
	return awaited;
}

/* Nothing is sent twice.  A member whose answer does not arrive has failed. */
static void
await_answers(QdbRun *run, QdbMemberSet awaited)
{
	int64		deadline_us = qdb_now_us() + ((int64) run->timeout_ms + GRACE_MS) * 1000;

	while ((awaited = take_answers(run, awaited)) != 0)
	{
		qdb_foreach_in_set(i, awaited)
		{
			QdbCompareMessage *answer = &run->members[i].answer;
			const char *why = qdb_now_us() > deadline_us ? "timed out waiting for the node to answer" :
				qdb_why_no_answer(run->members[i].member->id);

			if (why == NULL)
				continue;
			*answer = (QdbCompareMessage) {.failed = true};
			strlcpy(answer->text, why, sizeof(answer->text));
			awaited &= ~QDB_ONLY(i);
		}
		if (awaited != 0)
			qdb_wait_for_answers(POLL_MS);
	}
}

/* VACUUM can truncate pg_xact at any time. */
static void
note_progress(QdbCompareMessage *request, const QdbCompareMessage *answer)
{
	request->position = Max(request->position, answer->position);
	if (TransactionIdIsValid(request->next_xid) && TransactionIdFollows(answer->oldest_xid, request->oldest_xid))
		request->oldest_xid = TransactionIdOlder(answer->oldest_xid, request->next_xid);
}

/* Returns the members that have succeeded. */
static QdbMemberSet
exchange(QdbRun *run, QdbMemberSet members)
{
	QdbMemberSet succeeded = 0;
	QdbMemberSet own = 0;
	QdbMessage	message;

	/* A run in the background would otherwise occupy two of the primary's worker slots for hours. */
	if (run->is_background && !qdb_task_reads_catalog(run->request.task))
		own = members & QDB_THE_PRIMARY;
	run->request.id++;

	/* This notices a connection that has broken since the previous request. */
	(void) take_answers(run, 0);
	qdb_encode_compare_message(&run->request, &message);
	qdb_foreach_in_set(i, members & ~own)
	{
		message.member = run->members[i].member->id;
		qdb_send_request(qdb_compare_service, &message);
	}
	if (own != 0)
	{
		run->members[0].answer = run->request;
		qdb_answer_in_this_process(&run->members[0].answer);
	}
	await_answers(run, members & ~own);
	qdb_foreach_in_set(i, members)
	{
		const QdbCompareMessage *answer = &run->members[i].answer;

		if (answer->failed)
			continue;
		succeeded |= QDB_ONLY(i);
		note_progress(&run->request, answer);
	}
	return succeeded;
}

QdbMemberSet
qdb_ask_anyway(QdbRun *run, QdbMemberSet members)
{
	QdbMemberSet failed = members & ~exchange(run, members);

	qdb_foreach_in_set(i, failed)
		strlcpy(run->members[i].failure, run->members[i].answer.text, QDB_REASON_SIZE);
	run->active &= (failed & QDB_THE_PRIMARY) ? 0 : ~failed;
	return members & ~failed;
}

QdbMemberSet
qdb_ask(QdbRun *run, QdbMemberSet members)
{
	return qdb_ask_anyway(run, members & run->active);
}

/* The primary's catalog might be what is damaged.  A standby that has replayed all WAL knows as much. */
const QdbCompareMessage *
qdb_ask_catalog(QdbRun *run)
{
	QdbCompareTask task = run->request.task;
	uint64		argument = run->request.argument;

	qdb_foreach_in_set(i, run->active)
	{
		if (exchange(run, QDB_ONLY(i)) != 0)
			return &run->members[i].answer;
		if (i == 0)
			strlcpy(run->catalog_failure, run->members[i].answer.text, sizeof(run->catalog_failure));
		run->request.task = QDB_COMPARE_POSITION;
		run->request.argument = 0;
		qdb_ask(run, QDB_THE_PRIMARY);
		run->request.task = task;
		run->request.argument = argument;
	}
	return NULL;
}

bool
qdb_database_is_gone(QdbRun *run)
{
	const QdbCompareMessage *answer;

	qdb_new_request(run, QDB_COMPARE_NEXT_DATABASE, run->database - 1);
	answer = qdb_ask_catalog(run);
	return answer != NULL && answer->argument != run->database;
}
