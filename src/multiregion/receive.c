/*-------------------------------------------------------------------------
 *
 * receive.c
 *		The trigger on quantadb_mm.changes that receives the peers' messages.
 *
 * It runs in the apply worker of a subscription, and stores none of them.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "catalog/pg_type.h"
#include "commands/trigger.h"
#include "utils/builtins.h"

#include "multiregion/engine.h"

PG_FUNCTION_INFO_V1(qdb_sql_receive_change);

static QdbStatement message_call = {
	"SELECT quantadb_mm.receive_message($1, $2, $3, $4)",
	4, (const Oid[]) {TEXTOID, CHAROID, TEXTOID, JSONBOID}
};

static void
report_table(void *table)
{
	errcontext("merging a change of a peer into shared table \"%s\"", ((QdbSharedTable *) table)->name);
}

static void
receive_row(QdbSharedTable *table, const char *origin, Datum version, Jsonb *data)
{
	ErrorContextCallback context = {.previous = error_context_stack,.callback = report_table,.arg = table};
	QdbSavedUser saved;

	error_context_stack = &context;
	qdb_become_user(table->owner, &saved);
	qdb_use_canonical_settings(table);
	qdb_applying_change = true;
	PG_TRY();
	{
		qdb_merge_change(table, origin, version, data);
	}
	PG_FINALLY();
	{
		qdb_applying_change = false;
	}
	PG_END_TRY();
	qdb_restore_user(&saved);
	error_context_stack = context.previous;
}

/* Returns true for a message that this region is sending. */
static bool
receive(const Datum *values, const bool *nulls)
{
	const char *origin = TextDatumGetCString(values[QDB_CHANGE_ORIGIN]);
	const char *sharing = TextDatumGetCString(values[QDB_CHANGE_SHARING]);
	QdbSharedTable *table = qdb_shared_table_named(TextDatumGetCString(values[QDB_CHANGE_TABLE]));

	/* Sharing the table later requests a copy, which includes this change. */
	if (table == NULL)
		return false;
	if (strcmp(origin, table->region) == 0)
		return true;
	if (!nulls[QDB_CHANGE_TARGET] && strcmp(TextDatumGetCString(values[QDB_CHANGE_TARGET]), table->region) != 0)
		return false;
	if (strcmp(sharing, table->sharing) != 0)
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("table \"%s\" is shared differently in region \"%s\"", table->name, origin),
				 errdetail("It is \"%s\" there, and \"%s\" here.", sharing, table->sharing),
				 errhint("Call quantadb_unshare() in both regions, wait for the peers, and share the table in the same way.")));

	if (DatumGetChar(values[QDB_CHANGE_KIND]) != QDB_CHANGE_KIND_ROW)
		qdb_run_internal(&message_call,
						 (Datum[]) {values[QDB_CHANGE_ORIGIN], values[QDB_CHANGE_KIND], values[QDB_CHANGE_TABLE], values[QDB_CHANGE_DATA]},
						 (bool[]) {false, false, false, nulls[QDB_CHANGE_DATA]});
	else if (nulls[QDB_CHANGE_VERSION] || nulls[QDB_CHANGE_DATA])
		elog(ERROR, "incomplete change from region \"%s\"", origin);
	else
		receive_row(table, origin, values[QDB_CHANGE_VERSION], DatumGetJsonbP(values[QDB_CHANGE_DATA]));
	return false;
}

Datum
qdb_sql_receive_change(PG_FUNCTION_ARGS)
{
	const TriggerData *event = (TriggerData *) fcinfo->context;
	Datum		values[QDB_NCHANGE_COLUMNS];
	bool		nulls[QDB_NCHANGE_COLUMNS];
	bool		outgoing;

	if (!CALLED_AS_TRIGGER(fcinfo) || !TRIGGER_FIRED_BEFORE(event->tg_event) || !TRIGGER_FIRED_FOR_ROW(event->tg_event) ||
		!TRIGGER_FIRED_BY_INSERT(event->tg_event) || RelationGetDescr(event->tg_relation)->natts != QDB_NCHANGE_COLUMNS)
		ereport(ERROR,
				(errcode(ERRCODE_E_R_I_E_TRIGGER_PROTOCOL_VIOLATED),
				 errmsg("function \"%s\" must be fired BEFORE INSERT on quantadb_mm.changes", "receive_change")));
	heap_deform_tuple(event->tg_trigtuple, RelationGetDescr(event->tg_relation), values, nulls);
	if (nulls[QDB_CHANGE_ORIGIN] || nulls[QDB_CHANGE_KIND] || nulls[QDB_CHANGE_TABLE] || nulls[QDB_CHANGE_SHARING])
		elog(ERROR, "incomplete message in quantadb_mm.changes");
	qdb_connect_spi();
	outgoing = receive(values, nulls);
	SPI_finish();
	return PointerGetDatum(outgoing ? event->tg_trigtuple : NULL);
}
