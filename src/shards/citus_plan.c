/*-------------------------------------------------------------------------
 *
 * citus_plan.c
 *		What a plan does on the workers of Citus.
 *
 * A plan has no field for extensions.  A mark is a dependency on a function whose hash value is that of the
 * mark, so it is copied and cached with the plan.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "nodes/extensible.h"
#include "utils/syscache.h"

#include "shards/citus.h"

void
qdb_mark_plan(PlannedStmt *plan, QdbPlanMark mark)
{
	PlanInvalItem *item = makeNode(PlanInvalItem);

	item->cacheId = PROCOID;
	item->hashValue = mark;
	plan->invalItems = lappend(plan->invalItems, item);
}

bool
qdb_plan_has_mark(const PlannedStmt *plan, QdbPlanMark mark)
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

static const char *
find_scan(const Plan *plan)
{
	const char *name;

	if (plan == NULL)
		return NULL;
	if (IsA(plan, CustomScan) && strncmp(name = ((const CustomScan *) plan)->methods->CustomName, "Citus", 5) == 0)
		return name;
	if (IsA(plan, SubqueryScan))
		return find_scan(((const SubqueryScan *) plan)->subplan);
	name = find_scan(plan->lefttree);
	return name != NULL ? name : find_scan(plan->righttree);
}

const char *
qdb_citus_scan_name(const PlannedStmt *plan)
{
	return find_scan(plan->planTree);
}

bool
qdb_plan_writes_remotely(const PlannedStmt *plan)
{
	return qdb_citus_scan_name(plan) != NULL &&
		(plan->commandType != CMD_SELECT || qdb_plan_has_mark(plan, QDB_MARK_MODIFIES) || qdb_plan_has_mark(plan, QDB_MARK_DELEGATES));
}
