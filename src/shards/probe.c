/*-------------------------------------------------------------------------
 *
 * probe.c
 *		Find out whether a group is fit, and how many of its transactions are in doubt.
 *
 * Each group checks its own members, whose settings only it knows.
 *
 *-------------------------------------------------------------------------
 */
#include "shards/internal.h"

#include "executor/spi.h"
#include "utils/builtins.h"
#include "utils/guc.h"

#include "base/monitor/rights.h"
#include "config/config.h"

#define PROBE_TIMEOUT_US	INT64CONST(3000000)

/* A transaction that its coordinator still attends to is prepared for milliseconds. */
#define COUNT_IN_DOUBT \
	"SELECT count(*) FROM pg_prepared_xacts " \
	"WHERE starts_with(gid, 'citus_') AND database = current_database() AND prepared < now() - interval '2 s'"

/* Values are stored as they were written. */
#define DATABASE_COMMITS_EARLY \
	"SELECT 1 FROM pg_db_role_setting LEFT JOIN pg_database d ON d.oid = setdatabase, unnest(setconfig) s " \
	"WHERE setrole = 0 AND coalesce(datname = current_database(), true) AND s ~* '^synchronous_commit=(off|false|no|0|local|remote_write)$'"

PG_FUNCTION_INFO_V1(qdb_sql_check_shard);

char *
qdb_check_own_group(const char *citus_version)
{
	const QdbState *state = qdb_copy_state();
	char		why[256];

	if (!qdb_shared->member)
		return pstrdup("the server is not a member of a cluster");
	if (qdb_is_async(state))
		return pstrdup("a failover could lose a part of a transaction; call quantadb_set('durability', 'quorum')");
	for (uint32 i = 0; i < state->nmembers; i++)
	{
		const QdbMember *member = &state->members[i];

		if (!member->witness && !qdb_member_fits_shard(qdb_copy_config(member->id), citus_version, why, sizeof(why)))
			return psprintf("node \"%s\" %s", member->name, why);
	}
	if (qdb_query_here(DATABASE_COMMITS_EARLY) != NULL)
		return pstrdup("the database could lose its part of a transaction; reset synchronous_commit with ALTER DATABASE or ALTER ROLE ALL");
	return NULL;
}

Datum
qdb_sql_check_shard(PG_FUNCTION_ARGS)
{
	MemoryContext context = CurrentMemoryContext;
	const char *why;

	qdb_require_monitor("check a shard group");
	qdb_require_preload();
	SPI_connect();
	why = qdb_check_own_group(PG_ARGISNULL(0) ? GetConfigOption(QDB_CITUS_VERSION, true, false) :
							  text_to_cstring(PG_GETARG_TEXT_PP(0)));
	why = why != NULL ? MemoryContextStrdup(context, why) : NULL;
	SPI_finish();
	if (why == NULL)
		PG_RETURN_NULL();
	PG_RETURN_TEXT_P(cstring_to_text(why));
}

const char *
qdb_check_group(QdbGroup *group)
{
	const char *version = GetConfigOption(QDB_CITUS_VERSION, true, false);
	char	   *why;

	if (!qdb_find_extension(group) ||
		!qdb_ask_group(group, psprintf("SELECT %s.quantadb_check_shard(%s::text)", group->schema,
									   version != NULL ? quote_literal_cstr(version) : "NULL"), &why))
		return qdb_group_error(group);
	return why;
}

/* After a link was dropped, its port can be given to another cluster.  Citus does not notice that. */
const char *
qdb_check_identity(QdbGroup *group)
{
	char	   *id;

	if (qdb_query_here(psprintf("SELECT 1 FROM pg_dist_node WHERE nodeid = %d AND hasmetadata", group->node_id)) == NULL)
		return NULL;
	if (!qdb_ask_group(group, "SELECT groupid FROM pg_dist_local_group", &id))
		return qdb_group_error(group);
	if (id == NULL || atoi(id) != group->group_id)
		return psprintf("port %d belongs to group %d of Citus, but the link leads to another cluster", group->port, group->group_id);
	return NULL;
}

/* Groups connect to each other to move shards and to run queries of their own clients. */
static const char *
check_links(QdbGroup *group, const List *groups)
{
	StringInfoData ports;
	ListCell   *cell;
	char	   *missing;

	initStringInfo(&ports);
	foreach(cell, groups)
	{
		const QdbGroup *other = lfirst(cell);

		if (other->link != NULL)
			appendStringInfo(&ports, "%s(%s, %d)", ports.len > 0 ? ", " : "", quote_literal_cstr(other->link->name), other->port);
	}
	if (!qdb_ask_group(group, psprintf("VALUES %s EXCEPT SELECT name, port FROM %s.quantadb_links ORDER BY 1",
									   ports.data, group->schema), &missing))
		return qdb_group_error(group);
	return missing == NULL ? NULL : psprintf("it has no link to group \"%s\"; repeat quantadb_add_shard()", missing);
}

QdbGroupProbe
qdb_probe_group(QdbGroup *group, const List *groups)
{
	QdbGroupProbe probe = {.in_doubt = -1};
	int64		timeout_us = group->timeout_us;
	char	   *count;

	if (group->link == NULL)
	{
		probe.why_not = "its address in pg_dist_node is not a link, so Citus does not follow its failovers";
		return probe;
	}
	group->timeout_us = PROBE_TIMEOUT_US;
	if (!qdb_ask_group(group, COUNT_IN_DOUBT, &count))
		probe.why_not = qdb_group_error(group);
	else
	{
		probe.in_doubt = count != NULL ? atoi(count) : -1;
		probe.why_not = qdb_check_identity(group);
		if (probe.why_not == NULL)
			probe.why_not = qdb_check_group(group);
		if (probe.why_not == NULL)
			probe.why_not = check_links(group, groups);
	}
	qdb_disconnect_group(group);
	group->timeout_us = timeout_us;
	return probe;
}
