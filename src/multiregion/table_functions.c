/*-------------------------------------------------------------------------
 *
 * table_functions.c
 *		C functions that the SQL code of quantadb_multimaster uses.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/table.h"
#include "funcapi.h"
#include "miscadmin.h"
#include "optimizer/optimizer.h"
#include "rewrite/rewriteHandler.h"
#include "utils/builtins.h"
#include "utils/memutils.h"

#include "multiregion/conflict_count.h"
#include "multiregion/engine.h"

#define ROWS_PER_FETCH		100

PG_FUNCTION_INFO_V1(qdb_sql_shared_rows);
PG_FUNCTION_INFO_V1(qdb_sql_has_mutable_default);
PG_FUNCTION_INFO_V1(qdb_sql_count_conflict);

static void
put_row(QdbSharedTable *table, HeapTuple tuple, TupleDesc desc, ReturnSetInfo *result)
{
	QdbRow	   *row = qdb_new_row(table);
	QdbRowVersion initial;
	Datum		values[3];
	bool		nulls[3] = {0};

	heap_deform_tuple(tuple, desc, row->values, row->nulls);
	qdb_initial_version(table, row, &initial);
	values[0] = PointerGetDatum(qdb_row_key(table, row));
	values[1] = JsonbPGetDatum(qdb_row_to_json(table, row, false));
	values[2] = PointerGetDatum(qdb_version_to_bytea(&initial));
	tuplestore_putvalues(result->setResult, result->setDesc, values, nulls);
}

/*
 * The rows of a shared table as of the calling query's snapshot: key, data,
 * and the version that applies if none is stored.
 */
Datum
qdb_sql_shared_rows(PG_FUNCTION_ARGS)
{
	const char *name = text_to_cstring(PG_GETARG_TEXT_PP(0));
	QdbSharedTable *table;
	QdbSavedUser saved;
	MemoryContext row_context;
	Portal		cursor;

	InitMaterializedSRF(fcinfo, 0);
	qdb_connect_spi();
	if ((table = qdb_shared_table_named(name)) == NULL)
		ereport(ERROR,
				(errcode(ERRCODE_UNDEFINED_TABLE),
				 errmsg("table \"%s\" is not shared", name)));
	row_context = AllocSetContextCreate(CurrentMemoryContext, "quantadb shared row", ALLOCSET_DEFAULT_SIZES);
	qdb_become_user(table->owner, &saved);
	qdb_use_canonical_settings(table);
	cursor = SPI_cursor_open(NULL, qdb_statement_plan(&table->statements[QDB_ROW_SCAN]), NULL, NULL, true);
	for (SPI_cursor_fetch(cursor, true, ROWS_PER_FETCH); SPI_processed > 0; SPI_cursor_fetch(cursor, true, ROWS_PER_FETCH))
	{
		SPITupleTable *rows = SPI_tuptable;
		MemoryContext caller = MemoryContextSwitchTo(row_context);

		for (uint64 i = 0; i < rows->numvals; i++)
		{
			put_row(table, rows->vals[i], rows->tupdesc, (ReturnSetInfo *) fcinfo->resultinfo);
			MemoryContextReset(row_context);
		}
		MemoryContextSwitchTo(caller);
		SPI_freetuptable(rows);
	}
	SPI_cursor_close(cursor);
	qdb_restore_user(&saved);
	SPI_finish();
	return (Datum) 0;
}

/* Could the default of this column differ between regions, or over time? */
Datum
qdb_sql_has_mutable_default(PG_FUNCTION_ARGS)
{
	Relation	rel = table_open(PG_GETARG_OID(0), AccessShareLock);
	int16		attnum = PG_GETARG_INT16(1);
	bool		mutable;

	if (attnum < 1 || attnum > RelationGetNumberOfAttributes(rel))
		elog(ERROR, "invalid column number %d", attnum);
	mutable = contain_mutable_functions(build_column_default(rel, attnum));
	table_close(rel, AccessShareLock);
	PG_RETURN_BOOL(mutable);
}

Datum
qdb_sql_count_conflict(PG_FUNCTION_ARGS)
{
	qdb_count_conflict();
	PG_RETURN_VOID();
}
