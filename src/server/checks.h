/*-------------------------------------------------------------------------
 *
 * checks.h
 *		Version compatibility for the checks of privileges and constraints in a statement.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_SERVER_CHECKS_H
#define QDB_SERVER_CHECKS_H

#include "server/server.h"

#include "executor/executor.h"
#include "rewrite/rewriteHandler.h"
#include "utils/rel.h"

/* Privileges and row security for the relations at the top level of this query are then those of the role. */
static inline void
qdb_check_relations_as(Query *query, Oid role)
{
	ListCell   *cell;

#if PG_VERSION_NUM >= 160000
	foreach(cell, query->rteperminfos)
	{
		lfirst_node(RTEPermissionInfo, cell)->checkAsUser = role;
	}
#else
	foreach(cell, query->rtable)
	{
		lfirst_node(RangeTblEntry, cell)->checkAsUser = role;
	}
#endif
}

/* Call this after ExecutorStart().  The executor prepares the constraints only if nobody has, and skips a NULL. */
static inline void
qdb_skip_unvalidated_checks(EState *estate, ResultRelInfo *target)
{
	const TupleConstr *constraints = RelationGetDescr(target->ri_RelationDesc)->constr;
	MemoryContext caller = MemoryContextSwitchTo(estate->es_query_cxt);
	int			count = constraints != NULL ? constraints->num_check : 0;
	ExprState **states = palloc0(count * sizeof(ExprState *));

	for (int i = 0; i < count; i++)
	{
		Node	   *check = constraints->check[i].ccvalid ? stringToNode(constraints->check[i].ccbin) : NULL;

#if PG_VERSION_NUM >= 180000
		check = expand_generated_columns_in_expr(check, target->ri_RelationDesc, 1);
#endif
		states[i] = check != NULL ? ExecPrepareExpr((Expr *) check, estate) : NULL;
	}
#if PG_VERSION_NUM >= 180000
	target->ri_CheckConstraintExprs = states;
#else
	target->ri_ConstraintExprs = states;
#endif
	MemoryContextSwitchTo(caller);
}

#endif							/* QDB_SERVER_CHECKS_H */
