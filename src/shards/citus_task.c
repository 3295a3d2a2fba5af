/*-------------------------------------------------------------------------
 *
 * citus_task.c
 *		Make a query that Citus has sent to a worker as a read behave as one.
 *
 * The calling node neither prepares such a query's transaction nor keeps it from being resent, so a function in
 * it must not write, whatever its declared volatility.  A delegated function call names no table, and may write.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/transam.h"
#include "access/xact.h"
#include "catalog/catalog.h"
#include "catalog/pg_class.h"
#include "utils/guc.h"
#include "utils/lsyscache.h"

#include "shards/backend.h"
#include "shards/citus.h"

/* The number of running statements, without those in which Citus wraps a query. */
static int	depth = 0;

/* Citus wraps a query for EXPLAIN ANALYZE, and to repartition its result. */
static bool
is_wrapper(const PlannedStmt *plan)
{
	const Node *call;

	if (!IsA(plan->planTree, FunctionScan))
		return false;
	call = linitial_node(RangeTblFunction, ((const FunctionScan *) plan->planTree)->functions)->funcexpr;
	return IsA(call, FuncExpr) && qdb_is_citus_function(((const FuncExpr *) call)->funcid) &&
		!qdb_is_citus_query_function(((const FuncExpr *) call)->funcid);
}

/* Citus also runs commands as queries on its own catalogs. */
static bool
reads_shards(const PlannedStmt *plan)
{
	ListCell   *cell;

	if (plan->commandType != CMD_SELECT || plan->hasModifyingCTE)
		return false;
	foreach(cell, plan->rtable)
	{
		const RangeTblEntry *entry = lfirst(cell);

		if (entry->rtekind == RTE_RELATION && entry->relkind != RELKIND_VIEW && entry->relid >= FirstNormalObjectId &&
			!IsCatalogNamespace(get_rel_namespace(entry->relid)))
			return true;
	}
	return false;
}

static void
explain_restriction(void *arg)
{
	if (geterrcode() == ERRCODE_READ_ONLY_SQL_TRANSACTION)
		errcontext("a distributed SELECT, which is read-only on a worker");
}

void
qdb_enter_citus_task(QdbCitusTask *task, const PlannedStmt *plan)
{
	bool		outermost = depth == 0 && plan != NULL && qdb_is_citus_session();

	task->nests = !outermost || !is_wrapper(plan);
	task->restricted = outermost && reads_shards(plan);
	task->client_level = 0;
	if (task->nests)
		depth++;

	/* A missing intermediate result is read as empty.  Only a warning tells the caller. */
	if (outermost && client_min_messages > WARNING)
	{
		task->client_level = client_min_messages;
		client_min_messages = WARNING;
	}
	if (!task->restricted)
		return;
	task->was_read_only = XactReadOnly;
	XactReadOnly = true;
	task->context = (ErrorContextCallback) {.previous = error_context_stack,.callback = explain_restriction};
	error_context_stack = &task->context;
}

void
qdb_leave_citus_task(const QdbCitusTask *task)
{
	if (task->nests)
		depth--;
	if (task->client_level != 0)
		client_min_messages = task->client_level;
	if (!task->restricted)
		return;
	XactReadOnly = task->was_read_only;
	error_context_stack = task->context.previous;
}
