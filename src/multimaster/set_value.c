/*-------------------------------------------------------------------------
 *
 * set_value.c
 *		setval() on a sequence that has a range.
 *
 * Applications call setval() with a table's greatest key, or with the position of a
 * sequence that they replace.  That value can lie outside this region's range, and
 * PostgreSQL would refuse it.  No hook can skip a built-in function, so plans call
 * ours instead.  It differs only where setval() would fail.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/htup_details.h"
#include "access/xact.h"
#include "catalog/namespace.h"
#include "catalog/objectaccess.h"
#include "catalog/pg_proc.h"
#include "catalog/pg_sequence.h"
#include "catalog/pg_type.h"
#include "miscadmin.h"
#include "nodes/nodeFuncs.h"
#include "utils/acl.h"
#include "utils/builtins.h"
#include "utils/fmgroids.h"
#include "utils/syscache.h"

#include "multimaster/ddl_support.h"
#include "multimaster/engine.h"
#include "server/executor.h"

PG_FUNCTION_INFO_V1(qdb_sql_set_value);

static QdbStatement pass_call = {
	"SELECT WHERE quantadb_mm.pass_value($1, $2, $3, $4)", 4, (const Oid[]) {OIDOID, OIDOID, INT8OID, BOOLOID}
};

static Oid
find_replacement(Oid schema, int nargs)
{
	static const Oid types[] = {REGCLASSOID, INT8OID, BOOLOID};

	if (!qdb_has_multimaster())
		return InvalidOid;
	return GetSysCacheOid3(PROCNAMEARGSNSP, Anum_pg_proc_oid, CStringGetDatum("set_value"),
						   PointerGetDatum(buildoidvector(types, nargs)), ObjectIdGetDatum(schema));
}

static bool
replace_calls(Node *node, void *schema)
{
	FuncExpr   *call = (FuncExpr *) node;

	if (node == NULL)
		return false;
	if (IsA(node, Query))
		return query_tree_walker((Query *) node, replace_calls, schema, 0);
	if (IsA(node, FuncExpr) && (call->funcid == F_SETVAL_REGCLASS_INT8 || call->funcid == F_SETVAL_REGCLASS_INT8_BOOL))
	{
		Oid			replacement = find_replacement(*(Oid *) schema, list_length(call->args));

		if (OidIsValid(replacement))
			call->funcid = replacement;
	}
	return expression_tree_walker(node, replace_calls, schema);
}

/* The planner may change its query. */
void
qdb_replace_setval(Query *query)
{
	Oid			schema = query->commandType == CMD_SELECT ? get_namespace_oid(QDB_MM_SCHEMA, true) : InvalidOid;

	if (OidIsValid(schema))
		(void) replace_calls((Node *) query, &schema);
}

static bool
is_out_of_bounds(Oid relid, int64 value)
{
	HeapTuple	tuple = SearchSysCache1(SEQRELID, ObjectIdGetDatum(relid));
	Form_pg_sequence sequence;
	bool		result;

	if (!HeapTupleIsValid(tuple))
		return false;
	sequence = (Form_pg_sequence) GETSTRUCT(tuple);
	result = value < sequence->seqmin || value > sequence->seqmax;
	ReleaseSysCache(tuple);
	return result;
}

/* quantadb_mm.set_value(sequence, value [, is_called]) */
Datum
qdb_sql_set_value(PG_FUNCTION_ARGS)
{
	Oid			original = PG_NARGS() > 2 ? F_SETVAL_REGCLASS_INT8_BOOL : F_SETVAL_REGCLASS_INT8;
	Datum		is_called = PG_NARGS() > 2 ? PG_GETARG_DATUM(2) : BoolGetDatum(true);
	Datum		values[] = {ObjectIdGetDatum(GetUserId()), PG_GETARG_DATUM(0), PG_GETARG_DATUM(1), is_called};

	/* The executor would have done these two things for setval(). */
	if (!DatumGetBool(DirectFunctionCall2(has_function_privilege_id, ObjectIdGetDatum(original),
										  CStringGetTextDatum("EXECUTE"))))
		aclcheck_error(ACLCHECK_NO_PRIV, OBJECT_FUNCTION, "setval");
	InvokeFunctionExecuteHook(original);

	if (!XactReadOnly && is_out_of_bounds(PG_GETARG_OID(0), PG_GETARG_INT64(1)) &&
		qdb_call_internal(&pass_call, values, NULL) > 0)
		return PG_GETARG_DATUM(1);
	return DirectFunctionCall3(setval3_oid, PG_GETARG_DATUM(0), PG_GETARG_DATUM(1), is_called);
}
