/*-------------------------------------------------------------------------
 *
 * catalog.c
 *		Make a session or strict read on a replica wait before it uses the catalog.
 *
 * A query waits at its first lookup of a name (server/lookups.h), when it has neither locks nor a plan.  Commands such
 * as SET and ROLLBACK do not wait.  Snapshots are the subject of hooks.c, which checks them at ExecutorStart and
 * takes over the primary's answer from here, so that a strict query asks only once.
 *
 * An answer is valid only for a protocol message that had begun to arrive before the question was asked.  That is
 * the current message, and the next one if it is already in the input buffer, as a Bind after a Parse usually is.
 *
 * A query that reaches the executor without a lookup waits there, and fails if its plan may be outdated.
 *
 * A command that runs queries waits for the catalog once, before it begins.  Its later lookups need not belong to a
 * query, and would wait under a snapshot.  In DO and CALL, any time can pass before a query, so each one asks again
 * at ExecutorStart.  So does each query of a login trigger.  A statement that DO or CALL has to analyze also asks
 * before it looks up a relation or function, which may be newer than the command.  One that was analyzed earlier is
 * planned again if its wait invalidates the plan (replan.c).
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/transam.h"
#include "access/xlog.h"
#include "access/xlogrecovery.h"
#include "miscadmin.h"
#include "nodes/makefuncs.h"
#include "storage/ipc.h"
#include "storage/proc.h"
#include "storage/sinval.h"
#include "tcop/pquery.h"
#include "tcop/tcopprot.h"
#include "utils/inval.h"
#include "utils/memutils.h"
#include "utils/plancache.h"
#include "utils/snapmgr.h"

#include "session/hooks.h"
#include "base/router/pool.h"
#include "base/statement/commands.h"
#include "base/status.h"
#include "server/client.h"
#include "server/handlers.h"
#include "server/lookups.h"

typedef enum Answer
{
	ANSWER_NONE,				/* the next lookup asks the primary */
	ANSWER_READY,				/* the next query can use answer_lsn */
	ANSWER_TAKEN				/* until the current statement ends */
} Answer;

bool		qdb_watches_catalog = false;
QdbEnclosingCommand qdb_enclosing_command = QDB_IN_NO_COMMAND;

static Answer answer = ANSWER_NONE;
static XLogRecPtr answer_lsn = InvalidXLogRecPtr;

/* The catalog has all that was acknowledged before this message, or the next, began to arrive. */
static bool covers_message = false;
static bool covers_next_message = false;
static bool awaits_message_end = false;

/* The caches of this backend reflect all WAL up to here. */
static XLogRecPtr accepted_lsn = InvalidXLogRecPtr;

/* They reflect all WAL that this node replayed before its promotion. */
static bool has_accepted_promotion = false;

/* SharedInvalidMessageCounter at a time before the current statement used the catalog. */
static uint64 known_invalidations = 0;

/* A function has begun a subtransaction, so the active snapshot may belong to an outer one. */
static bool has_inner_transaction = false;

/* The name for which the current statement of a DO or CALL has last waited. */
static char awaited_name[NAMEDATALEN];

/* The statement timestamp of the login.  Each request of the client sets a new one. */
static TimestampTz login_time = 0;

static void end_message(void *arg);
static void expect_query(void);
static void accept_catalog(void);

static bool
is_logging_in(void)
{
	return debug_query_string == NULL && GetCurrentStatementStartTimestamp() == login_time;
}

static bool
lacks_session_lsn(void)
{
	return qdb_requested_lsn() > accepted_lsn;
}

static bool
lacks_answer(void)
{
	if (qdb_enclosing_command != QDB_IN_NO_COMMAND && covers_message)
		return false;
	return answer == ANSWER_NONE && qdb_read_must_ask();
}

/* PostgreSQL resets MessageContext before it reads each message. */
static void
await_message_end(void *arg)
{
	static MemoryContextCallback callback = {.func = end_message};

	if (awaits_message_end || MessageContext == NULL)
		return;
	MemoryContextRegisterResetCallback(MessageContext, &callback);
	awaits_message_end = true;
}

static void
end_message(void *arg)
{
	static MemoryContextCallback renewal = {.func = await_message_end};
	bool		keeps_answer = covers_next_message && answer == ANSWER_READY;
	MemoryContext child;

	if ((qdb_read_must_ask() || lacks_session_lsn()) && RecoveryInProgress())
		qdb_release_finished_portal();
	awaits_message_end = covers_message = covers_next_message = has_inner_transaction = false;
	answer = ANSWER_NONE;
	if (!keeps_answer)
	{
		expect_query();
		return;
	}

	/*
	 * A callback that registered itself would run again at once.  A child
	 * lives until the beginning of the next reset.
	 */
	child = AllocSetContextCreate(MessageContext, "quantadb strict read", ALLOCSET_SMALL_SIZES);
	MemoryContextRegisterResetCallback(child, &renewal);
	answer = ANSWER_READY;
	covers_message = true;
}

/* Called when a query, a command or a transaction has ended.  Never raises an error. */
static void
expect_query(void)
{
	awaited_name[0] = '\0';
	if (answer == ANSWER_TAKEN)
		answer = ANSWER_NONE;
	if ((lacks_answer() || lacks_session_lsn()) && !has_accepted_promotion)
		qdb_force_lookup();
	qdb_schedule_lock_checks(false);
}

/* The same if the answer must not serve another query. */
void
qdb_expect_statement(void)
{
	answer = ANSWER_NONE;
	known_invalidations = SharedInvalidMessageCounter;
	expect_query();
}

static void
end_executor(void *arg)
{
	if (lacks_answer() || lacks_session_lsn())
		qdb_force_lookup();
}

/* Called after ExecutorStart.  A hook of ExecutorEnd, as in auto_explain, can use up the lookup that was forced. */
void
qdb_watch_query(MemoryContext query_context)
{
	MemoryContextCallback *callback;

	if (qdb_read_consistency == QDB_READ_EVENTUAL || !RecoveryInProgress())
		return;
	callback = MemoryContextAllocZero(query_context, sizeof(MemoryContextCallback));
	callback->func = end_executor;
	MemoryContextRegisterResetCallback(query_context, callback);
}

/* Called after ExecutorRun, unless another query encloses this one. */
void
qdb_finish_query(void)
{
	/* The next query is planned before it waits. */
	if (qdb_enclosing_command == QDB_IN_CODE_COMMAND && qdb_read_must_ask() && RecoveryInProgress())
		accept_catalog();
	await_message_end(NULL);
	expect_query();
}

static void
end_portal(void *arg)
{
	expect_query();
}

/* Called after a command of the client.  Its portal can still look up names, for example to describe its rows. */
void
qdb_finish_command(void)
{
	MemoryContextCallback *callback;

	qdb_expect_statement();
	if (ActivePortal == NULL || !lacks_answer())
		return;
	callback = MemoryContextAllocZero(ActivePortal->portalContext, sizeof(MemoryContextCallback));
	callback->func = end_portal;
	MemoryContextRegisterResetCallback(ActivePortal->portalContext, callback);
	await_message_end(NULL);
	answer = ANSWER_TAKEN;
}

/* PostgreSQL does this only when it begins a transaction, or takes a lock that it does not hold yet. */
static void
accept_catalog(void)
{
	bool		is_promoted = !RecoveryInProgress();
	XLogRecPtr	replayed = GetXLogReplayRecPtr(NULL);

	AcceptInvalidationMessages();
	InvalidateCatalogSnapshot();
	accepted_lsn = replayed;
	has_accepted_promotion = is_promoted;
}

/* After a promotion this is true once more, because the transaction may have begun while replay was behind. */
bool
qdb_catalog_must_wait(void)
{
	return qdb_watches_catalog && !has_accepted_promotion && (lacks_answer() || lacks_session_lsn()) &&
		!qdb_in_router_work && !is_logging_in() && qdb_check_gate() != QDB_GATE_INERT;
}

bool
qdb_message_has_waited(void)
{
	return covers_message;
}

/* xmin is as for qdb_wait_for_replay(). */
void
qdb_wait_for_catalog(TransactionId xmin)
{
	InvalidateCatalogSnapshot();
	if (RecoveryInProgress())
		qdb_wait_for_session(qdb_requested_lsn(), xmin);
	if (lacks_answer())
	{
		bool		has_next_message = qdb_unread_input();

		answer_lsn = qdb_begin_strict_read(xmin);
		answer = ANSWER_READY;
		covers_message = true;
		covers_next_message = has_next_message;
		await_message_end(NULL);
	}
	accept_catalog();
}

/* The same if the statement has just given back its snapshot, and takes another next. */
void
qdb_wait_for_catalog_and_snapshot(TransactionId xmin)
{
	bool		asks = lacks_answer();
	bool		dropped = qdb_drop_unused_snapshot();

	qdb_wait_for_catalog(xmin);
	if (!dropped)
		return;
	qdb_note_replay();
	(void) GetTransactionSnapshot();
	if (asks)
	{
		qdb_finish_strict_read(answer_lsn);
		qdb_note_strict_snapshot();
	}
}

/* Outside a portal, PostgreSQL sets a snapshot only to analyze or bind a query, or to call a function. */
static bool
is_reading(void)
{
	if (!IsTransactionState() || proc_exit_inprogress)
		return false;
	if (ActivePortal == NULL)
		return ActiveSnapshotSet();
	return (qdb_command_traits[ActivePortal->commandTag] & QDB_NO_REPLICA_READS) == 0;
}

/* The snapshot for analysis and planning is only on the stack, so it can be replaced. */
static bool
has_analysis_snapshot(void)
{
	return ActivePortal == NULL && debug_query_string != NULL && !has_inner_transaction && !IsInParallelMode() &&
		GetActiveSnapshot()->regd_count == 0 && GetActiveSnapshot()->active_count == 1;
}

static void
before_lookup(void)
{
	TransactionId xmin = MyProc->xmin;

	/* This lookup may use up the one that was forced for the next message. */
	await_message_end(NULL);
	if (!qdb_catalog_must_wait() || !is_reading())
		return;
	if (!has_analysis_snapshot())
	{
		qdb_wait_for_catalog(InvalidTransactionId);
		return;
	}
	PopActiveSnapshot();
	qdb_wait_for_catalog_and_snapshot(xmin);
	PushActiveSnapshot(GetTransactionSnapshot());
}

static void
before_name(const char *name)
{
	if (qdb_enclosing_command != QDB_IN_CODE_COMMAND || strncmp(name, awaited_name, NAMEDATALEN - 1) == 0)
		return;
	strlcpy(awaited_name, name, sizeof(awaited_name));
	if (!qdb_read_must_ask() || IsolationUsesXactSnapshot() || qdb_check_gate() != QDB_GATE_STANDBY)
		return;
	InvalidateCatalogSnapshot();
	(void) qdb_begin_strict_read(InvalidTransactionId);
	accept_catalog();
}

/* Like qdb_begin_strict_read(), unless the query has already waited. */
XLogRecPtr
qdb_take_answer(TransactionId xmin)
{
	bool		has_answer = answer == ANSWER_READY && qdb_enclosing_command != QDB_IN_CODE_COMMAND;
	XLogRecPtr	lsn = has_answer ? answer_lsn : qdb_begin_strict_read(xmin);

	answer = ANSWER_TAKEN;
	awaited_name[0] = '\0';
	if (qdb_watches_catalog)
		await_message_end(NULL);
	return lsn;
}

static bool
uses_user_objects(const PlannedStmt *plan)
{
	ListCell   *cell;

	foreach(cell, plan->relationOids)
	{
		if (lfirst_oid(cell) >= FirstNormalObjectId)
			return true;
	}
	return plan->invalItems != NIL;
}

/* Like accept_catalog().  Returns true if that would invalidate the plan, by the rules of the plan cache. */
static bool
accept_invalidates(const PlannedStmt *plan)
{
	CachedExpression *probe = GetCachedExpression(makeBoolConst(true, false));
	MemoryContext context = MemoryContextSwitchTo(probe->context);
	bool		is_valid;

	probe->relationOids = list_copy(plan->relationOids);
	probe->invalItems = copyObjectImpl(plan->invalItems);
	MemoryContextSwitchTo(context);
	accept_catalog();
	is_valid = probe->is_valid;
	FreeCachedExpression(probe);
	return !is_valid;
}

static bool
may_be_outdated(const PlannedStmt *plan)
{
	if (!lacks_session_lsn())
	{
		if (!qdb_read_must_ask())
			return false;
		if (covers_message)
			return qdb_enclosing_command == QDB_IN_CODE_COMMAND && accept_invalidates(plan);
	}
	if (is_logging_in())
		return accept_invalidates(plan);
	accept_catalog();
	return SharedInvalidMessageCounter != known_invalidations;
}

/* Called at ExecutorStart on a replica, after all waits.  May replace the plan. */
void
qdb_check_plan(QueryDesc *query, int eflags)
{
	if (!may_be_outdated(query->plannedstmt) || !qdb_watches_catalog || !uses_user_objects(query->plannedstmt))
		return;
	if (qdb_enclosing_command != QDB_IN_CODE_COMMAND || !qdb_read_must_ask() || !qdb_plan_again(query, eflags))
		ereport(qdb_refusal_level(),
				(errcode(ERRCODE_T_R_SERIALIZATION_FAILURE),
				 errmsg("the catalog may have changed since this query was planned"),
				 errdetail("The query was planned before it waited for WAL replay."),
				 errhint("Retry the transaction.")));
}

static void
on_subtransaction(SubXactEvent event, SubTransactionId own, SubTransactionId parent, void *arg)
{
	if (event == SUBXACT_EVENT_START_SUB && ActivePortal == NULL && ActiveSnapshotSet())
	{
		has_inner_transaction = true;
		await_message_end(NULL);
	}
}

static void
before_read_setting(void)
{
	qdb_force_lookup();
	qdb_schedule_lock_checks(true);
}

/* Called in the transaction of a login.  No backend of a primary ever becomes one of a standby. */
void
qdb_watch_catalog(void)
{
	if (!RecoveryInProgress() || !OidIsValid(MyDatabaseId))
		return;
	login_time = GetCurrentStatementStartTimestamp();
	qdb_watch_lookups(before_lookup);
	qdb_watch_names(before_name);
	RegisterSubXactCallback(on_subtransaction, NULL);
	qdb_watch_lock_waits();
	qdb_watch_planner();
	qdb_before_read_setting = before_read_setting;
	qdb_watches_catalog = true;
}
