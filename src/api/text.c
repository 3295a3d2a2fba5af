/*-------------------------------------------------------------------------
 *
 * text.c
 *		Texts between a database and the cluster's state.
 *
 * The state is one for databases of all encodings, and for HTTP: what it holds is
 * UTF-8.  A database has its own encoding, in which the functions get their arguments
 * and give their results.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "funcapi.h"
#include "mb/pg_wchar.h"
#include "utils/builtins.h"
#include "utils/lsyscache.h"
#include "utils/syscache.h"

#include "api/sql.h"

char *
qdb_utf8(const char *text)
{
	return pg_server_to_any(text, strlen(text), PG_UTF8);
}

char *
qdb_utf8_argument(const struct varlena *value)
{
	return qdb_utf8(text_to_cstring(value));
}

/* Our functions have their results behind their arguments. */
static const char *
argument_name(Oid function, int i)
{
	HeapTuple	tuple = SearchSysCache1(PROCOID, ObjectIdGetDatum(function));
	Oid		   *types;
	char	  **names = NULL;
	char	   *modes;
	const char *name = "";

	if (!HeapTupleIsValid(tuple))
		return name;
	(void) get_func_arg_info(tuple, &types, &names, &modes);
	if (names != NULL)
		name = names[i];
	ReleaseSysCache(tuple);
	return name;
}

/*
 * A query that finds no row gives NULL, and so does a driver for what was not filled in: nothing is
 * done then, and the caller has to know.
 */
void
qdb_require_arguments(FunctionCallInfo fcinfo, int n)
{
	for (int i = 0; i < n; i++)
	{
		if (PG_ARGISNULL(i))
			ereport(ERROR,
					(errcode(ERRCODE_NULL_VALUE_NOT_ALLOWED),
					 errmsg("argument \"%s\" of %s() is NULL",
							argument_name(fcinfo->flinfo->fn_oid, i), get_func_name(fcinfo->flinfo->fn_oid)),
					 errdetail("No changes were made."),
					 errhint("If the argument comes from a subquery, check that the subquery returns a row.")));
	}
}
