/*-------------------------------------------------------------------------
 *
 * scan.c
 *		Read the rows of a shared table with their versions, for copies and comparisons.
 *
 * A row and its version are read under one snapshot, which is taken after the
 * table's lock, because a rewrite hides all rows from older snapshots.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/genam.h"
#include "access/stratnum.h"
#include "access/table.h"
#include "access/xact.h"
#include "executor/executor.h"
#include "funcapi.h"
#include "miscadmin.h"
#include "utils/builtins.h"
#include "utils/lsyscache.h"
#include "utils/memutils.h"
#include "utils/snapmgr.h"
#include "utils/tuplestore.h"

#include "multimaster/engine.h"
#include "server/table.h"

#define MAX_SCAN_BYTES		(8 * 1024 * 1024)

PG_FUNCTION_INFO_V1(qdb_sql_scan_rows);
PG_FUNCTION_INFO_V1(qdb_sql_fetch_row);

/* The columns of type quantadb_mm.scanned_row. */
enum
{
	SCANNED_KEY, SCANNED_DATA, SCANNED_VERSION, SCANNED_LIVE, SCANNED_MORE, NSCANNED_COLUMNS
};

typedef struct RowScan
{
	QdbSharedTable *table;
	Relation	rel;
	Relation	index;
	Snapshot	snapshot;
	TupleTableSlot *slot;
	MemoryContext row_context;
	ReturnSetInfo *result;
	int64		rows_left;
	int64		bytes_left;
} RowScan;

static Snapshot
take_snapshot(const QdbSharedTable *table)
{
	LockRelationOid(table->versions_table, RowExclusiveLock);
	CommandCounterIncrement();
	return RegisterSnapshot(GetLatestSnapshot());
}

/* "row" is NULL if the key has none. */
static void
describe_key(QdbSharedTable *table, text *key, const QdbRow *row, Snapshot snapshot, Datum *values, bool *nulls)
{
	bytea	   *encoded = qdb_read_version(table, key, snapshot);
	QdbRowVersion version;

	version.live = false;
	if (encoded != NULL)
		qdb_version_from_datum(table, PointerGetDatum(encoded), &version);
	else if (row != NULL)
	{
		qdb_initial_version(table, row, &version);
		encoded = qdb_version_to_bytea(&version);
	}
	values[SCANNED_KEY] = PointerGetDatum(key);
	values[SCANNED_DATA] = PointerGetDatum(row != NULL ? qdb_row_to_json(table, row, false) : NULL);
	values[SCANNED_VERSION] = PointerGetDatum(encoded);
	values[SCANNED_LIVE] = BoolGetDatum(version.live);
	nulls[SCANNED_DATA] = row == NULL;
	nulls[SCANNED_VERSION] = encoded == NULL;
}

/* Returns false if this row is the last one that fits. */
static bool
put_row(RowScan *scan)
{
	MemoryContext caller = MemoryContextSwitchTo(scan->row_context);
	QdbRow	   *row = qdb_row_from_slot(scan->table, scan->slot);
	Datum		values[NSCANNED_COLUMNS];
	bool		nulls[NSCANNED_COLUMNS] = {0};
	bool		full;

	describe_key(scan->table, qdb_row_key(scan->table, row), row, scan->snapshot, values, nulls);
	scan->bytes_left -= VARSIZE(DatumGetPointer(values[SCANNED_DATA]));
	full = --scan->rows_left <= 0 || scan->bytes_left <= 0;
	values[SCANNED_MORE] = BoolGetDatum(full);
	tuplestore_putvalues(scan->result->setResult, scan->result->setDesc, values, nulls);
	MemoryContextSwitchTo(caller);
	MemoryContextReset(scan->row_context);
	return !full;
}

/*
 * Return the rows that are equal to "after" in the first nkeys - 1 columns of the
 * key, and greater in the next one.  Returns false if the result is full.
 */
static bool
scan_range(RowScan *scan, const QdbRow *after, int nkeys)
{
	ScanKey		keys = palloc(nkeys * sizeof(ScanKeyData));
	IndexScanDesc rows = qdb_begin_index_scan(scan->rel, scan->index, scan->snapshot, nkeys);
	bool		has_room = true;

	for (int k = 0; k < nkeys; k++)
	{
		StrategyNumber strategy = k < nkeys - 1 ? BTEqualStrategyNumber : BTGreaterStrategyNumber;
		Oid			type = scan->index->rd_opcintype[k];

		ScanKeyEntryInitialize(&keys[k], 0, k + 1, strategy, InvalidOid, scan->index->rd_indcollation[k],
							   get_opcode(get_opfamily_member(scan->index->rd_opfamily[k], type, type, strategy)),
							   after->values[scan->table->key_columns[k]]);
	}
	index_rescan(rows, keys, nkeys, NULL, 0);
	while (has_room && index_getnext_slot(rows, ForwardScanDirection, scan->slot))
	{
		CHECK_FOR_INTERRUPTS();
		has_room = put_row(scan);
	}
	index_endscan(rows);
	return has_room;
}

/* quantadb_mm.scan(name, after, max_rows): the rows after a key, or the first ones, in the order of the primary key. */
Datum
qdb_sql_scan_rows(PG_FUNCTION_ARGS)
{
	RowScan		scan = {.result = (ReturnSetInfo *) fcinfo->resultinfo,.rows_left = PG_GETARG_INT32(2),.bytes_left = MAX_SCAN_BYTES};
	QdbSavedUser saved;

	InitMaterializedSRF(fcinfo, 0);
	scan.table = qdb_open_shared_table(PG_GETARG_TEXT_PP(0), &saved);
	scan.rel = table_open(scan.table->relid, AccessShareLock);
	scan.index = index_open(scan.table->key_index, AccessShareLock);
	scan.snapshot = take_snapshot(scan.table);
	scan.slot = table_slot_create(scan.rel, NULL);
	scan.row_context = AllocSetContextCreate(CurrentMemoryContext, "quantadb scanned row", ALLOCSET_DEFAULT_SIZES);
	if (PG_ARGISNULL(1))
		(void) scan_range(&scan, NULL, 0);
	else
	{
		QdbRow	   *after = qdb_row_from_json(scan.table, PG_GETARG_JSONB_P(1), true, scan.table->region);

		for (int nkeys = scan.table->nkeys; nkeys > 0 && scan_range(&scan, after, nkeys);)
			nkeys--;
	}
	ExecDropSingleTupleTableSlot(scan.slot);
	UnregisterSnapshot(scan.snapshot);
	index_close(scan.index, NoLock);
	table_close(scan.rel, NoLock);
	qdb_close_shared_table(&saved);
	return (Datum) 0;
}

/* quantadb_mm.fetch(name, key): one key, whether it has a row or not. */
Datum
qdb_sql_fetch_row(PG_FUNCTION_ARGS)
{
	MemoryContext caller = CurrentMemoryContext;
	Datum		values[NSCANNED_COLUMNS] = {[SCANNED_MORE] = BoolGetDatum(false)};
	bool		nulls[NSCANNED_COLUMNS] = {0};
	TupleDesc	descriptor;
	QdbSavedUser saved;
	QdbSharedTable *table;
	QdbRow	   *key;
	Snapshot	snapshot;
	Datum		result;

	if (get_call_result_type(fcinfo, NULL, &descriptor) != TYPEFUNC_COMPOSITE)
		elog(ERROR, "return type must be a row type");
	table = qdb_open_shared_table(PG_GETARG_TEXT_PP(0), &saved);
	key = qdb_row_from_json(table, PG_GETARG_JSONB_P(1), true, table->region);
	snapshot = take_snapshot(table);
	describe_key(table, qdb_row_key(table, key), qdb_read_row(table, key, snapshot), snapshot, values, nulls);
	UnregisterSnapshot(snapshot);
	MemoryContextSwitchTo(caller);
	result = HeapTupleGetDatum(heap_form_tuple(descriptor, values, nulls));
	qdb_close_shared_table(&saved);
	return result;
}
