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

/* The paths of the libraries that the session has loaded since its login, or that it has found in a shared backend. */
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

/* A login trigger runs again in the next backend, but not for the next session of this one. */
static void
judge_library(const char *path)
{
	qdb_is_tainted |= qdb_router_shares && !qdb_library_is_shareable(path, qdb_router_safe_libraries);
	if (qdb_is_serving() && !qdb_library_is_stateless(path, qdb_router_safe_libraries))
		pin_library(path);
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

/* Called before any function is used, because its library may have been preloaded. */
void
qdb_check_function_library(Oid function)
{
	char	   *path = qdb_is_serving() || qdb_router_shares ? library_of(function) : NULL;

	if (path == NULL)
		return;
	judge_library(path);
	pfree(path);
}

static bool
is_remembered(const char *name)
{
	ListCell   *cell;

	foreach(cell, loaded)
	{
		if (strcmp(lfirst(cell), name) == 0)
			return true;
	}
	return false;
}

/* The directory differs between major versions.  The JIT compiler is slow to load, and defines no settings. */
static void
remember(const char *path)
{
	MemoryContext context;
	size_t		prefix = strlen(pkglib_path);

	if (strncmp(path, pkglib_path, prefix) == 0 && path[prefix] == '/')
		path = psprintf("$libdir%s", path + prefix);
	if (qdb_library_is_listed(path, "llvmjit") || is_remembered(path))
		return;
	context = MemoryContextSwitchTo(TopMemoryContext);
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
		judge_library(path);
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
	if (is_remembered(path))
		return;
	load_file(path, false);
	remember(path);
}
