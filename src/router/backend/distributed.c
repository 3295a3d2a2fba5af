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
#include "router/backend/internal.h"

#include "access/transam.h"
#include "access/xact.h"
#include "catalog/pg_proc.h"
#include "nodes/extensible.h"
#include "nodes/nodeFuncs.h"
#include "optimizer/optimizer.h"
#include "optimizer/planner.h"
#include "tcop/tcopprot.h"
#include "utils/lsyscache.h"
#include "utils/syscache.h"

#include "base/citus.h"
#include "server/executor.h"

/*
 * The plans of Citus do not show everything that a query does, and a plan has no field for extensions.  We
 * mark it with a dependency on a function with one of these hash values, which is copied and cached with it.
 */
typedef enum PlanMark
{
	MARK_WRITES,				/* a SELECT that may write */
	MARK_VOLATILE				/* it calls a volatile function on a worker */
} PlanMark;

static planner_hook_type next_planner;

static bool has_citus = false;	/* as of the last statement */
static bool has_written = false;	/* in the current transaction */

/* The status with which the router received QDB_PIN_DISTRIBUTED before this request, or 0. */
static char announced_status = 0;

/* The router will not take the absence of a receipt as proof for this request. */
static bool router_knows = false;

static bool
runs_on_workers(const Plan *plan)
{
	if (plan == NULL)
		return false;
	if (IsA(plan, CustomScan) && strncmp(((const CustomScan *) plan)->methods->CustomName, "Citus", 5) == 0)
		return true;
	if (IsA(plan, SubqueryScan))
		return runs_on_workers(((const SubqueryScan *) plan)->subplan);
	return runs_on_workers(plan->lefttree) || runs_on_workers(plan->righttree);
}

static bool
may_write(Oid function, void *context)
{
	return function >= FirstNormalObjectId && func_volatile(function) == PROVOLATILE_VOLATILE && !qdb_is_harmless_citus_function(function);
}

static bool
calls_writing_function(Node *node, void *context)
{
	if (node == NULL)
		return false;
	if (IsA(node, Query))
		return query_tree_walker((Query *) node, calls_writing_function, context, 0);
	return check_functions_in_node(node, may_write, context) || expression_tree_walker(node, calls_writing_function, context);
}

static void
add_mark(PlannedStmt *plan, PlanMark mark)
{
	PlanInvalItem *item = makeNode(PlanInvalItem);

	item->cacheId = PROCOID;
	item->hashValue = mark;
	plan->invalItems = lappend(plan->invalItems, item);
}

static bool
has_mark(const PlannedStmt *plan, PlanMark mark)
{
	ListCell   *cell;

	foreach(cell, plan->invalItems)
	{
		const PlanInvalItem *item = lfirst(cell);

		if (item->cacheId == PROCOID && item->hashValue == mark)
			return true;
	}
	return false;
}

/*
 * No hook here sees the functions that a query calls on a worker.  If Citus sends a whole query to one
 * worker, its plan also lacks hasModifyingCTE.  The planner changes the query, so we examine it first.
 */
static PlannedStmt *
plan_query(QDB_PLANNER_PARAMS)
{
	bool		selects = query->commandType == CMD_SELECT && qdb_database_has_citus();
	bool		modifies = selects && query->hasModifyingCTE;
	bool		is_volatile = selects && contain_volatile_functions((Node *) query);
	bool		calls = is_volatile && calls_writing_function((Node *) query, NULL);
	PlannedStmt *plan;

	qdb_check_shard_transfer(query);
	plan = next_planner(QDB_PLANNER_ARGS);
	if (modifies || (calls && runs_on_workers(plan->planTree)))
		add_mark(plan, MARK_WRITES);
	else if (is_volatile && runs_on_workers(plan->planTree))
		add_mark(plan, MARK_VOLATILE);
	return plan;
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
	qdb_forbid_replay();
	has_written = true;
	if (!IsTransactionBlock())
		before_remote_commit();
}

/*
 * Called after the executor has started, and before it runs.  The router cannot tell a local table from
 * a distributed one, so both count.  The statements that Citus sends to a worker are local as a rule.
 */
void
qdb_check_distributed_query(const PlannedStmt *plan)
{
	has_citus = qdb_database_has_citus();
	if (!has_citus)
		return;
	if ((plan->commandType != CMD_SELECT || plan->hasModifyingCTE || has_mark(plan, MARK_WRITES)) && (!qdb_is_citus_session() || runs_on_workers(plan->planTree)))
		before_write();
	else if (has_mark(plan, MARK_VOLATILE))
		qdb_forbid_replay();
}

/* Called before a utility command.  Citus commits all others in two phases. */
void
qdb_check_distributed_utility(const Node *node)
{
	if (IsA(node, VariableSetStmt) && ((const VariableSetStmt *) node)->kind == VAR_SET_MULTI &&
		strcmp(((const VariableSetStmt *) node)->name, "TRANSACTION SNAPSHOT") == 0)
		qdb_note_snapshot_import(true);
	if ((IsA(node, CallStmt) || (IsA(node, CopyStmt) && ((const CopyStmt *) node)->is_from)) &&
		!qdb_is_citus_session() && (has_citus = qdb_database_has_citus()))
		before_write();
}

/* Uses no catalog, so it can be called while an error is reported. */
bool
qdb_session_uses_citus(void)
{
	return has_citus;
}

/* Runs before the callback of Citus. */
void
qdb_before_distributed_commit(void)
{
	if (has_written)
		before_remote_commit();
}

/* Must not raise an error. */
void
qdb_after_distributed_transaction(void)
{
	has_written = false;
	qdb_note_snapshot_import(false);
}

/* Called at the end of a request, before the pins are reported. */
void
qdb_announce_distributed(char status)
{
	bool		announces = qdb_route_hello->version2 && (status == 'I' ? has_citus && !qdb_is_citus_session() : has_written);

	qdb_set_pin(QDB_PIN_DISTRIBUTED, announces);
	announced_status = announces ? status : 0;
	router_knows = false;
}

void
qdb_watch_distributed(void)
{
	next_planner = planner_hook ? planner_hook : standard_planner;
	planner_hook = plan_query;
}
