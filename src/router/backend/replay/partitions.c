/*-------------------------------------------------------------------------
 *
 * partitions.c
 *		Observe the partitions that an INSERT routes its rows to.
 *
 * The executor opens a partition when the first row reaches it, and no hook runs between that and the insertion.
 * So we intercept each row on its way to the ModifyTable node, and look up its partition first.  That is the
 * executor's own next step, so it takes the same locks and raises the same errors.
 *
 * MERGE, and an UPDATE that moves a row, compute the row within that node.  They are observed only in the partitions
 * that their plan lists.
 *
 *-------------------------------------------------------------------------
 */
#include "router/backend/replay/replay.h"

#include "executor/execPartition.h"
#include "executor/executor.h"
#include "lib/ilist.h"
#include "utils/rel.h"

/* Lasts as long as the executor's state. */
typedef struct Routing
{
	dlist_node	link;
	ModifyTableState *insert;
	ExecProcNodeMtd next_row;
	MemoryContextCallback unlink;
} Routing;

static dlist_head routings = DLIST_STATIC_INIT(routings);

/* Returns NULL if the rows of this node are not intercepted. */
static const Routing *
routing_from(const PlanState *input)
{
	dlist_iter	iter;

	dlist_foreach(iter, &routings)
	{
		const Routing *routing = dlist_container(Routing, link, iter.cur);

		if (outerPlanState(routing->insert) == input)
			return routing;
	}
	return NULL;
}

static TupleTableSlot *
route_row(PlanState *input)
{
	const Routing *routing = routing_from(input);
	ModifyTableState *insert = routing->insert;
	TupleTableSlot *row = routing->next_row(input);
	ResultRelInfo *partition;

	if (TupIsNull(row) || !qdb_transaction_is_replayable())
		return row;
	partition = ExecFindPartition(insert, insert->rootResultRelInfo, insert->mt_partition_tuple_routing, row,
								  insert->ps.state);
	qdb_check_triggers_replay(partition->ri_TrigDesc);
	if (qdb_transaction_is_replayable())
		qdb_observe_partition(partition->ri_RelationDesc);
	return row;
}

static void
unlink_routing(void *routing)
{
	dlist_delete(&((Routing *) routing)->link);
}

static void
watch_node(PlanState *plan)
{
	ModifyTableState *insert = (ModifyTableState *) plan;
	Routing    *routing;

	if (!IsA(plan, ModifyTableState) || insert->operation != CMD_INSERT || insert->mt_partition_tuple_routing == NULL ||
		routing_from(outerPlanState(plan)) != NULL)
		return;
	routing = MemoryContextAllocZero(plan->state->es_query_cxt, sizeof(Routing));
	routing->insert = insert;
	routing->next_row = outerPlanState(plan)->ExecProcNodeReal;
	routing->unlink.func = unlink_routing;
	routing->unlink.arg = routing;
	dlist_push_head(&routings, &routing->link);
	MemoryContextRegisterResetCallback(plan->state->es_query_cxt, &routing->unlink);
	ExecSetExecProcNode(outerPlanState(plan), route_row);
}

/* Called after the executor has started. */
void
qdb_watch_routing(const QueryDesc *query)
{
	ListCell   *cell;

	watch_node(query->planstate);
	foreach(cell, query->estate->es_auxmodifytables)
	{
		watch_node(lfirst(cell));
	}
}

/* Was this partition opened by an INSERT whose rows are intercepted? */
static bool
is_watched(const ResultRelInfo *partition)
{
	dlist_iter	iter;

	dlist_foreach(iter, &routings)
	{
		const Routing *routing = dlist_container(Routing, link, iter.cur);

		if (routing->insert->rootResultRelInfo == partition->ri_RootResultRelInfo)
			return true;
	}
	return false;
}

/* Must not raise an error.  "outer" is the result of qdb_observe_changes. */
void
qdb_end_observed_run(const EState *estate, int outer)
{
	ListCell   *cell;

	foreach(cell, estate->es_tuple_routing_result_relations)
	{
		qdb_check_partition(((ResultRelInfo *) lfirst(cell))->ri_RelationDesc, is_watched(lfirst(cell)));
	}
	qdb_stop_observing(outer);
}
