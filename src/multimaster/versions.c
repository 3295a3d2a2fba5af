/*-------------------------------------------------------------------------
 *
 * versions.c
 *		Read and write the table quantadb_mm.versions.
 *
 * The version of an existing row is protected by the lock on that row.  A key
 * without a row has nothing to lock, so its version is replaced only if it is
 * still the one that was read, and the caller starts over otherwise.  Locking the
 * version first would deadlock with a concurrent INSERT, which creates its row
 * before the trigger runs.
 *
 * A row that has not been written since its table was shared has no stored
 * version; see qdb_initial_version().
 *
 * A key that could be too long for the index is stored under its digest.  Release
 * 0.3.0 stored it as it is if it fitted, so a lookup tries both.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/genam.h"
#include "access/stratnum.h"
#include "access/table.h"
#include "access/tableam.h"
#include "access/xact.h"
#include "catalog/index.h"
#include "catalog/indexing.h"
#include "catalog/pg_type.h"
#include "executor/executor.h"
#include "storage/lmgr.h"
#include "utils/builtins.h"
#include "utils/fmgroids.h"
#include "utils/snapmgr.h"

#include "multimaster/engine.h"

#define MAX_PLAIN_KEY_BYTES		2000

/* The columns of quantadb_mm.versions. */
enum
{
	VERSION_TABLE, VERSION_KEY, VERSION_LIVE, VERSION_CLOCK, VERSION_ENCODED, VERSION_LONG_KEY, NVERSION_COLUMNS
};

static const Oid version_types[] = {INT4OID, TEXTOID, BOOLOID, INT8OID, BYTEAOID, TEXTOID, BYTEAOID};
static QdbStatement insert_version = {
	"INSERT INTO quantadb_mm.versions VALUES ($1, $2, $3, $4, $5, $6) ON CONFLICT DO NOTHING", NVERSION_COLUMNS, version_types
};
static QdbStatement replace_version = {
	"UPDATE quantadb_mm.versions SET live = $3, clock = $4, version = $5 "
	"WHERE table_id OPERATOR(pg_catalog.=) $1 AND key OPERATOR(pg_catalog.=) $2 AND version OPERATOR(pg_catalog.=) $7",
	NVERSION_COLUMNS + 1, version_types
};

/* Does the row of an owned table belong to the local region? */
bool
qdb_is_own_row(QdbSharedTable *table, const QdbRow *row)
{
	int			i = table->region_column;

	return strcmp(OutputFunctionCall(&table->columns[i].output, row->values[i]), table->region) == 0;
}

void
qdb_row_counters(const QdbSharedTable *table, const QdbRow *row, int64_t *counters)
{
	for (int i = 0; i < table->ncounters; i++)
		counters[i] = DatumGetInt64(row->values[table->counters[i]]);
}

QdbRow *
qdb_with_counters(const QdbSharedTable *table, const QdbRow *row, const QdbRowVersion *version)
{
	QdbRow	   *result = qdb_new_row(table);

	memcpy(result->values, row->values, table->ncolumns * sizeof(Datum));
	memcpy(result->nulls, row->nulls, table->ncolumns * sizeof(bool));
	for (int i = 0; i < table->ncounters; i++)
		result->values[table->counters[i]] = Int64GetDatum(qdb_version_counter(version, i));
	return result;
}

/* If several regions had a row of an owned table, its owner's copy wins. */
int64
qdb_initial_clock(QdbSharedTable *table, const QdbRow *row)
{
	if (table->same_start)
		return 1;
	return table->id + (table->region_column >= 0 && qdb_is_own_row(table, row) ? QDB_FIRST_WRITE_CLOCK / 2 : 0);
}

/* The version of a row that existed when the table was shared. */
void
qdb_initial_version(QdbSharedTable *table, const QdbRow *row, QdbRowVersion *version)
{
	int64_t		counters[QDB_MAX_COUNTERS];

	qdb_row_counters(table, row, counters);
	qdb_version_initial(version, table->first_writer, qdb_initial_clock(table, row), table->ncounters, counters);
	qdb_version_set_delete_wins(version, table->delete_wins);
}

bytea *
qdb_version_to_bytea(const QdbRowVersion *version)
{
	uint8_t		bytes[QDB_ROW_VERSION_MAX_BYTES];
	uint32_t	length = sizeof(bytes);

	if (!qdb_version_encode(version, bytes, &length))
		elog(ERROR, "could not encode a row version");
	return (bytea *) cstring_to_text_with_len((const char *) bytes, length);
}

void
qdb_decode_version(Datum encoded, QdbRowVersion *version)
{
	bytea	   *bytes = DatumGetByteaPP(encoded);

	if (!qdb_version_decode((const uint8_t *) VARDATA_ANY(bytes), VARSIZE_ANY_EXHDR(bytes), version))
		ereport(ERROR,
				(errcode(ERRCODE_DATA_CORRUPTED),
				 errmsg("invalid row version")));
}

void
qdb_version_from_datum(const QdbSharedTable *table, Datum encoded, QdbRowVersion *version)
{
	qdb_decode_version(encoded, version);
	if (version->ncounters != table->ncounters || version->delete_wins != table->delete_wins)
		ereport(ERROR,
				(errcode(ERRCODE_DATA_CORRUPTED),
				 errmsg("invalid row version for shared table \"%s\"", table->name)));
}

void
qdb_too_many_regions(const QdbSharedTable *table)
{
	ereport(ERROR,
			(errcode(ERRCODE_PROGRAM_LIMIT_EXCEEDED),
			 errmsg("a row of shared table \"%s\" has been written by too many regions",
					qdb_current_table_name(table)),
			 errhint("Call quantadb_unshare() with forget => true in all regions, and share the table again.")));
}

/* REINDEX CONCURRENTLY replaces the index, so its OID cannot be kept. */
static Oid
primary_key(Relation rel)
{
	list_free(RelationGetIndexList(rel));	/* sets rd_pkindex */
	if (RelationGetDescr(rel)->natts != NVERSION_COLUMNS || !OidIsValid(rel->rd_pkindex))
		elog(ERROR, "table quantadb_mm.versions has an unexpected definition");
	return rel->rd_pkindex;
}

/* What a new version of this key is stored under; the same as quantadb_mm.index_key(). */
static text *
index_key(text *key)
{
	if (VARSIZE_ANY_EXHDR(key) <= MAX_PLAIN_KEY_BYTES)
		return key;
	return DatumGetTextP(DirectFunctionCall2(binary_encode, DirectFunctionCall1(sha256_bytea, PointerGetDatum(key)),
											 CStringGetTextDatum("hex")));
}

static HeapTuple
find_tuple(const QdbSharedTable *table, Relation rel, text *key, Snapshot snapshot)
{
	ScanKeyData keys[2];
	SysScanDesc scan;
	HeapTuple	tuple;

	ScanKeyInit(&keys[0], VERSION_TABLE + 1, BTEqualStrategyNumber, F_INT4EQ, Int32GetDatum(table->id));
	ScanKeyInit(&keys[1], VERSION_KEY + 1, BTEqualStrategyNumber, F_TEXTEQ, PointerGetDatum(key));
	scan = systable_beginscan(rel, primary_key(rel), true, snapshot, lengthof(keys), keys);
	tuple = heap_copytuple(systable_getnext(scan));
	systable_endscan(scan);
	return tuple;
}

/*
 * Return a copy of the tuple with this key, and its values; NULL if there is
 * none.  Without a snapshot, it is the latest one.
 */
static HeapTuple
fetch_tuple(const QdbSharedTable *table, text *key, Snapshot snapshot, Datum *values)
{
	Relation	rel = table_open(table->versions_table, RowExclusiveLock);
	text	   *digest = index_key(key);
	bool		nulls[NVERSION_COLUMNS];
	HeapTuple	tuple;

	if (snapshot == InvalidSnapshot)
		CommandCounterIncrement();
	snapshot = RegisterSnapshot(snapshot != InvalidSnapshot ? snapshot : GetLatestSnapshot());
	tuple = find_tuple(table, rel, digest, snapshot);
	if (tuple == NULL && digest != key)
		tuple = find_tuple(table, rel, key, snapshot);
	if (tuple != NULL)
		heap_deform_tuple(tuple, RelationGetDescr(rel), values, nulls);
	UnregisterSnapshot(snapshot);
	table_close(rel, NoLock);
	return tuple;
}

/* The encoded version that the snapshot sees; NULL if none is stored. */
bytea *
qdb_read_version(const QdbSharedTable *table, text *key, Snapshot snapshot)
{
	Datum		values[NVERSION_COLUMNS];

	return fetch_tuple(table, key, snapshot, values) != NULL ? DatumGetByteaP(values[VERSION_ENCODED]) : NULL;
}

/* If the key has no stored version, the result is the empty version. */
void
qdb_load_version(const QdbSharedTable *table, text *key, QdbStoredVersion *stored, QdbRowVersion *version)
{
	Datum		values[NVERSION_COLUMNS];

	*stored = (QdbStoredVersion) {.key = key,.tuple = fetch_tuple(table, key, InvalidSnapshot, values)};
	if (stored->tuple == NULL)
	{
		qdb_version_empty(version, table->ncounters);
		qdb_version_set_delete_wins(version, table->delete_wins);
		return;
	}
	stored->index_key = DatumGetTextPP(values[VERSION_KEY]);
	stored->encoded = values[VERSION_ENCODED];
	qdb_version_from_datum(table, stored->encoded, version);
	stored->live = version->live;
}

/* The greatest clock that quantadb_purge_deleted() has removed is kept under the empty key. */
int64
qdb_purged_clock(const QdbSharedTable *table)
{
	Datum		values[NVERSION_COLUMNS];

	return fetch_tuple(table, cstring_to_text(""), InvalidSnapshot, values) != NULL ? DatumGetInt64(values[VERSION_CLOCK]) : 0;
}

/*
 * The common case of insert_version, without the cost of starting the executor.
 * Returns false, having inserted nothing, if another transaction may have
 * inserted the key.  The statement then waits for its outcome.
 */
static bool
insert_directly(Relation rel, Datum *values, bool *nulls)
{
	bool		inserted = false;

	if (list_length(RelationGetIndexList(rel)) == 1)
	{
		Relation	index = index_open(primary_key(rel), RowExclusiveLock);
		TupleTableSlot *slot = MakeSingleTupleTableSlot(RelationGetDescr(rel), &TTSOpsHeapTuple);
		TransactionId xid = GetCurrentTransactionId();
		uint32		token = SpeculativeInsertionLockAcquire(xid);

		ExecStoreHeapTuple(heap_form_tuple(RelationGetDescr(rel), values, nulls), slot, true);
		table_tuple_insert_speculative(rel, slot, GetCurrentCommandId(true), 0, NULL, token);

		/* The key is the first two columns. */
		inserted = index_insert(index, values, nulls, &slot->tts_tid, rel, UNIQUE_CHECK_PARTIAL, false, BuildIndexInfo(index));
		table_tuple_complete_speculative(rel, slot, token, inserted);
		SpeculativeInsertionLockRelease(xid);
		ExecDropSingleTupleTableSlot(slot);
		index_close(index, NoLock);
	}
	return inserted;
}

/*
 * Replace a loaded version.  Returns false if another transaction has changed
 * it since.  row_locked says that the row was locked before the version was
 * loaded.
 */
bool
qdb_store_version(const QdbSharedTable *table, const QdbStoredVersion *stored, const QdbRowVersion *version, bool row_locked)
{
	Relation	rel = table_open(table->versions_table, RowExclusiveLock);
	text	   *key = stored->tuple != NULL ? stored->index_key : index_key(stored->key);
	bool		is_long = VARSIZE_ANY_EXHDR(key) != VARSIZE_ANY_EXHDR(stored->key);
	Datum		values[NVERSION_COLUMNS + 1] = {
		[VERSION_TABLE] = Int32GetDatum(table->id),
		[VERSION_KEY] = PointerGetDatum(key),
		[VERSION_LIVE] = BoolGetDatum(version->live),
		[VERSION_CLOCK] = Int64GetDatum(qdb_version_winner(version).clock),
		[VERSION_ENCODED] = PointerGetDatum(qdb_version_to_bytea(version)),
		[VERSION_LONG_KEY] = PointerGetDatum(stored->key),
		[NVERSION_COLUMNS] = stored->encoded
	};
	bool		nulls[NVERSION_COLUMNS + 1] = {[VERSION_LONG_KEY] = !is_long};
	bool		done = true;

	if (stored->tuple == NULL)
		done = insert_directly(rel, values, nulls) || qdb_run_internal(&insert_version, values, nulls) == 1;
	else if (!row_locked || !stored->live)
		done = qdb_run_internal(&replace_version, values, nulls) == 1;
	else						/* the common case has no competitor */
		CatalogTupleUpdate(rel, &stored->tuple->t_self, heap_form_tuple(RelationGetDescr(rel), values, nulls));
	table_close(rel, NoLock);
	return done;
}
