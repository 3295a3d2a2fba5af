/*-------------------------------------------------------------------------
 *
 * table_functions.c
 *		C functions that the SQL code of quantadb_multimaster uses.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/table.h"
#include "access/tableam.h"
#include "miscadmin.h"
#include "utils/memutils.h"
#include "utils/snapmgr.h"

#include "base/rows.h"
#include "base/shared.h"
#include "multimaster/rights.h"
#include "server/table.h"

PG_FUNCTION_INFO_V1(qdb_sql_shared_rows);
PG_FUNCTION_INFO_V1(qdb_sql_version_writes);
PG_FUNCTION_INFO_V1(qdb_sql_carry_version);
PG_FUNCTION_INFO_V1(qdb_sql_query_as_owner);
PG_FUNCTION_INFO_V1(qdb_sql_count_conflict);

static void
put_row(QdbSharedTable *table, const QdbRow *row, FunctionCallInfo fcinfo)
{
	QdbRowVersion initial;

	qdb_initial_version(table, row, &initial);
	QDB_PUT_ROW(fcinfo, QDB_DATUM(PointerGetDatum(qdb_row_key(table, row))),
				QDB_DATUM(JsonbPGetDatum(qdb_row_to_json(table, row, false))),
				QDB_DATUM(PointerGetDatum(qdb_version_to_bytea(&initial))));
}

/*
 * The rows of a shared table as of the calling query's snapshot: key, data,
 * and the version that applies if none is stored.
 */
Datum
qdb_sql_shared_rows(PG_FUNCTION_ARGS)
{
	QdbSharedTable *table;
	QdbSavedUser saved;
	MemoryContext row_context;
	Relation	rel;
	TupleTableSlot *slot;
	TableScanDesc scan;

	InitMaterializedSRF(fcinfo, 0);
	table = qdb_open_shared_table(PG_GETARG_TEXT_PP(0), &saved);
	row_context = AllocSetContextCreate(CurrentMemoryContext, "quantadb shared row", ALLOCSET_DEFAULT_SIZES);
	rel = table_open(table->relid, AccessShareLock);
	slot = table_slot_create(rel, NULL);
	scan = qdb_begin_scan(rel, GetActiveSnapshot());
	while (table_scan_getnextslot(scan, ForwardScanDirection, slot))
	{
		QdbRow	   *row;
		MemoryContext caller;

		CHECK_FOR_INTERRUPTS();
		slot_getallattrs(slot);
		caller = MemoryContextSwitchTo(row_context);
		row = qdb_row_from_slot(table, slot);
		put_row(table, row, fcinfo);
		MemoryContextSwitchTo(caller);
		MemoryContextReset(row_context);
	}
	ExecDropSingleTupleTableSlot(slot);
	table_endscan(scan);
	table_close(rel, NoLock);
	qdb_close_shared_table(&saved);
	return (Datum) 0;
}

/* quantadb_mm.writes(version): the entries of a version that have a write. */
Datum
qdb_sql_version_writes(PG_FUNCTION_ARGS)
{
	QdbRowVersion version;

	InitMaterializedSRF(fcinfo, 0);
	qdb_decode_version(PG_GETARG_DATUM(0), &version);
	for (uint32 i = 0; i < version.nentries; i++)
	{
		const QdbRegionEntry *entry = &version.entries[i];

		if (entry->clock > 0)
			QDB_PUT_ROW(fcinfo, QDB_LOCAL(entry->region), QDB_INT8(entry->clock), QDB_BOOL(version.live));
	}
	return (Datum) 0;
}

/*
 * quantadb_mm.carry_version(name, version, data, same_counters): what becomes of a
 * version when its table is shared again.  "data" is the key's row, or NULL.
 */
Datum
qdb_sql_carry_version(PG_FUNCTION_ARGS)
{
	QdbSavedUser saved;
	QdbSharedTable *table = qdb_open_shared_table(PG_GETARG_TEXT_PP(0), &saved);
	QdbRowVersion version;

	qdb_decode_version(PG_GETARG_DATUM(1), &version);
	qdb_version_set_delete_wins(&version, table->delete_wins);
	if (!PG_GETARG_BOOL(3))
		qdb_version_forget_totals(&version, table->ncounters);
	if (!PG_ARGISNULL(2))
	{
		QdbRow	   *row = qdb_row_from_json(table, PG_GETARG_JSONB_P(2), false, table->region);
		int64_t		counters[QDB_MAX_COUNTERS];

		qdb_row_counters(table, row, counters);
		if (!PG_GETARG_BOOL(3))
			qdb_initial_version(table, row, &version);
		else if (!qdb_version_restart(&version, table->writer, qdb_initial_clock(table, row), GetCurrentTimestamp(), counters))
			qdb_too_many_regions(table);
	}
	qdb_close_shared_table(&saved);
	PG_RETURN_BYTEA_P(qdb_version_to_bytea(&version));
}

/*
 * quantadb_mm.query_as_owner(name, query): one value.  Planning a query on a table
 * can run the functions in its indexes.
 */
Datum
qdb_sql_query_as_owner(PG_FUNCTION_ARGS)
{
	MemoryContext caller = CurrentMemoryContext;
	QdbSavedUser saved;
	Oid			relid = qdb_open_shared_table(PG_GETARG_TEXT_PP(0), &saved)->relid;
	char	   *value = qdb_table_value(relid, text_to_cstring(PG_GETARG_TEXT_PP(1)), GetTransactionSnapshot());

	if (value != NULL)
		value = MemoryContextStrdup(caller, value);
	qdb_close_shared_table(&saved);
	if (value == NULL)
		PG_RETURN_NULL();
	PG_RETURN_TEXT_P(cstring_to_text(value));
}

Datum
qdb_sql_count_conflict(PG_FUNCTION_ARGS)
{
	if (qdb_shared != NULL)
		qdb_count(&qdb_shared->counters.conflicts);
	PG_RETURN_VOID();
}
