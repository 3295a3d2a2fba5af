/*-------------------------------------------------------------------------
 *
 * view.c
 *		The function behind the view quantadb_shards.
 *
 *-------------------------------------------------------------------------
 */
#include "shards/internal.h"

#include "executor/spi.h"
#include "funcapi.h"
#include "utils/builtins.h"
#include "utils/tuplestore.h"

#include "base/router_shmem.h"

PG_FUNCTION_INFO_V1(qdb_sql_shards);

static void
put_group(ReturnSetInfo *result, const QdbState *state, QdbGroup *group, const List *groups)
{
	QdbGroupProbe probe = qdb_probe_group(group, groups);
	int			shards = atoi(qdb_query_here(psprintf("SELECT count(*) FROM pg_dist_placement WHERE groupid = %d", group->group_id)));
	QdbLinkStatus link = {0};

	if (group->link != NULL)
		qdb_read_link_status(state, group->link - state->links.links, &link);

	Datum		values[] = {
		CStringGetTextDatum(qdb_group_name(group)), Int32GetDatum(group->group_id), Int32GetDatum(group->port),
		CStringGetTextDatum(link.primary), Int64GetDatum(link.epoch), Int32GetDatum(link.can_lose), Int64GetDatum(shards),
		Int64GetDatum(probe.in_doubt), CStringGetTextDatum(probe.why_not != NULL ? probe.why_not : "")
	};
	bool		nulls[] = {false, false, false, !link.open, link.epoch == 0, !link.open, false, probe.in_doubt < 0, probe.why_not == NULL};

	tuplestore_putvalues(result->setResult, result->setDesc, values, nulls);
}

/* Runs as the extension's owner, who can log in to the other groups. */
Datum
qdb_sql_shards(PG_FUNCTION_ARGS)
{
	const QdbState *state;
	List	   *groups;

	qdb_require_preload();
	InitMaterializedSRF(fcinfo, 0);
	if (!qdb_shared->member || !qdb_database_has_citus())
		return (Datum) 0;
	SPI_connect();
	state = qdb_copy_state();
	groups = qdb_list_groups(state);
	for (int i = 0; i < list_length(groups); i++)
		put_group((ReturnSetInfo *) fcinfo->resultinfo, state, list_nth(groups, i), groups);
	SPI_finish();
	return (Datum) 0;
}
