/*-------------------------------------------------------------------------
 *
 * groups.c
 *		Read Citus's list of nodes, and match it with this cluster's links.
 *
 *-------------------------------------------------------------------------
 */
#include "shards/internal.h"

#include "catalog/pg_type.h"
#include "executor/spi.h"
#include "utils/builtins.h"

#define DEFAULT_TIMEOUT_US	INT64CONST(60000000)

void
qdb_run_here_with(const char *query, const char *secret)
{
	MemoryContext context = CurrentMemoryContext;
	Oid			type = TEXTOID;
	Datum		value = secret != NULL ? CStringGetTextDatum(secret) : (Datum) 0;
	int			result = SPI_execute_with_args(query, secret != NULL ? 1 : 0, &type, &value, NULL, false, 0);

	if (result < 0)
		elog(ERROR, "SPI_execute failed: %s", SPI_result_code_string(result));
	MemoryContextSwitchTo(context);
}

static char *
value_at(uint64 row, int column)
{
	return SPI_getvalue(SPI_tuptable->vals[row], SPI_tuptable->tupdesc, column);
}

char *
qdb_query_here(const char *query)
{
	qdb_run_here_with(query, NULL);
	return SPI_tuptable != NULL && SPI_processed > 0 ? value_at(0, 1) : NULL;
}

static QdbGroup *
make_group(const QdbState *state, const char *host, int port)
{
	QdbGroup   *group = palloc0(sizeof(QdbGroup));

	group->group_id = -1;
	group->host = host;
	group->port = port;
	group->timeout_us = DEFAULT_TIMEOUT_US;
	if (strcmp(host, QDB_GROUP_HOST) == 0 && port > 0 && port <= PG_UINT16_MAX)
		group->link = qdb_link_by_port(state, port);
	return group;
}

QdbGroup *
qdb_group_of_link(const QdbState *state, const QdbClusterLink *link)
{
	return make_group(state, QDB_GROUP_HOST, link->port);
}

List *
qdb_list_groups(const QdbState *state)
{
	List	   *groups = NIL;

	qdb_run_here_with("SELECT nodeid, groupid, nodename, nodeport FROM pg_dist_node "
					  "WHERE noderole = 'primary' ORDER BY groupid", NULL);
	for (uint64 row = 0; row < SPI_processed; row++)
	{
		QdbGroup   *group = make_group(state, value_at(row, 3), atoi(value_at(row, 4)));

		group->node_id = atoi(value_at(row, 1));
		group->group_id = atoi(value_at(row, 2));
		groups = lappend(groups, group);
	}
	return groups;
}

const char *
qdb_group_name(const QdbGroup *group)
{
	return group->link != NULL ? group->link->name : psprintf("%s:%d", group->host, group->port);
}
