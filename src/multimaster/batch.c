/*-------------------------------------------------------------------------
 *
 * batch.c
 *		Apply a peer's messages in one subtransaction, or find the one that fails.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/xact.h"
#include "catalog/pg_type.h"
#include "executor/executor.h"
#include "miscadmin.h"
#include "nodes/makefuncs.h"
#include "utils/builtins.h"
#include "utils/resowner.h"

#include "multimaster/batch.h"

#define MAX_DEADLOCKS		10

/* Other messages come last, because they can act on the rows of their transaction. */
typedef enum Pass
{
	ROWS, FINAL_ROWS, OTHER_MESSAGES
} Pass;

static QdbStatement message_call = {
	"SELECT quantadb_mm.receive_message($1, $2, $3, $4)",
	4, (const Oid[]) {TEXTOID, CHAROID, TEXTOID, JSONBOID}
};

/* The batch belongs to the current memory context and resource owner, and spills to disk. */
QdbBatch *
qdb_new_batch(void)
{
	static const Oid types[QDB_NMESSAGE_COLUMNS] = {TEXTOID, TEXTOID, CHAROID, TEXTOID, TEXTOID, BYTEAOID, JSONBOID, INT8OID};
	List	   *columns = NIL;
	QdbBatch   *batch = palloc0(sizeof(QdbBatch));

	for (int i = 0; i < QDB_NMESSAGE_COLUMNS; i++)
		columns = lappend(columns, makeNullConst(types[i], -1, InvalidOid));
	batch->messages = tuplestore_begin_heap(false, false, work_mem);
	batch->slot = MakeSingleTupleTableSlot(ExecTypeFromExprList(columns), &TTSOpsMinimalTuple);
	batch->only_rows = true;
	return batch;
}

void
qdb_add_message(QdbBatch *batch, Datum *values, bool *nulls)
{
	if (nulls[QDB_CHANGE_ORIGIN] || nulls[QDB_CHANGE_KIND] || nulls[QDB_CHANGE_TABLE] || nulls[QDB_CHANGE_SHARING])
		elog(ERROR, "incomplete message in quantadb_mm.changes");
	batch->only_rows &= DatumGetChar(values[QDB_CHANGE_KIND]) == QDB_CHANGE_KIND_ROW;
	tuplestore_putvalues(batch->messages, batch->slot->tts_tupleDescriptor, values, nulls);
}

/* Call tuplestore_rescan() to start over. */
bool
qdb_next_message(QdbBatch *batch)
{
	MemoryContext caller = MemoryContextSwitchTo(batch->slot->tts_mcxt);
	bool		found = tuplestore_gettupleslot(batch->messages, true, false, batch->slot);

	MemoryContextSwitchTo(caller);
	CHECK_FOR_INTERRUPTS();
	if (found)
		slot_getallattrs(batch->slot);
	return found;
}

char *
qdb_message_text(const QdbBatch *batch, QdbChangeColumn column)
{
	return batch->slot->tts_isnull[column] ? NULL : TextDatumGetCString(batch->slot->tts_values[column]);
}

static char
message_kind(const QdbBatch *batch)
{
	return DatumGetChar(batch->slot->tts_values[QDB_CHANGE_KIND]);
}

static bool
has_current_table(const QdbBatch *batch, const List *names)
{
	const text *name = DatumGetTextPP(batch->slot->tts_values[QDB_CHANGE_TABLE]);
	ListCell   *cell;

	foreach(cell, names)
	{
		if (strlen(lfirst(cell)) == VARSIZE_ANY_EXHDR(name) && memcmp(lfirst(cell), VARDATA_ANY(name), VARSIZE_ANY_EXHDR(name)) == 0)
			return true;
	}
	return false;
}

/* The messages that start and stop a copy, and keep it going, overtake held changes, which may need the rest of that copy. */
bool
qdb_is_unordered(const QdbBatch *batch)
{
	return strchr(QDB_CHANGE_KINDS_UNORDERED, message_kind(batch)) != NULL;
}

bool
qdb_is_left_out(const QdbBatch *batch)
{
	return has_current_table(batch, qdb_is_unordered(batch) ? batch->stuck : batch->held);
}

static void
report_table(void *table)
{
	errcontext("merging a change of a peer into shared table \"%s\"", ((QdbSharedTable *) table)->name);
}

static void
apply_row(QdbBatch *batch, QdbSharedTable *table, const char *origin, QdbMergeStep step)
{
	ErrorContextCallback context = {.previous = error_context_stack,.callback = report_table,.arg = table};
	const TupleTableSlot *message = batch->slot;
	QdbSavedUser saved;
	QdbChange	change;

	if (message->tts_isnull[QDB_CHANGE_VERSION] || message->tts_isnull[QDB_CHANGE_DATA])
		elog(ERROR, "incomplete change from region \"%s\"", origin);
	change.origin = origin;
	change.copy = !message->tts_isnull[QDB_CHANGE_TARGET];
	change.step = step;
	change.data = DatumGetJsonbP(message->tts_values[QDB_CHANGE_DATA]);
	qdb_version_from_datum(table, message->tts_values[QDB_CHANGE_VERSION], &change.version);
	if (change.copy && batch->relid != table->relid)
	{
		batch->maybe_purged = qdb_extension_is_updated() && qdb_missed_purge(table, origin, NULL);
		batch->relid = table->relid;
	}
	change.maybe_purged = change.copy && batch->maybe_purged;

	error_context_stack = &context;
	qdb_become_user(table->owner, &saved);
	qdb_use_canonical_settings(table);
	qdb_merge_change(table, &change);
	qdb_restore_user(&saved);
	error_context_stack = context.previous;
}

/* The empty target stands for all regions that have version 0.4.0 or later of the extension. */
static bool
is_for_us(const QdbSharedTable *table, const char *origin, const char *target)
{
	if (strcmp(origin, table->region) == 0)
		return false;
	return target == NULL || (target[0] == '\0' ? qdb_extension_is_updated() : strcmp(target, table->region) == 0);
}

static void
apply_message(QdbBatch *batch, QdbMergeStep step)
{
	const Datum *values = batch->slot->tts_values;
	const char *origin = qdb_message_text(batch, QDB_CHANGE_ORIGIN);
	const char *sharing = qdb_message_text(batch, QDB_CHANGE_SHARING);
	QdbSharedTable *table = qdb_shared_table_named(qdb_message_text(batch, QDB_CHANGE_TABLE));

	/* Sharing the table later requests a copy, which includes this change. */
	if (table == NULL || !is_for_us(table, origin, qdb_message_text(batch, QDB_CHANGE_TARGET)))
		return;
	if (strcmp(sharing, table->sharing) != 0)
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("table \"%s\" is shared differently in region \"%s\"", table->name, origin),
				 errdetail("It is \"%s\" there, and \"%s\" here.", sharing, table->sharing),
				 errhint("Call quantadb_unshare() in both regions, wait for the peers, and share the table in the same way.")));
	batch->owned = table->region_column >= 0;
	if (message_kind(batch) == QDB_CHANGE_KIND_ROW)
		apply_row(batch, table, origin, step);
	else
		qdb_run_internal(&message_call,
						 (Datum[]) {values[QDB_CHANGE_ORIGIN], values[QDB_CHANGE_KIND], values[QDB_CHANGE_TABLE], values[QDB_CHANGE_DATA]},
						 (bool[]) {false, false, false, batch->slot->tts_isnull[QDB_CHANGE_DATA]});
}

static void
run_pass(QdbBatch *batch, Pass pass)
{
	tuplestore_rescan(batch->messages);
	while (qdb_next_message(batch))
	{
		bool		in_steps = message_kind(batch) == QDB_CHANGE_KIND_ROW && has_current_table(batch, batch->in_steps);
		bool		early = strchr(QDB_CHANGE_KINDS_EARLY, message_kind(batch)) != NULL;

		if (qdb_is_left_out(batch) || !(pass == ROWS ? early : pass == FINAL_ROWS ? in_steps : !early))
			continue;
		batch->owned = false;
		qdb_connect_spi();
		apply_message(batch, !in_steps ? QDB_MERGE_AT_ONCE : pass == ROWS ? QDB_MERGE_VACATE : QDB_MERGE_FILL);
		SPI_finish();
	}
}

static ErrorData *
try_batch(QdbBatch *batch)
{
	MemoryContext caller = CurrentMemoryContext;
	ResourceOwner owner = CurrentResourceOwner;
	ErrorData  *volatile error = NULL;

	ExecClearTuple(batch->slot);
	BeginInternalSubTransaction(NULL);
	MemoryContextSwitchTo(caller);
	qdb_applying_change = true;
	PG_TRY();
	{
		run_pass(batch, ROWS);
		if (batch->in_steps != NIL)
			run_pass(batch, FINAL_ROWS);
		if (!batch->only_rows)
			run_pass(batch, OTHER_MESSAGES);
		ReleaseCurrentSubTransaction();
	}
	PG_CATCH();
	{
		MemoryContextSwitchTo(caller);
		error = CopyErrorData();
		FlushErrorState();
		RollbackAndReleaseCurrentSubTransaction();
	}
	PG_END_TRY();
	qdb_applying_change = false;
	MemoryContextSwitchTo(caller);
	CurrentResourceOwner = owner;
	return error;
}

/* An error that is due to the moment or to the server, and not to the change. */
static bool
is_passing(int sqlstate)
{
	switch (ERRCODE_TO_CATEGORY(sqlstate))
	{
		case ERRCODE_INVALID_TRANSACTION_STATE:
		case ERRCODE_TRANSACTION_ROLLBACK:
		case ERRCODE_INSUFFICIENT_RESOURCES:
		case ERRCODE_OPERATOR_INTERVENTION:
		case ERRCODE_SYSTEM_ERROR:
			return true;
	}
	return sqlstate == ERRCODE_LOCK_NOT_AVAILABLE;
}

/*
 * Returns NULL if all messages that are not left out have been applied.
 * Otherwise none has, and the result is the error of the current message.
 *
 * Only an owned table can be merged in steps.  In any other, a local UPDATE that
 * waits for a row would find it deleted.
 */
ErrorData *
qdb_apply_batch(QdbBatch *batch)
{
	int			deadlocks = 0;
	ErrorData  *error;

	while ((error = try_batch(batch)) != NULL)
	{
		if (error->sqlerrcode == ERRCODE_T_R_DEADLOCK_DETECTED && ++deadlocks < MAX_DEADLOCKS)
			continue;
		if (is_passing(error->sqlerrcode) || TupIsNull(batch->slot))
			ReThrowError(error);
		if (error->sqlerrcode != ERRCODE_UNIQUE_VIOLATION || !batch->owned || has_current_table(batch, batch->in_steps))
			break;
		batch->in_steps = lappend(batch->in_steps, qdb_message_text(batch, QDB_CHANGE_TABLE));
	}
	return error;
}
