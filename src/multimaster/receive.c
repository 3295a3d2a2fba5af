/*-------------------------------------------------------------------------
 *
 * receive.c
 *		Collect the messages of a peer's transaction, and apply or hold them before it commits.
 *
 * The trigger on quantadb_mm.changes runs in the apply worker of a subscription,
 * and stores nothing in that table.  If a change fails, the transaction is applied
 * without the changes of its table, which go into quantadb_mm.held.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/detoast.h"
#include "access/xact.h"
#include "catalog/pg_type.h"
#include "commands/trigger.h"
#include "replication/logicalworker.h"
#include "replication/origin.h"
#include "utils/builtins.h"
#include "utils/memutils.h"
#include "utils/resowner.h"
#include "utils/snapmgr.h"

#include "base/rows.h"
#include "multimaster/batch.h"
#include "multimaster/peers.h"
#include "server/slots.h"

#define ROWS_PER_FETCH		100
#define HELD_OVERHEAD_BYTES	200 /* as in quantadb_mm.held_bytes() */

PG_FUNCTION_INFO_V1(qdb_sql_receive_change);
PG_FUNCTION_INFO_V1(qdb_sql_apply_held);

/* The lock keeps a retry from ending the hold before it can see what we add. */
static QdbStatement holds_query = {
	"SELECT table_name FROM quantadb_mm.holds WHERE peer OPERATOR(pg_catalog.=) $1 FOR KEY SHARE",
	1, (const Oid[]) {TEXTOID}
};
static QdbStatement hold_call = {
	"SELECT quantadb_mm.hold($1, $2, $3, $4, $5, $6)",
	6, (const Oid[]) {TEXTOID, TEXTOID, TEXTOID, TEXTOID, TEXTOID, JSONBOID}
};
static QdbStatement size_query = {"SELECT quantadb_mm.held_bytes($1)", 1, (const Oid[]) {TEXTOID}};
static QdbStatement held_insert = {
	"INSERT INTO quantadb_mm.held (peer, target, kind, table_name, sharing, version, data, family) "
	"SELECT $1, $2, $3, $4, $5, $6, $7, family FROM quantadb_mm.holds "
	"WHERE peer OPERATOR(pg_catalog.=) $1 AND table_name OPERATOR(pg_catalog.=) coalesce($8, quantadb_mm.queue($4, $5))",
	QDB_NCHANGE_COLUMNS + 1, (const Oid[]) {TEXTOID, TEXTOID, CHAROID, TEXTOID, TEXTOID, BYTEAOID, JSONBOID, TEXTOID}
};

/* Of the current transaction, in its memory context. */
static QdbBatch *received = NULL;
static Datum origin;

/* Only this process begins a hold for its peer. */
static bool may_have_holds = true;

/* Only this process adds changes of its peer, so their true size is at most this.  It is -1 until it is measured. */
static int64 held_bytes = -1;

static void
read_holds(QdbBatch *batch)
{
	MemoryContext caller = CurrentMemoryContext;
	uint64		count;

	SPI_connect();
	count = qdb_run_internal(&holds_query, &origin, NULL);
	MemoryContextSwitchTo(caller);
	may_have_holds = count > 0;
	batch->held = NIL;
	for (uint64 i = 0; i < count; i++)
		batch->held = lappend(batch->held, SPI_getvalue(SPI_tuptable->vals[i], SPI_tuptable->tupdesc, 1));
	SPI_finish();
}

/* Hold the table of the current message, which has failed.  If DDL has given up waiting, that is held instead. */
static void
begin_hold(QdbBatch *batch, const ErrorData *error)
{
	const TupleTableSlot *message = batch->slot;
	Datum		values[] = {
		origin, message->tts_values[QDB_CHANGE_TABLE],
		qdb_ddl_gave_up(batch, error) ? CStringGetTextDatum("home") : message->tts_values[QDB_CHANGE_SHARING],
		CStringGetTextDatum(error->message), CStringGetTextDatum(error->hint != NULL ? error->hint : ""),
		message->tts_values[QDB_CHANGE_DATA]
	};

	qdb_call_internal(&hold_call, values,
					  (bool[]) {false, false, false, false, error->hint == NULL, message->tts_isnull[QDB_CHANGE_DATA]});
	if (qdb_is_unordered(batch) && !qdb_is_home_message(batch))
		batch->stuck = lappend(batch->stuck, qdb_message_text(batch, QDB_CHANGE_TABLE));
	read_holds(batch);
}

/*
 * At the limit, the apply worker fails instead of confirming the transaction.
 * The peer's changes then stay in its WAL, where the limits on a slot apply.
 */
static void
check_held_size(void)
{
	int64		limit = qdb_max_held_kb * INT64CONST(1024);
	bool		isnull;

	if (held_bytes >= 0 && held_bytes < limit)
		return;
	SPI_connect();
	qdb_run_internal(&size_query, &origin, NULL);
	held_bytes = DatumGetInt64(SPI_getbinval(SPI_tuptable->vals[0], SPI_tuptable->tupdesc, 1, &isnull));
	SPI_finish();
	if (held_bytes >= limit)
		ereport(ERROR,
				(errcode(ERRCODE_CONFIGURATION_LIMIT_EXCEEDED),
				 errmsg("held changes of peer \"%s\" have reached \"%s\"",
						TextDatumGetCString(origin), "quantadb.max_held_size"),
				 errhint("Remove the cause that held_error in quantadb_peers shows, or increase the limit.")));
}

static void
store_held(QdbBatch *batch)
{
	Datum		values[QDB_NCHANGE_COLUMNS + 1] = {[QDB_NCHANGE_COLUMNS] = CStringGetTextDatum(QDB_HOME_QUEUE)};
	bool		nulls[QDB_NCHANGE_COLUMNS + 1];
	bool		first = true;

	qdb_rewind_batch(batch);
	while (qdb_next_message(batch))
	{
		if (!qdb_is_left_out(batch))
			continue;
		if (first)
			check_held_size();
		first = false;
		memcpy(values, batch->slot->tts_values, QDB_NCHANGE_COLUMNS * sizeof(Datum));
		memcpy(nulls, batch->slot->tts_isnull, QDB_NCHANGE_COLUMNS * sizeof(bool));
		nulls[QDB_NCHANGE_COLUMNS] = !qdb_waits_for_ddl(batch);
		if (held_bytes >= 0)
			held_bytes += HELD_OVERHEAD_BYTES +
				(nulls[QDB_CHANGE_DATA] ? 0 : toast_raw_datum_size(values[QDB_CHANGE_DATA]));
		if (qdb_call_internal(&held_insert, values, nulls) != 1)
			elog(ERROR, "could not hold a change of shared table \"%s\"", qdb_message_text(batch, QDB_CHANGE_TABLE));
	}
}

/*
 * The apply worker has already set the position that this commit advances the
 * replication origin to.  The abort of a subtransaction would advance it too, and
 * the transaction would be skipped after a crash.
 */
static void
apply_received(QdbBatch *batch)
{
	XLogRecPtr	position = qdb_origin_lsn;
	ErrorData  *error;

	qdb_origin_lsn = InvalidXLogRecPtr;
	PushActiveSnapshot(GetTransactionSnapshot());
	if (may_have_holds)
		read_holds(batch);
	while ((error = qdb_apply_batch(batch)) != NULL)
		begin_hold(batch, error);
	if (batch->held != NIL)
	{
		store_held(batch);
		qdb_retry_held_soon();
	}
	PopActiveSnapshot();
	tuplestore_end(batch->messages);
	qdb_origin_lsn = position;
}

static void
on_transaction(XactEvent event, void *arg)
{
	QdbBatch   *batch = received;

	received = NULL;
	if (batch != NULL && (event == XACT_EVENT_PRE_COMMIT || event == XACT_EVENT_PRE_PREPARE))
	{
		MemoryContext caller = MemoryContextSwitchTo(TopTransactionContext);

		apply_received(batch);
		MemoryContextSwitchTo(caller);
	}
}

static void
begin_receiving(Datum first_origin)
{
	static bool registered = false;
	MemoryContext caller = MemoryContextSwitchTo(TopTransactionContext);
	ResourceOwner owner = CurrentResourceOwner;

	if (!registered)
		RegisterXactCallback(on_transaction, NULL);
	registered = true;
	CurrentResourceOwner = TopTransactionResourceOwner;
	received = qdb_new_batch();
	origin = PointerGetDatum(DatumGetTextPCopy(first_origin));
	CurrentResourceOwner = owner;
	MemoryContextSwitchTo(caller);
}

Datum
qdb_sql_receive_change(PG_FUNCTION_ARGS)
{
	const TriggerData *event = (TriggerData *) fcinfo->context;
	Datum		values[QDB_NMESSAGE_COLUMNS] = {0};
	bool		nulls[QDB_NMESSAGE_COLUMNS] = {[QDB_MESSAGE_ID] = true};

	if (!CALLED_AS_TRIGGER(fcinfo) || !TRIGGER_FIRED_BEFORE(event->tg_event) || !TRIGGER_FIRED_FOR_ROW(event->tg_event) ||
		!TRIGGER_FIRED_BY_INSERT(event->tg_event) || RelationGetDescr(event->tg_relation)->natts != QDB_NCHANGE_COLUMNS)
		ereport(ERROR,
				(errcode(ERRCODE_E_R_I_E_TRIGGER_PROTOCOL_VIOLATED),
				 errmsg("function \"%s\" must be fired BEFORE INSERT on quantadb_mm.changes", "receive_change")));

	if (!IsLogicalWorker())
		return PointerGetDatum(event->tg_trigtuple);
	if (IsSubTransaction())
		ereport(ERROR,
				(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
				 errmsg("cannot apply a peer's transaction before its commit"),
				 errhint("Set the subscription's option \"streaming\" to off.")));
	heap_deform_tuple(event->tg_trigtuple, RelationGetDescr(event->tg_relation), values, nulls);
	if (nulls[QDB_CHANGE_ORIGIN])
		elog(ERROR, "incomplete message in quantadb_mm.changes");
	if (received == NULL)
		begin_receiving(values[QDB_CHANGE_ORIGIN]);
	qdb_add_message(received, values, nulls);
	return PointerGetDatum(NULL);
}

static void
fill_batch(QdbBatch *batch, const char *cursor_name)
{
	Portal		cursor;

	SPI_connect();
	if ((cursor = SPI_cursor_find(cursor_name)) == NULL || cursor->tupDesc->natts != QDB_NMESSAGE_COLUMNS)
		elog(ERROR, "expected a cursor on held changes");
	for (SPI_cursor_fetch(cursor, true, ROWS_PER_FETCH); SPI_processed > 0; SPI_cursor_fetch(cursor, true, ROWS_PER_FETCH))
	{
		for (uint64 i = 0; i < SPI_processed; i++)
		{
			Datum		values[QDB_NMESSAGE_COLUMNS];
			bool		nulls[QDB_NMESSAGE_COLUMNS];

			heap_deform_tuple(SPI_tuptable->vals[i], SPI_tuptable->tupdesc, values, nulls);
			qdb_add_message(batch, values, nulls);
		}
		SPI_freetuptable(SPI_tuptable);
	}
	SPI_finish();
}

/*
 * quantadb_mm.apply_held(messages, OUT id, OUT code, OUT error, OUT hint): apply all
 * messages of a cursor and return NULL, or apply none and describe the failure.
 */
Datum
qdb_sql_apply_held(PG_FUNCTION_ARGS)
{
	QdbBatch   *batch = qdb_new_batch();
	ErrorData  *error;
	Datum		id;

	if (SessionReplicationRole != SESSION_REPLICATION_ROLE_REPLICA)
		elog(ERROR, "held changes must be applied with session_replication_role = replica");
	fill_batch(batch, text_to_cstring(PG_GETARG_TEXT_PP(0)));
	error = qdb_apply_batch(batch);
	id = batch->slot->tts_values[QDB_MESSAGE_ID];
	tuplestore_end(batch->messages);
	if (error == NULL)
		PG_RETURN_NULL();
	return QDB_FORM_ROW(fcinfo, QDB_DATUM(id), QDB_LOCAL(unpack_sql_state(error->sqlerrcode)),
						QDB_LOCAL(error->message), QDB_LOCAL(error->hint));
}
