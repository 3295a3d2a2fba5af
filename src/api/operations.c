/*-------------------------------------------------------------------------
 *
 * operations.c
 *		The view quantadb_operations, and quantadb_forget_operation().
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "api/sql.h"

#define RECORD_TIMEOUT_MS	10000

PG_FUNCTION_INFO_V1(qdb_sql_operations);
PG_FUNCTION_INFO_V1(qdb_sql_forget_operation);

static QdbRequest *
make_record_request(QdbOperation operation)
{
	QdbRequest *request = palloc0(sizeof(QdbRequest));

	request->kind = QDB_REQ_OPERATION;
	request->args.operation.which = operation;
	return request;
}

void
qdb_record_dissolution(void)
{
	qdb_run_request(make_record_request(QDB_OP_DISSOLUTION), RECORD_TIMEOUT_MS, "dissolve the cluster");
}

void
qdb_record_adoption(void)
{
	QdbRequest *request = make_record_request(QDB_OP_ADOPTION);
	bool		answered = qdb_request(request, RECORD_TIMEOUT_MS);

	if (!answered || !request->ok)
		ereport(WARNING,
				(errmsg("could not record the adoption: %s", answered ? request->message : "timed out waiting for the cluster"),
				 errdetail("The cluster was created, and the join tokens are valid."),
				 errhint("Begin no other operation until the standbys have joined.")));
}

static void
put_operation(FunctionCallInfo fcinfo, const QdbState *state, QdbOperation operation)
{
	const QdbMember *member = qdb_operation_member(state, operation);
	int64		since_us = operation < QDB_NRECORDS ? state->operations.records[operation].since_us : 0;

	QDB_PUT_ROW(fcinfo, QDB_LOCAL(qdb_operation_name(operation)), QDB_NAME(member),
				QDB_NULL_IF(since_us == 0, QDB_TIME(since_us)));
}

Datum
qdb_sql_operations(PG_FUNCTION_ARGS)
{
	const QdbState *state;

	qdb_require_monitor("monitor the cluster");
	if (!qdb_begin_set(fcinfo))
		return (Datum) 0;
	state = qdb_copy_state();
	for (QdbOperation operation = 0; operation < QDB_OP_NONE; operation++)
	{
		if (qdb_operation_is_running(state, operation, qdb_unix_us()))
			put_operation(fcinfo, state, operation);
	}
	return (Datum) 0;
}

static QdbOperation
recorded_operation(const char *name)
{
	QdbOperation operation = 0;

	while (operation < QDB_NRECORDS && pg_strcasecmp(name, qdb_operation_name(operation)) != 0)
		operation++;
	if (operation == QDB_NRECORDS)
		ereport(ERROR,
				(errcode(ERRCODE_INVALID_PARAMETER_VALUE),
				 errmsg("cannot forget operation \"%s\"", name),
				 errhint("Valid values are \"reclone\", \"adoption\" and \"dissolution\". To end another operation, use quantadb_cancel_restart() or quantadb_upgrade_abort().")));
	return operation;
}

Datum
qdb_sql_forget_operation(PG_FUNCTION_ARGS)
{
	const QdbState *state;
	QdbOperation operation;
	QdbCommand	command;

	qdb_require_admin("forget an operation");
	qdb_refuse_in_block("quantadb_forget_operation()");
	qdb_require_arguments(fcinfo, 1);
	qdb_require_member();
	operation = recorded_operation(text_to_cstring(PG_GETARG_TEXT_PP(0)));
	state = qdb_copy_state();
	if (!qdb_operation_is_running(state, operation, qdb_unix_us()))
	{
		ereport(NOTICE, (errmsg("no %s is in progress, skipping", qdb_operation_name(operation))));
		PG_RETURN_VOID();
	}
	command = qdb_forget_command(state, operation);
	snprintf(command.text, sizeof(command.text), "the %s no longer excludes other operations", qdb_operation_name(operation));
	qdb_run_command(&command, "forget the operation");
	PG_RETURN_VOID();
}
