/*-------------------------------------------------------------------------
 *
 * capture.c
 *		The trigger that versions local writes to a shared table and sends them to the peers.
 *
 * Other triggers can change a row again before this one fires, and the events of
 * those changes then come first.  The trigger therefore takes only the key from
 * an event, and sends the row as it is now.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/table.h"
#include "access/tableam.h"
#include "access/xact.h"
#include "catalog/pg_type.h"
#include "commands/trigger.h"
#include "executor/executor.h"
#include "miscadmin.h"
#include "utils/builtins.h"
#include "utils/datum.h"
#include "utils/snapmgr.h"
#include "utils/timestamp.h"

#include "multimaster/engine.h"

PG_FUNCTION_INFO_V1(qdb_sql_capture_change);
PG_FUNCTION_INFO_V1(qdb_sql_send_change);

/* True while a peer's change is being written, which must not be sent again. */
bool		qdb_applying_change = false;

static QdbStatement fences_call = {"SELECT quantadb_mm.check_fences($1, $2)", 2, (const Oid[]) {INT4OID, JSONBOID}};
static QdbStatement definer_query = {
	"SELECT xmin FROM quantadb_mm.tables WHERE id OPERATOR(pg_catalog.=) $1", 1, (const Oid[]) {INT4OID}
};
static QdbStatement local_partition_query = {
	"SELECT leaf::pg_catalog.regclass FROM quantadb_mm.leaves(pg_catalog.pg_partition_root($1)) leaf WHERE NOT EXISTS "
	"(SELECT FROM quantadb_mm.tables WHERE relation OPERATOR(pg_catalog.=) leaf::pg_catalog.regclass) LIMIT 1",
	1, (const Oid[]) {OIDOID}
};

/* Send a key's new version to all peers.  For a delete, any row with the key will do. */
void
qdb_send_row(QdbSharedTable *table, const QdbRowVersion *version, const QdbRow *row)
{
	Datum		values[QDB_NCHANGE_COLUMNS] = {
		[QDB_CHANGE_ORIGIN] = CStringGetTextDatum(table->region),
		[QDB_CHANGE_KIND] = CharGetDatum(QDB_CHANGE_KIND_ROW),
		[QDB_CHANGE_TABLE] = CStringGetTextDatum(table->name),
		[QDB_CHANGE_SHARING] = CStringGetTextDatum(table->sharing),
		[QDB_CHANGE_VERSION] = PointerGetDatum(qdb_version_to_bytea(version)),
		[QDB_CHANGE_DATA] = JsonbPGetDatum(qdb_row_to_json(table, row, !version->live))
	};
	bool		nulls[QDB_NCHANGE_COLUMNS] = {[QDB_CHANGE_TARGET] = true};

	qdb_send_change(table->changes_table, values, nulls);
}

/*
 * quantadb_mm.send(), whose arguments are the columns of quantadb_mm.changes.
 * DELETE would fail if a publication of all tables includes that table.
 */
Datum
qdb_sql_send_change(PG_FUNCTION_ARGS)
{
	Datum		values[QDB_NCHANGE_COLUMNS];
	bool		nulls[QDB_NCHANGE_COLUMNS];

	PreventCommandIfReadOnly("quantadb_mm.send()");
	qdb_require_supported_version();
	for (int i = 0; i < QDB_NCHANGE_COLUMNS; i++)
	{
		values[i] = PG_GETARG_DATUM(i);
		nulls[i] = PG_ARGISNULL(i);
	}
	qdb_send_change(qdb_internal_relation("changes"), values, nulls);

	/* An apply worker commits asynchronously, which would delay each step of a copy by wal_writer_delay. */
	ForceSyncCommit();
	PG_RETURN_VOID();
}

static bool
is_newly_defined(const QdbSharedTable *table)
{
	bool		isnull;

	return qdb_run_internal(&definer_query, (Datum[]) {Int32GetDatum(table->id)}, NULL) == 1 &&
		TransactionIdIsCurrentTransactionId(DatumGetTransactionId(SPI_getbinval(SPI_tuptable->vals[0],
																				SPI_tuptable->tupdesc, 1, &isnull)));
}

/*
 * The row that a key without a version had at first.  If events are out of
 * order, "old" already has changes of this transaction, and their increments
 * must not pass for initial values.  A row that this transaction has inserted
 * can predate the sharing only if this transaction has also shared the table.
 */
static const QdbRow *
initial_row(QdbSharedTable *table, const QdbRow *written, const QdbRow *old)
{
	QdbRow	   *committed;

	if (table->ncounters == 0)
		return old;
	PushCopiedSnapshot(GetLatestSnapshot());
	GetActiveSnapshot()->curcid = FirstCommandId;
	committed = qdb_read_row(table, written, GetActiveSnapshot());
	PopActiveSnapshot();
	return committed == NULL && old != NULL && is_newly_defined(table) ? old : committed;
}

/*
 * Advance a version to the row's current state.  An update that changes only
 * counters is not a write of the row, so it conflicts with nothing.
 */
static bool
advance_version(const QdbSharedTable *table, QdbRowVersion *version, int64 now, const QdbRow *old, const QdbRow *current)
{
	int64_t		counters[QDB_MAX_COUNTERS];
	bool		counters_only;

	if (current == NULL)
		return qdb_version_write(version, table->writer, now, false);
	counters_only = table->ncounters > 0 && version->live && old != NULL && qdb_same_values(table, old, current, false);
	qdb_row_counters(table, current, counters);
	return (counters_only || qdb_version_write(version, table->writer, now, true)) &&
		qdb_version_count(version, table->writer, now, counters);
}

/*
 * Capture a change of one key.  "old" is NULL for an insert, and "current" is
 * NULL if the key has no row now.  "written" is any row with the key.
 */
static void
capture_key(QdbSharedTable *table, const QdbRow *written, const QdbRow *old, const QdbRow *current)
{
	QdbStoredVersion stored;
	QdbRowVersion version;
	text	   *key;

	if (table->home.region != NULL)
	{
		qdb_capture_home_key(table, written, current);
		return;
	}
	if (table->region_column >= 0 && !qdb_is_own_row(table, written))
		ereport(ERROR,
				(errcode(ERRCODE_CHECK_VIOLATION),
				 errmsg("cannot write a row of table \"%s\" that belongs to another region",
						qdb_current_table_name(table)),
				 errdetail("This is region \"%s\".", table->region),
				 errhint("Write the row in the region that its column \"%s\" names.", table->columns[table->region_column].name)));
	key = qdb_row_key(table, written);
	do
	{
		int64		now = GetCurrentTimestamp();
		const QdbRow *initial;

		qdb_load_version(table, key, &stored, &version);
		if (stored.tuple == NULL && (initial = initial_row(table, written, old)) != NULL)
			qdb_initial_version(table, initial, &version);
		else if (stored.tuple == NULL)
		{
			/* A peer may still have the version with which the key was deleted. */
			int64		purged = qdb_purged_clock(table);

			now = Max(now, purged + 1);
		}
		else if (!stored.live && current == NULL)
			return;
		if (!advance_version(table, &version, now, old, current))
			qdb_too_many_regions(table);
	} while (!qdb_store_version(table, &stored, &version, true));
	qdb_send_row(table, &version, current != NULL ? current : written);
}

/* Has this transaction not changed the event's new row again? */
static bool
is_current(Relation rel, TupleTableSlot *slot)
{
	TupleTableSlot *scratch = table_slot_create(rel, NULL);
	bool		current = table_tuple_fetch_row_version(rel, &slot->tts_tid, SnapshotSelf, scratch);

	ExecDropSingleTupleTableSlot(scratch);
	return current;
}

/*
 * An update that moves a row to another partition fires the trigger of a delete.  Only the failure to lock the row
 * tells them apart in every access method.  A row that the statement cannot see is one that it has inserted itself.
 */
static bool
has_moved(const TriggerData *event)
{
	TupleTableSlot *scratch = table_slot_create(event->tg_relation, NULL);
	ItemPointerData tid = event->tg_trigslot->tts_tid;
	TM_FailureData failure;
	TM_Result	result = table_tuple_lock(event->tg_relation, &tid, GetActiveSnapshot(), scratch,
										  GetActiveSnapshot()->curcid, LockTupleKeyShare, LockWaitSkip, 0, &failure);

	ExecDropSingleTupleTableSlot(scratch);
	return result == TM_SelfModified && ItemPointerIndicatesMovedPartitions(&failure.ctid);
}

/*
 * The peers would only get the delete of a row that moves into a local partition.  The event does not say where the
 * row has gone, so any local partition counts.  The query reads all partitions, and runs once for each statement.
 */
static void
check_move(const TriggerData *event)
{
	static FullTransactionId checked_transaction;
	static CommandId checked_command;
	static Oid	checked_table = InvalidOid;
	Relation	rel = event->tg_relation;

	if (!TRIGGER_FIRED_BY_DELETE(event->tg_event) || !rel->rd_rel->relispartition ||
		(checked_table == RelationGetRelid(rel) && checked_command == GetActiveSnapshot()->curcid &&
		 FullTransactionIdEquals(checked_transaction, GetTopFullTransactionId())) || !has_moved(event))
		return;
	if (qdb_run_internal(&local_partition_query, (Datum[]) {ObjectIdGetDatum(RelationGetRelid(rel))}, NULL) > 0)
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("cannot move a row out of shared partition \"%s\" while partition %s is not shared",
						RelationGetRelationName(rel), SPI_getvalue(SPI_tuptable->vals[0], SPI_tuptable->tupdesc, 1)),
				 errdetail("If the row moved there, the other regions would delete it."),
				 errhint("Share that partition in all regions, or use DELETE and INSERT.")));
	checked_transaction = GetTopFullTransactionId();
	checked_command = GetActiveSnapshot()->curcid;
	checked_table = RelationGetRelid(rel);
}

/* Keys are compared as text, but equal bytes have equal text. */
static bool
has_same_key(QdbSharedTable *table, const QdbRow *old, const QdbRow *new)
{
	for (int k = 0; k < table->nkeys; k++)
	{
		int			i = table->key_columns[k];
		Form_pg_attribute attribute = table->columns[i].attribute;

		if (!datum_image_eq(old->values[i], new->values[i], attribute->attbyval, attribute->attlen))
			return datum_image_eq(PointerGetDatum(qdb_row_key(table, old)), PointerGetDatum(qdb_row_key(table, new)),
								  false, -1);
	}
	return true;
}

/* Returns the new row as JSON if the fences have to be checked. */
static Jsonb *
capture_event(QdbSharedTable *table, const TriggerData *event)
{
	TupleTableSlot *new_slot = TRIGGER_FIRED_BY_INSERT(event->tg_event) ? event->tg_trigslot :
		TRIGGER_FIRED_BY_UPDATE(event->tg_event) ? event->tg_newslot : NULL;
	QdbRow	   *old = TRIGGER_FIRED_BY_INSERT(event->tg_event) ? NULL : qdb_row_from_slot(table, event->tg_trigslot);
	QdbRow	   *new = new_slot != NULL ? qdb_row_from_slot(table, new_slot) : NULL;

	if (old != NULL && table->home.region != NULL)
		qdb_capture_departure(table, old, new);
	if (new == NULL && table->home.region != NULL)
	{
		qdb_capture_home_delete(table, old);
		return NULL;
	}
	if (table->keyless)
	{
		if (old != NULL)
			qdb_capture_home_key(table, old, NULL);
		if (new != NULL)
			qdb_capture_home_key(table, new, new);
		return NULL;
	}

	/* An update of the key deletes one row and inserts another. */
	if (old != NULL && (new == NULL || !has_same_key(table, old, new)))
	{
		capture_key(table, old, old, qdb_lock_row(table, old));
		old = NULL;
	}
	if (new != NULL)
		capture_key(table, new, old, is_current(event->tg_relation, new_slot) ? new : qdb_lock_row(table, new));
	return table->fenced && new != NULL ? qdb_row_to_json(table, new, false) : NULL;
}

Datum
qdb_sql_capture_change(PG_FUNCTION_ARGS)
{
	const TriggerData *event = (TriggerData *) fcinfo->context;
	QdbSharedTable *table;
	QdbSavedUser saved;
	Jsonb	   *data;

	if (!CALLED_AS_TRIGGER(fcinfo) || !TRIGGER_FIRED_AFTER(event->tg_event) || !TRIGGER_FIRED_FOR_ROW(event->tg_event))
		ereport(ERROR,
				(errcode(ERRCODE_E_R_I_E_TRIGGER_PROTOCOL_VIOLATED),
				 errmsg("function \"%s\" must be fired AFTER ROW", "capture_change")));
	if (qdb_runs_command_of_peer() || qdb_acts_on_local_table())
		ereport(ERROR,
				(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
				 errmsg("the command writes to shared table \"%s\"", RelationGetRelationName(event->tg_relation))));
	if (qdb_applying_change)
		return PointerGetDatum(NULL);

	SPI_connect();
	table = qdb_shared_table(RelationGetRelid(event->tg_relation));
	if (table == NULL)
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("table \"%s\" has the trigger of a shared table, but is not shared", RelationGetRelationName(event->tg_relation)),
				 errhint("Drop the triggers quantadb_capture and quantadb_no_truncate.")));
	if (table->home.region != NULL)
		table = qdb_pin_home(table);
	if (table->awaited_peer != NULL)
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("cannot write to shared table \"%s\" until this region has caught up with peer \"%s\"",
						qdb_current_table_name(table), table->awaited_peer),
				 errdetail("This region has been restored, recovered or set up again, or has missed the creation of the table."),
				 errhint("See why_not in quantadb_peers. If the peer is gone, or this is only a copy of the database, call quantadb_remove_peer().")));
	check_move(event);
	qdb_become_owner(table, &saved);
	data = capture_event(table, event);
	qdb_restore_user(&saved);
	if (table->fenced)
		qdb_run_internal(&fences_call, (Datum[]) {Int32GetDatum(table->id), PointerGetDatum(data)},
						 (bool[]) {false, data == NULL});
	SPI_finish();
	return PointerGetDatum(NULL);
}
