/*-------------------------------------------------------------------------
 *
 * mirror.c
 *		Apply the changes of a home table in another region.
 *
 * Changes are applied in their order.  That can fail although the result would
 * be valid: rows can exchange unique values, and a table without a key can get the
 * removal of a row before its addition.  The batch is then applied again by its net
 * effect, with all removals first.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/xact.h"
#include "catalog/pg_type.h"
#include "miscadmin.h"
#include "utils/builtins.h"
#include "utils/inval.h"
#include "utils/snapmgr.h"
#include "utils/xid8.h"

#include "core/multimaster/home_term.h"
#include "multimaster/batch.h"

#define ROWS_PER_FETCH		100

/* The kind of a removal that is known to be a delete; see qdb_capture_home_delete(). */
#define KIND_DELETE			'd'

/* A change that is ready to be applied. */
typedef struct MirrorChange
{
	const char *origin;
	char		kind;
	Jsonb	   *data;
} MirrorChange;

typedef void (*MirrorAction) (QdbBatch *batch, QdbSharedTable *table, const MirrorChange *change);

static QdbStatement copying_query = {"SELECT WHERE quantadb_mm.is_copying()"};
static QdbStatement lost_call = {
	"SELECT quantadb_mm.report_lost_change($1, $2, $3, $4)", 4, (const Oid[]) {TEXTOID, TEXTOID, CHAROID, JSONBOID}
};
static QdbStatement defer_call = {
	"SELECT quantadb_mm.defer_change($1, $2, $3, $4, $5, $6)",
	6, (const Oid[]) {TEXTOID, OIDOID, INT8OID, TEXTOID, CHAROID, JSONBOID}
};
static QdbStatement deferred_query = {"SELECT * FROM quantadb_mm.take_deferred($1)", 1, (const Oid[]) {TEXTOID}};

/* Whether the latest change was part of a copy.  A batch that has one has nothing else. */
static bool copying = false;

/* A change without a stamp is part of a copy.  The result replaces *table. */
static QdbHomeVerdict
judge(QdbSharedTable **table, const TupleTableSlot *message)
{
	QdbMirrorView mirror = {0};
	QdbHomeStamp stamp;
	const bytea *bytes;
	const QdbHome *home;

	if (message->tts_isnull[QDB_CHANGE_VERSION])
		return QDB_HOME_APPLY;
	bytes = DatumGetByteaPP(message->tts_values[QDB_CHANGE_VERSION]);
	if (!qdb_decode_home_stamp((const uint8_t *) VARDATA_ANY(bytes), VARSIZE_ANY_EXHDR(bytes), &stamp))
		elog(ERROR, "invalid stamp in a change of shared table \"%s\"", (*table)->name);

	/* If no copy is running, none can begin before we commit.  One may just have ended, though. */
	if ((*table)->home.copy_due)
	{
		mirror.copying = qdb_run_internal(&copying_query, NULL, NULL) > 0;
		AcceptInvalidationMessages();
		*table = qdb_shared_table((*table)->relid);
	}
	home = &(*table)->home;
	mirror.term = home->term;
	mirror.copy_due = home->copy_due;
	mirror.included = home->copied != NULL &&
		DatumGetBool(DirectFunctionCall2(pg_visible_in_snapshot,
										 FullTransactionIdGetDatum(FullTransactionIdFromU64(stamp.xid)),
										 PointerGetDatum(home->copied)));
	return qdb_judge_home_change(&mirror, stamp.term);
}

static void
defer(const QdbBatch *batch, const char *what, const QdbSharedTable *table, const MirrorChange *change)
{
	Datum		values[] = {
		CStringGetTextDatum(what), ObjectIdGetDatum(table->relid), Int64GetDatum(batch->position),
		CStringGetTextDatum(change->origin), CharGetDatum(change->kind), JsonbPGetDatum(change->data)
	};

	qdb_run_internal(&defer_call, values, NULL);
}

/* No other transaction writes the table, so the row needs no lock. */
static QdbRow *
find_old_row(QdbSharedTable *table, const QdbRow *key)
{
	Snapshot	snapshot;
	QdbRow	   *row;

	CommandCounterIncrement();
	snapshot = RegisterSnapshot(GetLatestSnapshot());
	row = qdb_read_row(table, key, snapshot);
	UnregisterSnapshot(snapshot);
	return row;
}

static void
write_change(QdbBatch *batch, QdbSharedTable *table, const MirrorChange *change)
{
	bool		puts = change->kind == QDB_CHANGE_KIND_PUT;
	QdbRow	   *row = qdb_row_from_json(table, change->data, !puts, change->origin);
	QdbRow	   *old = !table->keyless ? find_old_row(table, row) : puts ? NULL : row;

	if (old == NULL)
	{
		if (puts && qdb_run_on_row(table, QDB_ROW_INSERT, row) != 1)
			elog(ERROR, "could not insert a row into shared table \"%s\"", table->name);
		return;
	}
	if (!table->keyless)
		qdb_change_row(table, old, puts ? row : NULL);
	else if (qdb_run_on_row(table, QDB_ROW_DELETE, old) == 0)
		ereport(ERROR,
				(errcode(ERRCODE_NO_DATA_FOUND),
				 errmsg("shared table \"%s\" lacks a row that region \"%s\" has changed",
						qdb_current_table_name(table), change->origin),
				 errhint("Call quantadb_resync_peer().")));
	if (qdb_removes_referenced_values(table, table->local_references, old, puts ? row : NULL))
	{
		char		kind = puts ? QDB_CHANGE_KIND_REMOVE : change->kind;

		defer(batch, "removed", table, &(MirrorChange) {change->origin, kind, qdb_row_to_json(table, old, false)});
		batch->removed_parents = true;
	}
}

static void
check_removed(QdbBatch *batch, QdbSharedTable *table, const MirrorChange *change)
{
	QdbRow	   *row = qdb_row_from_json(table, change->data, false, change->origin);

	if (change->kind == KIND_DELETE)
		qdb_act_on_local_references(table, row);
	qdb_check_local_references(table, row, NULL);
}

static void
run_as_owner(MirrorAction action, QdbBatch *batch, QdbSharedTable *table, const MirrorChange *change)
{
	QdbSavedUser saved;

	qdb_become_owner(table, &saved);
	table->copying = copying;
	action(batch, table, change);
	qdb_restore_user(&saved);
}

/* Apply the batch's current message, or defer it until qdb_apply_net_changes(). */
void
qdb_apply_home_change(QdbBatch *batch, QdbSharedTable *table)
{
	const Datum *values = batch->slot->tts_values;
	MirrorChange change = {qdb_message_text(batch, QDB_CHANGE_ORIGIN), DatumGetChar(values[QDB_CHANGE_KIND])};

	if (batch->slot->tts_isnull[QDB_CHANGE_DATA])
		elog(ERROR, "incomplete change from region \"%s\"", change.origin);
	change.data = DatumGetJsonbP(values[QDB_CHANGE_DATA]);
	if (change.kind == QDB_CHANGE_KIND_REMOVE && batch->slot->tts_isnull[QDB_CHANGE_TARGET])
		change.kind = KIND_DELETE;
	copying = batch->slot->tts_isnull[QDB_CHANGE_VERSION];
	if (table->home.region == NULL)
		qdb_check_sharing(batch, table);
	switch (judge(&table, batch->slot))
	{
		case QDB_HOME_SKIP:
			break;
		case QDB_HOME_LOST:
			qdb_run_internal(&lost_call, (Datum[]) {values[QDB_CHANGE_TABLE], values[QDB_CHANGE_ORIGIN],
			values[QDB_CHANGE_KIND], values[QDB_CHANGE_DATA]}, NULL);
			break;
		case QDB_HOME_AWAIT_MOVE:
			ereport(ERROR,
					(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
					 errmsg("the move of table \"%s\" to region \"%s\" has not arrived yet",
							qdb_current_table_name(table), change.origin),
					 errhint("The changes continue after those of region \"%s\".", table->home.region)));
			break;
		case QDB_HOME_AWAIT_COPY:
			ereport(ERROR,
					(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
					 errmsg("table \"%s\" is being copied from its home", qdb_current_table_name(table)),
					 errhint("The changes continue when the copy has ended.")));
			break;
		case QDB_HOME_APPLY:
			qdb_check_sharing(batch, table);
			if (batch->nets)
				defer(batch, "change", table, &change);
			else
				run_as_owner(write_change, batch, table, &change);
			break;
	}
}

/* The columns of quantadb_mm.take_deferred(). */
enum
{
	DEFERRED_TABLE, DEFERRED_POSITION, DEFERRED_ORIGIN, DEFERRED_KIND, DEFERRED_DATA
};

static void
run_on_slot(MirrorAction action, QdbBatch *batch, TupleTableSlot *slot)
{
	const Datum *values = slot->tts_values;
	MirrorChange change;

	slot_getallattrs(slot);
	batch->position = DatumGetInt64(values[DEFERRED_POSITION]);
	SPI_connect();
	change.origin = TextDatumGetCString(values[DEFERRED_ORIGIN]);
	change.kind = DatumGetChar(values[DEFERRED_KIND]);
	change.data = DatumGetJsonbP(values[DEFERRED_DATA]);
	run_as_owner(action, batch, qdb_shared_table(DatumGetObjectId(values[DEFERRED_TABLE])), &change);
	SPI_finish();
}

/*
 * The cursor is closed first, because code of a table's owner could move or replace
 * it.  An error is attributed to the message that the deferred work came from.
 */
static void
run_deferred(MirrorAction action, QdbBatch *batch, const char *what)
{
	int64		position = batch->position;
	Datum		argument = CStringGetTextDatum(what);
	Tuplestorestate *rows;
	TupleTableSlot *slot;
	Portal		cursor;

	SPI_connect();
	rows = tuplestore_begin_heap(false, false, work_mem);
	cursor = SPI_cursor_open(NULL, qdb_statement_plan(&deferred_query), &argument, NULL, false);
	slot = MakeSingleTupleTableSlot(CreateTupleDescCopy(cursor->tupDesc), &TTSOpsMinimalTuple);
	do
	{
		SPI_cursor_fetch(cursor, true, ROWS_PER_FETCH);
		for (uint64 i = 0; i < SPI_processed; i++)
			tuplestore_puttuple(rows, SPI_tuptable->vals[i]);
		SPI_freetuptable(SPI_tuptable);
	} while (SPI_processed > 0);
	SPI_cursor_close(cursor);
	while (tuplestore_gettupleslot(rows, true, false, slot))
		run_on_slot(action, batch, slot);
	ExecDropSingleTupleTableSlot(slot);
	tuplestore_end(rows);
	SPI_finish();
	batch->position = position;
}

void
qdb_apply_net_changes(QdbBatch *batch)
{
	if (batch->nets)
		run_deferred(write_change, batch, "change");
}

/* This comes last, because the same transaction can delete the rows that referenced the removed ones. */
void
qdb_check_removed_parents(QdbBatch *batch)
{
	if (batch->removed_parents)
		run_deferred(check_removed, batch, "removed");
}
