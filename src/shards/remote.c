/*-------------------------------------------------------------------------
 *
 * remote.c
 *		Run SQL on the primary of a group, through its link.
 *
 * The connection has the user and the options that Citus would use, so a group that answers here
 * also answers Citus.
 *
 *-------------------------------------------------------------------------
 */
#include "shards/internal.h"

#include "commands/dbcommands.h"
#include "miscadmin.h"
#include "utils/builtins.h"
#include "utils/guc.h"
#include "utils/lsyscache.h"
#include "utils/memutils.h"

void
qdb_disconnect_group(QdbGroup *group)
{
	PQfinish(group->conn);
	group->conn = NULL;
	group->schema = NULL;
}

static void
disconnect_at_reset(void *group)
{
	qdb_disconnect_group(group);
}

static char *
conninfo_of(const QdbGroup *group, const char *database)
{
	const char *user = GetUserNameFromId(GetUserId(), false);
	const char *common = GetConfigOption(QDB_CITUS_CONNINFO, true, false);
	const char *secrets = qdb_query_here(psprintf("SELECT authinfo FROM pg_dist_authinfo WHERE rolename = %s AND nodeid IN (0, %d) "
												  "ORDER BY nodeid DESC", quote_literal_cstr(user), group->node_id));
	StringInfoData conninfo;

	initStringInfo(&conninfo);
	qdb_append_conninfo(&conninfo, "host", group->host);
	appendStringInfo(&conninfo, " %s %s port=%d", common != NULL ? common : "", secrets != NULL ? secrets : "", group->port);
	qdb_append_conninfo(&conninfo, "user", user);
	qdb_append_conninfo(&conninfo, "dbname", database != NULL ? database : get_database_name(MyDatabaseId));
	qdb_append_conninfo(&conninfo, "application_name", "quantadb shards");
	return conninfo.data;
}

bool
qdb_connect_group(QdbGroup *group, const char *database)
{
	MemoryContext context = GetMemoryChunkContext(group);
	MemoryContextCallback *callback;

	if (group->conn != NULL)
		return true;
	callback = MemoryContextAlloc(context, sizeof(MemoryContextCallback));
	callback->func = disconnect_at_reset;
	callback->arg = group;
	MemoryContextRegisterResetCallback(context, callback);
	group->conn = qdb_connect_to_peer(conninfo_of(group, database), qdb_now_us() + group->timeout_us, NULL, &group->error);
	return group->conn != NULL;
}

static void
keep_first(const char *value, void *arg)
{
	char	  **first = arg;

	if (*first == NULL && value != NULL)
		*first = pstrdup(value);
}

/* *value is the first value that is not null, if there is one. */
bool
qdb_ask_group(QdbGroup *group, const char *query, char **value)
{
	*value = NULL;
	if (qdb_connect_group(group, NULL) &&
		qdb_query_peer(group->conn, query, qdb_now_us() + group->timeout_us, keep_first, value, &group->error))
		return true;
	qdb_disconnect_group(group);
	return false;
}

bool
qdb_find_extension(QdbGroup *group)
{
	char	   *schema;

	if (group->schema != NULL)
		return true;
	if (!qdb_ask_group(group, "SELECT extnamespace::regnamespace FROM pg_extension WHERE extname = 'quantadb'", &schema))
		return false;
	if (schema == NULL)
		group->error = (QdbPeerError)
	{
		.sqlstate = ERRCODE_UNDEFINED_OBJECT,.message = "extension \"quantadb\" is not installed in its database"
	};
	group->schema = schema;
	return schema != NULL;
}

char *
qdb_group_error(const QdbGroup *group)
{
	const char *detail = group->error.detail;

	if (detail == NULL)
		return group->error.message;
	return psprintf("%s: %.*s", group->error.message, (int) strcspn(detail, "\n"), detail);
}

static void
raise_error(const QdbGroup *group)
{
	ereport(ERROR,
			(errcode(group->error.sqlstate),
			 errmsg("group \"%s\": %s", qdb_group_name(group), group->error.message),
			 group->error.detail != NULL ? errdetail_internal("%s", group->error.detail) : 0,
			 errhint("%s%sCorrect the cause and repeat the call.",
					 group->error.hint != NULL ? group->error.hint : "", group->error.hint != NULL ? " " : "")));
}

char *
qdb_demand_of_group(QdbGroup *group, const char *query)
{
	char	   *value;

	if (!qdb_ask_group(group, query, &value))
		raise_error(group);
	return value;
}

void
qdb_run_on_group_with(QdbGroup *group, const char *query, const char *secret)
{
	if (!qdb_connect_group(group, NULL) ||
		!qdb_query_peer_with(group->conn, query, secret, qdb_now_us() + group->timeout_us, NULL, NULL, &group->error))
		raise_error(group);
}

const char *
qdb_schema_of_group(QdbGroup *group)
{
	if (!qdb_find_extension(group))
		raise_error(group);
	return group->schema;
}
