/*-------------------------------------------------------------------------
 *
 * system_columns.c
 *		Refuse xmin, cmin and cmax of rows that other transactions have written.
 *
 * Cooling forgets the inserter of a row, so these columns have no lasting value.  We provide them for the rows of the
 * current transaction, which cannot have been cooled.  All other rows raise an error, even if they still have their
 * inserter, so that a program does not work in tests and fail under load.
 *
 * Every expression reads these columns through the slot (slot.c).  Only PL/pgSQL takes them from the heap tuple of
 * a record, where no callback sees it (postgres.md 181).  We therefore look for their names in its source, and let no
 * such row into the records of code that has them.
 *
 *-------------------------------------------------------------------------
 */
#include "tableam/inspect.h"

#include "access/relation.h"
#include "catalog/heap.h"
#include "catalog/pg_proc.h"
#include "commands/defrem.h"
#include "commands/proclang.h"
#include "commands/trigger.h"
#include "parser/scansup.h"
#include "utils/builtins.h"
#include "utils/expandedrecord.h"
#include "utils/lsyscache.h"
#include "utils/syscache.h"

/* One version of a function, and the column that it names. */
typedef struct Examined
{
	Oid			function;
	TransactionId xmin;
	ItemPointerData tid;
	AttrNumber	column;
} Examined;

/* Every statement looks its functions up again. */
static Examined examined[127];

static PGFunction plpgsql_handler = NULL;

AttrNumber	qdb_column_of_records = InvalidAttrNumber;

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

static bool
is_in_name(char c)
{
	return isalnum((unsigned char) c) || c == '_' || IS_HIGHBIT_SET(c);
}

/* Does the text continue with this identifier, quoted or not? */
static bool
starts_with_name(const char *text, const char *name)
{
	size_t		length = strlen(name);

	text += *text == '"';
	return pg_strncasecmp(text, name, length) == 0 && !is_in_name(text[length]);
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

		if (period - source > 3 && starts_with_name(period - 3, "new") && !is_in_name(period[-4]))
			continue;
		while (scanner_isspace(*field))
			field++;
		for (int i = 0; i < lengthof(columns); i++)
			if (starts_with_name(field, NameStr(SystemAttributeDefinition(columns[i])->attname)))
				return columns[i];
	}
	return InvalidAttrNumber;
}

/* The column that this row of pg_proc may read from a record, or 0. */
AttrNumber
qdb_column_of_function(HeapTuple function)
{
	Form_pg_proc form = (Form_pg_proc) GETSTRUCT(function);
	Examined   *known = &examined[form->oid % lengthof(examined)];
	Examined	now = {form->oid, HeapTupleHeaderGetRawXmin(function->t_data), function->t_self};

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

/* The column that this statement may read from a record, or 0. */
AttrNumber
qdb_column_of_block(const DoStmt *block)
{
	ListCell   *cell;

	foreach(cell, block->args)
	{
		if (strcmp(lfirst_node(DefElem, cell)->defname, "as") == 0)
			return find_column(defGetString(lfirst(cell)));
	}
	return InvalidAttrNumber;
}

static void
check_record(Relation table, HeapTuple row, AttrNumber column)
{
	if (qdb_is_our_table(table) && !TransactionIdIsCurrentTransactionId(HeapTupleHeaderGetRawXmin(row->t_data)))
		qdb_refuse_system_column(RelationGetRelid(table), column);
}

/* Only a record of PL/pgSQL keeps the header of its tuple when it is passed on. */
static void
check_argument(Datum value, AttrNumber column)
{
	const ExpandedRecordHeader *record;
	Relation	table;

	if (!VARATT_IS_EXTERNAL_EXPANDED(DatumGetPointer(value)))
		return;
	record = (const ExpandedRecordHeader *) DatumGetEOHP(value);
	if (record->fvalue == NULL || !OidIsValid(record->fvalue->t_tableOid) ||
		(table = try_relation_open(record->fvalue->t_tableOid, AccessShareLock)) == NULL)
		return;
	check_record(table, record->fvalue, column);
	relation_close(table, AccessShareLock);
}

static void
check_given_records(FunctionCallInfo fcinfo, AttrNumber column)
{
	const TriggerData *trigger = (const TriggerData *) fcinfo->context;

	if (CALLED_AS_TRIGGER(fcinfo) && TRIGGER_FIRED_FOR_ROW(trigger->tg_event) &&
		!TRIGGER_FIRED_BY_INSERT(trigger->tg_event))
		check_record(trigger->tg_relation, trigger->tg_trigtuple, column);
	for (int i = 0; qdb_tables_are_used && i < PG_NARGS(); i++)
	{
		Oid			type = get_fn_expr_argtype(fcinfo->flinfo, i);

		if (!PG_ARGISNULL(i) && OidIsValid(type) && type_is_rowtype(type))
			check_argument(PG_GETARG_DATUM(i), column);
	}
}

static Datum
call_guarded(PG_FUNCTION_ARGS)
{
	HeapTuple	function = SearchSysCache1(PROCOID, ObjectIdGetDatum(fcinfo->flinfo->fn_oid));
	AttrNumber	outer = qdb_column_of_records;
	AttrNumber	column;
	Datum		result;

	if (!HeapTupleIsValid(function))
		elog(ERROR, "function %u was dropped during its call", fcinfo->flinfo->fn_oid);
	column = qdb_column_of_function(function);
	ReleaseSysCache(function);
	if (column != InvalidAttrNumber)
		check_given_records(fcinfo, column);
	qdb_column_of_records = column;
	PG_TRY();
	{
		result = plpgsql_handler(fcinfo);
	}
	PG_FINALLY();
	{
		qdb_column_of_records = outer;
	}
	PG_END_TRY();
	return result;
}

void
qdb_guard_records(FmgrInfo *function)
{
	if (function->fn_addr == call_guarded)
		return;
	plpgsql_handler = function->fn_addr;
	function->fn_addr = call_guarded;
}
