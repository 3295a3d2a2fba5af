/*-------------------------------------------------------------------------
 *
 * system_columns.c
 *		Refuse xmin, cmin and cmax of rows that other transactions have written.
 *
 * Cooling forgets the inserter of a row, so these columns have no lasting value.  We provide them for the rows of the
 * current transaction, which cannot have been cooled.  All other rows raise an error, even if they still have their
 * inserter, so that a program does not work in tests and fail under load.
 *
 * Every expression reads these columns through the slot (slot.c).  Only a trigger in PL/pgSQL takes them from a heap
 * tuple, where no callback sees it (postgres.md 181).  We therefore look for their names in its source.
 *
 *-------------------------------------------------------------------------
 */
#include "tableam/inspect.h"

#include "catalog/heap.h"
#include "catalog/pg_proc.h"
#include "catalog/pg_type.h"
#include "commands/proclang.h"
#include "commands/trigger.h"
#include "parser/scansup.h"
#include "utils/builtins.h"
#include "utils/lsyscache.h"
#include "utils/syscache.h"

/* One version of a trigger function, and the column that it names. */
typedef struct Examined
{
	Oid			function;
	TransactionId xmin;
	ItemPointerData tid;
	AttrNumber	column;
} Examined;

/* Every statement looks its trigger functions up again. */
static Examined examined[127];

static PGFunction plpgsql_handler = NULL;

void
qdb_refuse_system_column(Oid table, AttrNumber column)
{
	ereport(ERROR,
			(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
			 errmsg("cannot read system column \"%s\" of table \"%s\"",
					NameStr(SystemAttributeDefinition(column)->attname), get_rel_name(table)),
			 errdetail("Access method quantadb provides this column only for rows that the current transaction has written."),
			 errhint("Use a version column instead, or change the table's access method to heap.")));
}

/* Does the text continue with this identifier, quoted or not? */
static bool
starts_with_name(const char *text, const char *name)
{
	size_t		length = strlen(name);

	text += *text == '"';
	return pg_strncasecmp(text, name, length) == 0 && !isalnum((unsigned char) text[length]) && text[length] != '_';
}

/*
 * Returns the first of the columns that follows a period, or 0.  Any record but NEW counts, because it can be an alias
 * or a copy of OLD.
 */
static AttrNumber
find_column(const char *source)
{
	static const AttrNumber columns[] = {
		MinTransactionIdAttributeNumber, MinCommandIdAttributeNumber, MaxCommandIdAttributeNumber
	};

	for (const char *period = strchr(source, '.'); period != NULL; period = strchr(period + 1, '.'))
	{
		const char *field = period + 1;

		if (period - source > 3 && starts_with_name(period - 3, "new") &&
			(scanner_isspace(period[-4]) || strchr("(,=", period[-4]) != NULL))
			continue;
		while (scanner_isspace(*field))
			field++;
		for (int i = 0; i < lengthof(columns); i++)
			if (starts_with_name(field, NameStr(SystemAttributeDefinition(columns[i])->attname)))
				return columns[i];
	}
	return InvalidAttrNumber;
}

/* The column that this row of pg_proc may read from OLD, or 0. */
AttrNumber
qdb_column_of_trigger(HeapTuple function)
{
	Form_pg_proc form = (Form_pg_proc) GETSTRUCT(function);
	Examined   *known = &examined[form->oid % lengthof(examined)];
	Examined	now = {form->oid, HeapTupleHeaderGetRawXmin(function->t_data), function->t_self};

	if (form->prorettype != TRIGGEROID)
		return InvalidAttrNumber;
	if (known->function == now.function && known->xmin == now.xmin && ItemPointerEquals(&known->tid, &now.tid))
		return known->column;
	if (form->prolang == get_language_oid("plpgsql", true))
	{
		bool		is_null;		/* never */
		char	   *source = TextDatumGetCString(SysCacheGetAttr(PROCOID, function, Anum_pg_proc_prosrc, &is_null));

		now.column = find_column(source);
		pfree(source);
	}
	*known = now;
	return now.column;
}

static Datum
call_trigger(PG_FUNCTION_ARGS)
{
	const TriggerData *trigger = (const TriggerData *) fcinfo->context;

	if (CALLED_AS_TRIGGER(fcinfo) && TRIGGER_FIRED_FOR_ROW(trigger->tg_event) &&
		!TRIGGER_FIRED_BY_INSERT(trigger->tg_event) && qdb_is_our_table(trigger->tg_relation) &&
		!TransactionIdIsCurrentTransactionId(HeapTupleHeaderGetRawXmin(trigger->tg_trigtuple->t_data)))
	{
		HeapTuple	function = SearchSysCache1(PROCOID, ObjectIdGetDatum(fcinfo->flinfo->fn_oid));
		AttrNumber	column = HeapTupleIsValid(function) ? qdb_column_of_trigger(function) : InvalidAttrNumber;

		if (column == InvalidAttrNumber)
			elog(ERROR, "function %u was dropped or replaced during its call", fcinfo->flinfo->fn_oid);
		qdb_refuse_system_column(RelationGetRelid(trigger->tg_relation), column);
	}
	return plpgsql_handler(fcinfo);
}

/* Makes the calls of such a function check the row first. */
void
qdb_guard_trigger(FmgrInfo *function)
{
	if (function->fn_addr == call_trigger)
		return;
	plpgsql_handler = function->fn_addr;
	function->fn_addr = call_trigger;
}
