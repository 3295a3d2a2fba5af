/*-------------------------------------------------------------------------
 *
 * change.c
 *		What adding and removing a group have in common.
 *
 * Both change several clusters, one after another, and nothing rolls those changes back.  Each step
 * therefore looks first at what is there, so that a call that failed can be repeated.
 *
 *-------------------------------------------------------------------------
 */
#include "shards/internal.h"

#include "catalog/pg_database.h"
#include "executor/spi.h"
#include "miscadmin.h"
#include "storage/lmgr.h"
#include "tcop/utility.h"
#include "utils/builtins.h"
#include "utils/lsyscache.h"

void
qdb_require_preload(void)
{
	if (qdb_shared == NULL)
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("quantadb must be loaded via \"shared_preload_libraries\""),
				 errhint("Set shared_preload_libraries = 'citus, quantadb' and restart the server.")));
}

const char *
qdb_begin_group_change(FunctionCallInfo fcinfo, const char *function)
{
	qdb_require_preload();
	if (!superuser())
		ereport(ERROR,
				(errcode(ERRCODE_INSUFFICIENT_PRIVILEGE),
				 errmsg("must be superuser to call %s", function)));
	PreventCommandDuringRecovery(function);
	PreventCommandIfReadOnly(function);
	if (!qdb_database_has_citus())
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("extension \"citus\" is not installed in this database"),
				 errhint("When quantadb_check_shard() returns null, run CREATE EXTENSION citus.")));

	/* Links belong to all databases.  No database has this OID. */
	LockSharedObject(DatabaseRelationId, InvalidOid, 0, ExclusiveLock);
	SPI_connect();
	if (qdb_query_here("SELECT 1 FROM pg_dist_local_group WHERE groupid <> 0") != NULL)
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("%s cannot run in a worker group", function),
				 errhint("Connect to the coordinator group.")));
	return quote_identifier(get_namespace_name(get_func_namespace(fcinfo->flinfo->fn_oid)));
}

void
qdb_end_group_change(void)
{
	SPI_finish();
	pg_atomic_fetch_add_u32(&qdb_shard_stats->changes, 1);
}
