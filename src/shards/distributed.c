/*-------------------------------------------------------------------------
 *
 * distributed.c
 *		Keep the router from resending a write that Citus may have committed on a worker.
 *
 * If only one worker takes part, Citus commits there and writes nothing here: during the statement if
 * there is no transaction block, and otherwise during COMMIT.  The absence of a receipt then proves
 * nothing, and the router has to know that before the worker commits.
 *
 * Usually it can tell by itself.  With QDB_PIN_DISTRIBUTED, sent at the end of the previous request, it
 * reports an unknown outcome for any request that satisfies qdb_may_commit_remotely() and has no
 * receipt.  Any other write is treated as an external effect, at the cost of a wait for a quorum.
 *
 *-------------------------------------------------------------------------
 */
#include "router/backend/distributed.h"

#include "access/xact.h"
#include "tcop/tcopprot.h"

#include "base/statement/traits.h"
#include "shards/citus.h"
#include "shards/backend.h"
#include "server/executor.h"
#include "server/hooks.h"

static planner_hook_type next_planner;

static bool has_citus = false;	/* as of the last statement */
static bool has_written = false;	/* in the current transaction */

/* The status with which the router received QDB_PIN_DISTRIBUTED before this request, or 0. */
static char announced_status = 0;

/* The router will not take the absence of a receipt as proof for this request. */
static bool router_knows = false;

static PlannedStmt *
plan_query(QDB_PLANNER_PARAMS)
{
	qdb_check_shard_transfer(query);
	return next_planner(QDB_PLANNER_ARGS);
}

static void
before_remote_commit(void)
{
	if (!router_knows)
		router_knows = announced_status != 0 && debug_query_string != NULL && qdb_may_commit_remotely(debug_query_string, announced_status);
	if (router_knows)
		qdb_keep_request_in_doubt();
	else
		qdb_record_effect();
}

static void
before_write(void)
{
	if (!qdb_is_serving())
		return;
	qdb_forbid_replay("The transaction has written or locked in a database with Citus.");
	has_written = true;
	if (!IsTransactionBlock())
		before_remote_commit();
}

/* No hook here sees what a function does on a worker.  The worker refuses writes, but not external effects. */
static bool
only_reads(const PlannedStmt *plan)
{
	return plan->commandType == CMD_SELECT && !plan->hasModifyingCTE && !qdb_plan_has_mark(plan, QDB_MARK_MODIFIES) &&
		!qdb_plan_has_mark(plan, QDB_MARK_DELEGATES) && !qdb_plan_has_mark(plan, QDB_MARK_EFFECTS);
}

/*
 * Called after the executor has started, and before it runs.  The router cannot tell a local table from
 * a distributed one, so both count.  The statements that Citus sends to a worker are local as a rule.
 */
static void
check_query(const PlannedStmt *plan)
{
	has_citus = qdb_database_has_citus();
	if (!has_citus)
		return;
	if (!only_reads(plan) && (!qdb_is_citus_session() || qdb_citus_scan_name(plan) != NULL))
		before_write();
	else if (qdb_plan_has_mark(plan, QDB_MARK_VOLATILE))
		qdb_forbid_replay("The transaction has called a volatile function in a distributed query.");
}

/* No older epoch can add a transaction after this list, so one round of recovery resolves them all. */
static void
after_executor_start(const PlannedStmt *plan)
{
	check_query(plan);
	if (qdb_citus_lists_prepared(plan))
		qdb_check_caller("list prepared transactions");
}

static void
before_utility(const Node *node)
{
	if (qdb_imports_snapshot(node))
		qdb_note_snapshot_import(true);
	if (IsA(node, CreatePublicationStmt))
		qdb_note_publication();
	if ((qdb_statement_traits(node) & QDB_NO_SHARD_WRITES) == 0 && !qdb_is_citus_session() &&
		(has_citus = qdb_database_has_citus()))
		before_write();
}

/* Uses no catalog, so it can be called while an error is reported. */
static bool
session_uses_citus(void)
{
	return has_citus;
}

/* Runs before the callback of Citus. */
static void
before_commit(void)
{
	if (has_written)
		before_remote_commit();
}

/* Must not raise an error. */
static void
after_transaction(void)
{
	has_written = false;
	qdb_note_snapshot_import(false);
}

/* Called at the end of a request, before the pins are reported. */
static void
announce(char status)
{
	bool		announces = status == 'I' ? has_citus && !qdb_is_citus_session() : has_written;

	qdb_set_pin(QDB_PIN_DISTRIBUTED, announces);
	announced_status = announces ? status : 0;
	router_knows = false;
}

static void
after_login(void)
{
	qdb_wrap_planner(QDB_LAYER_ROUTED_SESSION, plan_query, &next_planner);
}

const QdbDistributed qdb_routed_citus = {
	.after_login = after_login,
	.after_executor_start = after_executor_start,
	.before_utility = before_utility,
	.before_commit = before_commit,
	.after_transaction = after_transaction,
	.after_request = announce,
	.is_in_database = qdb_database_has_citus,
	.was_in_database = session_uses_citus,
	.is_own_function = qdb_is_citus_function,
	.is_query_function = qdb_is_citus_query_function,
	.is_harmless_function = qdb_is_harmless_citus_function,
};
