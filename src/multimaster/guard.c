/*-------------------------------------------------------------------------
 *
 * guard.c
 *		C functions for the event triggers that check DDL.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/htup_details.h"
#include "access/table.h"
#include "catalog/namespace.h"
#include "catalog/pg_type.h"
#include "commands/event_trigger.h"
#include "commands/tablecmds.h"
#include "optimizer/optimizer.h"
#include "rewrite/rewriteHandler.h"
#include "utils/array.h"
#include "utils/builtins.h"
#include "utils/datum.h"

#include "multimaster/ddl_support.h"
#include "multimaster/engine.h"

PG_FUNCTION_INFO_V1(qdb_sql_has_mutable_default);
PG_FUNCTION_INFO_V1(qdb_sql_check_concurrent_index);
PG_FUNCTION_INFO_V1(qdb_sql_latest_value);

static QdbStatement index_call = {
	"SELECT quantadb_mm.check_index($1, $2, $3)", 3, (const Oid[]) {OIDOID, BOOLOID, TEXTARRAYOID}
};

/* A command that adds a column can replace its default, after the existing rows have got the first one. */
static bool
rows_have_default(Relation rel, int16 attnum, Node *expression)
{
	Form_pg_attribute attribute = TupleDescAttr(RelationGetDescr(rel), attnum - 1);
	bool		isnull;
	Datum		existing = getmissingattr(RelationGetDescr(rel), attnum, &isnull);
	QdbSavedUser saved;
	Const	   *value;

	if (isnull || expression == NULL)
		return isnull;
	qdb_become_user(rel->rd_rel->relowner, &saved);
	value = (Const *) evaluate_expr(expression_planner((Expr *) expression), attribute->atttypid, attribute->atttypmod, attribute->attcollation);
	qdb_restore_user(&saved);
	return !value->constisnull && datum_image_eq(value->constvalue, existing, attribute->attbyval, attribute->attlen);
}

/* Could the value that the existing rows have got for a new column differ between regions? */
Datum
qdb_sql_has_mutable_default(PG_FUNCTION_ARGS)
{
	Relation	rel = table_open(PG_GETARG_OID(0), AccessShareLock);
	int16		attnum = PG_GETARG_INT16(1);
	Node	   *expression;
	bool		mutable;

	if (attnum < 1 || attnum > RelationGetNumberOfAttributes(rel))
		elog(ERROR, "invalid column number %d", attnum);
	expression = build_column_default(rel, attnum);
	mutable = contain_mutable_functions(expression) || !rows_have_default(rel, attnum, expression);
	table_close(rel, AccessShareLock);
	PG_RETURN_BOOL(mutable);
}

/* The names of an index's columns; the empty string for one with an expression, a collation or an operator class. */
static Datum
plain_columns(const IndexStmt *statement)
{
	ArrayBuildState *names = initArrayResult(TEXTOID, CurrentMemoryContext, false);
	ListCell   *cell;

	foreach(cell, statement->indexParams)
	{
		const IndexElem *column = lfirst(cell);
		bool		plain = column->name != NULL && column->collation == NIL && column->opclass == NIL;

		accumArrayResult(names, CStringGetTextDatum(plain ? column->name : ""), false, TEXTOID, CurrentMemoryContext);
	}
	return makeArrayResult(names, CurrentMemoryContext);
}

/* CREATE INDEX CONCURRENTLY commits before it ends, so it has to be judged before it starts. */
Datum
qdb_sql_check_concurrent_index(PG_FUNCTION_ARGS)
{
	const IndexStmt *statement;

	if (!CALLED_AS_EVENT_TRIGGER(fcinfo))
		elog(ERROR, "not fired by event trigger manager");
	statement = (IndexStmt *) ((EventTriggerData *) fcinfo->context)->parsetree;
	if (IsA(statement, IndexStmt) && statement->concurrent)
	{
		/* The command takes this lock next.  It waits for quantadb_share(). */
		Oid			relid = RangeVarGetRelidExtended(statement->relation, ShareUpdateExclusiveLock, 0, RangeVarCallbackOwnsRelation, NULL);
		Datum		values[] = {ObjectIdGetDatum(relid), BoolGetDatum(statement->unique), plain_columns(statement)};

		if (!qdb_index_exists(statement))
			qdb_call_internal(&index_call, values, NULL);
	}
	PG_RETURN_VOID();
}

/* quantadb_mm.latest(query): the one text value of a query under a new snapshot, whatever the isolation level. */
Datum
qdb_sql_latest_value(PG_FUNCTION_ARGS)
{
	QdbStatement query = {text_to_cstring(PG_GETARG_TEXT_PP(0))};
	Datum		result;

	SPI_connect();
	if ((query.plan = SPI_prepare(query.sql, 0, NULL)) == NULL || qdb_run_statement(&query, NULL, NULL) != 1 ||
		SPI_gettypeid(SPI_tuptable->tupdesc, 1) != TEXTOID)
		elog(ERROR, "expected a query that returns one text value");
	result = SPI_getbinval(SPI_tuptable->vals[0], SPI_tuptable->tupdesc, 1, &fcinfo->isnull);
	if (!fcinfo->isnull)
		result = SPI_datumTransfer(result, false, -1);
	SPI_finish();
	return result;
}
