/*-------------------------------------------------------------------------
 *
 * rehearse.c
 *		What a failover to a node would cost now: quantadb_rehearse(node), one row,
 *		quantadb_slots_lost(node), the replication slots, and quantadb_sessions_ended(node).
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "api/sql.h"
#include "base/feature.h"
#include "base/views.h"
#include "core/state/input.h"

PG_FUNCTION_INFO_V1(qdb_sql_rehearse);
PG_FUNCTION_INFO_V1(qdb_sql_slots_lost);
PG_FUNCTION_INFO_V1(qdb_sql_sessions_ended);

static const char *
rehearse(FunctionCallInfo fcinfo, QdbStatus **status, QdbRehearsal *rehearsal)
{
	const char *name;

	qdb_require_arguments(fcinfo, 1);
	qdb_require_member();
	name = qdb_utf8_argument(PG_GETARG_TEXT_PP(0));
	*status = qdb_collect_status();
	if (!qdb_rehearse_now(*status, name, rehearsal))
		ereport(ERROR,
				(errcode(ERRCODE_UNDEFINED_OBJECT),
				 errmsg("node \"%s\" does not exist", name),
				 errdetail("No member of the cluster has that name."),
				 errhint("The members are listed in the view quantadb_nodes.")));
	return name;
}

/* NULL: not known, since that node is not heard. */
Datum
qdb_sql_slots_lost(PG_FUNCTION_ARGS)
{
	QdbStatus  *status;
	QdbRehearsal rehearsal;

	qdb_require_monitor("monitor the cluster");
	(void) rehearse(fcinfo, &status, &rehearsal);
	if (!rehearsal.slots_lost.known)
		PG_RETURN_NULL();
	PG_RETURN_TEXT_P(cstring_to_text(rehearsal.slots_lost.names));
}

Datum
qdb_sql_sessions_ended(PG_FUNCTION_ARGS)
{
	QdbStatus  *status;
	QdbRehearsal rehearsal;

	qdb_require_monitor("monitor the cluster");
	(void) rehearse(fcinfo, &status, &rehearsal);
	if (rehearsal.sessions_ended < 0)
		PG_RETURN_NULL();
	PG_RETURN_INT64(rehearsal.sessions_ended);
}

Datum
qdb_sql_rehearse(PG_FUNCTION_ARGS)
{
	const char *name;
	QdbStatus  *status;
	QdbRehearsal rehearsal;
	QdbViewRow	row;
	char		differences[QDB_REASON_SIZE];

	qdb_require_monitor("monitor the cluster");
	name = rehearse(fcinfo, &status, &rehearsal);
	if (qdb_member_differences(qdb_member_typed(status->state, name)->id, differences) > 0)
		ereport(NOTICE,
				(errmsg("the configuration of the target node differs from the primary in %s", differences),
				 errhint("The view quantadb_differences shows the values.")));
	if (rehearsal.sessions_ended > 0)
		ereport(NOTICE,
				(errmsg("a switchover would end %lld of the other sessions", (long long) rehearsal.sessions_ended),
				 errdetail("They are connected directly, or have state that the router cannot move.")));
	row = qdb_describe_rehearsal(status->state, name, &rehearsal);
	return qdb_form_row(fcinfo, row.values, row.n);
}
