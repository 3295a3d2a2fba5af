/*-------------------------------------------------------------------------
 *
 * barrier.c
 *		Keep other sessions from notifying and locking while carried sessions are between two primaries.
 *
 * PostgreSQL serializes the commits of NOTIFY with a heavyweight lock.  Once the coordinator holds that
 * lock, every earlier NOTIFY is visible and no later one can commit.  The old primary takes it before
 * the listeners read their last notifications, and keeps it until it restarts.  The new primary takes
 * it before the promotion, and keeps it until the sessions have arrived or a time limit has passed.
 * During that time it also delays the functions that acquire advisory locks.
 *
 * Only the coordinator writes the stage.  It resets it when it exits, before it releases the lock.
 *
 *-------------------------------------------------------------------------
 */
#include "router/backend/carry/carry.h"

#include "catalog/pg_database.h"
#include "miscadmin.h"
#include "storage/ipc.h"
#include "storage/lock.h"
#include "storage/pmsignal.h"
#include "utils/fmgroids.h"

#include "core/router/carry.h"
#include "server/handlers.h"
#include "server/hooks.h"

#define SEAL_US			(1000 * 1000)	/* for NOTIFY commits in progress */
#define DEPART_US		(1000 * 1000)	/* for the backends to send CARRY */
#define NOTICE_US		(1000 * 1000)	/* for the coordinator to notice a
										 * shutdown */

typedef enum CarryStage
{
	STAGE_NONE,
	STAGE_PREPARING,			/* the switchover can still be canceled */
	STAGE_DEPARTING,
	STAGE_EXPECTING				/* on the new primary */
} CarryStage;

typedef struct CarryBarrier
{
	CarryStage	stage;
	bool		sealed;			/* the coordinator holds the NOTIFY lock */
	uint64		epoch;			/* the last one that expected sessions */
	pg_atomic_uint32 arrived;
} CarryBarrier;

static volatile CarryBarrier *barrier = NULL;
static object_access_hook_type next_access;

/* In the coordinator. */
static int64 deadline_us;		/* of the current stage */
static uint32 nexpected;

void
qdb_carry_shmem(bool starts)
{
	bool		is_new;

	barrier = qdb_use_shmem("quantadb carried sessions", sizeof(CarryBarrier), starts, &is_new);
	if (is_new)
		pg_atomic_init_u32(&barrier->arrived, 0);
}

/* ---- coordinator ---- */

/* The lock that PreCommit_Notify() takes. */
static LOCKTAG
notify_lock(void)
{
	LOCKTAG		tag;

	SET_LOCKTAG_OBJECT(tag, InvalidOid, DatabaseRelationId, InvalidOid, 0);
	return tag;
}

static bool
seal(void)
{
	LOCKTAG		tag = notify_lock();

	if (!barrier->sealed)
		barrier->sealed = LockAcquire(&tag, AccessShareLock, true, true) != LOCKACQUIRE_NOT_AVAIL;
	return barrier->sealed;
}

void
qdb_cancel_carry(void)
{
	LOCKTAG		tag = notify_lock();
	bool		sealed = barrier->sealed;

	barrier->stage = STAGE_NONE;
	barrier->sealed = false;
	pg_memory_barrier();
	if (sealed)
		(void) LockRelease(&tag, AccessShareLock, true);
}

static void
cancel_at_exit(int code, Datum arg)
{
	qdb_cancel_carry();
}

static void
enter_stage(CarryStage stage, int64 limit_us)
{
	static bool registered = false;

	if (!registered)
		before_shmem_exit(cancel_at_exit, 0);
	registered = true;
	deadline_us = qdb_now_us() + limit_us;
	pg_memory_barrier();
	barrier->stage = stage;
	pg_memory_barrier();
}

bool
qdb_prepare_carry(void)
{
	if (barrier->stage != STAGE_PREPARING)
		enter_stage(STAGE_PREPARING, SEAL_US);
	return !qdb_has_carried_listeners() || seal() || qdb_now_us() > deadline_us;
}

bool
qdb_send_off_carried(uint32 *ncarried)
{
	*ncarried = 0;
	if (barrier->stage == STAGE_PREPARING)
	{
		enter_stage(STAGE_DEPARTING, DEPART_US);
		qdb_terminate_carried_sessions();
	}
	return barrier->stage != STAGE_DEPARTING || qdb_count_departed_sessions(ncarried) || qdb_now_us() > deadline_us;
}

void
qdb_expect_carried(const QdbState *state)
{
	if (barrier->epoch == state->epoch)
		return;
	qdb_cancel_carry();
	barrier->epoch = state->epoch;
	nexpected = qdb_carried_sessions(state);
	pg_atomic_write_u32(&barrier->arrived, 0);
	if (nexpected > 0 && seal())
		enter_stage(STAGE_EXPECTING, qdb_carry_limit_us(qdb_switchover_grace_ms));
}

void
qdb_carry_tick(void)
{
	uint32		arrived = pg_atomic_read_u32(&barrier->arrived);

	if (barrier->stage != STAGE_EXPECTING || (arrived < nexpected && qdb_now_us() < deadline_us))
		return;
	ereport(LOG, (errmsg("[router] %u of %u sessions with LISTEN or advisory locks arrived from the previous primary",
						 arrived, nexpected)));
	qdb_cancel_carry();
}

/* ---- backends of the old primary ---- */

bool
qdb_switchover_may_carry(void)
{
	return barrier->stage == STAGE_PREPARING || barrier->stage == STAGE_DEPARTING || qdb_server_is_stopping();
}

/* Returns true once the switchover is irrevocable, and false if there is none.  Safe during process exit. */
bool
qdb_await_departure(void)
{
	int64		until_us = qdb_now_us() + NOTICE_US;

	while (barrier->stage != STAGE_DEPARTING)
	{
		if (!qdb_coordinator_is_alive() || !PostmasterIsAliveInternal() ||
			(barrier->stage != STAGE_PREPARING && barrier->stage != STAGE_DEPARTING &&
			 (!qdb_server_is_stopping() || qdb_now_us() > until_us)))
			return barrier->stage == STAGE_DEPARTING;
		pg_usleep(1000);
	}
	return true;
}

bool
qdb_notifications_are_sealed(void)
{
	pg_memory_barrier();
	return barrier->sealed;
}

/*
 * Normally SIGQUIT ends this wait, when the demoted server restarts or stops.  A shutdown whose
 * coordinator has failed needs the backend to exit.
 */
void
qdb_await_demotion(void)
{
	while (PostmasterIsAliveInternal() && (qdb_coordinator_is_alive() || !qdb_server_is_stopping()))
		pg_usleep(50 * 1000);
}

/* ---- backends of the new primary ---- */

/* If true, no session has notified or acquired an advisory lock since the primary of that epoch stepped down. */
bool
qdb_expects_carried(uint64 former_epoch)
{
	pg_memory_barrier();
	return barrier->stage == STAGE_EXPECTING && barrier->epoch == former_epoch + 1;
}

bool
qdb_has_carried_sessions(void)
{
	return barrier->stage == STAGE_EXPECTING || pg_atomic_read_u32(&barrier->arrived) > 0;
}

void
qdb_count_arrival(void)
{
	pg_atomic_fetch_add_u32(&barrier->arrived, 1);
	qdb_wake_coordinator();
}

/* ---- all sessions, including direct ones ---- */

/*
 * A transaction that only calls pg_notify() passes the check at commit that refuses writes.  On the
 * old primary it would wait for the NOTIFY lock until the restart, so refuse it here.
 */
static void
object_access(ObjectAccessType access, Oid class_id, Oid object_id, int sub_id, void *arg)
{
	if (next_access)
		next_access(access, class_id, object_id, sub_id, arg);
	if (access != OAT_FUNCTION_EXECUTE || barrier == NULL || barrier->stage == STAGE_NONE)
		return;
	while (barrier->stage == STAGE_EXPECTING && (qdb_is_transaction_lock(object_id) || qdb_acquires_session_lock(object_id)))
		qdb_wait_briefly();
	if (object_id == F_PG_NOTIFY && (barrier->stage == STAGE_PREPARING || barrier->stage == STAGE_DEPARTING))
		ereport(qdb_refusal_level(),
				(errcode(ERRCODE_READ_ONLY_SQL_TRANSACTION),
				 errmsg("cannot send a notification: this node is stepping down as primary"),
				 errhint("Connect to the new primary.")));
}

void
qdb_install_carry_barrier(void)
{
	qdb_wrap_object_access(QDB_LAYER_ROUTER, object_access, &next_access);
}
