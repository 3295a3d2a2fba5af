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

#include "access/stratnum.h"
#include "utils/builtins.h"
#include "utils/lsyscache.h"

#include "multiregion/engine.h"

static void
append_item(StringInfo list, const char *item)
{
	appendStringInfo(list, "%s%s", list->len > 0 ? ", " : "", item);
}

/* Compare the key columns with the operators of the primary key's index. */
static char *
key_condition(const QdbSharedTable *table, Relation index)
{
	StringInfo	condition = makeStringInfo();

	for (int k = 0; k < IndexRelationGetNumberOfKeyAttributes(index); k++)
	{
		Oid			equals = get_opfamily_member(index->rd_opfamily[k], index->rd_opcintype[k], index->rd_opcintype[k],
												 BTEqualStrategyNumber);
		int			i = 0;
		Oid			type;

		while (i < table->ncolumns && table->columns[i].attnum != index->rd_index->indkey.values[k])
			i++;
		if (i == table->ncolumns || !OidIsValid(equals))
			elog(ERROR, "unsupported primary key of shared table \"%s\"", table->name);
		type = table->columns[i].attribute->atttypid;
		if (k > 0)
			appendStringInfoString(condition, " AND ");
		generate_operator_clause(condition, quote_identifier(table->columns[i].name), type, equals,
								 psprintf("$%d", i + 1), type);
	}
	return condition->data;
}

void
qdb_build_row_statements(QdbSharedTable *table, Relation rel, Relation key_index)
{
	const char *name = quote_qualified_identifier(get_namespace_name(RelationGetNamespace(rel)), RelationGetRelationName(rel));
	const char *condition = key_condition(table, key_index);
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
	sql[QDB_ROW_SCAN] = psprintf("SELECT %s FROM ONLY %s", columns->data, name);
	sql[QDB_ROW_LOCK] = psprintf("%s WHERE %s FOR NO KEY UPDATE", sql[QDB_ROW_SCAN], condition);
	sql[QDB_ROW_INSERT] = psprintf("INSERT INTO %s (%s) OVERRIDING SYSTEM VALUE VALUES (%s) ON CONFLICT (%s) DO NOTHING",
								   name, columns->data, parameters->data, keys->data);
	sql[QDB_ROW_UPDATE] = assignments->len == 0 ? sql[QDB_ROW_LOCK] :
		psprintf("UPDATE ONLY %s SET %s WHERE %s", name, assignments->data, condition);
	sql[QDB_ROW_DELETE] = psprintf("DELETE FROM ONLY %s WHERE %s", name, condition);
	for (int i = 0; i < QDB_NROW_STATEMENTS; i++)
		table->statements[i] = (QdbStatement) {sql[i], i == QDB_ROW_SCAN ? 0 : table->ncolumns, types};
}

/* Returns the number of rows affected. */
uint64
qdb_run_on_row(QdbSharedTable *table, QdbRowStatement which, const QdbRow *row)
{
	return qdb_run_statement(&table->statements[which], row->values, row->nulls);
}

/* Lock and return the current row with the same key; NULL if there is none. */
QdbRow *
qdb_lock_row(QdbSharedTable *table, const QdbRow *key)
{
	QdbRow	   *row;

	if (qdb_run_on_row(table, QDB_ROW_LOCK, key) == 0)
		return NULL;
	row = qdb_new_row(table);
	heap_deform_tuple(SPI_tuptable->vals[0], SPI_tuptable->tupdesc, row->values, row->nulls);
	return row;
}
