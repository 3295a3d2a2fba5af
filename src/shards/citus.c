/*-------------------------------------------------------------------------
 *
 * citus.c
 *		Recognize Citus by its catalogs and by the name of its connections.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "catalog/pg_namespace.h"
#include "catalog/pg_proc.h"
#include "utils/builtins.h"
#include "utils/guc.h"
#include "utils/lsyscache.h"
#include "utils/syscache.h"

#include "core/shards/citus_error.h"
#include "shards/citus.h"

#define SESSION_PREFIX	"citus_internal"

bool
qdb_is_citus_session(void)
{
	return application_name != NULL && strncmp(application_name, SESSION_PREFIX, strlen(SESSION_PREFIX)) == 0;
}

/* Unlike pg_extension, pg_class has a catalog cache in all supported versions. */
bool
qdb_database_has_citus(void)
{
	return OidIsValid(get_relname_relid("pg_dist_transaction", PG_CATALOG_NAMESPACE));
}

/* Citus reads this view only to recover transactions, and trusts that it is complete. */
bool
qdb_citus_lists_prepared(const PlannedStmt *plan)
{
	return qdb_is_citus_session() &&
		list_member_oid(plan->relationOids, get_relname_relid("pg_prepared_xacts", PG_CATALOG_NAMESPACE));
}

bool
qdb_is_citus_function(Oid function)
{
	HeapTuple	tuple = SearchSysCache1(PROCOID, ObjectIdGetDatum(function));
	bool		null;
	Datum		value;
	bool		found = false;

	if (!HeapTupleIsValid(tuple))
		return false;
	value = SysCacheGetAttr(PROCOID, tuple, Anum_pg_proc_probin, &null);
	if (!null)
	{
		const char *path = TextDatumGetCString(value);
		const char *slash = strrchr(path, '/');

		found = strcmp(slash != NULL ? slash + 1 : path, "citus") == 0;
	}
	ReleaseSysCache(tuple);
	return found;
}

static bool
is_citus_function_in(Oid function, const char *const *names)
{
	const char *name = qdb_is_citus_function(function) ? get_func_name(function) : NULL;

	for (; name != NULL && *names != NULL; names++)
	{
		if (strcmp(name, *names) == 0)
			return true;
	}
	return false;
}

static bool
reads_intermediate_result(Oid function)
{
	static const char *const names[] = {"read_intermediate_result", "read_intermediate_results", NULL};

	return is_citus_function_in(function, names);
}

bool
qdb_is_citus_query_function(Oid function)
{
	static const char *const names[] = {
		"assign_distributed_transaction_id", "citus_extradata_container", "dump_local_wait_edges", "get_all_active_transactions",
		"local_blocked_processes", NULL
	};

	return is_citus_function_in(function, names) || reads_intermediate_result(function);
}

/* A worker's intermediate results are files that another session has written, and the next primary lacks them. */
bool
qdb_is_harmless_citus_function(Oid function)
{
	return qdb_is_citus_query_function(function) && !(qdb_is_citus_session() && reads_intermediate_result(function));
}

void
qdb_correct_citus_sqlstate(const ErrorData *error)
{
	const char *code = error->message != NULL ? qdb_citus_sqlstate(unpack_sql_state(error->sqlerrcode), error->message) : NULL;

	if (code != NULL)
		errcode(MAKE_SQLSTATE(code[0], code[1], code[2], code[3], code[4]));
}
