/*-------------------------------------------------------------------------
 *
 * rehearse.c
 *		What a failover to a node would cost now: quantadb_rehearse(node), one row,
 *		quantadb_slots_lost(node), the replication slots, and quantadb_sessions_ended(node).
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/htup_details.h"
#include "fmgr.h"
#include "funcapi.h"
#include "utils/builtins.h"

#include "api/sql.h"
#include "base/feature.h"
#include "core/state/input.h"

PG_FUNCTION_INFO_V1(qdb_sql_rehearse);
PG_FUNCTION_INFO_V1(qdb_sql_slots_lost);
PG_FUNCTION_INFO_V1(qdb_sql_sessions_ended);

#define NCOLUMNS	9

static void
put_known(Datum *values, bool *nulls, int i, int64 value)
{
	values[i] = Int64GetDatum(value);
	nulls[i] = value < 0;
}

static void
put_text(Datum *values, bool *nulls, int i, const char *text)
{
	nulls[i] = text == NULL || text[0] == '\0';

	if (!nulls[i])
		values[i] = qdb_text_datum(text);
}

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

	(void) rehearse(fcinfo, &status, &rehearsal);
	if (rehearsal.sessions_ended < 0)
		PG_RETURN_NULL();
	PG_RETURN_INT64(rehearsal.sessions_ended);
}

Datum
qdb_sql_rehearse(PG_FUNCTION_ARGS)
{
	const char *name;
	Datum		values[NCOLUMNS] = {0};
	bool		nulls[NCOLUMNS] = {0};
	TupleDesc	desc;
	QdbStatus  *status;
	QdbRehearsal rehearsal;
	const QdbMember *chosen;
	char		differences[QDB_REASON_SIZE];

	if (get_call_result_type(fcinfo, NULL, &desc) != TYPEFUNC_COMPOSITE)
		elog(ERROR, "return type must be a row type");
	name = rehearse(fcinfo, &status, &rehearsal);
	chosen = qdb_member_by_id(status->state, rehearsal.chosen);
	if (qdb_member_differences(qdb_member_typed(status->state, name)->id, differences) > 0)
		ereport(NOTICE,
				(errmsg("the configuration of the target node differs from the primary in %s", differences),
				 errhint("The view quantadb_differences shows the values.")));
	if (rehearsal.sessions_ended > 0)
		ereport(NOTICE,
				(errmsg("a switchover would end %lld of the other sessions", (long long) rehearsal.sessions_ended),
				 errdetail("They are connected directly, or have state that the router cannot move.")));
	put_text(values, nulls, 0, name);
	put_text(values, nulls, 1, chosen != NULL ? chosen->name : NULL);
	put_text(values, nulls, 2, rehearsal.why_not);
	put_known(values, nulls, 3, rehearsal.bytes_behind);
	put_known(values, nulls, 4, rehearsal.replay_lag_us < 0 ? -1 : rehearsal.replay_lag_us / 1000);
	put_known(values, nulls, 5, rehearsal.failover_us < 0 ? -1 : rehearsal.failover_us / 1000);
	put_known(values, nulls, 6, rehearsal.switchover_us < 0 ? -1 : rehearsal.switchover_us / 1000);
	put_known(values, nulls, 7, status->state->last_outage_us > 0 ? status->state->last_outage_us / 1000 : -1);
	put_known(values, nulls, 8, rehearsal.loss_bytes);
	PG_RETURN_DATUM(HeapTupleGetDatum(heap_form_tuple(BlessTupleDesc(desc), values, nulls)));
}
