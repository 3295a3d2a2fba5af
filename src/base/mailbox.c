/*-------------------------------------------------------------------------
 *
 * mailbox.c
 *		Requests from backends and the http worker to the coordinator.
 *
 * A slot goes FREE -> FILLED (caller) -> TAKEN (coordinator) -> DONE -> FREE
 * (caller).  A caller that cannot wait any longer leaves it ABANDONED, and the
 * coordinator frees it; all under state_lock.
 *
 *-------------------------------------------------------------------------
 */
#include "base/base.h"

#include "miscadmin.h"
#include "storage/ipc.h"
#include "utils/wait_event.h"
#include "server/wait_event.h"

int
qdb_request_post(const QdbRequest *request)
{
	int			slot = -1;

	LWLockAcquire(qdb_shared->state_lock, LW_EXCLUSIVE);
	for (int i = 0; i < QDB_MAX_REQUESTS && slot < 0; i++)
	{
		/* Its caller has ended without a word. */
		if (qdb_shared->requests[i].state == QDB_REQUEST_DONE &&
			kill(qdb_shared->requests[i].pid, 0) != 0 && errno == ESRCH)
			qdb_shared->requests[i].state = QDB_REQUEST_FREE;
		if (qdb_shared->requests[i].state != QDB_REQUEST_FREE)
			continue;
		qdb_shared->requests[i] = *request;
		qdb_shared->requests[i].pid = MyProcPid;
		qdb_shared->requests[i].state = QDB_REQUEST_FILLED;
		slot = i;
	}
	LWLockRelease(qdb_shared->state_lock);
	if (slot >= 0)
		qdb_wake_coordinator();
	return slot;
}

bool
qdb_request_poll(int slot, QdbRequest *answer)
{
	QdbRequest *request = &qdb_shared->requests[slot];
	bool		done;

	LWLockAcquire(qdb_shared->state_lock, LW_EXCLUSIVE);
	done = request->state == QDB_REQUEST_DONE;
	if (done)
	{
		*answer = *request;
		request->state = QDB_REQUEST_FREE;
	}
	LWLockRelease(qdb_shared->state_lock);
	return done;
}

bool
qdb_request_abandon(int slot)
{
	QdbRequest *request = &qdb_shared->requests[slot];
	bool		taken;

	LWLockAcquire(qdb_shared->state_lock, LW_EXCLUSIVE);
	taken = request->state != QDB_REQUEST_FILLED;
	if (request->state == QDB_REQUEST_TAKEN)
		request->state = QDB_REQUEST_ABANDONED;
	else
		request->state = QDB_REQUEST_FREE;
	LWLockRelease(qdb_shared->state_lock);
	return taken;
}

bool
qdb_awaits_promotion(int pid)
{
	bool		found = false;

	LWLockAcquire(qdb_shared->state_lock, LW_SHARED);
	for (int i = 0; i < QDB_MAX_REQUESTS; i++)
	{
		const QdbRequest *request = &qdb_shared->requests[i];

		if (request->state == QDB_REQUEST_TAKEN && request->pid == pid &&
			(request->kind == QDB_REQ_PROMOTE || request->kind == QDB_REQ_SWAP || request->kind == QDB_REQ_DRAIN))
			found = true;
	}
	LWLockRelease(qdb_shared->state_lock);
	return found;
}

typedef struct Wait
{
	int			slot;
	QdbRequest *request;		/* the caller's copy */
} Wait;

/* Also for a terminated backend, whose FATAL no PG_CATCH sees. */
static void
abandon_wait(int code, Datum arg)
{
	const Wait *wait = (const Wait *) DatumGetPointer(arg);

	ConditionVariableCancelSleep();
	if (qdb_request_abandon(wait->slot))
		wait->request->state = QDB_REQUEST_ABANDONED;
}

bool
qdb_request(QdbRequest *request, int timeout_ms)
{
	int64		deadline = qdb_now_us() + (int64) timeout_ms * 1000;
	Wait		wait = {.request = request};
	volatile bool done = false;

	while ((wait.slot = qdb_request_post(request)) < 0)
	{
		CHECK_FOR_INTERRUPTS();
		if (qdb_now_us() > deadline)
			return false;
		pg_usleep(10000);
	}

	PG_ENSURE_ERROR_CLEANUP(abandon_wait, PointerGetDatum(&wait));
	{
		ConditionVariablePrepareToSleep(&qdb_shared->request_done);
		for (;;)
		{
			int64		left = (deadline - qdb_now_us()) / 1000;

			done = qdb_request_poll(wait.slot, request);
			if (done || left <= 0)
				break;

			/*
			 * Also look now and then: the coordinator may have been
			 * restarted.
			 */
			(void) ConditionVariableTimedSleep(&qdb_shared->request_done, Min(left, 100),
											   qdb_wait_event(QDB_WAIT_REQUEST));
		}
		ConditionVariableCancelSleep();
	}
	PG_END_ENSURE_ERROR_CLEANUP(abandon_wait, PointerGetDatum(&wait));

	if (!done)
		abandon_wait(0, PointerGetDatum(&wait));
	return done;
}
