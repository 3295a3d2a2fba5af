/*-------------------------------------------------------------------------
 *
 * relay.c
 *		Carry requests and answers between the members, and start the worker.
 *
 * Nothing is sent twice.  The caller gives up on a member whose answer does not arrive.
 *
 * Process: coordinator.
 *
 *-------------------------------------------------------------------------
 */
#include "compare/compare.h"

#include <limits.h>

#include "miscadmin.h"
#include "nodes/pg_list.h"
#include "utils/memutils.h"

#include "cluster/part.h"
#include "cluster/peers/peers.h"

#define POLL_MS			10
#define SLOT_WAIT_US	(3 * 1000 * 1000)	/* other workers run briefly */

typedef struct Request
{
	uint64		member;
	QdbCompareMessage message;
} Request;

static List *queue = NIL;		/* at most one Request of each member */
static QdbWorker worker = {
	"quantadb compare", "qdb_compare_main", BgWorkerStart_ConsistentState,.connects = true,.notifies = true
};
static int64 job_since_us = 0;

static void
take_answer(uint64 member, const QdbCompareMessage *answer)
{
	QdbSharedCompare *shared = qdb_shared_compare;

	LWLockAcquire(qdb_shared->state_lock, LW_EXCLUSIVE);
	for (int i = 0; i < QDB_MAX_MEMBERS; i++)
	{
		if ((shared->awaited & QDB_ONLY(i)) && shared->members[i] == member && shared->request.id == answer->id)
		{
			shared->answers[i] = *answer;
			shared->awaited &= ~QDB_ONLY(i);
			SetLatch(shared->caller);
		}
	}
	LWLockRelease(qdb_shared->state_lock);
}

/* A member no longer waits for its earlier request. */
static void
take_request(uint64 member, const QdbCompareMessage *message)
{
	MemoryContext caller = MemoryContextSwitchTo(TopMemoryContext);
	Request    *request = NULL;
	ListCell   *cell;

	foreach(cell, queue)
	{
		if (((Request *) lfirst(cell))->member == member)
			request = lfirst(cell);
	}
	if (request == NULL)
	{
		request = palloc(sizeof(Request));
		queue = lappend(queue, request);
	}
	request->member = member;
	request->message = *message;
	MemoryContextSwitchTo(caller);
	if (qdb_shared_compare->job_member == member)
		qdb_stop_worker(&worker);
}

static void
take_message(uint64 member, const QdbCompareMessage *message)
{
	if (message->is_answer)
		take_answer(member, message);
	else
		take_request(member, message);
}

static void
receive_frame(QdbPeer *peer, const QdbFrame *frame)
{
	const QdbMember *member = qdb_member_by_id(qdb_co.state, peer->member);
	QdbCompareMessage message;

	if (member != NULL && !member->witness && qdb_compare_decode(frame->payload, frame->length, &message))
		take_message(peer->member, &message);
}

static bool
send_message(uint64 member, const QdbCompareMessage *message)
{
	uint8		buf[QDB_COMPARE_BYTES];
	uint32		length = sizeof(buf);

	if (member != qdb_co.self.member)
		return qdb_compare_encode(message, buf, &length) && qdb_mesh_send(member, QDB_FRAME_COMPARE, buf, length);
	take_message(member, message);
	return true;
}

static void
make_failure(QdbCompareMessage *message, const char *why)
{
	message->is_answer = message->failed = true;
	strlcpy(message->text, why, sizeof(message->text));
}

/* Sends the request unless that was done.  Returns why no answer will come, or NULL. */
static const char *
pursue(uint64 member, const QdbCompareMessage *request, bool unsent)
{
	const QdbPeer *peer = qdb_mesh_peer(member);

	if (member != qdb_co.self.member && (peer == NULL || !peer->out_up || peer->level == 0))
		return "the node is unreachable";
	return !unsent || send_message(member, request) ? NULL : "the node is unreachable";
}

static void
serve_caller(void)
{
	QdbSharedCompare *shared = qdb_shared_compare;
	QdbCompareMessage request;
	uint64		members[QDB_MAX_MEMBERS];
	QdbMemberSet awaited;
	QdbMemberSet unsent;

	LWLockAcquire(qdb_shared->state_lock, LW_EXCLUSIVE);
	request = shared->request;
	memcpy(members, shared->members, sizeof(members));
	awaited = shared->awaited;
	unsent = shared->unsent;
	shared->unsent = 0;
	LWLockRelease(qdb_shared->state_lock);
	for (int i = 0; i < QDB_MAX_MEMBERS; i++)
	{
		const char *why = (awaited & QDB_ONLY(i)) ? pursue(members[i], &request, (unsent & QDB_ONLY(i)) != 0) : NULL;

		if (why != NULL)
		{
			QdbCompareMessage answer = request;

			make_failure(&answer, why);
			take_answer(members[i], &answer);
		}
	}
}

static void
continue_job(void)
{
	QdbSharedCompare *shared = qdb_shared_compare;
	bool		is_running = qdb_worker_is_running(&worker);
	uint64		member = shared->job_member;
	QdbCompareMessage job;

	LWLockAcquire(qdb_shared->state_lock, LW_SHARED);
	job = shared->job;
	LWLockRelease(qdb_shared->state_lock);
	if (!job.is_answer)
	{
		worker.arg = Int32GetDatum(MyProcPid);
		if (is_running || qdb_start_worker(&worker) || qdb_co.now_us - job_since_us < SLOT_WAIT_US)
			return;
		make_failure(&job, "no background worker slot is available; increase max_worker_processes");
	}
	LWLockAcquire(qdb_shared->state_lock, LW_EXCLUSIVE);
	shared->job_member = 0;
	LWLockRelease(qdb_shared->state_lock);
	(void) send_message(member, &job);
}

static void
begin_job(void)
{
	QdbSharedCompare *shared = qdb_shared_compare;
	Request    *request = linitial(queue);

	LWLockAcquire(qdb_shared->state_lock, LW_EXCLUSIVE);
	shared->job_member = request->member;
	shared->job = request->message;
	if (shared->worker != NULL)
		SetLatch(shared->worker);
	LWLockRelease(qdb_shared->state_lock);
	job_since_us = qdb_co.now_us;
	queue = list_delete_first(queue);
	pfree(request);
	continue_job();
}

/* These reads need no lock: the caller wakes us after its change, and only we write job_member. */
static int
poll_relay(void)
{
	if (qdb_shared_compare->awaited != 0)
		serve_caller();
	if (qdb_shared_compare->job_member != 0)
		continue_job();
	while (qdb_shared_compare->job_member == 0 && queue != NIL)
		begin_job();
	return qdb_shared_compare->job_member != 0 && worker.handle == NULL ? POLL_MS : INT_MAX;
}

const QdbCoordinatorPart qdb_compare_part = {
	.before_raft_opens = qdb_load_differs_mark,
	.before_election = qdb_act_on_differs_mark,
	.tick = qdb_schedule_comparison,
	.poll = poll_relay,
	.frames = {[QDB_FRAME_COMPARE] = receive_frame},
};
