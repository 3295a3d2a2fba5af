/*-------------------------------------------------------------------------
 *
 * remove.c
 *		quantadb_remove_shard(): take a drained group out of Citus, and drop its links.
 *
 * Citus needs the links until its own change has committed.  So that change is made in another
 * session, through the coordinator's link to itself.
 *
 *-------------------------------------------------------------------------
 */
#include "shards/internal.h"

#include "utils/builtins.h"

#define SHORT_TIMEOUT_US	INT64CONST(10000000)

PG_FUNCTION_INFO_V1(qdb_sql_remove_shard);

/* Reference tables have a copy in every group, which Citus gives up. */
static void
require_drained(const QdbGroup *group)
{
	const char *shards = qdb_query_here(psprintf("SELECT count(*) FROM pg_dist_placement JOIN pg_dist_shard USING (shardid) "
												 "JOIN pg_dist_partition USING (logicalrelid) WHERE groupid = %d AND repmodel <> 't'",
												 group->group_id));

	if (strcmp(shards, "0") != 0)
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_IN_USE),
				 errmsg("group \"%s\" still has shards", qdb_group_name(group)),
				 errhint("Move them with SELECT citus_drain_node('%s', %d).", group->host, group->port)));
}

/* After the removal, no recovery would finish a transaction that the group began or takes part in. */
static void
require_no_doubt(const QdbGroup *leaving, const List *groups)
{
	ListCell   *cell;

	foreach(cell, groups)
	{
		QdbGroup   *group = lfirst(cell);

		if (qdb_probe_group(group, groups).in_doubt > 0)
			ereport(ERROR,
					(errcode(ERRCODE_OBJECT_IN_USE),
					 errmsg("cannot remove group \"%s\" while group \"%s\" has transactions in doubt",
							qdb_group_name(leaving), qdb_group_name(group)),
					 errhint("Repeat the call when in_doubt is 0 in quantadb_shards.")));
	}
}

static void
remove_node(const QdbGroup *group, QdbGroup *coordinator, bool reachable)
{
	if (reachable)
	{
		(void) qdb_demand_of_group(coordinator, "CALL citus_cleanup_orphaned_resources()");
		(void) qdb_demand_of_group(coordinator, psprintf("SELECT stop_metadata_sync_to_node('" QDB_GROUP_HOST "', %d)", group->port));
	}
	(void) qdb_demand_of_group(coordinator, psprintf("SELECT citus_remove_node('" QDB_GROUP_HOST "', %d)", group->port));
}

/* Returns the name of another database that has the group as a node, or NULL. */
static char *
find_other_user(const QdbState *state, const QdbGroup *coordinator, int port)
{
	char	   *name = "";

	while ((name = qdb_query_here(psprintf("SELECT datname FROM pg_database WHERE datallowconn AND datconnlimit <> -2 "
										   "AND datname <> current_database() AND datname > %s ORDER BY 1",
										   quote_literal_cstr(name)))) != NULL)
	{
		QdbGroup   *other = qdb_group_of_link(state, coordinator->link);
		bool		uses;

		if (!qdb_connect_group(other, name))
			ereport(ERROR,
					(errcode(other->error.sqlstate),
					 errmsg("could not check whether database \"%s\" needs the links: %s", name, qdb_group_error(other)),
					 errhint("Repeat the call, or call quantadb_drop_link() in each group.")));
		uses = qdb_demand_of_group(other, "SELECT to_regclass('pg_catalog.pg_dist_node')") != NULL &&
			qdb_demand_of_group(other, psprintf("SELECT 1 FROM pg_dist_node WHERE nodename = '" QDB_GROUP_HOST "' AND nodeport = %d",
												port)) != NULL;
		qdb_disconnect_group(other);
		if (uses)
			return name;
	}
	return NULL;
}

static char *
drop_link_query(const char *schema, const QdbClusterLink *link)
{
	return psprintf("SELECT %s.quantadb_drop_link(name) FROM %s.quantadb_links WHERE name = %s AND port = %d",
					schema, schema, quote_literal_cstr(link->name), link->port);
}

/* This cluster's link goes last, because a repeated call starts from it. */
static void
drop_links(const char *schema, QdbGroup *leaving, const List *groups, bool reachable)
{
	ListCell   *cell;

	foreach(cell, groups)
	{
		QdbGroup   *group = lfirst(cell);

		if (group->link == NULL || group->link == leaving->link)
			continue;
		if (group->group_id != QDB_COORDINATOR_GROUP)
			(void) qdb_demand_of_group(group, drop_link_query(qdb_schema_of_group(group), leaving->link));
		qdb_disconnect_group(group);
		if (reachable)
			(void) qdb_demand_of_group(leaving, drop_link_query(qdb_schema_of_group(leaving), group->link));
	}
	if (reachable)
		(void) qdb_demand_of_group(leaving, drop_link_query(qdb_schema_of_group(leaving), leaving->link));
	qdb_disconnect_group(leaving);
	(void) qdb_query_here(drop_link_query(schema, leaving->link));
}

Datum
qdb_sql_remove_shard(PG_FUNCTION_ARGS)
{
	const char *schema;
	const char *name;
	const QdbState *state;
	const QdbClusterLink *link;
	List	   *groups;
	ListCell   *cell;
	QdbGroup   *leaving;
	QdbGroup   *coordinator = NULL;
	const char *user;
	bool		reachable;

	if (PG_ARGISNULL(0))
		ereport(ERROR,
				(errcode(ERRCODE_NULL_VALUE_NOT_ALLOWED),
				 errmsg("name must not be null")));
	name = text_to_cstring(PG_GETARG_TEXT_PP(0));
	schema = qdb_begin_group_change(fcinfo, "quantadb_remove_shard()");
	state = qdb_copy_state();
	link = qdb_link_by_name(state, name);
	if (link == NULL || strcmp(link->cluster_id, qdb_shared->identity.cluster_id) == 0)
		ereport(ERROR,
				(errcode(ERRCODE_UNDEFINED_OBJECT),
				 errmsg("worker group \"%s\" does not exist", name),
				 errhint("The view quantadb_shards lists the groups.")));
	leaving = qdb_group_of_link(state, link);
	groups = qdb_list_groups(state);
	foreach(cell, groups)
	{
		QdbGroup   *group = lfirst(cell);

		if (group->link == link)
			leaving = group;
		else if (group->group_id == QDB_COORDINATOR_GROUP && group->link != NULL)
			coordinator = group;
	}
	if (coordinator == NULL)
		ereport(ERROR,
				(errcode(ERRCODE_UNDEFINED_OBJECT),
				 errmsg("no group was added to this database"),
				 errhint("To drop the link \"%s\", call quantadb_drop_link().", name)));
	if (leaving->node_id != 0)
	{
		require_drained(leaving);
		require_no_doubt(leaving, groups);
	}
	leaving->timeout_us = SHORT_TIMEOUT_US;
	reachable = qdb_find_extension(leaving);
	if (!reachable)
		ereport(WARNING,
				(errmsg("group \"%s\" keeps its links and its copy of Citus's metadata", name),
				 errdetail("The group did not answer: %s.", qdb_group_error(leaving)),
				 errhint("Do not let clients connect to that group again.")));
	if (leaving->node_id != 0)
		remove_node(leaving, coordinator, reachable);
	user = find_other_user(state, coordinator, leaving->port);
	if (user != NULL)
		ereport(NOTICE, (errmsg("keeping the links of group \"%s\" for database \"%s\"", name, user)));
	else
		drop_links(schema, leaving, groups, reachable);
	qdb_end_group_change();
	PG_RETURN_VOID();
}
