/*-------------------------------------------------------------------------
 *
 * row_statements.c
 *		The statements that read and write single rows of a shared table.
 *
 * Parameter n of every statement is column n of the row, whether the statement
 * uses it or not.  The caller must have become the table's owner.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/genam.h"
#include "access/stratnum.h"
#include "access/table.h"
#include "access/tableam.h"
#include "access/xact.h"
#include "executor/executor.h"
#include "utils/builtins.h"
#include "utils/lsyscache.h"
#include "utils/snapmgr.h"
#include "utils/typcache.h"

#include "multimaster/rights.h"
#include "server/table.h"

static void
append_item(StringInfo list, const char *item)
{
	appendStringInfo(list, "%s%s", list->len > 0 ? ", " : "", item);
}

/*
 * Compare the key columns with the operators of the primary key's index.  Sets
 * the table's scan keys, and returns the same condition as SQL.
 */
static char *
build_key_condition(QdbSharedTable *table, Relation index)
{
	StringInfo	condition = makeStringInfo();

	table->key_index = RelationGetRelid(index);
	table->nkeys = IndexRelationGetNumberOfKeyAttributes(index);
	table->scan_keys = palloc(table->nkeys * sizeof(ScanKeyData));
	for (int k = 0; k < table->nkeys; k++)
	{
		Oid			equals = get_opfamily_member(index->rd_opfamily[k], index->rd_opcintype[k], index->rd_opcintype[k],
												 BTEqualStrategyNumber);
		int			i = 0;
		Oid			type;

		while (i < table->ncolumns && table->columns[i].attnum != index->rd_index->indkey.values[k])
			i++;
		if (i == table->ncolumns || !OidIsValid(equals))
			elog(ERROR, "unsupported primary key of shared table \"%s\"", table->name);
		table->key_columns[k] = i;
		ScanKeyEntryInitialize(&table->scan_keys[k], 0, k + 1, BTEqualStrategyNumber, InvalidOid,
							   index->rd_indcollation[k], get_opcode(equals), (Datum) 0);
		type = table->columns[i].attribute->atttypid;
		if (k > 0)
			appendStringInfoString(condition, " AND ");
		generate_operator_clause(condition, quote_identifier(table->columns[i].name), type, equals,
								 psprintf("$%d", i + 1), type);
	}
	return condition->data;
}

/*
 * Without a key, any one row with the same text will do.  The other comparisons
 * are redundant, but let the planner use an index.
 */
static char *
build_row_condition(const QdbSharedTable *table, const char *name)
{
	StringInfo	condition = makeStringInfo();
	StringInfo	columns = makeStringInfo();
	StringInfo	parameters = makeStringInfo();

	for (int i = 0; i < table->ncolumns; i++)
	{
		const char *column = quote_identifier(table->columns[i].name);
		const char *parameter = psprintf("$%d", i + 1);
		Oid			type = table->columns[i].attribute->atttypid;
		Oid			equals = lookup_type_cache(type, TYPECACHE_EQ_OPR)->eq_opr;

		append_item(columns, column);
		append_item(parameters, parameter);
		if (!OidIsValid(equals))
			continue;
		appendStringInfo(condition, "(%s IS NULL OR ", parameter);
		generate_operator_clause(condition, column, type, equals, parameter, type);
		appendStringInfoString(condition, ") AND ");
	}
	return psprintf("ctid OPERATOR(pg_catalog.=) (SELECT ctid FROM ONLY %s WHERE %s"
					"ROW(%s)::pg_catalog.text OPERATOR(pg_catalog.=) ROW(%s)::pg_catalog.text LIMIT 1)",
					name, condition->data, columns->data, parameters->data);
}

/* key_index is NULL if the table is keyless. */
void
qdb_build_row_statements(QdbSharedTable *table, Relation rel, Relation key_index)
{
	const char *name = quote_qualified_identifier(get_namespace_name(RelationGetNamespace(rel)), RelationGetRelationName(rel));
	const char *condition = table->keyless ? build_row_condition(table, name) : build_key_condition(table, key_index);
	Oid		   *types = palloc(table->ncolumns * sizeof(Oid));
	StringInfo	columns = makeStringInfo();
	StringInfo	keys = makeStringInfo();
	StringInfo	parameters = makeStringInfo();
	StringInfo	assignments = makeStringInfo();
	const char *sql[QDB_NROW_STATEMENTS];

	for (int i = 0; i < table->ncolumns; i++)
	{
		const char *column = quote_identifier(table->columns[i].name);

		types[i] = table->columns[i].attribute->atttypid;
		append_item(columns, column);
		append_item(parameters, psprintf("$%d", i + 1));
		if (table->columns[i].key)
			append_item(keys, column);
		else
			append_item(assignments, psprintf("%s = $%d", column, i + 1));
	}
	sql[QDB_ROW_LOCK] = psprintf("SELECT %s FROM ONLY %s WHERE %s FOR NO KEY UPDATE", columns->data, name, condition);
	sql[QDB_ROW_INSERT] = psprintf("INSERT INTO %s (%s) OVERRIDING SYSTEM VALUE VALUES (%s)",
								   name, columns->data, parameters->data);
	if (!qdb_is_home_sharing(table->sharing))
		sql[QDB_ROW_INSERT] = psprintf("%s ON CONFLICT (%s) DO NOTHING", sql[QDB_ROW_INSERT], keys->data);
	sql[QDB_ROW_UPDATE] = assignments->len == 0 ? sql[QDB_ROW_LOCK] :
		psprintf("UPDATE ONLY %s SET %s WHERE %s", name, assignments->data, condition);
	sql[QDB_ROW_DELETE] = psprintf("DELETE FROM ONLY %s WHERE %s", name, condition);
	for (int i = 0; i < QDB_NROW_STATEMENTS; i++)
		table->statements[i] = (QdbStatement) {sql[i], table->ncolumns, types};
}

/* A plan lasts as long as the table's entry in the cache.  Without a key, the best one depends on the values. */
static PlannedStmt *
plan_of(QdbSharedTable *table, QdbRowStatement which, const QdbTableQuery *query)
{
	PlannedStmt *plan = table->plans[which];

	if (table->keyless && which != QDB_ROW_INSERT)
		return qdb_plan_table_query(query);
	if (plan == NULL)
	{
		MemoryContext caller;

		plan = qdb_plan_table_query(&(QdbTableQuery) {query->relid, query->statement});
		caller = MemoryContextSwitchTo(table->context);
		table->plans[which] = plan->transientPlan ? NULL : copyObjectImpl(plan);
		MemoryContextSwitchTo(caller);
	}
	return plan;
}

/* The statement sees all committed changes, whatever the isolation level. */
static uint64
run_on_row(QdbSharedTable *table, QdbRowStatement which, const QdbRow *row, QdbTableQuery *query)
{
	const QdbStatement *statement = &table->statements[which];
	PlannedStmt *plan;

	*query = (QdbTableQuery) {table->relid, statement, makeParamList(statement->nargs), table->copying};
	for (int i = 0; i < statement->nargs; i++)
		query->parameters->params[i] = (ParamExternData) {
			.value = row->values[i],.isnull = row->nulls[i],.pflags = PARAM_FLAG_CONST,.ptype = statement->types[i]
		};
	plan = plan_of(table, which, query);
	return qdb_run_table_query(query, plan, GetLatestSnapshot());
}

/* Returns the number of rows affected. */
uint64
qdb_run_on_row(QdbSharedTable *table, QdbRowStatement which, const QdbRow *row)
{
	QdbTableQuery query;

	return run_on_row(table, which, row, &query);
}

/* Update a locked row, or delete it if "new" is NULL. */
void
qdb_change_row(QdbSharedTable *table, const QdbRow *locked, const QdbRow *new)
{
	if (qdb_run_on_row(table, new != NULL ? QDB_ROW_UPDATE : QDB_ROW_DELETE, new != NULL ? new : locked) != 1)
		elog(ERROR, "could not change a locked row of shared table \"%s\"", table->name);
}

/* Store the row with the same key that the snapshot sees in the slot. */
bool
qdb_find_row(QdbSharedTable *table, Relation rel, const QdbRow *key, Snapshot snapshot, TupleTableSlot *slot)
{
	Relation	index = index_open(table->key_index, AccessShareLock);
	IndexScanDesc scan = qdb_begin_index_scan(rel, index, snapshot, table->nkeys);
	bool		found;

	for (int k = 0; k < table->nkeys; k++)
		table->scan_keys[k].sk_argument = key->values[table->key_columns[k]];
	index_rescan(scan, table->scan_keys, table->nkeys, NULL, 0);
	found = index_getnext_slot(scan, ForwardScanDirection, slot);
	index_endscan(scan);
	index_close(index, NoLock);
	return found;
}

/*
 * The common cases of QDB_ROW_LOCK, without the cost of starting the executor.
 * Returns false if another transaction has changed the row meanwhile.
 */
static bool
lock_row_directly(QdbSharedTable *table, const QdbRow *key, QdbRow **row)
{
	Relation	rel = table_open(table->relid, RowShareLock);
	TupleTableSlot *slot = table_slot_create(rel, NULL);
	TM_Result	result = TM_Ok;
	Snapshot	snapshot;

	CommandCounterIncrement();
	snapshot = RegisterSnapshot(GetLatestSnapshot());
	*row = NULL;
	if (qdb_find_row(table, rel, key, snapshot, slot))
	{
		ItemPointerData tid = slot->tts_tid;
		TM_FailureData failure;

		result = table_tuple_lock(rel, &tid, snapshot, slot, GetCurrentCommandId(true), LockTupleNoKeyExclusive,
								  LockWaitBlock, TUPLE_LOCK_FLAG_LOCK_UPDATE_IN_PROGRESS, &failure);
		if (result == TM_Ok)
			*row = qdb_copy_row(table, qdb_row_from_slot(table, slot));
	}
	ExecDropSingleTupleTableSlot(slot);
	UnregisterSnapshot(snapshot);
	table_close(rel, NoLock);
	return result == TM_Ok;
}

/* Lock and return the current row with the same key; NULL if there is none. */
QdbRow *
qdb_lock_row(QdbSharedTable *table, const QdbRow *key)
{
	QdbTableQuery query;
	QdbRow	   *row;

	if (lock_row_directly(table, key, &row))
		return row;
	if (run_on_row(table, QDB_ROW_LOCK, key, &query) == 0)
		return NULL;
	row = qdb_new_row(table);
	heap_deform_tuple(query.result, query.descriptor, row->values, row->nulls);
	return row;
}

/* The row with the same key that the snapshot sees; NULL if there is none. */
QdbRow *
qdb_read_row(QdbSharedTable *table, const QdbRow *key, Snapshot snapshot)
{
	Relation	rel = table_open(table->relid, AccessShareLock);
	TupleTableSlot *slot = table_slot_create(rel, NULL);
	QdbRow	   *row = NULL;

	if (qdb_find_row(table, rel, key, snapshot, slot))
		row = qdb_copy_row(table, qdb_row_from_slot(table, slot));
	ExecDropSingleTupleTableSlot(slot);
	table_close(rel, NoLock);
	return row;
}
