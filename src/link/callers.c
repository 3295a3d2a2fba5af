/*-------------------------------------------------------------------------
 *
 * callers.c
 *		SQL functions for the recorded epochs of calling clusters (core/link/callers.h).
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "api/sql.h"
#include "core/link/link_commands.h"

PG_FUNCTION_INFO_V1(qdb_sql_link_callers);
PG_FUNCTION_INFO_V1(qdb_sql_forget_link_caller);

Datum
qdb_sql_link_callers(PG_FUNCTION_ARGS)
{
	const QdbCallers *callers;

	(void) qdb_begin_set(fcinfo);
	callers = &qdb_copy_state()->callers;
	for (uint32 i = 0; i < callers->count; i++)
	{
		const QdbCallerEpoch *entry = &callers->entries[i];

		QDB_PUT_ROW(fcinfo, QDB_STRING(entry->cluster_id), QDB_INT8(entry->epoch), QDB_TIME(entry->recorded_us));
	}
	return (Datum) 0;
}

Datum
qdb_sql_forget_link_caller(PG_FUNCTION_ARGS)
{
	QdbCmdCallerForget args = {0};
	QdbCommand	command;
	const char *cluster_id;

	qdb_refuse_in_block("quantadb_forget_link_caller()");
	qdb_require_arguments(fcinfo, 1);
	qdb_require_member();
	cluster_id = text_to_cstring(PG_GETARG_TEXT_PP(0));
	if (qdb_recorded_caller_epoch(&qdb_copy_state()->callers, cluster_id) == 0)
		ereport(ERROR,
				(errcode(ERRCODE_UNDEFINED_OBJECT),
				 errmsg("no epoch is recorded for cluster \"%s\"", cluster_id),
				 errhint("The cluster IDs are listed in the view quantadb_link_callers.")));
	strlcpy(args.cluster_id, cluster_id, sizeof(args.cluster_id));
	command = qdb_pack_caller_forget(&args);
	qdb_run_command(&command, "forget the calling cluster");
	PG_RETURN_VOID();
}
