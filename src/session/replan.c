/*-------------------------------------------------------------------------
 *
 * replan.c
 *		Replace the plan of a strict query in a DO or CALL if its wait for replay has invalidated that plan.
 *
 * Such a query waits at ExecutorStart, and no hook tells us earlier that a saved statement is about to run.  A mere
 * ANALYZE invalidates a plan, so an error would be common even on a current replica.  We ask the plan cache again
 * instead.  The caller keeps its reference to the old plan, but reads the result through the QueryDesc.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "executor/executor.h"
#include "utils/memutils.h"

#include "session/hooks.h"
#include "server/executor.h"
#include "server/hooks.h"
#include "server/session/prepared.h"

static planner_hook_type next_planner;

/* Only this address connects a custom plan with its statement.  The memory may have been freed. */
static const char *planned_text = NULL;

static PlannedStmt *
plan_query(QDB_PLANNER_PARAMS)
{
	PlannedStmt *plan = next_planner(QDB_PLANNER_ARGS);

	planned_text = text;
	return plan;
}

void
qdb_watch_planner(void)
{
	qdb_wrap_planner(QDB_LAYER_SESSION, plan_query, &next_planner);
}

static CachedPlanSource *
find_statement(const QueryDesc *query)
{
	const dlist_node *head = qdb_saved_statements();
	CachedPlanSource *custom = NULL;

	for (dlist_node *node = head->next; node != head; node = node->next)
	{
		CachedPlanSource *source = dlist_container(CachedPlanSource, node, node);

		if (source->gplan != NULL && list_member_ptr(source->gplan->stmt_list, query->plannedstmt))
			return source;
		if (source->query_string == planned_text && strcmp(source->query_string, query->sourceText) == 0)
			custom = source;
	}
	return custom;
}

/* The caller has already made decisions that depend on the old plan. */
static bool
can_replace(const QueryDesc *query, int eflags, const PlannedStmt *plan)
{
	return plan->commandType == CMD_SELECT && !plan->hasModifyingCTE && plan->rowMarks == NIL &&
		((eflags & EXEC_FLAG_BACKWARD) == 0 || ExecSupportsBackwardScan(plan->planTree)) &&
		equalTupleDescs(ExecCleanTypeFromTL(plan->planTree->targetlist),
						ExecCleanTypeFromTL(query->plannedstmt->planTree->targetlist));
}

/*
 * Returns false if the query must not run.  A statement that is not saved has waited during its analysis.  Its plan
 * stays, because the primary can also miss a change that commits between the planner and the executor.
 */
bool
qdb_plan_again(QueryDesc *query, int eflags)
{
	CachedPlanSource *source = find_statement(query);
	CachedPlan *cached;
	bool		replaces;

	if (source == NULL)
		return true;
	cached = GetCachedPlan(source, query->params, CurrentResourceOwner, query->queryEnv);
	replaces = list_length(cached->stmt_list) == 1 && can_replace(query, eflags, linitial(cached->stmt_list));
	if (replaces)
	{
		MemoryContext context = MemoryContextSwitchTo(GetMemoryChunkContext(query));

		query->plannedstmt = copyObjectImpl(linitial(cached->stmt_list));
		MemoryContextSwitchTo(context);
	}
	ReleaseCachedPlan(cached, CurrentResourceOwner);
	return replaces;
}
