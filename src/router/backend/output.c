/*-------------------------------------------------------------------------
 *
 * output.c
 *		Intercept the protocol messages that a backend sends to a router.
 *
 * PostgreSQL has no hook before authentication and none at the end of a request, but it sends every
 * message through PqCommMethods.  We replace putmessage and use three messages as hooks:
 *
 * NegotiateProtocolVersion is PostgreSQL's reply to the unknown option in a router's startup packet.
 * It starts the router handshake.  If the first message is anything else, the client is connected
 * directly, and the original methods are restored.
 *
 * ReadyForQuery ends a request.  Before it is sent, we report changes of session state to the router.
 * The first one completes the login, and restores the state of a session that has moved.
 *
 * ErrorResponse is replaced with a LEAVE note if another node would not raise the error.
 *
 * All of this runs inside pq_putmessage(), but before the original putmessage is called.  PostgreSQL's
 * output buffer is therefore not busy, and we can send and receive messages.  Messages that we send
 * pass through put_message recursively.
 *
 * A new session goes through the phases STARTUP, LOGIN and SERVING.  A moved session has the phase
 * RESTORING before SERVING, and then REPLAYING if its open transaction is replayed.  Its client has
 * already seen the messages of these phases, so they are discarded.
 *
 *-------------------------------------------------------------------------
 */
#include "router/backend/login/login.h"

#include "access/xact.h"
#include "access/xlog.h"
#include "miscadmin.h"
#include "replication/walsender.h"
#include "server/client.h"
#include "server/hooks.h"
#include "storage/pmsignal.h"
#include "storage/proc.h"
#include "utils/guc.h"
#include "utils/memutils.h"
#include "utils/timestamp.h"

#include "base/router/pool.h"

static QdbNote restore_note;	/* the RESTORE note */
static QdbNote carry_note;		/* kind is 0 if there is none */
static QdbNote parting_note;	/* likewise */
static bool replicating = false;	/* a walsender has completed its login */
static bool pinged = false;		/* an empty query has just aborted the placeholder of a lost transaction */
static const char lost_error[] =
	"SERROR\0VERROR\0C40001\0M" QDB_LOST_MESSAGE "\0D" QDB_LOST_DETAIL "\0H" QDB_LOST_HINT "\0";

/* A CARRY or PARTING note may precede RESTORE.  The former is used after the current transaction has ended. */
static void
receive_restore_note(void)
{
	MemoryContext context = MemoryContextSwitchTo(MessageContext);

	qdb_receive_any_note(QDB_NOTE, 1U << QDB_NOTE_RESTORE | 1U << QDB_NOTE_CARRY | 1U << QDB_NOTE_PARTING,
						 &restore_note);
	if (restore_note.kind != QDB_NOTE_RESTORE)
	{
		*(restore_note.kind == QDB_NOTE_CARRY ? &carry_note : &parting_note) = restore_note;
		qdb_receive_note(QDB_NOTE_RESTORE, &restore_note);
	}
	MemoryContextSwitchTo(context);
}

/*
 * Sends WELCOME at the first ReadyForQuery.  For a moved session, first ends its previous backend, so
 * that the outcome of a request in doubt cannot change any more, and looks up that outcome.  The
 * router replies with RESTORE, and we apply the session's settings.
 */
static void
send_welcome(void)
{
	const QdbRouteHello *hello = qdb_route_hello;
	QdbNote		note = {.kind = QDB_NOTE_WELCOME};
	QdbNote		database = {.kind = QDB_NOTE_DATABASE,.database = MyDatabaseId};
	QdbNote		supply = {.kind = QDB_NOTE_SUPPLY};

	qdb_register_routed_session();
	if (qdb_caller_token == 0)
		qdb_put_note(NULL, &database);
	qdb_put_note(NULL, &supply);
	qdb_accept_sharing(&qdb_login_steps);
	if (hello->epoch != 0)
		note.welcome.position = GetFlushRecPtr(NULL);
	if (!hello->resumes)
	{
		qdb_report_connection_limits();
		qdb_accept_split();
		qdb_put_note(NULL, &note);
		return;
	}
	StartTransactionCommand();
	qdb_lift_transaction_timeout();
	qdb_end_former_backend(hello->former);
	qdb_check_history();
	if (hello->doubt.link.id != 0)
		note.welcome.outcome = qdb_find_receipt(&hello->doubt, &note.welcome.answer);

	/* A primary can open before the second copy exists that its commits wait for. */
	if (hello->doubt.link.id != 0 && hello->epoch != 0 && note.welcome.outcome != QDB_OUTCOME_NOTHING)
		qdb_flush_to_quorum(hello->epoch, qdb_shared->seat.record_end);
	qdb_accept_split();
	qdb_begin_keeping_cancel();
	qdb_put_note(NULL, &note);
	pq_flush();
	receive_restore_note();
	qdb_receive_supply(restore_note.restore.nshapeless);
	qdb_phase = QDB_PHASE_RESTORING;
	qdb_undo_login_trigger();
	qdb_unpack_settings(restore_note.restore.settings,
						parting_note.kind == QDB_NOTE_PARTING && PgReloadTime > parting_note.parting.time);
	if (parting_note.kind == QDB_NOTE_PARTING)
		qdb_restore_parting(&parting_note.parting);
	qdb_find_lost_values();
	if (qdb_is_reader)
		qdb_choose_read_level();
	CommitTransactionCommand();
	if (carry_note.kind == QDB_NOTE_CARRY)
		qdb_restore_carried(&carry_note);
	ReportChangedGUCOptions();
}

/*
 * If the client is in a transaction block, opens an empty one in the same state.  PostgreSQL then
 * handles COMMIT, ROLLBACK and other commands as the client expects, and qdb_transaction_lost makes
 * everything but ROLLBACK fail.
 */
static void
reopen_transaction(char status)
{
	if (status == 'I')
		return;
	StartTransactionCommand();
	BeginTransactionBlock();
	CommitTransactionCommand();
	if (status == 'E')
		AbortCurrentTransaction();
	qdb_transaction_lost = true;
}

static void
finish_move(void)
{
	qdb_phase = QDB_PHASE_SERVING;
	qdb_forget_tag();
	if (!qdb_is_reader)			/* it sends nothing outside a response */
		qdb_report_client_check();
	if (restore_note.restore.report)
		qdb_report_parameters();
	if (restore_note.restore.nreplayed == 0)
		reopen_transaction(restore_note.restore.status);
	if (qdb_transaction_lost)
		qdb_explain_lost_transaction();
	qdb_leave_window(restore_note.restore.resends);
	qdb_end_keeping_cancel();
}

/* One ReadyForQuery completes the login, and one more follows for each replayed request. */
static void
continue_move(char status)
{
	if (qdb_phase == QDB_PHASE_REPLAYING)
	{
		if (qdb_replay->after_replayed_request(status))
			finish_move();
	}
	else if (restore_note.restore.nreplayed > 0)
	{
		qdb_phase = QDB_PHASE_REPLAYING;
		qdb_start_replay(restore_note.restore.nreplayed);
	}
	else
		finish_move();
}

/* Handles a ReadyForQuery.  Returns false if it belongs to a move, and so must not be sent. */
static bool
end_request(char status, bool *ends_lease)
{
	bool		idle = status == 'I';
	bool		was_asked;

	if (idle)
		qdb_transaction_lost = false;
	if (idle && qdb_phase != QDB_PHASE_SERVING)
		qdb_become_idle();
	if (qdb_phase == QDB_PHASE_LOGIN)
		send_welcome();
	if (qdb_phase == QDB_PHASE_RESTORING || qdb_phase == QDB_PHASE_REPLAYING)
	{
		continue_move(status);
		return false;
	}
	qdb_forget_kept_cancel();
	was_asked = idle && qdb_phase == QDB_PHASE_SERVING && qdb_report_parting();
	qdb_tell_distributed(after_request, status);
	if (qdb_session_splits)
		qdb_report_split(status);
	qdb_report_session_state(idle);
	qdb_report_client_check();
	qdb_report_transcript(status);
	if (qdb_phase == QDB_PHASE_SERVING)
	{
		qdb_next_receipts();
		qdb_leave_queue();
	}

	/*
	 * A switchover or shutdown ends idle sessions at once, so the router must
	 * have been told first which pins are gone.
	 */
	if (idle)
		qdb_become_idle();
	qdb_phase = QDB_PHASE_SERVING;
	*ends_lease = idle && !was_asked && qdb_offer_backend();
	return true;
}

/* With the route auto, a deposed primary refuses to read, or has already failed on a catalog that is out of date. */
static bool
may_be_outdated(const char *sqlstate)
{
	return qdb_route == QDB_ROUTE_AUTO && qdb_route_hello->epoch != 0 &&
		(strcmp(sqlstate, "55000") == 0 || strcmp(sqlstate, "3F000") == 0 || strncmp(sqlstate, "42", 2) == 0);
}

/* Was the error caused by this node's role or state, rather than by the statement or an administrator? */
static bool
is_about_this_node(QdbBytes error)
{
	const char *sqlstate = qdb_error_field(error, 'C');
	bool		lags = qdb_route_hello->epoch == 0 && strcmp(sqlstate, "55000") == 0;

	/* The limit can be the session's own, and after a LEAVE all sessions with the route auto would avoid this node. */
	if (lags && qdb_is_reader)
		return false;

	/* Citus raises an error if the postmaster dies while it waits for a worker (core/shards/citus_error.c). */
	if (MyProc != NULL && (strcmp(sqlstate, "08007") == 0 || strcmp(sqlstate, "XX000") == 0) &&
		qdb_ask_distributed(was_in_database) && !PostmasterIsAliveInternal())
		return true;
	if (MyProc == NULL ||
		(strcmp(sqlstate, "25006") != 0 && strncmp(sqlstate, "57P", 3) != 0 && !lags && !may_be_outdated(sqlstate)))
		return false;

	/* An open transaction is not moved, or it would take its locks again. */
	if (qdb_session_is_superseded() && strcmp(sqlstate, "57P01") == 0)
		return !qdb_is_busy() || qdb_request_has_receipt;
	return !qdb_serves_route() || !PostmasterIsAliveInternal() || qdb_server_is_stopping();
}

/*
 * Sends, replaces or discards an ErrorResponse.  We are called from within error reporting, so a replacement
 * is a prebuilt message body rather than another ereport().
 */
static int
put_error(const char *body, size_t length)
{
	static const char elsewhere[] = "SFATAL\0VFATAL\0C57P03\0Mcould not run the login trigger because this node is not available for the session\0";
	QdbBytes	error = {(const uint8 *) body, length};
	QdbNote		leave = {.kind = QDB_NOTE_LEAVE,.leave = {qdb_is_busy(), qdb_request_has_receipt}};

	/*
	 * Make the router move the session.  During a move, put_message would
	 * discard the note.
	 */
	if (qdb_phase >= QDB_PHASE_RESTORING && is_about_this_node(error))
	{
		qdb_phase = QDB_PHASE_LEAVING;
		if ((qdb_replay == NULL || !qdb_replay->must_linger()) && qdb_defer_leave(&leave))
			return 0;
		qdb_put_leave(&leave);
		qdb_phase = QDB_PHASE_LEFT;
		(void) pq_flush();
		qdb_tell_replay(linger);
		return 0;
	}

	/*
	 * A login trigger failed because of this node.  On 57P03 the router tries
	 * again.
	 */
	if (qdb_phase == QDB_PHASE_LOGIN && strncmp(qdb_error_field(error, 'C'), "57P", 3) != 0 &&
		IsNormalProcessingMode() && is_about_this_node(error))
		return qdb_server_methods->putmessage(QDB_MSG_ERROR, elsewhere, sizeof(elsewhere));
	if (qdb_error_is_fatal(error))
		return qdb_server_methods->putmessage(QDB_MSG_ERROR, body, length);
	qdb_tell_replay(before_message, QDB_MSG_ERROR, body, length);
	if (qdb_phase == QDB_PHASE_REPLAYING)
		return 0;

	/*
	 * Any other error, such as a missing table, cursor or savepoint, is a
	 * consequence of the lost transaction.
	 */
	if (qdb_transaction_lost && strcmp(qdb_error_field(error, 'C'), "25P02") != 0)
		return qdb_server_methods->putmessage(QDB_MSG_ERROR, lost_error, sizeof(lost_error));
	return qdb_server_methods->putmessage(QDB_MSG_ERROR, body, length);
}

/*
 * Drivers check a connection with an empty query or a lone Sync, and discard the error.  The client is told that
 * its transaction has failed, but the placeholder stays intact, so that the next statement or COMMIT gets 40001 too.
 * Returns the status for the client.
 */
static char
fail_ping(char status)
{
	QdbBytes	answer;

	if (pinged && status == 'E')
	{
		AbortOutOfAnyTransaction();
		reopen_transaction('T');
	}
	else if (status == 'T' && qdb_kept_answer(&answer) && answer.length == 0)
	{
		(void) qdb_server_methods->putmessage(QDB_MSG_ERROR, lost_error, sizeof(lost_error));
		status = 'E';
	}
	pinged = false;
	return status;
}

/* Runs the end-of-request work, which may start transactions, and then sends ReadyForQuery if it is due. */
static int
put_ready(char status)
{
	MemoryContext context = CurrentMemoryContext;
	bool		exits = ExitOnAnyError;
	bool		awaited;
	bool		ends_lease = false;
	int			result;

	/*
	 * After an ERROR the session would continue half restored, or the client
	 * would get two responses.  So promote errors to FATAL, and hold off
	 * query cancellation.
	 */
	ExitOnAnyError = true;
	HOLD_CANCEL_INTERRUPTS();
	if (qdb_transaction_lost)
		status = fail_ping(status);
	qdb_in_router_work = true;
	awaited = end_request(status, &ends_lease);
	qdb_in_router_work = false;
	if (qdb_is_busy())			/* it may have stopped being repeatable */
		qdb_become_busy();
	qdb_watch_lost_values();
	qdb_end_output();
	RESUME_CANCEL_INTERRUPTS();
	ExitOnAnyError = exits;
	MemoryContextSwitchTo(context);
	result = awaited ? qdb_server_methods->putmessage(QDB_MSG_READY_FOR_QUERY, &status, 1) : 0;
	if (ends_lease)
		qdb_vacate();
	return result;
}

/*
 * A replication connection cannot move, so after its login the router only forwards bytes.  Our wrapper has to stay,
 * because removing it would also remove those that make a walsender wait for the quorum.
 */
static int
start_replication_session(const char *status)
{
	send_welcome();
	replicating = true;
	return qdb_server_methods->putmessage(QDB_MSG_READY_FOR_QUERY, status, 1);
}

/* No hook sees a Describe of a statement.  Its response is the only one that describes parameters before rows. */
static void
check_description(char type)
{
	static char last_type = 0;
	bool		describes_rows = last_type == QDB_MSG_PARAMETER_DESCRIPTION && type == QDB_MSG_ROW_DESCRIPTION;

	if (type != QDB_MSG_NOTICE && type != QDB_NOTE)
		last_type = type;
	if (describes_rows && qdb_phase == QDB_PHASE_SERVING)
		qdb_check_catalog_read();
}

/* Handles the first message of a connection, which shows whether the peer is a router. */
static int
put_first(char type, const char *body, size_t length)
{
	/*
	 * The option name follows the protocol version and the number of unknown
	 * options.
	 */
	if (type == QDB_MSG_NEGOTIATE_VERSION && qdb_shared != NULL && qdb_shared->member && !qdb_development_plaintext &&
		length == 8 + sizeof(QDB_ROUTE_OPTION) && memcmp(body + 8, QDB_ROUTE_OPTION, sizeof(QDB_ROUTE_OPTION)) == 0)
	{
		qdb_accept_router(MyProcPort);
		return 0;
	}
	if (qdb_output_is_outermost(QDB_OUTPUT_ROUTER))
		qdb_unwrap_output(QDB_OUTPUT_ROUTER);
	return qdb_server_methods->putmessage(type, body, length);
}

/* Replaces PqCommMethods->putmessage.  Returns 0 on success, including for a discarded message, or EOF. */
static int
put_message(char type, const char *body, size_t length)
{
	if (qdb_route_hello == NULL)
		return put_first(type, body, length);
	if (replicating)
		return qdb_server_methods->putmessage(type, body, length);
	qdb_count_output(length);

	/*
	 * I/O must use the TLS state of the link, not that of the client; see
	 * login/accept.c.
	 */
	if (qdb_phase <= QDB_PHASE_LOGIN)
		qdb_restore_ssl_in_use(MyProcPort);

	/*
	 * Check the router before the first authentication request or ticket
	 * reaches it.
	 */
	if (qdb_phase == QDB_PHASE_STARTUP && (type == QDB_MSG_AUTHENTICATION || type == QDB_NOTE))
	{
		qdb_phase = QDB_PHASE_LOGIN;
		qdb_admit_router(MyProcPort);
	}
	if (qdb_phase == QDB_PHASE_LEFT ||
		(qdb_router_shares && !qdb_lease_admits(type, (QdbBytes) {(const uint8 *) body, length})))
		return 0;
	if (qdb_phase == QDB_PHASE_LOGIN)
		qdb_record_greeting(type, body, length);

	/* The client may look for the notifier's commit on another connection. */
	if (type == QDB_MSG_NOTIFICATION && qdb_session_splits && qdb_phase == QDB_PHASE_SERVING)
		qdb_report_split('I');

	/* A carried listener can get notifications at any point of its move. */
	if (type == QDB_MSG_NOTIFICATION && qdb_phase >= QDB_PHASE_RESTORING)
		return qdb_server_methods->putmessage(type, body, length);
	if (qdb_phase == QDB_PHASE_LEAVING)
		return type == QDB_NOTE ? qdb_server_methods->putmessage(type, body, length) : 0;
	if (qdb_belongs_to_supply(type, (QdbBytes) {(const uint8 *) body, length}))
		return 0;
	check_description(type);
	if (type == QDB_MSG_CLOSE_COMPLETE)
		qdb_track_close();
	if (type == QDB_MSG_ERROR)
		return put_error(body, length);
	if (type == QDB_MSG_READY_FOR_QUERY)
		return am_walsender ? start_replication_session(body) : put_ready(*body);
	if (qdb_phase == QDB_PHASE_RESTORING)
		return 0;
	if (type == QDB_MSG_EMPTY_QUERY_RESPONSE && qdb_transaction_lost)
	{
		pinged = !IsAbortedTransactionBlockState();
		qdb_check_lost_transaction();
	}
	qdb_tell_replay(before_message, type, body, length);
	if (qdb_phase == QDB_PHASE_REPLAYING &&
		(type != QDB_NOTE || (body[0] != QDB_NOTE_REPLAYED && body[0] != QDB_NOTE_SEEN && body[0] != QDB_NOTE_LEAVE)))
		return 0;
	if (type == QDB_MSG_CLOSE_COMPLETE) /* this may have closed a cursor WITH
										 * HOLD */
		qdb_recheck_pins();

	/* Keep a copy of the response for the receipt of a commit. */
	if (qdb_phase == QDB_PHASE_SERVING)
		qdb_keep_answer(type, body, length);
	if (qdb_server_methods->putmessage(type, body, length) != 0)
		return EOF;
	if (type == QDB_MSG_AUTHENTICATION && body[3] == AUTH_REQ_SASL && qdb_route_hello->server_certificate.length == 0)
		qdb_after_sasl_offer(MyProcPort);
	return 0;
}

/* Called in the postmaster, so that every backend inherits the replaced methods. */
void
qdb_watch_output(void)
{
	PQcommMethods *methods = qdb_wrap_output(QDB_OUTPUT_ROUTER, &qdb_server_methods);

	methods->putmessage = put_message;
	methods->flush = qdb_flush_output;
}
