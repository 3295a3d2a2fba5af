/*-------------------------------------------------------------------------
 *
 * apply.c
 *		Apply a peer's messages in one subtransaction, or find the one that fails.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/xact.h"
#include "catalog/pg_type.h"
#include "executor/executor.h"
#include "miscadmin.h"
#include "utils/builtins.h"
#include "utils/guc.h"
#include "utils/resowner.h"

#include "multimaster/batch.h"
#include "multimaster/ddl_support.h"
#include "multimaster/peers.h"

#define MAX_DEADLOCKS		10
#define DDL_LOCK_TIMEOUT	"3s"

/*
 * The passes over the messages about tables with several writers.  Other messages
 * come last, because they can act on the rows of their transaction.
 */
typedef enum Pass
{
	ROWS_BETWEEN_DDL, ROWS, FINAL_ROWS, PARENTS, OTHER_MESSAGES
} Pass;

static QdbStatement message_call = {
	"SELECT quantadb_mm.receive_message($1, $2, $3, $4)",
	4, (const Oid[]) {TEXTOID, CHAROID, TEXTOID, JSONBOID}
};
static QdbStatement home_message_call = {
	"SELECT quantadb_mm.receive_home_message($1, $2, $3, $4, $5)",
	5, (const Oid[]) {TEXTOID, CHAROID, TEXTOID, TEXTOID, JSONBOID}
};
static QdbStatement arrived_call = {"SELECT quantadb_mm.check_arrived($1)", 1, (const Oid[]) {TEXTOID}};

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
		batch->maybe_purged = qdb_missed_purge(table, origin, NULL);
		batch->relid = table->relid;
	}
	change.maybe_purged = change.copy && batch->maybe_purged;

	error_context_stack = &context;
	qdb_become_owner(table, &saved);
	qdb_merge_change(table, &change);
	qdb_restore_user(&saved);
	error_context_stack = context.previous;
}

/* The empty target stands for all regions, like a null one. */
static bool
is_for_us(const QdbSharedTable *table, const char *origin, const char *target)
{
	if (strcmp(origin, table->region) == 0)
		return false;
	return target == NULL || target[0] == '\0' || strcmp(target, table->region) == 0;
}

static const char *
since_of(const char *sharing)
{
	const char *since = strstr(sharing, " since ");

	return since != NULL ? since : "";
}

/* NULL for a message from before or after replicated DDL has created the table again, or changed its kind. */
static QdbSharedTable *
named_table(const QdbBatch *batch)
{
	QdbSharedTable *table = qdb_shared_table_named(qdb_message_text(batch, QDB_CHANGE_TABLE));
	const char *since = since_of(qdb_message_text(batch, QDB_CHANGE_SHARING));

	return table != NULL && strcmp(since, since_of(table->sharing)) == 0 ? table : NULL;
}

/*
 * The table that the current message is about; NULL if we ignore the message.  One that
 * is ahead of our log fails, and is held.  Descriptions are repeated, and the queue of
 * home tables has its own order.  Sharing a table requests a copy.
 */
static QdbSharedTable *
addressed_table(const QdbBatch *batch)
{
	QdbSharedTable *table = named_table(batch);

	if (table == NULL && !qdb_is_home_message(batch) && qdb_message_kind(batch) != QDB_CHANGE_KIND_DESCRIPTION &&
		qdb_has_migrations())
	{
		qdb_run_internal(&arrived_call, &batch->slot->tts_values[QDB_CHANGE_SHARING], NULL);
		table = named_table(batch); /* the entry may just have been applied */
	}
	if (table == NULL ||
		!is_for_us(table, qdb_message_text(batch, QDB_CHANGE_ORIGIN), qdb_message_text(batch, QDB_CHANGE_TARGET)))
		return NULL;
	return table;
}

static void
check_parents(const QdbBatch *batch, QdbSharedTable *table)
{
	Jsonb	   *data = DatumGetJsonbP(batch->slot->tts_values[QDB_CHANGE_DATA]);
	QdbSavedUser saved;

	qdb_become_owner(table, &saved);
	qdb_check_parents(table, qdb_row_from_json(table, data, true, qdb_message_text(batch, QDB_CHANGE_ORIGIN)));
	qdb_restore_user(&saved);
}

static void
apply_message(QdbBatch *batch, Pass pass, QdbMergeStep step)
{
	const Datum *values = batch->slot->tts_values;
	QdbSharedTable *table = addressed_table(batch);

	if (table == NULL)
		return;
	qdb_check_sharing(batch, table);
	batch->owned = table->region_column >= 0;
	if (qdb_message_kind(batch) != QDB_CHANGE_KIND_ROW)
		qdb_run_internal(&message_call,
						 (Datum[]) {values[QDB_CHANGE_ORIGIN], values[QDB_CHANGE_KIND], values[QDB_CHANGE_TABLE], values[QDB_CHANGE_DATA]},
						 (bool[]) {false, false, false, batch->slot->tts_isnull[QDB_CHANGE_DATA]});
	else if (pass != PARENTS)
	{
		batch->wrote_children |= table->parent_checks != NIL;
		apply_row(batch, table, qdb_message_text(batch, QDB_CHANGE_ORIGIN), step);
	}
	else if (table->parent_checks != NIL)
		check_parents(batch, table);
}

static void
visit_message(QdbBatch *batch, Pass pass)
{
	bool		row = qdb_message_kind(batch) == QDB_CHANGE_KIND_ROW;
	bool		in_steps = row && qdb_has_current_table(batch, batch->in_steps);
	bool		early = strchr(QDB_CHANGE_KINDS_EARLY, qdb_message_kind(batch)) != NULL;
	bool		due[] = {
		[ROWS_BETWEEN_DDL] = row,[ROWS] = early && !(row && batch->has_entries),[FINAL_ROWS] = in_steps,
		[PARENTS] = row,[OTHER_MESSAGES] = !early
	};

	batch->owned = false;
	if (!due[pass] || qdb_is_home_message(batch) || qdb_is_left_out(batch))
		return;
	SPI_connect();
	apply_message(batch, pass, !in_steps ? QDB_MERGE_AT_ONCE : pass == FINAL_ROWS ? QDB_MERGE_FILL : QDB_MERGE_VACATE);
	SPI_finish();
}

/* Visit the messages between two positions.  The second one is then the current message, if it exists. */
static void
run_between(QdbBatch *batch, Pass pass, int64 after, int64 before)
{
	qdb_rewind_batch(batch);
	while (qdb_next_message(batch) && batch->position < before)
	{
		if (batch->position > after)
			visit_message(batch, pass);
	}
	batch->owned = false;
}

static void
run_pass(QdbBatch *batch, Pass pass)
{
	run_between(batch, pass, 0, PG_INT64_MAX);
}

static void
apply_home_message(QdbBatch *batch)
{
	const Datum *values = batch->slot->tts_values;
	QdbSharedTable *table;

	if (qdb_message_kind(batch) != QDB_CHANGE_KIND_PUT && qdb_message_kind(batch) != QDB_CHANGE_KIND_REMOVE)
	{
		Datum		arguments[] = {
			values[QDB_CHANGE_ORIGIN], values[QDB_CHANGE_KIND], values[QDB_CHANGE_TABLE], values[QDB_CHANGE_SHARING],
			values[QDB_CHANGE_DATA]
		};

		qdb_apply_net_changes(batch);
		qdb_run_internal(&home_message_call, arguments,
						 (bool[]) {false, false, false, false, batch->slot->tts_isnull[QDB_CHANGE_DATA]});
	}
	else if ((table = addressed_table(batch)) != NULL)
		qdb_apply_home_change(batch, table);
}

/*
 * These come first, because they bring the parent rows that the others need.  If
 * there is DDL among them, all rows keep their places between the commands.  Returns
 * the position up to which the rows have had their second step.
 */
static int64
apply_home_messages(QdbBatch *batch)
{
	int64		filled = 0;

	qdb_rewind_batch(batch);
	while (qdb_next_message(batch))
	{
		batch->owned = false;
		if (batch->has_entries)
			visit_message(batch, ROWS_BETWEEN_DDL);
		if (!qdb_is_home_message(batch) || qdb_is_left_out(batch))
			continue;
		if (batch->in_steps != NIL && qdb_message_kind(batch) == QDB_CHANGE_KIND_ENTRY)
		{
			run_between(batch, FINAL_ROWS, filled, batch->position);
			filled = batch->position;
		}
		SPI_connect();
		apply_home_message(batch);
		SPI_finish();
	}
	batch->owned = false;
	qdb_apply_net_changes(batch);
	return filled;
}

static void
apply_messages(QdbBatch *batch)
{
	int64		filled = 0;

	batch->wrote_children = batch->removed_parents = false;
	if (batch->has_home_messages)
		filled = apply_home_messages(batch);
	if (batch->has_rows || batch->has_other_messages)
		run_pass(batch, ROWS);
	if (batch->in_steps != NIL)
		run_between(batch, FINAL_ROWS, filled, PG_INT64_MAX);
	if (batch->wrote_children)
		run_pass(batch, PARENTS);
	qdb_check_removed_parents(batch);
	if (batch->has_other_messages)
		run_pass(batch, OTHER_MESSAGES);
}

/* Deferred work has left only the position of its message. */
static void
return_to_failure(QdbBatch *batch)
{
	int64		position = batch->position;

	ExecClearTuple(batch->slot);
	qdb_rewind_batch(batch);
	while (batch->position < position && qdb_next_message(batch))
		;
}

static ErrorData *
try_batch(QdbBatch *batch)
{
	MemoryContext caller = CurrentMemoryContext;
	ResourceOwner owner = CurrentResourceOwner;
	ErrorData  *volatile error = NULL;

	batch->position = 0;
	BeginInternalSubTransaction(NULL);
	MemoryContextSwitchTo(caller);
	qdb_applying_change = true;
	qdb_track_new_enums(true);
	PG_TRY();
	{
		int			guc_level = NewGUCNestLevel();

		/* A row that waits keeps the locks of earlier commands too. */
		if (batch->has_entries)
			(void) set_config_option("lock_timeout", DDL_LOCK_TIMEOUT, PGC_USERSET, PGC_S_SESSION, GUC_ACTION_SAVE,
									 true, 0, false);
		apply_messages(batch);
		AtEOXact_GUC(false, guc_level);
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
	qdb_track_new_enums(false);
	MemoryContextSwitchTo(caller);
	CurrentResourceOwner = owner;
	if (error != NULL)
		return_to_failure(batch);
	return error;
}

/* DDL waits only briefly for a lock, because readers queue behind it.  It is then held, and tried again later. */
bool
qdb_ddl_gave_up(const QdbBatch *batch, const ErrorData *error)
{
	return batch->has_entries && !qdb_is_held_whole(batch) && error->sqlerrcode == ERRCODE_LOCK_NOT_AVAILABLE;
}

/* An error that is due to the moment or to the server, and not to the change.  A missing library is neither. */
static bool
is_passing(int sqlstate)
{
	if (sqlstate == ERRCODE_UNDEFINED_FILE)
		return false;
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

/* An error that the net effect of a home table's changes may avoid. */
static bool
depends_on_order(int sqlstate)
{
	return sqlstate == ERRCODE_UNIQUE_VIOLATION || sqlstate == ERRCODE_EXCLUSION_VIOLATION ||
		sqlstate == ERRCODE_NO_DATA_FOUND;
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
		if ((is_passing(error->sqlerrcode) && !qdb_ddl_gave_up(batch, error)) || TupIsNull(batch->slot))
			ReThrowError(error);
		if (qdb_is_home_message(batch) && !batch->nets && depends_on_order(error->sqlerrcode))
		{
			batch->nets = true;
			continue;
		}
		if (error->sqlerrcode != ERRCODE_UNIQUE_VIOLATION || !batch->owned ||
			qdb_has_current_table(batch, batch->in_steps))
			break;
		batch->in_steps = lappend(batch->in_steps, qdb_message_text(batch, QDB_CHANGE_TABLE));
	}
	return error;
}
