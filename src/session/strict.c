/*-------------------------------------------------------------------------
 *
 * strict.c
 *		Strict reads on a replica.
 *
 *	1	ask the holder of the seat for its quorum LSN q; it answers while its
 *		lease lives
 *	2	wait until replay has passed q: every write that was acknowledged before
 *		the read began is visible
 *	3	take the snapshot
 *	4	read the replay position r, and wait until the quorum LSN has passed it:
 *		nothing in the snapshot can be taken back by a failover
 *
 * Step 1 needs an answer that was asked for after the read began.  Step 4 can use any answer that reaches r.
 *
 * Positions compare only along one history.  So each answer counts only if
 * it is of the epoch that this node follows, with histories matched (I3).
 *
 * At READ COMMITTED this is done for each query of the client.  A transaction
 * with one snapshot does it for its first query (snapshot.c).
 *
 * If this node is promoted meanwhile, it has replayed all acknowledged writes,
 * and the steps end early.  The caller must then apply the rules of a primary.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/xlog.h"
#include "access/xlogrecovery.h"
#include "miscadmin.h"
#include "storage/condition_variable.h"
#include "utils/wait_event.h"

#include "session/hooks.h"
#include "base/status.h"
#include "base/wal/holdup.h"
#include "server/handlers.h"
#include "server/wait_event.h"

#define ASK_AGAIN_MS	1

/* The primary is more likely to be the cause than this node, so the read is in no hurry to move. */
#define UNANSWERED_US	(3 * QDB_STALLED_US)

typedef struct Wait
{
	int64		deadline;
	int64		stalled_us;		/* when to try another server */
} Wait;

/* The epoch whose holder this node follows, its history matched; 0 none. */
static uint64
followed_epoch(void)
{
	uint64		epoch;

	SpinLockAcquire(&qdb_shared->mutex);
	epoch = qdb_shared->target.epoch;
	if (qdb_shared->promise.epoch != epoch || qdb_shared->promise.making != epoch)
		epoch = 0;
	SpinLockRelease(&qdb_shared->mutex);
	return epoch;
}

static void
fail_strict(const char *detail)
{
	ereport(qdb_refusal_level(),
			(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
			 errmsg("could not perform a strict read in time"),
			 errdetail("%s", detail),
			 errhint("Try again, increase quantadb.read_timeout, or set quantadb.read_consistency = 'eventual'.")));
}

static Wait
begin_wait(void)
{
	return (Wait)
	{
		qdb_read_deadline(), qdb_now_us() + UNANSWERED_US
	};
}

/* During an election, no other server would get an answer either. */
static void
check_wait(Wait *wait, const char *detail)
{
	int64		now = qdb_now_us();

	if (now >= wait->deadline)
		fail_strict(detail);
	if (followed_epoch() == 0)
		wait->stalled_us = now + UNANSWERED_US;
	else if (now >= wait->stalled_us)
	{
		qdb_leave_if_possible();
		wait->stalled_us = now + UNANSWERED_US;
	}
}

/* Returns the epoch of the answer to a ticket drawn now, or 0 if that is of no use or this node has been promoted. */
static uint64
ask(Wait *wait, const char *detail, XLogRecPtr *lsn)
{
	uint64		ticket = pg_atomic_add_fetch_u64(&qdb_shared->strict_reads.ticket, 1);
	uint64		epoch = 0;
	bool		answered = false;

	qdb_wake_coordinator();
	ConditionVariablePrepareToSleep(&qdb_shared->strict_reads.done);
	while (RecoveryInProgress())
	{
		SpinLockAcquire(&qdb_shared->mutex);
		answered = qdb_shared->strict_reads.answered >= ticket;
		epoch = qdb_shared->strict_reads.epoch;
		*lsn = qdb_shared->strict_reads.lsn;
		SpinLockRelease(&qdb_shared->mutex);
		if (answered)
			break;
		check_wait(wait, detail);
		(void) ConditionVariableTimedSleep(&qdb_shared->strict_reads.done, 20, qdb_wait_event(QDB_WAIT_STRICT_READ));
	}
	ConditionVariableCancelSleep();
	return answered && epoch == followed_epoch() ? epoch : 0;
}

/* Does the last answer that any session has received show this position to be on a quorum? */
static bool
is_confirmed(XLogRecPtr position)
{
	uint64		epoch;
	XLogRecPtr	lsn;

	SpinLockAcquire(&qdb_shared->mutex);
	epoch = qdb_shared->strict_reads.epoch;
	lsn = qdb_shared->strict_reads.lsn;
	SpinLockRelease(&qdb_shared->mutex);
	return epoch != 0 && position <= lsn && epoch == followed_epoch();
}

static void
pause_asking(Wait *wait, const char *detail)
{
	check_wait(wait, detail);
	CHECK_FOR_INTERRUPTS();
	pg_usleep(ASK_AGAIN_MS * 1000);
}

/* Returns false if the epoch has ended.  Its position can lie within a record that the next primary lacks. */
static bool
replay_answer(const Wait *wait, uint64 epoch, XLogRecPtr lsn, TransactionId xmin)
{
	for (;;)
	{
		int64		left_us = wait->deadline - qdb_now_us();
		int64		patience_us = qdb_replay_patience_us(QDB_STALLED_US);
		bool		replayed = qdb_wait_for_replay(lsn, &xmin, Min(Max(left_us, 0), patience_us));

		if (epoch != followed_epoch() || !RecoveryInProgress())
			return false;
		if (replayed)
			return true;
		qdb_leave_if_possible();
		if (qdb_now_us() >= wait->deadline)
			fail_strict("This node has not yet replayed all committed WAL.");
	}
}

/*
 * Steps 1 and 2; the caller takes a new snapshot then.  Returns q: a quorum
 * LSN of the followed epoch, or invalid after a promotion.  xmin as for qdb_wait_for_replay.
 */
XLogRecPtr
qdb_begin_strict_read(TransactionId xmin)
{
	static const char detail[] = "No primary with a valid lease reported its latest committed WAL position.";
	Wait		wait = begin_wait();

	while (RecoveryInProgress())
	{
		XLogRecPtr	lsn;
		uint64		epoch = ask(&wait, detail, &lsn);

		if (epoch != 0 && replay_answer(&wait, epoch, lsn, xmin))
			return lsn;
		pause_asking(&wait, detail);
	}
	return InvalidXLogRecPtr;
}

/* Step 4, after the snapshot.  known: a quorum LSN from step 1, 0 without one. */
void
qdb_finish_strict_read(XLogRecPtr known)
{
	static const char detail[] = "This node has replayed WAL that a quorum has not yet confirmed.";
	XLogRecPtr	shown = GetCurrentReplayRecPtr(NULL);
	XLogRecPtr	lsn;
	Wait		wait;

	if (shown <= known)
		return;
	wait = begin_wait();
	while (RecoveryInProgress() && !is_confirmed(shown))
	{
		if (ask(&wait, detail, &lsn) != 0 && lsn >= shown)
			return;
		pause_asking(&wait, detail);
	}
}
