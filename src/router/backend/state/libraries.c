/*-------------------------------------------------------------------------
 *
 * libraries.c
 *		Pin a session that runs code of an unknown library, and load a session's libraries in its next backend.
 *
 * Any code can keep state in the backend's memory, whatever the volatility of its functions.  The settings of a
 * library are restored like all others, but PostgreSQL shows and checks them only once the library is loaded.
 *
 *-------------------------------------------------------------------------
 */
#include "router/backend/state/state.h"

#include "access/htup_details.h"
#include "catalog/pg_language.h"
#include "catalog/pg_proc.h"
#include "common/string.h"
#include "fmgr.h"
#include "miscadmin.h"
#include "utils/builtins.h"
#include "utils/memutils.h"
#include "utils/syscache.h"

#include "core/router/libraries.h"

/* The paths of the libraries that the session has loaded since its login, in any backend. */
static List *loaded = NIL;

/* PostgreSQL's list of libraries only grows at its end.  This many bytes of it have been examined. */
static Size examined = 0;

static void
pin_library(const char *path)
{
	const char *slash = last_dir_separator(path);
	char		name[NAMEDATALEN];

	strlcpy(name, slash != NULL ? slash + 1 : path, sizeof(name));
	if (pg_str_endswith(name, DLSUFFIX))
		name[strlen(name) - strlen(DLSUFFIX)] = '\0';
	qdb_set_pin(QDB_PIN_EXTENSION, true);
	qdb_publish_reason(QDB_REASON_LIBRARY, name);
}

/* Returns NULL for a function of PostgreSQL itself, or one in SQL or PL/pgSQL. */
static char *
library_of(Oid function)
{
	HeapTuple	tuple = function >= FirstNormalObjectId ? SearchSysCache1(PROCOID, ObjectIdGetDatum(function)) : NULL;
	char	   *path = NULL;
	Oid			language;
	Oid			handler;
	bool		null;

	if (!HeapTupleIsValid(tuple))
		return NULL;
	language = ((Form_pg_proc) GETSTRUCT(tuple))->prolang;
	if (language == ClanguageId)
		path = TextDatumGetCString(SysCacheGetAttr(PROCOID, tuple, Anum_pg_proc_probin, &null));
	ReleaseSysCache(tuple);
	tuple = language >= FirstNormalObjectId ? SearchSysCache1(LANGOID, ObjectIdGetDatum(language)) : NULL;
	if (!HeapTupleIsValid(tuple))
		return path;
	handler = ((Form_pg_language) GETSTRUCT(tuple))->lanplcallfoid;
	ReleaseSysCache(tuple);
	check_stack_depth();
	return library_of(handler);
}

void
qdb_pin_function_library(Oid function)
{
	const char *path = library_of(function);

	pin_library(path != NULL ? path : "");
}

/* Called before any function is used, because its library may have been preloaded.  A login trigger runs again. */
void
qdb_check_function_library(Oid function)
{
	char	   *path = qdb_is_serving() ? library_of(function) : NULL;

	if (path == NULL)
		return;
	if (!qdb_library_is_stateless(path, qdb_router_safe_libraries))
		pin_library(path);
	pfree(path);
}

/* The directory differs between major versions.  The JIT compiler is slow to load, and defines no settings. */
static void
remember(const char *path)
{
	MemoryContext context;
	size_t		prefix = strlen(pkglib_path);

	if (qdb_library_is_listed(path, "llvmjit"))
		return;
	context = MemoryContextSwitchTo(TopMemoryContext);
	if (strncmp(path, pkglib_path, prefix) == 0 && path[prefix] == '/')
		loaded = lappend(loaded, psprintf("$libdir%s", path + prefix));
	else
		loaded = lappend(loaded, pstrdup(path));
	MemoryContextSwitchTo(context);
}

/* Returns true if the session has loaded a library since the last call. */
bool
qdb_check_new_libraries(void)
{
	Size		size = EstimateLibraryStateSpace();
	char	   *paths;

	if (size - 1 == examined)
		return false;
	paths = palloc(size);
	SerializeLibraryState(size, paths);
	for (const char *path = paths + examined; qdb_is_serving() && *path != '\0'; path += strlen(path) + 1)
	{
		remember(path);
		if (!qdb_library_is_stateless(path, qdb_router_safe_libraries))
			pin_library(path);
	}
	examined = size - 1;
	pfree(paths);
	return qdb_is_serving();
}

void
qdb_pack_libraries(StringInfo packed)
{
	ListCell   *cell;

	foreach(cell, loaded)
	{
		appendStringInfo(packed, "%c%s\n", QDB_EXTRA_LIBRARY, (const char *) lfirst(cell));
	}
}

void
qdb_restore_library(const char *path)
{
	load_file(path, false);
	remember(path);
}
