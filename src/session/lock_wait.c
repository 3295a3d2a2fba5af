/*-------------------------------------------------------------------------
 *
 * lock_wait.c
 *		End a read's wait for a lock that stalled replay does not release.
 *
 * Replay holds the lock of a migration until it reaches the commit.  A read that has nothing else to wait for can
 * meet that lock in the parser, the planner or the executor, and no hook runs during the wait.  So a session that
 * has a consistency level or a lag limit looks once per second.  A current replica holds the lock only as long as
 * the primary does, and then the read keeps waiting.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/xlog.h"
#include "storage/lock.h"
#include "storage/proc.h"
#include "utils/timeout.h"
#include "utils/timestamp.h"

#include "session/hooks.h"
#include "base/router/pool.h"
#include "base/status.h"
#include "server/handlers.h"
#include "server/interrupts.h"

#define CHECK_MS	1000

static TimeoutId timeout;

static void
check_lock_wait(void)
{
	const LOCK *lock = *(LOCK *volatile *) &MyProc->waitLock;
	TimestampTz began = (TimestampTz) pg_atomic_read_u64(&MyProc->waitStart);
	int64		waited_us;
	int64		lag_bytes;
	int64		lag_us;

	if (lock == NULL || began == 0 || lock->tag.locktag_type != LOCKTAG_RELATION ||
		qdb_check_gate() != QDB_GATE_STANDBY)
		return;
	if (qdb_wait_elsewhere != NULL)
		qdb_wait_elsewhere();
	qdb_check_lag(QDB_GATE_STANDBY, NULL);
	(void) qdb_replica_lag_exceeded(&lag_bytes, &lag_us);
	if (qdb_read_consistency == QDB_READ_EVENTUAL || (lag_us >= 0 && lag_us <= QDB_STALLED_US) || qdb_in_router_work)
		return;
	waited_us = GetCurrentTimestamp() - began;
	if (waited_us >= QDB_STALLED_US && qdb_read_elsewhere != NULL)
		qdb_read_elsewhere();
	if (qdb_read_timeout_ms > 0 && waited_us >= qdb_read_timeout_ms * INT64CONST(1000))
		ereport(qdb_refusal_level(),
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("timed out waiting for WAL replay to release a lock"),
				 lag_us < 0 ? errdetail("Replay has not caught up with the primary since this node started.") :
				 errdetail("Replay is " INT64_FORMAT " ms behind the primary.", lag_us / 1000),
				 errhint("Try again, increase quantadb.read_timeout, or read from another node. %s",
						 qdb_primary_hint())));
}

static void
on_timeout(void)
{
	if (MyProc != NULL && MyProc->waitLock != NULL)
		qdb_interrupt_self();
}

/* An error disables all timeouts, so this is called after each statement.  Never raises an error. */
void
qdb_schedule_lock_checks(bool settings_change)
{
	bool		wanted = (settings_change || qdb_read_consistency != QDB_READ_EVENTUAL ||
						  qdb_max_lag_bytes >= 0 || qdb_max_lag_us >= 0) && RecoveryInProgress();

	if (wanted == get_timeout_active(timeout))
		return;
	if (wanted)
		enable_timeout_every(timeout, TimestampTzPlusMilliseconds(GetCurrentTimestamp(), CHECK_MS), CHECK_MS);
	else
		disable_timeout(timeout, false);
}

void
qdb_watch_lock_waits(void)
{
	if (!qdb_handle_interrupts(check_lock_wait))
		elog(ERROR, "this version of PostgreSQL does not allow a handler for interrupts");
	timeout = RegisterTimeout(USER_TIMEOUT, on_timeout);
}
