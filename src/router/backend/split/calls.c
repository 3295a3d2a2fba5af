/*-------------------------------------------------------------------------
 *
 * calls.c
 *		Find the calls of current_setting() and set_config() on a replica, and let guard.c judge their names.
 *
 * The object access hook does not show arguments.  So we look at each level of a query once the planner has inlined
 * its functions and folded its constants, which covers policies and the expressions of PL/pgSQL.  Only the parts of an
 * aggregate, the constraints of domains and the casts of PL/pgSQL are executed without that, because all other stored
 * expressions of a read are immutable.  A call whose name is not a constant is declined.
 *
 *-------------------------------------------------------------------------
 */
#include "router/backend/split/guard.h"

#include "access/genam.h"
#include "access/htup_details.h"
#include "access/table.h"
#include "access/transam.h"
#include "catalog/pg_aggregate.h"
#include "catalog/pg_cast.h"
#include "catalog/pg_constraint.h"
#include "catalog/pg_proc.h"
#include "catalog/pg_type.h"
#include "optimizer/planner.h"
#include "server/executor.h"
#include "tcop/tcopprot.h"
#include "utils/array.h"
#include "utils/builtins.h"
#include "utils/inval.h"
#include "utils/syscache.h"
#include "utils/typcache.h"

static create_upper_paths_hook_type next_upper_paths = NULL;

bool
qdb_function_names_setting(Oid function)
{
	return function == F_CURRENT_SETTING_TEXT || function == F_CURRENT_SETTING_TEXT_BOOL || function == F_SET_CONFIG;
}

/* ---- expressions ---- */

static bool
hides_call(Oid function, void *unused)
{
	HeapTuple	tuple = function >= FirstNormalObjectId ? SearchSysCache1(AGGFNOID, ObjectIdGetDatum(function)) : NULL;
	Form_pg_aggregate parts;
	bool		hides;

	if (!HeapTupleIsValid(tuple))
		return qdb_function_names_setting(function);
	parts = (Form_pg_aggregate) GETSTRUCT(tuple);
	hides = qdb_function_names_setting(parts->aggtransfn) || qdb_function_names_setting(parts->aggfinalfn) ||
		qdb_function_names_setting(parts->aggmtransfn) || qdb_function_names_setting(parts->aggminvtransfn) ||
		qdb_function_names_setting(parts->aggmfinalfn);
	ReleaseSysCache(tuple);
	return hides;
}

static void
check_call(const FuncExpr *call)
{
	const Const *constant = linitial(call->args);
	char	   *name;

	if (!IsA(constant, Const) || constant->constisnull)
		qdb_decline("a computed name of a setting in", debug_query_string);
	name = TextDatumGetCString(constant->constvalue);
	if (!qdb_admit_setting(name, call->funcid == F_SET_CONFIG))
		qdb_decline("the setting", name);
	pfree(name);
}

/* This does not enter a subquery, which is planned by itself unless it has been merged into its parent. */
static bool
check_expression(Node *node, void *unused)
{
	if (node == NULL)
		return false;
	if (IsA(node, FuncExpr) && qdb_function_names_setting(((FuncExpr *) node)->funcid))
		check_call((FuncExpr *) node);
	else if (check_functions_in_node(node, hides_call, NULL))
		qdb_decline("an operator or aggregate that uses a setting in", debug_query_string);
	return expression_tree_walker(node, check_expression, NULL);
}

/* The two lists have what the planner has taken from the branches of UNION ALL and from lateral references. */
static void
upper_paths(PlannerInfo *root, UpperRelationKind stage, RelOptInfo *input, RelOptInfo *output, void *extra)
{
	if (stage == UPPERREL_FINAL)
	{
		(void) query_tree_walker(root->parse, check_expression, NULL, 0);
		(void) check_expression((Node *) root->append_rel_list, NULL);
		(void) check_expression((Node *) root->placeholder_list, NULL);
	}
	if (next_upper_paths != NULL)
		next_upper_paths(root, stage, input, output, extra);
}

/* ---- the catalog ---- */

List *
qdb_load_all_domains(bool prepares)
{
	Relation	catalog = table_open(ConstraintRelationId, AccessShareLock);
	List	   *constraints = NIL;
	ScanKeyData key;
	SysScanDesc scan;
	HeapTuple	tuple;

	ScanKeyInit(&key, Anum_pg_constraint_contypid, BTGreaterEqualStrategyNumber, F_OIDGE,
				ObjectIdGetDatum(FirstNormalObjectId));
	scan = systable_beginscan(catalog, ConstraintTypidIndexId, true, NULL, 1, &key);
	while (HeapTupleIsValid(tuple = systable_getnext(scan)))
	{
		DomainConstraintRef *domain = palloc(sizeof(DomainConstraintRef));

		InitDomainConstraintRef(((Form_pg_constraint) GETSTRUCT(tuple))->contypid, domain, CurrentMemoryContext,
								prepares);
		constraints = list_concat(constraints, domain->constraints);
	}
	systable_endscan(scan);
	table_close(catalog, AccessShareLock);
	return constraints;
}

static void
check_domains(void)
{
	List	   *constraints = qdb_load_all_domains(false);
	ListCell   *cell;

	foreach(cell, constraints)
	{
		(void) check_expression((Node *) ((DomainConstraintState *) lfirst(cell))->check_expr, NULL);
	}
}

void
qdb_check_set_clauses(Oid function)
{
	HeapTuple	tuple = function >= FirstNormalObjectId ? SearchSysCache1(PROCOID, ObjectIdGetDatum(function)) : NULL;
	Datum		array;
	Datum	   *clauses;
	int			count = 0;
	bool		is_null;

	if (!HeapTupleIsValid(tuple))
		return;
	array = SysCacheGetAttr(PROCOID, tuple, Anum_pg_proc_proconfig, &is_null);
	if (!is_null)
		deconstruct_array(DatumGetArrayTypeP(array), TEXTOID, -1, false, TYPALIGN_INT, &clauses, NULL, &count);
	for (int i = 0; i < count; i++)
	{
		char	   *name = TextDatumGetCString(clauses[i]);

		name[strcspn(name, "=")] = '\0';
		if (qdb_is_custom_name(name) && qdb_primary_lacks_custom(name))
			qdb_decline("the setting", name);
	}
	ReleaseSysCache(tuple);
}

/* PostgreSQL does not inline the function of a cast in PL/pgSQL. */
static void
check_casts(void)
{
	Relation	catalog = table_open(CastRelationId, AccessShareLock);
	SysScanDesc scan = systable_beginscan(catalog, InvalidOid, false, NULL, 0, NULL);
	HeapTuple	tuple;

	while (HeapTupleIsValid(tuple = systable_getnext(scan)))
	{
		if (qdb_function_names_setting(((Form_pg_cast) GETSTRUCT(tuple))->castfunc))
			qdb_decline("a cast that uses a setting, and a call in", debug_query_string);
	}
	systable_endscan(scan);
	table_close(catalog, AccessShareLock);
}

/* The flag is set first, because loading a domain can execute functions and accept invalidations. */
void
qdb_check_stored_calls(void)
{
	if (qdb_has_checked_catalog)
		return;
	qdb_has_checked_catalog = true;
	PG_TRY();
	{
		check_domains();
		check_casts();
	}
	PG_CATCH();
	{
		qdb_has_checked_catalog = false;
		PG_RE_THROW();
	}
	PG_END_TRY();
}

static void
forget_catalog(Datum arg, QdbCacheId cache, uint32 hash)
{
	qdb_has_checked_catalog = false;
}

/* A login trigger may have left plans that we have not seen. */
void
qdb_watch_calls(void)
{
	next_upper_paths = create_upper_paths_hook;
	create_upper_paths_hook = upper_paths;
	CacheRegisterSyscacheCallback(CONSTROID, forget_catalog, (Datum) 0);
	CacheRegisterSyscacheCallback(CASTSOURCETARGET, forget_catalog, (Datum) 0);
	qdb_forget_checked_calls();
}
