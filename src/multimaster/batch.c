/*-------------------------------------------------------------------------
 *
 * batch.c
 *		Store the messages of a peer's transactions, and read them back.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "catalog/pg_type.h"
#include "executor/executor.h"
#include "miscadmin.h"
#include "nodes/makefuncs.h"
#include "utils/builtins.h"
#include "utils/memutils.h"

#include "multimaster/batch.h"

static TupleDesc
message_descriptor(void)
{
	static const Oid types[QDB_NMESSAGE_COLUMNS] = {TEXTOID, TEXTOID, CHAROID, TEXTOID, TEXTOID, BYTEAOID, JSONBOID, INT8OID};
	static TupleDesc descriptor = NULL;

	if (descriptor == NULL)
	{
		List	   *columns = NIL;
		MemoryContext caller;

		for (int i = 0; i < QDB_NMESSAGE_COLUMNS; i++)
			columns = lappend(columns, makeNullConst(types[i], -1, InvalidOid));
		caller = MemoryContextSwitchTo(TopMemoryContext);
		descriptor = ExecTypeFromExprList(columns);
		MemoryContextSwitchTo(caller);
	}
	return descriptor;
}

/* The batch belongs to the current memory context and resource owner, and spills to disk. */
QdbBatch *
qdb_new_batch(void)
{
	QdbBatch   *batch = palloc0(sizeof(QdbBatch));

	qdb_require_supported_version();
	batch->messages = tuplestore_begin_heap(false, false, work_mem);
	batch->slot = MakeSingleTupleTableSlot(message_descriptor(), &TTSOpsMinimalTuple);
	return batch;
}

static bool
is_home_sharing(Datum sharing)
{
	char		start[sizeof("home")];

	text_to_cstring_buffer(DatumGetTextPP(sharing), start, sizeof(start));
	return qdb_is_home_sharing(start);
}

void
qdb_add_message(QdbBatch *batch, Datum *values, bool *nulls)
{
	if (nulls[QDB_CHANGE_ORIGIN] || nulls[QDB_CHANGE_KIND] || nulls[QDB_CHANGE_TABLE] || nulls[QDB_CHANGE_SHARING])
		elog(ERROR, "incomplete message in quantadb_mm.changes");
	if (is_home_sharing(values[QDB_CHANGE_SHARING]))
		batch->has_home_messages = true;
	else if (DatumGetChar(values[QDB_CHANGE_KIND]) == QDB_CHANGE_KIND_ROW)
		batch->has_rows = true;
	else
		batch->has_other_messages = true;
	batch->has_entries |= DatumGetChar(values[QDB_CHANGE_KIND]) == QDB_CHANGE_KIND_ENTRY;
	tuplestore_putvalues(batch->messages, batch->slot->tts_tupleDescriptor, values, nulls);
}

void
qdb_rewind_batch(QdbBatch *batch)
{
	tuplestore_rescan(batch->messages);
	batch->position = 0;
}

bool
qdb_next_message(QdbBatch *batch)
{
	MemoryContext caller = MemoryContextSwitchTo(batch->slot->tts_mcxt);
	bool		found = tuplestore_gettupleslot(batch->messages, true, false, batch->slot);

	MemoryContextSwitchTo(caller);
	CHECK_FOR_INTERRUPTS();
	if (found)
		slot_getallattrs(batch->slot);
	batch->position = found ? batch->position + 1 : 0;
	return found;
}

char *
qdb_message_text(const QdbBatch *batch, QdbChangeColumn column)
{
	return batch->slot->tts_isnull[column] ? NULL : TextDatumGetCString(batch->slot->tts_values[column]);
}

char
qdb_message_kind(const QdbBatch *batch)
{
	return DatumGetChar(batch->slot->tts_values[QDB_CHANGE_KIND]);
}

static bool
has_name(const List *names, const char *name, size_t length)
{
	ListCell   *cell;

	foreach(cell, names)
	{
		if (strlen(lfirst(cell)) == length && memcmp(lfirst(cell), name, length) == 0)
			return true;
	}
	return false;
}

bool
qdb_has_current_table(const QdbBatch *batch, const List *names)
{
	const text *name = DatumGetTextPP(batch->slot->tts_values[QDB_CHANGE_TABLE]);

	return has_name(names, VARDATA_ANY(name), VARSIZE_ANY_EXHDR(name));
}

bool
qdb_is_home_message(const QdbBatch *batch)
{
	return is_home_sharing(batch->slot->tts_values[QDB_CHANGE_SHARING]);
}

/* The messages that start and stop a copy, and keep it going, overtake held changes, which may need the rest of that copy. */
bool
qdb_is_unordered(const QdbBatch *batch)
{
	return strchr(QDB_CHANGE_KINDS_UNORDERED, qdb_message_kind(batch)) != NULL;
}

static bool
holds_home_queue(const QdbBatch *batch)
{
	return has_name(batch->held, QDB_HOME_QUEUE, strlen(QDB_HOME_QUEUE));
}

/* If the DDL of a transaction is held, so are its rows, each of which may fit only between two of the commands. */
bool
qdb_is_held_whole(const QdbBatch *batch)
{
	return batch->has_entries && holds_home_queue(batch);
}

/*
 * Is the current message held with the DDL of its transaction?  A description stays
 * ahead of its table's later rows, which it keeps from being rounded to an old type.
 */
bool
qdb_waits_for_ddl(const QdbBatch *batch)
{
	return qdb_is_held_whole(batch) && qdb_message_kind(batch) != QDB_CHANGE_KIND_DESCRIPTION;
}

bool
qdb_is_left_out(const QdbBatch *batch)
{
	if (qdb_is_home_message(batch) || qdb_waits_for_ddl(batch))
		return holds_home_queue(batch);
	return qdb_has_current_table(batch, qdb_is_unordered(batch) ? batch->stuck : batch->held);
}

void
qdb_check_sharing(const QdbBatch *batch, const QdbSharedTable *table)
{
	const char *sharing = qdb_message_text(batch, QDB_CHANGE_SHARING);

	if (strcmp(sharing, table->sharing) != 0)
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("table \"%s\" is shared differently in region \"%s\"",
						qdb_current_table_name(table), qdb_message_text(batch, QDB_CHANGE_ORIGIN)),
				 errdetail("It is \"%s\" there, and \"%s\" here.", sharing, table->sharing),
				 errhint("Call quantadb_unshare() in both regions, wait for the peers, and share the table in the same way.")));
}
