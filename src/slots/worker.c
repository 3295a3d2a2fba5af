/*-------------------------------------------------------------------------
 *
 * worker.c
 *		The background worker that publishes the positions of user slots.
 *
 * Process: quantadb slots.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/xlog.h"
#include "access/xloginsert.h"
#include "miscadmin.h"
#include "postmaster/bgworker.h"
#include "postmaster/interrupt.h"
#include "storage/fd.h"
#include "storage/ipc.h"
#include "utils/memutils.h"

#include "slots/internal.h"
#include "server/wait_event.h"

#define TICK_MS				200
#define DRAIN_TICK_MS		50
#define RETRY_US			INT64CONST(10000000)

extern PGDLLEXPORT void qdb_slots_main(Datum arg);

static bool served_switchover = false;	/* a switchover was served, and may
										 * have fixed the end of WAL */

/* Write a list if one is due.  An error is logged, and the next attempt is made after RETRY_US. */
static void
guarded_tick(int64 now)
{
	static int64 resume_us = 0;
	MemoryContext context;

	if (now < resume_us)
		return;
	context = AllocSetContextCreate(TopMemoryContext, "quantadb slots tick", ALLOCSET_DEFAULT_SIZES);
	MemoryContextSwitchTo(context);
	PG_TRY();
	{
		(void) qdb_publish_slots(now >= qdb_positions_due_us);
	}
	PG_CATCH();
	{
		ErrorData  *error = qdb_take_error(TopMemoryContext);

		LWLockReleaseAll();
		XLogResetInsertion();
		AtEOXact_Files(false);
		if (MyReplicationSlot != NULL)
			ReplicationSlotRelease();
		ereport(LOG,
				(errmsg("[replication] could not synchronize replication slots to the replicas: %s",
						error->message),
				 errdetail("After a failover, the slots would be as they were at the last successful synchronization.")));
		FreeErrorData(error);
		resume_us = now + RETRY_US;
	}
	PG_END_TRY();
	MemoryContextSwitchTo(TopMemoryContext);
	MemoryContextDelete(context);
}

/*
 * Write the last list before this node steps down, even if it is fenced already.  Later changes
 * are not copied.
 */
static void
final_tick(void)
{
	qdb_positions_due_us = 0;
	if (qdb_shared->seat.open_epoch != 0)
		guarded_tick(qdb_now_us());
}

static bool
consumers_have_finished(int64 since_us)
{
	MemoryContext context = AllocSetContextCreate(TopMemoryContext, "quantadb slots drain", ALLOCSET_DEFAULT_SIZES);
	MemoryContext old = MemoryContextSwitchTo(context);
	bool		finished = qdb_consumers_have_finished(since_us);

	MemoryContextSwitchTo(old);
	MemoryContextDelete(context);
	return finished;
}

/* Returns false if the answer is still due. */
static bool
serve_switchover(void)
{
	QdbSharedSlots slots;

	SpinLockAcquire(&qdb_shared->mutex);
	slots = qdb_shared->slots;
	SpinLockRelease(&qdb_shared->mutex);
	if (slots.asked_us == slots.logged_us)
		return true;
	if (!consumers_have_finished(slots.asked_us))
		return false;
	final_tick();
	served_switchover = true;
	SpinLockAcquire(&qdb_shared->mutex);
	qdb_shared->slots.logged_us = slots.asked_us;
	SpinLockRelease(&qdb_shared->mutex);
	qdb_wake_coordinator();
	return true;
}

static void
withdraw_latch(int code, Datum arg)
{
	SpinLockAcquire(&qdb_shared->mutex);
	qdb_shared->slots.latch = NULL;
	SpinLockRelease(&qdb_shared->mutex);
}

/* The streamer and the coordinator may both have started a worker.  The second one exits here. */
static void
publish_latch(void)
{
	bool		first;

	SpinLockAcquire(&qdb_shared->mutex);
	first = qdb_shared->slots.latch == NULL;
	if (first)
		qdb_shared->slots.latch = MyLatch;
	SpinLockRelease(&qdb_shared->mutex);
	if (!first)
		proc_exit(0);
	before_shmem_exit(withdraw_latch, 0);
}

void
qdb_slots_main(Datum arg)
{
	pqsignal(SIGHUP, SignalHandlerForConfigReload);
	pqsignal(SIGTERM, SignalHandlerForShutdownRequest);
	BackgroundWorkerUnblockSignals();
	BackgroundWorkerInitializeConnection(NULL, NULL, 0);
	publish_latch();

	while (!ShutdownRequestPending && !RecoveryInProgress())
	{
		long		tick_ms;

		CHECK_FOR_INTERRUPTS();
		tick_ms = serve_switchover() ? TICK_MS : DRAIN_TICK_MS;
		if (qdb_may_write())
		{
			served_switchover = false;
			guarded_tick(qdb_now_us());
		}
		(void) WaitLatch(MyLatch, WL_LATCH_SET | WL_TIMEOUT | WL_EXIT_ON_PM_DEATH, tick_ms,
						 qdb_wait_event(QDB_WAIT_SLOTS_MAIN));
		ResetLatch(MyLatch);
	}
	if (!served_switchover)
		final_tick();
	proc_exit(0);
}
