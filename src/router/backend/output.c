/*-------------------------------------------------------------------------
 *
 * output.c
 *		Every message that a backend sends to a router passes here.
 *
 * PostgreSQL has no hook before authentication and none at the end of a turn, but it sends all
 * messages through PqCommMethods.  NegotiateProtocolVersion is its answer to the router's option, and
 * ReadyForQuery ends a turn.  A client that came directly gets PostgreSQL's own methods back with
 * its first message.
 *
 *-------------------------------------------------------------------------
 */
#include "router/backend/internal.h"

#include "access/xact.h"
#include "access/xlog.h"
#include "libpq/libpq.h"
#include "miscadmin.h"
#include "port/pg_bswap.h"
#include "server/client.h"
#include "storage/ipc.h"
#include "storage/pmsignal.h"
#include "storage/proc.h"
#include "utils/guc.h"

#define LOST_MESSAGE	"transaction was rolled back because the session moved to another server"
#define LOST_DETAIL		"The router moves a session after a switchover, a failover, or a broken connection between nodes."
#define LOST_HINT		"Retry the transaction."

typedef enum Phase
{
	PHASE_ARRIVING,
	PHASE_LOGIN,
	PHASE_RESTORING,			/* the router prepares statements again */
	PHASE_SERVING,
	PHASE_LEFT					/* the router goes elsewhere */
} Phase;

static const PQcommMethods *server_methods;
static PQcommMethods methods;
static Phase phase = PHASE_ARRIVING;
static QdbNote order;			/* RESTORE */
static bool transaction_lost = false;

bool
qdb_is_serving(void)
{
	return phase >= PHASE_SERVING;
}

void
qdb_receive_note(QdbNoteKind kind, QdbNote *note)
{
	StringInfoData body;

	initStringInfo(&body);
	pq_startmsgread();
	if (pq_getbyte() != QDB_NOTE || pq_getmessage(&body, 2 * QDB_NOTE_MAX_BYTES) != 0)
		proc_exit(0);			/* the router has changed its mind */
	if (!qdb_note_decode((uint8 *) body.data, body.len, note) || note->kind != kind)
		ereport(FATAL, (errcode(ERRCODE_PROTOCOL_VIOLATION), errmsg("invalid control message from router")));
}

void
qdb_append_message(StringInfo into, char type, const char *body, size_t length)
{
	uint32		counted = pg_hton32(length + 4);

	appendStringInfoChar(into, type);
	appendBinaryStringInfo(into, (char *) &counted, 4);
	if (length > 0)
		appendBinaryStringInfo(into, body, length);
}

void
qdb_put_note(StringInfo into, const QdbNote *note)
{
	static char body[QDB_NOTE_MAX_BYTES + sizeof(QdbNote)];
	uint32		length = sizeof(body);

	if (!qdb_note_encode(note, (uint8 *) body, &length))
		elog(FATAL, "could not encode router control message of kind %d", note->kind);
	if (into != NULL)
		qdb_append_message(into, QDB_NOTE, body, length);
	else
		pq_putmessage(QDB_NOTE, body, length);
}

void
qdb_check_lost_transaction(void)
{
	if (transaction_lost)
		ereport(ERROR, (errcode(ERRCODE_T_R_SERIALIZATION_FAILURE), errmsg(LOST_MESSAGE),
						errdetail(LOST_DETAIL), errhint(LOST_HINT)));
}

void
qdb_forget_lost_transaction(void)
{
	transaction_lost = false;
}

/* The modes of a lost transaction are not known, and AND CHAIN would silently use the defaults. */
void
qdb_check_chain(void)
{
	if (transaction_lost)
		ereport(FATAL, (errcode(ERRCODE_CONNECTION_FAILURE),
						errmsg("cannot use AND CHAIN in a transaction that began on another server"),
						errdetail("The transaction was rolled back when the session moved, and its isolation level and access mode are unknown."),
						errhint("Reconnect and retry the transaction.")));
}

/* The client has logged in, or its session has come here. */
static void
welcome(void)
{
	const QdbRouteHello *hello = qdb_route_hello;
	QdbNote		note = {.kind = QDB_NOTE_WELCOME};

	qdb_register_routed_session();
	if (hello->epoch != 0)
		note.welcome.position = GetFlushRecPtr(NULL);
	if (!hello->resumes)
	{
		qdb_put_note(NULL, &note);
		return;
	}
	StartTransactionCommand();
	qdb_lift_transaction_timeout();
	qdb_end_former_backend(hello->former);
	qdb_check_history();
	if (hello->doubt.link.id != 0)
		note.welcome.outcome = qdb_find_receipt(&hello->doubt, &note.welcome.answer);
	qdb_put_note(NULL, &note);
	pq_flush();
	qdb_receive_note(QDB_NOTE_RESTORE, &order);
	if (hello->version2)
		qdb_receive_signatures(order.restore.turns);
	phase = PHASE_RESTORING;
	if (qdb_has_unsent_settings())
		qdb_reset_settings();

	/*
	 * Without its defaults, the session may have other values than its client
	 * was told.
	 */
	if (!qdb_unpack_settings(order.restore.settings))
		order.restore.report = true;
	CommitTransactionCommand();
	ReportChangedGUCOptions();
}

/* PostgreSQL itself then answers COMMIT, ROLLBACK and all else as the client expects it. */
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
	transaction_lost = true;
}

/* False: the router does not wait for this ReadyForQuery. */
static bool
end_turn(bool idle)
{
	if (idle)
	{
		transaction_lost = false;
		qdb_become_idle();
	}
	if (phase == PHASE_LOGIN)
		welcome();
	else if (phase == PHASE_RESTORING)
		qdb_finish_restored_statement();
	if (phase == PHASE_RESTORING)
	{
		if (order.restore.turns-- > 0)
			return false;
		phase = PHASE_SERVING;
		if (order.restore.report)
			qdb_report_parameters();
		reopen_transaction(order.restore.status);
		return false;
	}
	qdb_carry_after_request(idle);
	if (phase == PHASE_SERVING)
		qdb_next_receipts();
	phase = PHASE_SERVING;
	return true;
}

/* Is this node the reason for the error, and not the statement or an administrator? */
static bool
is_about_this_node(QdbBytes error)
{
	const char *sqlstate = qdb_error_field(error, 'C');
	bool		lags = qdb_route_hello->epoch == 0 && strcmp(sqlstate, "55000") == 0;

	if (MyProc == NULL || (strcmp(sqlstate, "25006") != 0 && strncmp(sqlstate, "57P", 3) != 0 && !lags))
		return false;
	return !qdb_serves_route() || !PostmasterIsAliveInternal() || qdb_server_is_stopping();
}

static int
put_error(const char *body, size_t length)
{
	static const char lost[] = "SERROR\0VERROR\0C40001\0M" LOST_MESSAGE "\0D" LOST_DETAIL "\0H" LOST_HINT "\0";
	static const char elsewhere[] = "SFATAL\0VFATAL\0C57P03\0Mcould not run the login trigger because this node is not available for the session\0";
	QdbBytes	error = {(const uint8 *) body, length};
	QdbNote		leave = {.kind = QDB_NOTE_LEAVE,.leave = {qdb_is_busy(), qdb_request_has_receipt()}};

	if (phase >= PHASE_RESTORING && is_about_this_node(error))
	{
		phase = PHASE_SERVING;
		qdb_put_note(NULL, &leave);
		phase = PHASE_LEFT;
		return 0;
	}
	if (phase == PHASE_LOGIN && strncmp(qdb_error_field(error, 'C'), "57P", 3) != 0 && IsNormalProcessingMode() && is_about_this_node(error))
		return server_methods->putmessage('E', elsewhere, sizeof(elsewhere));
	if (qdb_error_is_fatal(error))
		return server_methods->putmessage('E', body, length);

	/* A statement that cannot be prepared any more is missed when it is used. */
	if (phase == PHASE_RESTORING)
		return 0;

	/*
	 * Whatever is missing, a table, a cursor or a savepoint, went with the
	 * transaction.
	 */
	if (transaction_lost && strcmp(qdb_error_field(error, 'C'), "25P02") != 0)
		return server_methods->putmessage('E', lost, sizeof(lost));
	return server_methods->putmessage('E', body, length);
}

static int
put_ready(const char *status)
{
	MemoryContext context = CurrentMemoryContext;
	bool		exits = ExitOnAnyError;
	bool		awaited;

	/*
	 * After an ERROR the session would go on half restored, or with two
	 * answers.
	 */
	ExitOnAnyError = true;
	HOLD_CANCEL_INTERRUPTS();
	awaited = end_turn(*status == 'I');
	RESUME_CANCEL_INTERRUPTS();
	ExitOnAnyError = exits;
	MemoryContextSwitchTo(context);
	return awaited ? server_methods->putmessage('Z', status, 1) : 0;
}

static int
put_first(char type, const char *body, size_t length)
{
	/* The version and the number of unknown options come before their names. */
	if (type == 'v' && qdb_shared != NULL && qdb_shared->member && !qdb_development_plaintext &&
		length == 8 + sizeof(QDB_ROUTE_OPTION) && memcmp(body + 8, QDB_ROUTE_OPTION, sizeof(QDB_ROUTE_OPTION)) == 0)
	{
		qdb_meet_router(MyProcPort);
		return 0;
	}
	if (PqCommMethods == &methods)
		PqCommMethods = server_methods;
	return server_methods->putmessage(type, body, length);
}

static int
put_message(char type, const char *body, size_t length)
{
	if (qdb_route_hello == NULL)
		return put_first(type, body, length);
	if (phase <= PHASE_LOGIN)
		qdb_end_pretence(MyProcPort);
	if (phase == PHASE_ARRIVING && (type == 'R' || type == QDB_NOTE))
	{
		phase = PHASE_LOGIN;
		qdb_admit_router(MyProcPort);
	}
	if (phase == PHASE_LEFT)
		return 0;
	if (type == 'E')
		return put_error(body, length);
	if (type == 'Z')
		return put_ready(body);
	if (phase == PHASE_RESTORING)
		return 0;
	if (type == '3')			/* CloseComplete, perhaps of a held cursor */
		qdb_recheck_pins();
	if (phase == PHASE_SERVING)
		qdb_keep_answer(type, body, length);
	if (server_methods->putmessage(type, body, length) != 0)
		return EOF;
	if (type == 'R' && body[3] == AUTH_REQ_SASL && qdb_route_hello->shown_certificate.length == 0)
		qdb_after_sasl_offer(MyProcPort);
	return 0;
}

void
qdb_watch_output(void)
{
	server_methods = PqCommMethods;
	methods = *server_methods;
	methods.putmessage = put_message;
	PqCommMethods = &methods;
}
