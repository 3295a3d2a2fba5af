/*-------------------------------------------------------------------------
 *
 * parting.c
 *		Tell the router whether an idle session can give up this backend, and continue one that has.
 *
 * A session that loses its server moves with whatever can be restored.  One that is released or rebalanced
 * has a choice, and so it must lose nothing.  The router asks with a Sync, which PostgreSQL answers without any
 * effect, and we put a PARTING note before that answer.  Drivers send Sync too, so the router's is followed at once
 * by a Flush.  It forwards nothing that follows a client's Sync until that has been answered.
 *
 *-------------------------------------------------------------------------
 */
#include "router/backend/pool/parting.h"

#include "access/xact.h"
#include "access/xlog.h"
#include "libpq/libpq.h"
#include "miscadmin.h"
#include "storage/ipc.h"
#include "storage/proc.h"
#include "utils/timestamp.h"

#include "base/monitor/rights.h"
#include "base/router/pool.h"
#include "base/router/shmem.h"
#include "base/rows.h"
#include "server/client.h"
#include "server/process.h"
#include "server/session/state.h"
#include "server/settings.h"

#define CURRENT_US		INT64CONST(1000000) /* the lag of a current replica */

bool		qdb_login_is_superuser = false;

PG_FUNCTION_INFO_V1(qdb_sql_released_sessions);
PG_FUNCTION_INFO_V1(qdb_sql_terminate_released);

/* Even the trusted variants of these languages have global variables.  A library defines its settings when loaded. */
static bool
has_interpreter(void)
{
	static const char *const settings[] = {"plperl.use_strict", "pltcl.start_proc", "plv8.start_proc"};

	for (int i = 0; i < lengthof(settings); i++)
	{
		const struct config_generic *setting = qdb_look_up_setting(settings[i]);

		if (setting != NULL && (setting->flags & GUC_CUSTOM_PLACEHOLDER) == 0)
			return true;
	}
	return false;
}

/* If the Flush has not arrived yet, the router gets no note, and asks again later. */
static bool
was_asked(void)
{
	QdbBytes	answer;

	return qdb_caller_token == 0 && qdb_unread_input() && qdb_kept_answer(&answer) && answer.length == 0 &&
		qdb_next_message_is(QDB_MSG_FLUSH);
}

/* Called outside a transaction. */
QdbNote
qdb_make_parting_note(void)
{
	QdbNote		note = {.kind = QDB_NOTE_PARTING};
	QdbParting *parting = &note.parting;
	int64		lag_bytes;
	int64		lag_us;

	parting->stays = has_interpreter() || !qdb_describe_values(parting);
	parting->unfit = !qdb_serves_route();
	(void) qdb_replica_lag_exceeded(&lag_bytes, &lag_us);
	parting->lags = RecoveryInProgress() && (lag_us < 0 || (lag_bytes != 0 && lag_us > CURRENT_US));
	parting->session_user = GetSessionUserId();
	parting->role = GetOuterUserId();
	parting->superuser = qdb_login_is_superuser;
	parting->idle_timeout_ms = IdleSessionTimeout;
	strlcpy(parting->application_name, application_name, sizeof(parting->application_name));
	parting->epoch = qdb_route_hello->epoch;
	parting->time = GetCurrentTimestamp();
	qdb_publish_reason(QDB_REASON_STAYS, !parting->stays ? NULL :
					   has_interpreter() ? "The session has loaded a procedural language with global variables." :
					   "The session has sequence values that a new backend could not restore.");
	return note;
}

/* Called at the end of a request, outside a transaction.  Returns false if the router has not asked. */
bool
qdb_report_parting(void)
{
	QdbNote		note;

	if (!was_asked())
		return false;
	note = qdb_make_parting_note();
	qdb_put_note(NULL, &note);
	return true;
}

/*
 * Called in a transaction, after the settings have been restored, which name roles.  A failover can discard the
 * record that reserved the cached values of a sequence, so they are used only in the same epoch.
 */
void
qdb_restore_parting(const QdbParting *parting)
{
	/* The router of a cluster link is not trusted with this note. */
	if (qdb_caller_token != 0)
		ereport(FATAL, (errcode(ERRCODE_PROTOCOL_VIOLATION), errmsg("invalid control message from router")));
	if (parting->session_user != GetSessionUserId() || parting->role != GetOuterUserId())
		qdb_refuse_other_role();
	qdb_unpack_sequence_values(parting->sequences.data, parting->sequences.length, parting->last_sequence,
							   parting->epoch == qdb_route_hello->epoch);
}

/* See qdb_read_elsewhere.  An error could be caught by a function, so the backend exits instead. */
void
qdb_leave_stalled_replica(void)
{
	QdbNote		note = {.kind = QDB_NOTE_LEAVE,.leave.began = true};

	if (!qdb_is_serving() || !qdb_can_resend_unnoticed() || has_interpreter() || qdb_has_sequence_values())
		return;
	ereport(LOG_SERVER_ONLY,
			(errmsg("[router] moving a session to another server because its read is waiting for replay")));
	qdb_put_leave(&note);
	qdb_discard_output();
	(void) pq_flush();
	proc_exit(0);
}

Datum
qdb_sql_released_sessions(PG_FUNCTION_ARGS)
{
	bool		runs = qdb_shared != NULL && qdb_router_pid() != 0;
	QdbReleased session;
	uint32		cursor = 0;

	qdb_require_monitor("monitor the cluster");
	InitMaterializedSRF(fcinfo, 0);
	while (runs && qdb_next_released(&cursor, &session))
		QDB_PUT_ROW(fcinfo, QDB_INT8(session.id), QDB_INT4(session.client_pid), QDB_TEXT(session.user),
					QDB_TEXT(session.database), QDB_STRING(session.application_name), QDB_TEXT(session.address),
					QDB_DATUM(TimestampTzGetDatum(session.idle_since)));
	return (Datum) 0;
}

Datum
qdb_sql_terminate_released(PG_FUNCTION_ARGS)
{
	QdbTermination result;

	qdb_require_admin("terminate a released session");
	if (qdb_shared == NULL || qdb_router_pid() == 0)
		PG_RETURN_BOOL(false);
	result = qdb_terminate_released(PG_GETARG_INT64(0), superuser());
	if (result == QDB_TERMINATION_DENIED)
		ereport(ERROR,
				(errcode(ERRCODE_INSUFFICIENT_PRIVILEGE),
				 errmsg("permission denied to terminate session"),
				 errdetail("Only a superuser can terminate the session of a superuser.")));
	PG_RETURN_BOOL(result == QDB_TERMINATION_DONE);
}
