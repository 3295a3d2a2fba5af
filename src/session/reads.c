/*-------------------------------------------------------------------------
 *
 * reads.c
 *		What a read may show: eventual, session and strict.
 *
 * A session read shows at least quantadb.min_lsn.  The snapshot of a query is
 * taken before its ExecutorStart, so a wait there comes too late for it: the
 * caller takes a new one when qdb_session_lsn says that it has to wait.  The
 * wait itself has usually happened earlier, in catalog.c.
 *
 * A strict read on the primary checks the lease after its snapshot: what the
 * snapshot shows was then committed on a quorum, and no later primary can have
 * opened (I9, I14).  On a replica see strict.c.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/xlog.h"
#include "access/transam.h"
#include "access/xact.h"
#include "access/xlogrecovery.h"
#include "miscadmin.h"
#include "replication/walsender_private.h"
#include "server/handlers.h"
#include "server/settings.h"
#include "storage/condition_variable.h"
#include "storage/ipc.h"
#include "storage/latch.h"
#include "storage/pmsignal.h"
#include "storage/proc.h"
#include "utils/guc.h"
#include "utils/pg_lsn.h"
#include "utils/snapmgr.h"
#include "utils/wait_event.h"

#include "session/hooks.h"
#include "base/router/pool.h"
#include "base/status.h"
#include "server/wait_event.h"

#define PROMOTION_POLL_MS	5

/*
 * Replay position seen before the snapshots that this transaction takes from now on.
 * Replay never goes back in the life of a backend.
 */
static XLogRecPtr seen_replay = InvalidXLogRecPtr;

/* This node has accepted writes since the session began on it as a standby. */
static bool is_promoted = false;

void
qdb_note_replay(void)
{
	/*
	 * A transaction with one snapshot for all its queries may have it
	 * already.
	 */
	if (!IsolationUsesXactSnapshot() || !FirstSnapshotSet)
		seen_replay = GetXLogReplayRecPtr(NULL);
}

/* At REPEATABLE READ.  Does the transaction's snapshot show everything that this node has replayed? */
bool
qdb_snapshot_has_all_replay(void)
{
	XLogRecPtr	replayed = GetXLogReplayRecPtr(NULL);

	if (!qdb_snapshot_is_latest())
		return false;
	seen_replay = replayed;
	return true;
}

void
qdb_end_reads(void)
{
	if (qdb_read_consistency == QDB_READ_SESSION && RecoveryInProgress())
		seen_replay = GetXLogReplayRecPtr(NULL);
}

static bool
wants_session_lsn(void)
{
	return qdb_read_consistency == QDB_READ_SESSION &&
		qdb_min_lsn != NULL && qdb_min_lsn[0] != '\0' && strcmp(qdb_min_lsn, "none") != 0;
}

/* The position that session reads must see, or invalid.  Never raises an error. */
XLogRecPtr
qdb_requested_lsn(void)
{
	bool		bad = false;

	return wants_session_lsn() ? qdb_parse_lsn(qdb_min_lsn, &bad) : InvalidXLogRecPtr;
}

/*
 * What a session read that begins now has to wait for; its snapshot must then be taken
 * anew.  Invalid: nothing.
 */
XLogRecPtr
qdb_session_lsn(QdbGate gate)
{
	XLogRecPtr	lsn;
	bool		bad = false;

	if (gate == QDB_GATE_INERT || !wants_session_lsn())
		return InvalidXLogRecPtr;
	lsn = qdb_parse_lsn(qdb_min_lsn, &bad);
	if (bad)
		ereport(ERROR,
				(errcode(ERRCODE_INVALID_PARAMETER_VALUE),
				 errmsg("invalid value for \"%s\": \"%s\"", "quantadb.min_lsn", qdb_min_lsn),
				 errhint("Use a value returned by quantadb_last_commit_lsn() on the primary.")));
	if (gate == QDB_GATE_STANDBY)
		return seen_replay >= lsn ? InvalidXLogRecPtr : lsn;
	if (lsn > GetXLogInsertRecPtr())
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("\"%s\" %s is past the end of the primary's WAL", "quantadb.min_lsn", qdb_min_lsn),
				 errhint("The position belongs to another cluster, or to writes that were never acknowledged.")));
	return InvalidXLogRecPtr;
}

/* xmin as for qdb_wait_for_replay. */
void
qdb_wait_for_session(XLogRecPtr lsn, TransactionId xmin)
{
	int64		timeout_us = qdb_read_timeout_ms == 0 ? -1 : qdb_read_timeout_ms * INT64CONST(1000);

	if (lsn == InvalidXLogRecPtr || qdb_wait_to_read(lsn, xmin, timeout_us))
		return;
	ereport(qdb_refusal_level(),
			(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
			 errmsg("timed out waiting for this node to replay WAL up to \"%s\" %s", "quantadb.min_lsn", qdb_min_lsn),
			 errdetail("After %d ms, the replay position is %X/%X.", qdb_read_timeout_ms,
					   LSN_FORMAT_ARGS(GetXLogReplayRecPtr(NULL))),
			 errhint("Try again, increase quantadb.read_timeout, or read from another node. %s", qdb_primary_hint())));
}

int64
qdb_read_deadline(void)
{
	return qdb_read_timeout_ms == 0 ? PG_INT64_MAX :
		qdb_now_us() + qdb_read_timeout_ms * INT64CONST(1000);
}

/* A strict read also needs the primary to be followed by a majority. */
static bool
is_opening(QdbGate gate)
{
	return gate == QDB_GATE_CLOSED ||
		(gate == QDB_GATE_FENCED && qdb_read_consistency == QDB_READ_STRICT && !qdb_shared->seat.handing_over);
}

/*
 * A session or strict read continues when its replica has been promoted, but has to wait until the new primary
 * accepts queries (I8).  Returns the gate after the wait.  The caller's checks report a timeout.
 */
QdbGate
qdb_wait_for_promotion(QdbGate gate)
{
	if (qdb_watches_catalog && !is_promoted && qdb_read_consistency != QDB_READ_EVENTUAL && is_opening(gate))
	{
		int64		deadline = qdb_read_deadline();
		int64		stalled_us = qdb_now_us() + QDB_STALLED_US;

		while (is_opening(gate = qdb_check_gate()) && qdb_now_us() < deadline)
		{
			if (qdb_now_us() >= stalled_us)
			{
				qdb_leave_if_possible();
				stalled_us += QDB_STALLED_US;
			}
			(void) WaitLatch(MyLatch, WL_LATCH_SET | WL_TIMEOUT | WL_EXIT_ON_PM_DEATH, PROMOTION_POLL_MS,
							 qdb_wait_event(QDB_WAIT_PRIMARY));
			ResetLatch(MyLatch);
			CHECK_FOR_INTERRUPTS();
		}
	}
	is_promoted |= gate == QDB_GATE_OPEN;
	return gate;
}

/*
 * A replica that is damaged, or further behind than quantadb.max_replica_lag, answers no
 * query about user data; plan NULL: a COPY.
 */
void
qdb_check_lag(QdbGate gate, const PlannedStmt *plan)
{
	int64		lag_bytes;
	int64		lag_us;
	const char *withheld;

	if (gate == QDB_GATE_STANDBY && (withheld = qdb_why_data_is_withheld()) != NULL &&
		(plan == NULL || qdb_reads_user_data(plan)))
		ereport(qdb_refusal_level(),
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("this replica cannot serve reads until it has been cloned"),
				 errdetail("Its tables may be wrong: %s.", withheld),
				 errhint("Read from another node. %s", qdb_primary_hint())));
	if (gate != QDB_GATE_STANDBY || (qdb_max_lag_bytes < 0 && qdb_max_lag_us < 0) ||
		!qdb_replica_lag_exceeded(&lag_bytes, &lag_us) ||
		(plan != NULL && !qdb_reads_user_data(plan)))
		return;
	ereport(qdb_refusal_level(),
			(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
			 errmsg("this replica is too far behind the primary to serve reads"),
			 lag_bytes < 0 ? errdetail("The lag is unknown, because this node has not heard from a working primary.") :
			 errdetail("Replay is " INT64_FORMAT " bytes and " INT64_FORMAT " ms behind; quantadb.max_replica_lag is %s, and quantadb.max_read_lag is %s.",
					   lag_bytes, lag_us < 0 ? -1 : lag_us / 1000,
					   GetConfigOption("quantadb.max_replica_lag", false, false),
					   GetConfigOption("quantadb.max_read_lag", false, false)),
			 errhint("Read from another node. %s", qdb_primary_hint())));
}

/*
 * Under async a snapshot can show commits that are on no quorum yet; a strict
 * read waits until they are.  False: not in time.
 */
static bool
wait_for_own_quorum(void)
{
	int64		deadline = qdb_read_deadline();
	XLogRecPtr	shown;
	bool		async;

	LWLockAcquire(qdb_shared->state_lock, LW_SHARED);
	async = qdb_is_async(&qdb_shared->state);
	LWLockRelease(qdb_shared->state_lock);
	if (!async)
		return true;
	shown = GetFlushRecPtr(NULL);
	while (pg_atomic_read_u64(&qdb_shared->quorum.lsn) < shown)
	{
		if (qdb_now_us() >= deadline)
			return false;
		CHECK_FOR_INTERRUPTS();
		pg_usleep(1000);
	}
	return true;
}

/*
 * The first strict read after a while asks for the lease, which takes a round trip to a
 * majority.  Where none comes in lease_duration, there is no majority.
 */
bool
qdb_wait_for_lease(void)
{
	int64		deadline;

	qdb_want_lease();
	if (qdb_lease_alive())
		return true;
	LWLockAcquire(qdb_shared->state_lock, LW_SHARED);
	deadline = qdb_now_us() + qdb_shared->state.settings.lease_ms * INT64CONST(1000);
	LWLockRelease(qdb_shared->state_lock);
	deadline = Min(deadline, qdb_read_deadline());
	qdb_wake_coordinator();
	ConditionVariablePrepareToSleep(&qdb_shared->strict_reads.done);
	while (!qdb_lease_alive() && qdb_may_write() && qdb_now_us() < deadline)
		(void) ConditionVariableTimedSleep(&qdb_shared->strict_reads.done, 20, qdb_wait_event(QDB_WAIT_STRICT_READ));
	ConditionVariableCancelSleep();
	return qdb_lease_alive();
}

/* Writes also come here, so only a session that has asked for strict reads gives up the speed of async. */
static bool
confirm_primary(QdbGate gate)
{
	return gate == QDB_GATE_OPEN && (qdb_read_consistency != QDB_READ_STRICT || wait_for_own_quorum()) &&
		qdb_wait_for_lease();
}

/* Waits for the lease or for a lasting fence.  The router moves a session that a fenced primary refuses. */
static bool
confirm_primary_or_fence(QdbGate gate)
{
	int64		deadline;

	if (confirm_primary(gate))
		return true;
	deadline = qdb_read_deadline();
	do
	{
		qdb_wait_out_recent_fence();
		gate = qdb_check_gate();
		if (confirm_primary(gate))
			return true;
	} while (gate == QDB_GATE_OPEN && qdb_now_us() < deadline);
	return false;
}

/* After the snapshot.  The route auto has no eventual reads, on the primary either. */
static void
check_strict(QdbGate gate)
{
	bool		is_auto = qdb_route == QDB_ROUTE_AUTO && qdb_read_consistency != QDB_READ_SESSION &&
		!qdb_in_router_work;

	if (gate == QDB_GATE_INERT || gate == QDB_GATE_STANDBY || (!is_auto && qdb_read_consistency != QDB_READ_STRICT))
		return;
	if (is_auto ? confirm_primary_or_fence(gate) : confirm_primary(gate))
		return;
	ereport(qdb_refusal_level(),
			(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
			 errmsg("cannot perform a strict read: this node could not confirm that it is still the primary"),
			 errdetail("The session has %s.", is_auto ? "quantadb.route = 'auto'" : "quantadb.read_consistency = 'strict'"),
			 errhint("Try again when a majority of voters is reachable, or set quantadb.read_consistency = '%s'.",
					 is_auto ? "session" : "eventual")));
}

/* A description or a plan shows the catalog, although no query runs. */
void
qdb_check_strict_catalog(void)
{
	if (!qdb_in_router_work && (qdb_read_consistency == QDB_READ_STRICT || qdb_route == QDB_ROUTE_AUTO))
		check_strict(qdb_wait_for_promotion(qdb_check_gate()));
}

/*
 * After the snapshot.  When the postmaster dies, waits for a quorum end and
 * their commits become visible in the processes that are left; none of them
 * may answer.  The flag that signals set is too late, so ask the pipe.
 */
void
qdb_check_postmaster(void)
{
	if (IsUnderPostmaster && !PostmasterIsAliveInternal())
	{
		/* Also at its end, the process must say nothing but this. */
		ereport(FATAL,
				(errcode(ERRCODE_ADMIN_SHUTDOWN),
				 errmsg("terminating connection because the postmaster exited unexpectedly")));
	}
}

/*
 * A commit is flushed before it waits, so none can have left its wait early if all flushed WAL has been released.
 * Without a lock, the released position can be read only where that takes one access.
 */
static bool
has_released_all(void)
{
	return SIZEOF_VOID_P == 8 &&
		GetFlushRecPtr(NULL) <= ((volatile WalSndCtlData *) WalSndCtl)->lsn[SYNC_REP_WAIT_FLUSH];
}

/* After the snapshot.  If that can show nothing unconfirmed, the flag is early enough, and saves a system call. */
void
qdb_check_snapshot(QdbGate gate)
{
	check_strict(gate);
	if (gate != QDB_GATE_OPEN || !PostmasterIsAlive() || !has_released_all())
		qdb_check_postmaster();
}

/*
 * On a server that is not a member.  A standby that is about to join already has a member's address, so
 * clients of the cluster reach it.  The plan is NULL for COPY.
 */
void
qdb_check_read_outside(const PlannedStmt *plan)
{
	bool		needs_position = qdb_read_consistency == QDB_READ_STRICT || wants_session_lsn();

	if ((!needs_position && qdb_max_lag_bytes < 0 && qdb_max_lag_us < 0) || !RecoveryInProgress() ||
		(plan != NULL && !qdb_reads_user_data(plan)))
		return;
	if (!needs_position)
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("cannot limit the lag of a read: this standby is not a member of a cluster"),
				 errhint("Read from a member, or reset quantadb.max_replica_lag and quantadb.max_read_lag.")));
	ereport(ERROR,
			(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
			 errmsg("cannot perform a %s read: this standby is not a member of a cluster",
					qdb_read_consistency == QDB_READ_STRICT ? "strict" : "session"),
			 errhint("Read from a member, or set quantadb.read_consistency = 'eventual'.")));
}
