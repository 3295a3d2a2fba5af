/*-------------------------------------------------------------------------
 *
 * add.c
 *		quantadb_add_shard(): check a cluster, link it with all groups, and hand it to Citus.
 *
 *-------------------------------------------------------------------------
 */
#include "shards/internal.h"

#include "utils/builtins.h"
#include "utils/guc.h"

#include "base/nontransactional.h"

#define COORDINATOR_LINK	"coordinator"

PG_FUNCTION_INFO_V1(qdb_sql_add_shard);

static void
refuse(const char *name, const char *group, const char *why)
{
	ereport(ERROR,
			(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
			 errmsg("cannot add group \"%s\"", name),
			 errdetail("The check of %s failed: %s.", group, why),
			 strstr(why, "password") != NULL ?
			 errhint("Put the password for the host \"localhost\" into ~/.pgpass on every node, or into pg_dist_authinfo.") : 0));
}

/* $1 is the token. */
static char *
add_link_query(const char *schema, const char *name, const char *address, int port)
{
	return psprintf("SELECT %s.quantadb_add_link(%s::text, %s::text, $1::text, %s::int)", schema, quote_literal_cstr(name),
					quote_literal_cstr(address), port != 0 ? psprintf("%d", port) : "NULL");
}

static bool
is_own_cluster(const QdbClusterLink *link)
{
	return strcmp(link->cluster_id, qdb_shared->identity.cluster_id) == 0;
}

static QdbGroup *
find_group(const List *groups, const char *cluster_id)
{
	ListCell   *cell;

	foreach(cell, groups)
	{
		QdbGroup   *group = lfirst(cell);

		if (group->link != NULL && strcmp(group->link->cluster_id, cluster_id) == 0)
			return group;
	}
	return NULL;
}

static QdbGroup *
group_by_link_name(const char *name)
{
	const QdbState *state = qdb_copy_state();
	const QdbClusterLink *link = qdb_link_by_name(state, name);

	if (link == NULL)
		ereport(ERROR,
				(errcode(ERRCODE_UNDEFINED_OBJECT),
				 errmsg("link \"%s\" was dropped concurrently", name)));
	return qdb_group_of_link(state, link);
}

/*
 * Citus registers the coordinator by itself, with the server's port.  That entry is replaced.  A worker
 * whose link was dropped gets it back if port is its own.
 */
static void
check_existing_groups(const char *name, int port)
{
	const char *why = qdb_check_own_group(GetConfigOption(QDB_CITUS_VERSION, true, false));
	ListCell   *cell;

	if (why != NULL)
		refuse(name, "the coordinator group", why);
	foreach(cell, qdb_list_groups(qdb_copy_state()))
	{
		const QdbGroup *group = lfirst(cell);
		bool		local = strcmp(group->host, QDB_GROUP_HOST) == 0;

		if (group->link == NULL && group->group_id != QDB_COORDINATOR_GROUP && !(local && group->port == port))
			ereport(ERROR,
					(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
					 errmsg("cannot add group \"%s\"", name),
					 errdetail("The address %s in pg_dist_node is not a link.", qdb_group_name(group)),
					 local ? errhint("If its link was dropped, call quantadb_add_shard() for that group with port => %d.", group->port) :
					 errhint("Call quantadb_add_link() for that node, and citus_update_node() with \"localhost\" and the link's port.")));
	}
}

/* Returns why the cluster cannot become a worker group, or NULL.  Creates the extensions there. */
static const char *
prepare_candidate(QdbGroup *candidate)
{
	const QdbGroup *known = find_group(qdb_list_groups(qdb_copy_state()), candidate->link->cluster_id);
	const char *why;
	char	   *value;

	if (is_own_cluster(candidate->link))
		return "the address leads to the coordinator group";
	if (known != NULL && known->port != candidate->port)
		return psprintf("the address leads to group \"%s\"", qdb_group_name(known));
	if (known != NULL)
	{
		candidate->node_id = known->node_id;
		candidate->group_id = known->group_id;
		return (why = qdb_check_identity(candidate)) != NULL ? why : qdb_check_group(candidate);
	}
	if (!qdb_ask_group(candidate, "SELECT 1 FROM pg_extension WHERE extname = 'quantadb'", &value) ||
		(value == NULL && !qdb_ask_group(candidate, "SET citus.enable_ddl_propagation = off; CREATE EXTENSION quantadb SCHEMA public; "
										 "RESET citus.enable_ddl_propagation", &value)))
		return qdb_group_error(candidate);

	/* Before CREATE EXTENSION citus, which could turn on ssl on one member. */
	if ((why = qdb_check_group(candidate)) != NULL)
		return why;
	if (!qdb_ask_group(candidate, "SELECT to_regclass('pg_catalog.pg_dist_node')", &value) ||
		(value == NULL && !qdb_ask_group(candidate, "CREATE EXTENSION citus", &value)) ||
		!qdb_ask_group(candidate, "SELECT 1 FROM pg_dist_node", &value))
		return qdb_group_error(candidate);
	return value != NULL ? "pg_dist_node is not empty, so the database belongs to another Citus cluster" : NULL;
}

/* A link that was made only to look at a cluster that is then refused does not stay. */
static QdbGroup *
link_candidate(const char *schema, const char *name, const char *address, const char *token, int port)
{
	bool		existed = qdb_link_by_name(qdb_copy_state(), name) != NULL;
	QdbGroup   *candidate;
	const char *why;

	qdb_run_here_with(add_link_query(schema, name, address, port), token);
	candidate = group_by_link_name(name);
	why = prepare_candidate(candidate);
	if (why != NULL && !existed)
	{
		(void) qdb_query_here(psprintf("SELECT %s.quantadb_drop_link(%s::text)", schema, quote_literal_cstr(name)));
		qdb_note_done(NULL);
	}
	if (why != NULL)
		refuse(name, "the new group", why);
	return candidate;
}

/* The other groups reach the coordinator at the port of its link to itself. */
static QdbGroup *
link_coordinator(const char *schema, const List *groups)
{
	QdbGroup   *group = find_group(groups, qdb_shared->identity.cluster_id);

	if (group != NULL)
		return group;
	if (qdb_link_by_name(qdb_copy_state(), COORDINATOR_LINK) == NULL)
	{
		char		address[QDB_VALUE_SIZE] = "";

		qdb_list_link_addresses(qdb_copy_state(), address);
		if (address[0] == '\0')
			ereport(ERROR,
					(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
					 errmsg("no member of the coordinator group accepts connections at its advertised host"),
					 errhint("Add that host to listen_addresses.")));
		qdb_run_here_with(add_link_query(schema, COORDINATOR_LINK, address, 0),
						  qdb_query_here(psprintf("SELECT %s.quantadb_link_token()", schema)));
	}
	group = group_by_link_name(COORDINATOR_LINK);
	if (!is_own_cluster(group->link))
		ereport(ERROR,
				(errcode(ERRCODE_DUPLICATE_OBJECT),
				 errmsg("link \"%s\" leads to another cluster", COORDINATOR_LINK),
				 errhint("Drop that link. The coordinator group needs the name for its link to itself.")));
	return group;
}

/* Gives a group the link that this cluster has, with the same name and port. */
static void
copy_link(QdbGroup *from, const QdbClusterLink *link)
{
	char		token[QDB_TOKEN_TEXT_SIZE];

	qdb_format_link_token(link, token);
	qdb_run_on_group_with(from, add_link_query(qdb_schema_of_group(from), link->name, link->addresses, link->port), token);
}

static void
link_all_groups(QdbGroup *candidate, QdbGroup *coordinator, const List *groups)
{
	ListCell   *cell;

	copy_link(candidate, candidate->link);
	copy_link(candidate, coordinator->link);
	foreach(cell, groups)
	{
		QdbGroup   *group = lfirst(cell);

		if (group->group_id == QDB_COORDINATOR_GROUP || group->port == candidate->port)
			continue;
		copy_link(candidate, group->link);
		copy_link(group, candidate->link);
		qdb_disconnect_group(group);
	}
}

Datum
qdb_sql_add_shard(PG_FUNCTION_ARGS)
{
	const char *schema;
	const char *name;
	QdbGroup   *candidate;
	QdbGroup   *coordinator;
	List	   *groups;
	int			port;
	int			node_id;

	if (PG_ARGISNULL(0) || PG_ARGISNULL(1) || PG_ARGISNULL(2))
		ereport(ERROR,
				(errcode(ERRCODE_NULL_VALUE_NOT_ALLOWED),
				 errmsg("name, address and token must not be null")));
	name = text_to_cstring(PG_GETARG_TEXT_PP(0));
	if (strcmp(name, COORDINATOR_LINK) == 0)
		ereport(ERROR,
				(errcode(ERRCODE_RESERVED_NAME),
				 errmsg("group name \"%s\" is reserved", name)));
	if (!PG_ARGISNULL(3) && (PG_GETARG_INT32(3) < 1 || PG_GETARG_INT32(3) > PG_UINT16_MAX))
		ereport(ERROR,
				(errcode(ERRCODE_INVALID_PARAMETER_VALUE),
				 errmsg("port must be between 1 and %d", PG_UINT16_MAX)));
	schema = qdb_begin_group_change(fcinfo, "quantadb_add_shard()");
	port = PG_ARGISNULL(3) ? 0 : PG_GETARG_INT32(3);
	check_existing_groups(name, port);
	candidate = link_candidate(schema, name, text_to_cstring(PG_GETARG_TEXT_PP(1)), text_to_cstring(PG_GETARG_TEXT_PP(2)), port);
	groups = qdb_list_groups(qdb_copy_state());
	coordinator = link_coordinator(schema, groups);
	link_all_groups(candidate, coordinator, groups);
	if (coordinator->node_id == 0)
		(void) qdb_query_here(psprintf("SELECT citus_set_coordinator_host('" QDB_GROUP_HOST "', %d)", coordinator->port));
	node_id = atoi(qdb_query_here(psprintf("SELECT citus_add_node('" QDB_GROUP_HOST "', %d)", candidate->port)));
	qdb_end_group_change();
	PG_RETURN_INT32(node_id);
}
