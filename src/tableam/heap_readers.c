/*-------------------------------------------------------------------------
 *
 * heap_readers.c
 *		Keep functions that read any table as heap away from our tables.
 *
 * Our data pages have ordinary line pointers, so such a function takes a row for a heap tuple, and sets hint bits in
 * the middle of its values.  It reads the buffers directly, and no callback of the access method sees that.  We
 * therefore check its argument before the call.  A function is recognized by its symbol, whatever its name in SQL.
 *
 * The same hooks guard the functions that system_columns.c finds.
 *
 * The other extensions of PostgreSQL check the access method themselves; t/heap_inspectors_change_no_row tries them.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/htup_details.h"
#include "access/relation.h"
#include "access/transam.h"
#include "catalog/pg_language.h"
#include "catalog/pg_proc.h"
#include "utils/builtins.h"
#include "utils/syscache.h"

#include "server/hooks.h"
#include "tableam/inspect.h"

typedef struct Reader
{
	const char *symbol;
	bool		takes_page;		/* else its first argument is the table */
} Reader;

static const Reader heap_readers[] = {
	{"pg_check_visible", false}, {"pg_check_frozen", false}, {"heap_page_items", true}
};

static needs_fmgr_hook_type next_lookup = NULL;
static fmgr_hook_type next_call = NULL;

static char *
text_column(HeapTuple function, AttrNumber column)
{
	bool		is_null;
	Datum		value = SysCacheGetAttr(PROCOID, function, column, &is_null);

	if (is_null)
		elog(ERROR, "column %d of a function in C is null", column);
	return TextDatumGetCString(value);
}

static const Reader *
find_reader(HeapTuple function)
{
	const Reader *reader = NULL;
	char	   *symbol;

	if (((Form_pg_proc) GETSTRUCT(function))->prolang != ClanguageId)
		return NULL;
	symbol = text_column(function, Anum_pg_proc_prosrc);
	for (int i = 0; i < lengthof(heap_readers); i++)
		if (strcmp(symbol, heap_readers[i].symbol) == 0)
			reader = &heap_readers[i];
	pfree(symbol);
	return reader;
}

typedef enum Guard
{
	GUARD_NONE,
	GUARD_READER,
	GUARD_RECORDS
} Guard;

static bool
is_procedural(HeapTuple function)
{
	Oid			language = ((Form_pg_proc) GETSTRUCT(function))->prolang;

	return language != INTERNALlanguageId && language != ClanguageId && language != SQLlanguageId;
}

static Guard
choose_guard(Oid function)
{
	HeapTuple	row = function < FirstNormalObjectId ? NULL : SearchSysCache1(PROCOID, ObjectIdGetDatum(function));
	Guard		guard = GUARD_NONE;

	if (!HeapTupleIsValid(row))
		return GUARD_NONE;
	if (find_reader(row) != NULL)
		guard = GUARD_READER;
	else if (is_procedural(row) && qdb_database_may_have_tables() && qdb_column_of_function(row) != InvalidAttrNumber)
		guard = GUARD_RECORDS;
	ReleaseSysCache(row);
	return guard;
}

static void
check_page(const Reader *reader, const bytea *page)
{
	const uint8 *bytes = (const uint8 *) VARDATA_ANY(page);
	LocationIndex special;

	if (VARSIZE_ANY_EXHDR(page) != BLCKSZ)
		return;
	memcpy(&special, bytes + offsetof(PageHeaderData, pd_special), sizeof(special));
	if (special != BLCKSZ &&
		(bytes[QDB_SPECIAL_OFFSET] == QDB_KIND_DATA || bytes[QDB_SPECIAL_OFFSET] == QDB_KIND_OVERFLOW))
		ereport(ERROR,
				(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
				 errmsg("cannot run %s() on a page of access method quantadb", reader->symbol),
				 errdetail("The function can only read heap pages."),
				 errhint("Use quantadb_page_items() instead.")));
}

/* The lock keeps the table's access method from changing until the reader has returned. */
static Relation
open_checked(const Reader *reader, Oid relid)
{
	Relation	table = relation_open(relid, AccessShareLock);

	if (qdb_is_our_table(table))
		ereport(ERROR,
				(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
				 errmsg("cannot run %s() on \"%s\", which uses access method quantadb",
						reader->symbol, RelationGetRelationName(table)),
				 errdetail("The function can only read heap pages."),
				 errhint("Use quantadb_check() instead.")));
	return table;
}

/* Runs in place of a reader. */
static Datum
call_reader(PG_FUNCTION_ARGS)
{
	HeapTuple	row = SearchSysCache1(PROCOID, ObjectIdGetDatum(fcinfo->flinfo->fn_oid));
	const Reader *reader = HeapTupleIsValid(row) ? find_reader(row) : NULL;
	Relation	table = NULL;
	char	   *library;
	Datum		result;

	if (reader == NULL)
		elog(ERROR, "function %u was dropped or replaced during its call", fcinfo->flinfo->fn_oid);
	library = text_column(row, Anum_pg_proc_probin);
	ReleaseSysCache(row);
	if (reader->takes_page)
		check_page(reader, PG_GETARG_BYTEA_PP(0));
	else
		table = open_checked(reader, PG_GETARG_OID(0));
	result = ((PGFunction) load_external_function(library, reader->symbol, true, NULL)) (fcinfo);
	if (table != NULL)
		relation_close(table, AccessShareLock);
	pfree(library);
	return result;
}

/*
 * This hook does not get the arguments, but the server calls the address that it leaves.  All calls with SECURITY
 * DEFINER or a SET clause also come here.  A function that has state in fn_extra has been examined before.
 */
static void
on_call(FmgrHookEventType event, FmgrInfo *function, Datum *private)
{
	Guard		guard = event == FHET_START && function->fn_extra == NULL ? choose_guard(function->fn_oid) : GUARD_NONE;

	if (guard == GUARD_READER)
		function->fn_addr = call_reader;
	else if (guard == GUARD_RECORDS)
		qdb_guard_records(function);
	if (next_call != NULL)
		next_call(event, function, private);
}

static bool
on_lookup(Oid function)
{
	return (next_lookup != NULL && next_lookup(function)) || choose_guard(function) != GUARD_NONE;
}

void
qdb_watch_heap_readers(void)
{
	qdb_wrap_function_lookup(QDB_LAYER_TABLEAM, on_lookup, &next_lookup);
	qdb_wrap_function_call(QDB_LAYER_TABLEAM, on_call, &next_call);
}
