/*-------------------------------------------------------------------------
 *
 * view.c
 *		The function behind the view quantadb_shards.
 *
 *-------------------------------------------------------------------------
 */
#include "shards/internal.h"

#include "catalog/pg_authid.h"
#include "executor/spi.h"
#include "miscadmin.h"
#include "utils/acl.h"

#include "base/router/shmem.h"
#include "base/rows.h"

PG_FUNCTION_INFO_V1(qdb_sql_shards);

static void
put_group(FunctionCallInfo fcinfo, const QdbState *state, QdbGroup *group, const List *groups)
{
	QdbGroupProbe probe = qdb_probe_group(group, groups);
	int			shards = atoi(qdb_query_here(psprintf("SELECT count(*) FROM pg_dist_placement WHERE groupid = %d", group->group_id)));
	QdbLinkStatus link = {0};

	if (group->link != NULL)
		qdb_read_link_status(state, group->link - state->links.links, &link);
	QDB_PUT_ROW(fcinfo, QDB_LOCAL(qdb_group_name(group)), QDB_INT4(group->group_id), QDB_INT4(group->port),
				QDB_NULL_IF(!link.open, QDB_LOCAL(link.primary)), QDB_NULL_IF(link.epoch == 0, QDB_INT8(link.epoch)),
				QDB_NULL_IF(!link.open, QDB_INT4(link.can_lose)), QDB_INT8(shards), QDB_KNOWN(probe.in_doubt),
				QDB_LOCAL(probe.why_not));
}

/* Runs as the extension's owner, who can log in to the other groups. */
Datum
qdb_sql_shards(PG_FUNCTION_ARGS)
{
	const QdbState *state;
	List	   *groups;

	/* This function runs as its owner, whom qdb_require_monitor() would check. */
	if (!has_privs_of_role(GetOuterUserId(), ROLE_PG_MONITOR))
		ereport(ERROR,
				(errcode(ERRCODE_INSUFFICIENT_PRIVILEGE),
				 errmsg("must be a member of role \"pg_monitor\" to monitor the shard groups"),
				 errdetail("The privilege to execute this function is not enough.")));
	qdb_require_preload();
	InitMaterializedSRF(fcinfo, 0);
	if (!qdb_shared->member || !qdb_database_has_citus())
		return (Datum) 0;
	SPI_connect();
	state = qdb_copy_state();
	groups = qdb_list_groups(state);
	for (int i = 0; i < list_length(groups); i++)
		put_group(fcinfo, state, list_nth(groups, i), groups);
	SPI_finish();
	return (Datum) 0;
}
