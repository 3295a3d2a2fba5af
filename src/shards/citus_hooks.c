/*-------------------------------------------------------------------------
 *
 * citus_hooks.c
 *		Executor, utility and transaction hooks of a server that has loaded Citus.
 *
 * They run in direct and in routed sessions, after those of session/hooks.c and before those of Citus.
 *
 *-------------------------------------------------------------------------
 */
#include "base/base.h"

#include "access/xact.h"
#include "utils/memutils.h"

#include "shards/backend.h"
#include "shards/citus.h"
#include "router/backend/distributed.h"
#include "server/executor.h"
#include "server/hooks.h"

static ExecutorStart_hook_type next_start;
static ExecutorRun_hook_type next_run;
static ExecutorEnd_hook_type next_end;
static ProcessUtility_hook_type next_utility;

static void
correct_caught_error(void)
{
	MemoryContext error_context;
	ErrorData  *error;

	if (geterrcode() == ERRCODE_OUT_OF_MEMORY)
		return;
	error_context = MemoryContextSwitchTo(TopMemoryContext);
	error = CopyErrorData();
	qdb_correct_citus_sqlstate(error);
	FreeErrorData(error);
	MemoryContextSwitchTo(error_context);
}

/*
 * A worker does not know that our transaction is read-only.  The planner does not delegate in one, but the
 * plan may be older.  On a standby, citus.writable_standby_coordinator would allow any write.
 */
static void
check_read_only(const PlannedStmt *plan)
{
	if ((XactReadOnly && qdb_plan_has_mark(plan, QDB_MARK_DELEGATES)) || (qdb_route == QDB_ROUTE_REPLICA && qdb_plan_writes_remotely(plan)))
		ereport(ERROR,
				(errcode(ERRCODE_READ_ONLY_SQL_TRANSACTION),
				 errmsg("cannot execute a statement that can write on a worker in a read-only transaction")));
}

static void
executor_start(QueryDesc *query, int eflags)
{
	bool		distributed = (eflags & EXEC_FLAG_EXPLAIN_ONLY) == 0 && qdb_citus_scan_name(query->plannedstmt) != NULL;
	bool		member = distributed && qdb_check_gate() != QDB_GATE_INERT;

	if (distributed)
		check_read_only(query->plannedstmt);
	if (member)
		qdb_before_citus_plan(query->plannedstmt);
	next_start(query, eflags);
	if (member)
		qdb_before_citus_run(query->plannedstmt);
}

static void
executor_run(QDB_EXECUTOR_RUN_PARAMS)
{
	QdbCitusTask task;

	qdb_enter_citus_task(&task, query->plannedstmt);
	PG_TRY();
	{
		next_run(QDB_EXECUTOR_RUN_ARGS);
	}
	PG_CATCH();
	{
		qdb_leave_citus_task(&task);
		correct_caught_error();
		PG_RE_THROW();
	}
	PG_END_TRY();
	qdb_leave_citus_task(&task);
}

/* Only here does Citus report that a worker lacked an intermediate result. */
static void
executor_end(QueryDesc *query)
{
	PG_TRY();
	{
		next_end(query);
	}
	PG_CATCH();
	{
		correct_caught_error();
		PG_RE_THROW();
	}
	PG_END_TRY();
}

static void
process_utility(PlannedStmt *pstmt, const char *text, bool read_only_tree, ProcessUtilityContext context,
				ParamListInfo params, QueryEnvironment *environment, DestReceiver *dest, QueryCompletion *completion)
{
	const Node *node = pstmt->utilityStmt;
	QdbCitusTask task;

	/* Citus delegates only a top-level CALL.  Here the procedure stays read-only, and can still commit. */
	volatile bool stays = IsA(node, CallStmt) && XactReadOnly && context == PROCESS_UTILITY_TOPLEVEL;

	if (IsA(node, CopyStmt) && qdb_check_gate() != QDB_GATE_INERT)
		qdb_before_citus_copy((const CopyStmt *) node);
	qdb_enter_citus_task(&task, NULL);
	PG_TRY();
	{
		next_utility(pstmt, text, read_only_tree, stays ? PROCESS_UTILITY_QUERY_NONATOMIC : context, params, environment, dest, completion);
	}
	PG_CATCH();
	{
		qdb_leave_citus_task(&task);
		correct_caught_error();
		PG_RE_THROW();
	}
	PG_END_TRY();
	qdb_leave_citus_task(&task);
}

static void
on_transaction(XactEvent event, void *arg)
{
	if (event == XACT_EVENT_PRE_COMMIT)
		qdb_before_citus_commit();
	else if (event == XACT_EVENT_COMMIT || event == XACT_EVENT_ABORT || event == XACT_EVENT_PREPARE)
		qdb_after_citus_transaction();
}

static void
before_commit(void)
{
	qdb_finish_prepared_list();
	qdb_watch_remote_commit();
}

const QdbSessionCallbacks qdb_citus_callbacks = {
	.before_read = qdb_check_prepared_list,
	.before_commit = before_commit,
	.after_commit = qdb_watch_remote_commit,
	.after_prepare_or_abort = qdb_forget_remote_commit,
	.after_callbacks = qdb_check_remote_commit,
};

void
qdb_install_shard_hooks(void)
{
	qdb_wrap_executor_start(QDB_LAYER_CITUS, executor_start, &next_start);
	qdb_wrap_executor_run(QDB_LAYER_CITUS, executor_run, &next_run);
	qdb_wrap_utility(QDB_LAYER_CITUS, process_utility, &next_utility);
	qdb_add_transaction_callback(QDB_LAYER_CITUS, on_transaction);
	next_end = ExecutorEnd_hook ? ExecutorEnd_hook : standard_ExecutorEnd;
	ExecutorEnd_hook = executor_end;
	qdb_install_citus_planner();
}
