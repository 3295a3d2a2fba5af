/*-------------------------------------------------------------------------
 *
 * heap_readers.c
 *		Keep functions that read any table as heap away from our tables.
 *
 * Our data pages have ordinary line pointers, so such a function takes a row for a heap tuple, and sets hint bits in
 * the middle of its values.  It reads the buffers directly, and no callback of the access method sees that.  We
 * therefore check its argument before the call.  A function is recognized by its symbol, whatever its name in SQL.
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

/* Each takes the table as its first argument. */
static const char *const heap_readers[] = {"pg_check_visible", "pg_check_frozen"};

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

/* Returns the function's element of heap_readers, or NULL.  For an element, it also sets *library if asked to. */
static const char *
find_reader(Oid function, char **library)
{
	HeapTuple	row;
	const char *reader = NULL;

	if (function < FirstNormalObjectId)
		return NULL;
	row = SearchSysCache1(PROCOID, ObjectIdGetDatum(function));
	if (!HeapTupleIsValid(row))
		return NULL;
	if (((Form_pg_proc) GETSTRUCT(row))->prolang == ClanguageId)
	{
		char	   *symbol = text_column(row, Anum_pg_proc_prosrc);

		for (int i = 0; i < lengthof(heap_readers); i++)
			if (strcmp(symbol, heap_readers[i]) == 0)
				reader = heap_readers[i];
		pfree(symbol);
	}
	if (reader != NULL && library != NULL)
		*library = text_column(row, Anum_pg_proc_probin);
	ReleaseSysCache(row);
	return reader;
}

/* Runs in place of a reader.  The lock keeps the table's access method from changing until the reader has returned. */
static Datum
call_reader(PG_FUNCTION_ARGS)
{
	char	   *library = NULL;
	const char *reader = find_reader(fcinfo->flinfo->fn_oid, &library);
	Relation	table;
	Datum		result;

	if (reader == NULL)
		elog(ERROR, "function %u was dropped or replaced during its call", fcinfo->flinfo->fn_oid);
	table = relation_open(PG_GETARG_OID(0), AccessShareLock);
	if (table->rd_tableam == qdb_table_routine())
		ereport(ERROR,
				(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
				 errmsg("cannot run %s() on \"%s\", which uses access method quantadb",
						reader, RelationGetRelationName(table)),
				 errdetail("The function can only read heap pages."),
				 errhint("Use quantadb_check() instead.")));
	result = ((PGFunction) load_external_function(library, reader, true, NULL)) (fcinfo);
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
	if (event == FHET_START && function->fn_extra == NULL && find_reader(function->fn_oid, NULL) != NULL)
		function->fn_addr = call_reader;
	if (next_call != NULL)
		next_call(event, function, private);
}

static bool
on_lookup(Oid function)
{
	return (next_lookup != NULL && next_lookup(function)) || find_reader(function, NULL) != NULL;
}

void
qdb_watch_heap_readers(void)
{
	qdb_wrap_function_lookup(QDB_LAYER_TABLEAM, on_lookup, &next_lookup);
	qdb_wrap_function_call(QDB_LAYER_TABLEAM, on_call, &next_call);
}
