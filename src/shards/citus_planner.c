/*-------------------------------------------------------------------------
 *
 * citus_planner.c
 *		Mark the plans of Citus with what they do on workers, and keep read-only sessions from delegating.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/transam.h"
#include "access/xact.h"
#include "catalog/pg_proc.h"
#include "catalog/pg_type.h"
#include "nodes/makefuncs.h"
#include "nodes/nodeFuncs.h"
#include "optimizer/optimizer.h"
#include "parser/parsetree.h"
#include "utils/lsyscache.h"

#include "shards/backend.h"
#include "shards/citus.h"
#include "server/executor.h"
#include "server/hooks.h"

typedef struct Calls
{
	bool		user_function;
	bool		volatile_user_function;
	bool		identity;
} Calls;

static planner_hook_type next_planner;

static bool
is_user_function(Oid function)
{
	return function >= FirstNormalObjectId && !qdb_is_citus_query_function(function);
}

static bool
note_function(Oid function, void *context)
{
	Calls	   *calls = context;

	if (is_user_function(function))
	{
		calls->user_function = true;
		calls->volatile_user_function |= func_volatile(function) == PROVOLATILE_VOLATILE;
	}
	return false;
}

static bool
find_calls(Node *node, void *context)
{
	if (node == NULL)
		return false;
	if (IsA(node, Query))
		return query_tree_walker((Query *) node, find_calls, context, 0);
	if (IsA(node, NextValueExpr))
		((Calls *) context)->identity = true;
	(void) check_functions_in_node(node, note_function, context);
	return expression_tree_walker(node, find_calls, context);
}

static bool
is_user_call(const Node *node)
{
	return node != NULL && IsA(node, FuncExpr) && is_user_function(((const FuncExpr *) node)->funcid);
}

/*
 * Citus delegates a query that is only a function call, whatever the function's volatility.  It decides after
 * PostgreSQL's planner has flattened views and inlined functions, so this takes the query as planning left it.
 */
static bool
is_delegated(const Query *query, const PlannedStmt *plan)
{
	const List *from = query->jointree != NULL ? query->jointree->fromlist : NIL;

	if (query->commandType != CMD_SELECT || list_length(from) > 1 || qdb_citus_scan_name(plan) == NULL)
		return false;
	if (from != NIL)
	{
		const RangeTblEntry *entry;

		if (!IsA(linitial(from), RangeTblRef))
			return false;
		entry = rt_fetch(linitial_node(RangeTblRef, from)->rtindex, query->rtable);
		if (entry->rtekind == RTE_FUNCTION && entry->functions != NIL && is_user_call(linitial_node(RangeTblFunction, entry->functions)->funcexpr))
			return true;
		if (entry->rtekind != RTE_RESULT && entry->rtekind != RTE_FUNCTION)
			return false;
	}
	return list_length(query->targetList) == 1 && is_user_call((const Node *) linitial_node(TargetEntry, query->targetList)->expr);
}

/* Citus does not delegate a query with a condition.  This one is always true, but is not a constant. */
static void
add_condition(Query *query)
{
	NullTest   *test = makeNode(NullTest);

	test->arg = (Expr *) makeFuncExpr(F_PG_BACKEND_PID, INT4OID, NIL, InvalidOid, InvalidOid, COERCE_EXPLICIT_CALL);
	test->nulltesttype = IS_NOT_NULL;
	test->location = -1;
	query->jointree->quals = make_and_qual(query->jointree->quals, (Node *) test);
}

/* The planner changes the query, so we examine it first. */
static PlannedStmt *
plan_distributed(QDB_PLANNER_PARAMS)
{
	bool		selects = query->commandType == CMD_SELECT;
	bool		modifies = query->hasModifyingCTE;
	bool		is_volatile = selects && contain_volatile_functions((Node *) query);
	bool		may_copy = query->commandType == CMD_INSERT && query->onConflict == NULL && query->returningList == NIL;
	Calls		calls = {0};
	Query	   *original = NULL;
	PlannedStmt *plan;
	const char *scan;
	bool		delegated;

	(void) find_calls((Node *) query, &calls);
	qdb_enforce_route();
	if (selects && calls.user_function && XactReadOnly)
		original = copyObject(query);
	plan = next_planner(QDB_PLANNER_ARGS);
	delegated = is_delegated(query, plan);
	if (delegated && original != NULL && original->setOperations == NULL)
	{
		query = original;
		add_condition(query);
		plan = next_planner(QDB_PLANNER_ARGS);
		delegated = query->jointree->quals == NULL && is_delegated(query, plan);
	}
	if (modifies)
		qdb_mark_plan(plan, QDB_MARK_MODIFIES);
	if ((scan = qdb_citus_scan_name(plan)) == NULL)
		return plan;
	if (delegated)
		qdb_mark_plan(plan, QDB_MARK_DELEGATES);
	if (selects && calls.volatile_user_function)
		qdb_mark_plan(plan, QDB_MARK_EFFECTS);
	if (is_volatile)
		qdb_mark_plan(plan, QDB_MARK_VOLATILE);
	if (calls.identity)
		qdb_mark_plan(plan, QDB_MARK_IDENTITY);
	if (may_copy && strcmp(scan, "Citus Adaptive") != 0)
		qdb_mark_plan(plan, QDB_MARK_COPIES);
	return plan;
}

static PlannedStmt *
plan_query(QDB_PLANNER_PARAMS)
{
	if (!qdb_database_has_citus())
		return next_planner(QDB_PLANNER_ARGS);
	query = qdb_skip_empty_delete(query);
	return plan_distributed(QDB_PLANNER_ARGS);
}

void
qdb_install_citus_planner(void)
{
	qdb_wrap_planner(QDB_LAYER_CITUS, plan_query, &next_planner);
}
