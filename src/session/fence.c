/*-------------------------------------------------------------------------
 *
 * fence.c
 *		Writes are default-deny on members (I15).
 *
 * The rule is qdb_check_commit: no transaction with an xid commits or prepares
 * while this node may not write.  The other checks refuse earlier and say
 * more: queries by what their plan does, utility commands by their traits
 * (base/statement).  Even a commit that slips in between check and record
 * is not acknowledged, because it cannot reach a quorum (I5).
 *
 * On a standby PostgreSQL itself refuses; here it only gets the hint that
 * names the primary.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/xact.h"
#include "access/xlog.h"
#include "miscadmin.h"
#include "nodes/parsenodes.h"
#include "storage/latch.h"
#include "tcop/tcopprot.h"
#include "utils/guc.h"
#include "utils/snapmgr.h"
#include "utils/wait_event.h"

#include "session/hooks.h"
#include "base/status.h"
#include "base/write_refusal.h"
#include "server/handlers.h"
#include "server/wait_event.h"

QdbGate
qdb_check_gate(void)
{
	uint64		open_epoch;

	if (qdb_shared == NULL || !qdb_shared->member)
		return QDB_GATE_INERT;
	if (RecoveryInProgress())
		return QDB_GATE_STANDBY;
	if (qdb_may_write())
		return QDB_GATE_OPEN;
	SpinLockAcquire(&qdb_shared->mutex);
	open_epoch = qdb_shared->seat.open_epoch;
	SpinLockRelease(&qdb_shared->mutex);
	return open_epoch == 0 ? QDB_GATE_CLOSED : QDB_GATE_FENCED;
}

/* A function may test for a standby by catching this, as it can on any other server. */
void
qdb_refuse_write(void)
{
	int			level = RecoveryInProgress() ? ERROR : qdb_refusal_level();

	ereport(level,
			(errcode(ERRCODE_READ_ONLY_SQL_TRANSACTION),
			 errmsg("cannot write: this node is not the primary"),
			 errhint("%s", qdb_primary_hint())));
	pg_unreachable();
}

/*
 * On a node that is not the primary PostgreSQL refuses what functions write (sequences,
 * large objects, messages in WAL) as late as its code does, at times as an internal
 * error.  Say what it is, and where the primary is.
 */
void
qdb_explain_refusal(QdbGate gate, MemoryContext context)
{
	static const char suffix[] = " during recovery";
	MemoryContext error_context;
	ErrorData  *error;
	size_t		length;

	if (gate == QDB_GATE_INERT || gate == QDB_GATE_OPEN ||
		(geterrcode() != ERRCODE_READ_ONLY_SQL_TRANSACTION && geterrcode() != ERRCODE_INTERNAL_ERROR))
		return;
	error_context = MemoryContextSwitchTo(context);
	error = CopyErrorData();
	length = error->message != NULL ? strlen(error->message) : 0;
	if (error->sqlerrcode == ERRCODE_INTERNAL_ERROR &&
		(length < strlen(suffix) || strcmp(error->message + length - strlen(suffix), suffix) != 0))
	{
		FreeErrorData(error);
		MemoryContextSwitchTo(error_context);
		return;
	}
	FlushErrorState();
	error->sqlerrcode = ERRCODE_READ_ONLY_SQL_TRANSACTION;
	if (error->hint == NULL)
		error->hint = qdb_primary_hint();
	ReThrowError(error);
}

void
qdb_refuse_closed(void)
{
	ereport(qdb_refusal_level(),
			(errcode(ERRCODE_CANNOT_CONNECT_NOW),
			 errmsg("the new primary is not yet accepting queries"),
			 errdetail("A majority of voters has not yet confirmed its promotion."),
			 errhint("%s", qdb_primary_hint())));
	pg_unreachable();
}

void
qdb_refuse_bootstrapping(int elevel)
{
	ereport(elevel,
			(errcode(ERRCODE_CANNOT_CONNECT_NOW),
			 errmsg("this server is not yet part of a working cluster"),
			 errdetail("Current state: %s.", qdb_why_bootstrapping()),
			 errhint("Wait until GET /readiness returns status 200.")));
}

/* On a member.  The coordinator raises the fence, unless it hangs or has not run since the machine stood still. */
bool
qdb_fence_is_overdue(void)
{
	bool		replaceable;

	if (qdb_now_us() < (int64) pg_atomic_read_u64(&qdb_shared->seat.followed_until))
		return false;
	LWLockAcquire(qdb_shared->state_lock, LW_SHARED);
	replaceable = qdb_count_voters(&qdb_shared->state) > 1;
	LWLockRelease(qdb_shared->state_lock);
	return replaceable;
}

/* A commit that waits for a quorum is safe without the fence.  A replaced primary could acknowledge any other. */
static bool
may_commit(void)
{
	if (qdb_shared == NULL || !qdb_shared->member)
		return true;
	return qdb_may_write() &&
		((synchronous_commit > SYNCHRONOUS_COMMIT_LOCAL_FLUSH && !qdb_shared->state.settings.async) ||
		 !qdb_fence_is_overdue());
}

/*
 * A machine that stands still for a moment finds its lease over and is followed again at once: a
 * write waits for that as long as nobody else can have the seat.  One that is handed over is not
 * waited for, since the handover waits for writers.
 */
bool
qdb_outwait_fence(int64 since_us, bool (*is_lifted) (void))
{
	int64		deadline = since_us;

	LWLockAcquire(qdb_shared->state_lock, LW_SHARED);
	deadline += qdb_shared->state.settings.failover_ms * INT64CONST(1000);
	LWLockRelease(qdb_shared->state_lock);
	while (!is_lifted())
	{
		if (qdb_now_us() > deadline || qdb_shared->seat.handing_over)
			return is_lifted();
		(void) WaitLatch(MyLatch, WL_LATCH_SET | WL_TIMEOUT | WL_EXIT_ON_PM_DEATH, 10,
						 qdb_wait_event(QDB_WAIT_PRIMARY));
		ResetLatch(MyLatch);
		CHECK_FOR_INTERRUPTS();
	}
	return true;
}

static bool
may_write_again(void)
{
	return may_commit() || qdb_outwait_fence(qdb_now_us(), may_commit);
}

/* For who may only want to read: a fence that has lasted costs him no time. */
void
qdb_wait_out_recent_fence(void)
{
	(void) qdb_outwait_fence((int64) pg_atomic_read_u64(&qdb_shared->seat.followed_until), may_commit);
}

/* A new session waits while the seat may come to this node (cluster/election/seat.c), without a snapshot for replay to wait for. */
void
qdb_wait_for_election(void)
{
	int64		left_us;

	while ((left_us = (int64) pg_atomic_read_u64(&qdb_shared->seat.awaited_until) - qdb_now_us()) > 0)
	{
		InvalidateCatalogSnapshot();
		(void) ConditionVariableTimedSleep(&qdb_shared->seat.decided, left_us / 1000 + 1,
										   qdb_wait_event(QDB_WAIT_PRIMARY));
	}
	ConditionVariableCancelSleep();
}

/* In PRE_COMMIT and PRE_PREPARE (I17). */
void
qdb_check_commit_while_bootstrapping(void)
{
	if (qdb_is_bootstrapping() && TransactionIdIsValid(GetTopTransactionIdIfAny()) && MyBackendType != B_AUTOVAC_WORKER)
		qdb_refuse_bootstrapping(ERROR);
}

/* In PRE_COMMIT and PRE_PREPARE on a server that is no member. */
void
qdb_check_commit_while_joining(void)
{
	if ((qdb_shared->joining || qdb_shared->join_calls > 0) && TransactionIdIsValid(GetTopTransactionIdIfAny()) &&
		MyBackendType != B_AUTOVAC_WORKER)
		ereport(ERROR,
				(errcode(ERRCODE_READ_ONLY_SQL_TRANSACTION),
				 errmsg("cannot write: this server is joining a cluster"),
				 errdetail("This server's data is being replaced with a copy of the cluster's data."),
				 errhint("Connect to the cluster's primary.")));
}

/* A primary's write would copy the page that differs to the other members.  A standby refuses writes anyway. */
void
qdb_refuse_if_marked(bool writes)
{
	const char *why = qdb_why_mark_refuses(writes);

	if (why != NULL && !(writes && RecoveryInProgress()))
		ereport(qdb_refusal_level(),
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("this node cannot read or write tables while it is marked"),
				 errdetail("Its tables may be wrong: %s.", why),
				 errhint("Use another node. A superuser can set quantadb.read_if_marked to inspect this one.")));
}

/* In PRE_COMMIT and PRE_PREPARE; standbys have no xids. */
void
qdb_check_commit(void)
{
	const char *why;

	if (!TransactionIdIsValid(GetTopTransactionIdIfAny()))
		return;
	qdb_refuse_if_marked(true);
	if (!may_write_again())
		qdb_refuse_write();
	switch (qdb_find_write_refusal(&why))
	{
		case QDB_WRITES_ACCEPTED:
			break;
		case QDB_REFUSED_MARKED:
			qdb_refuse_if_marked(true);
			break;
		case QDB_REFUSED_FORMING:
			qdb_check_commit_while_bootstrapping();
			break;
		case QDB_REFUSED_NO_QUORUM_WAIT:
			ereport(ERROR,
					(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
					 errmsg("cannot write: commits would not wait for a quorum"),
					 errdetail("On this server, %s.", why),
					 errhint("Restart the server. A member applies the required settings at startup.")));
	}
}

/*
 * A query, before it starts.  A closed node answers only what reads no table:
 * status functions work, data stays unseen (I8).
 */
void
qdb_check_query(QdbGate gate, const PlannedStmt *plan)
{
	bool		writes = plan->commandType != CMD_SELECT || plan->hasModifyingCTE || plan->rowMarks != NIL;

	if (writes && qdb_is_bootstrapping())
		qdb_refuse_bootstrapping(ERROR);
	if (writes)
		qdb_refuse_if_marked(true);
	if (gate == QDB_GATE_INERT || gate == QDB_GATE_OPEN)
		return;
	if (gate == QDB_GATE_CLOSED && (writes || plan->relationOids != NIL))
		qdb_refuse_closed();
	if (writes && (gate != QDB_GATE_FENCED || !may_write_again()))
		qdb_refuse_write();
}

/* A login trigger, which runs in no statement of the client, may still write. */
static bool
route_forbids_writes(void)
{
	return qdb_route == QDB_ROUTE_REPLICA && (debug_query_string != NULL || error_context_stack == NULL) &&
		!RecoveryInProgress();
}

/*
 * A session that asked for a replica is read-only on the primary too.  Refusing its commits would
 * not be enough: a rollback does not undo setval() or DROP DATABASE.
 */
void
qdb_enforce_route(void)
{
	if (route_forbids_writes() || qdb_is_bootstrapping())
		XactReadOnly = true;
}

/* RESET ALL is refused too: it would take ours with it. */
static void
check_alter_system(AlterSystemStmt *stmt)
{
	VariableSetStmt *set = stmt->setstmt;

	if (set->kind != VAR_RESET_ALL && !qdb_is_owned_setting(set->name))
	{
		if (qdb_shared->state.nmembers > 1)
			ereport(NOTICE,
					(errmsg("ALTER SYSTEM changes node \"%s\" only", qdb_shared->identity.name),
					 errhint("Use quantadb_alter_system() to change all members, so that the change still applies after a failover.")));
		return;
	}
	ereport(ERROR,
			(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
			 set->kind == VAR_RESET_ALL ?
			 errmsg("cannot reset all settings of a cluster member") :
			 errmsg("cannot change \"%s\" on a cluster member", set->name),
			 errdetail("QuantaDB manages the parameters that replication and failover depend on."),
			 errhint("You can set or reset other parameters by name. Use quantadb_set() to change cluster settings.")));
}

void
qdb_check_utility(QdbGate gate, Node *parsetree, bool writes)
{
	/*
	 * A read-only transaction still allows VACUUM, REINDEX and COMMIT
	 * PREPARED.
	 */
	if (writes && route_forbids_writes())
		ereport(ERROR,
				(errcode(ERRCODE_READ_ONLY_SQL_TRANSACTION),
				 errmsg("cannot write: this session was opened with quantadb.route=replica"),
				 errhint("Connect without quantadb.route=replica.")));
	if (writes && qdb_is_bootstrapping())
		qdb_refuse_bootstrapping(ERROR);
	if (gate == QDB_GATE_INERT)
		return;
	if (IsA(parsetree, AlterSystemStmt))
		check_alter_system((AlterSystemStmt *) parsetree);
	if (writes)
		qdb_refuse_if_marked(true);
	if (gate == QDB_GATE_CLOSED && (writes || IsA(parsetree, CopyStmt)))
		qdb_refuse_closed();

	/* The fence may be overdue, and COMMIT PREPARED does not pass qdb_check_commit. */
	if (writes && (gate == QDB_GATE_FENCED || gate == QDB_GATE_OPEN) && !may_write_again())
		qdb_refuse_write();
}
