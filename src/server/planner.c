/*-------------------------------------------------------------------------
 *
 * planner.c
 *		Version compatibility for the hook that sees the indexes of a relation before the planner uses them.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "optimizer/pathnode.h"
#include "optimizer/plancat.h"

#include "server/planner.h"

#if PG_VERSION_NUM >= 190000
#define HOOK_PARAMS	PlannerInfo *root, RelOptInfo *relation, RangeTblEntry *entry
#define HOOK_ARGS	root, relation, entry
#else
#define HOOK_PARAMS	PlannerInfo *root, Oid relid, bool is_parent, RelOptInfo *relation
#define HOOK_ARGS	root, relid, is_parent, relation
#endif

static void (*next_hook) (HOOK_PARAMS);
static void (*observe) (RelOptInfo *relation);

static void
on_relation(HOOK_PARAMS)
{
	observe(relation);
	if (next_hook != NULL)
		next_hook(HOOK_ARGS);
}

void
qdb_watch_planned_relations(void (*observer) (RelOptInfo *relation))
{
	observe = observer;
#if PG_VERSION_NUM >= 190000
	next_hook = build_simple_rel_hook;
	build_simple_rel_hook = on_relation;
#else
	next_hook = get_relation_info_hook;
	get_relation_info_hook = on_relation;
#endif
}
