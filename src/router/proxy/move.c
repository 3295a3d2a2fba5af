/*-------------------------------------------------------------------------
 *
 * move.c
 *		A session loses its server, and goes on with the next one.
 *
 * core/request.c decides what becomes of the turn that was under way; this file tells the client.
 *
 *-------------------------------------------------------------------------
 */
#include "router/proxy/session.h"

typedef struct Verdict
{
	bool		ends;			/* the state of the session is not known */
	const char *sqlstate;
	const char *message;
	const char *hint;
} Verdict;

/* Clients retry by the class of an SQLSTATE, and none knows class QD. */
static const Verdict verdicts[] = {
	[QDB_ACTION_ROLLED_BACK] = {false, "40001", "statement was rolled back because the session had to move to another server",
	"Retry the transaction."},
	[QDB_ACTION_CANCELLED] = {false, "57014", "canceling statement due to user request", NULL},
	[QDB_ACTION_CRASHED] = {false, "QD003", "statement was rolled back because the server process executing it crashed",
	"The statement might crash the server again. Check the log of the server that crashed before retrying it."},
	[QDB_ACTION_RESULT_LOST] = {true, "QD001", "statement was committed, but its result was lost when the session moved to another server",
	"Do not retry the statement."},
	[QDB_ACTION_PARTLY_DONE] = {true, "QD002", "lost connection to the server after part of the request was committed",
	"Check which changes took effect before retrying the request."},
	[QDB_ACTION_UNKNOWN] = {true, "08007", "lost connection to the server, outcome of the statement is unknown",
	"Check whether the statement took effect before retrying it."},
};

static void
end_unmoved(QdbSession *session, const char *sqlstate, const char *message, const char *detail, const char *hint)
{
	ereport(LOG, (errmsg("[router] terminating client session: %s", message), detail != NULL ? errdetail("%s", detail) : 0));
	qdb_count_routed(QDB_ROUTER_ENDED);
	qdb_refuse_session(session, sqlstate, message, detail, hint);
}

/*
 * JDBC and others send BEGIN and the first statement at once.  After a BEGIN that has failed, the
 * statement would commit alone.
 */
static bool
may_be_begin(const QdbSession *session)
{
	QdbBytes	rest = qdb_buffer_bytes(&session->text);
	QdbMessage	request;

	if (session->in_block)
		return false;
	if (session->turn.closed && session->client.in.length > session->client.rest)
		return true;
	for (; qdb_peek_message(rest, &request) && request.whole; rest.data += request.size, rest.length -= request.size)
	{
		const char *text = qdb_request_text(&session->statements, &request);

		if (text != NULL && qdb_opens_block(text))
			return true;
	}
	return false;
}

static void
fail_turn(QdbSession *session, const Verdict *verdict, const char *detail)
{
	if (verdict->ends || may_be_begin(session))
	{
		end_unmoved(session, verdict->sqlstate, verdict->message, detail, verdict->hint);
		return;
	}
	qdb_report_error(session, "ERROR", verdict->sqlstate, verdict->message, detail, verdict->hint);
	(void) qdb_request_add_answer(&session->turn, 'E');
	qdb_abandon_client_request(session);
}

static bool
end_if_pinned(QdbSession *session)
{
	char		message[160];

	if (session->stage != QDB_CLIENT_SERVED)
		return true;
	if (session->pins == 0 && !session->statements.overflowed)
		return false;
	if ((session->pins & QDB_PIN_OUTSIDE) != 0)
	{
		end_unmoved(session, "08007", "lost connection to the server during a transaction that may have had external effects",
					"The transaction wrote to a foreign table or a file, ran a program, or called a function that a rollback does not undo.",
					"Check what took effect before retrying the transaction.");
		return true;
	}
	snprintf(message, sizeof(message), "could not move the session to another server because it has %s",
			 qdb_pin_text(session->pins));
	end_unmoved(session, "08006", message, 
				"Its previous server is no longer available for this session. Any open transaction was rolled back.",
				"Reconnect and re-create the session state.");
	return true;
}

static void
settle_doubt(QdbSession *session, QdbOutcome outcome, bool began)
{
	QdbClientRequest *turn = &session->turn;
	QdbRequestAction sequel = qdb_request_action(turn, outcome, session->status, session->may_resend || !began);

	session->doubt.link.id = 0;
	if ((outcome == QDB_OUTCOME_NOTHING || (outcome == QDB_OUTCOME_UNKNOWN && (session->pins & QDB_PIN_OUTSIDE) != 0)) &&
		end_if_pinned(session))
		return;
	if (sequel == QDB_ACTION_RESEND)
	{
		qdb_request_rewind(turn);
		qdb_rewind_statements(&session->statements);
		if (session->status == 'I')
			qdb_count_routed(QDB_ROUTER_RESENT);
	}
	else if (sequel != QDB_ACTION_FINISH)
		fail_turn(session, &verdicts[sequel], NULL);
	else if (turn->failed)
		qdb_abandon_client_request(session);
	else
	{
		qdb_count_routed(QDB_ROUTER_RECOVERED);
		session->status = 'I';
		if (turn->closed)
			qdb_buffer_add_message(&session->client.out, 'Z', &session->status, 1);
		qdb_close_client_request(session);
	}
}

void
qdb_lose_link(QdbSession *session, QdbLoss loss)
{
	bool		doubts = session->doubt.link.id != 0;

	if (session->half_closed)
	{
		/* After the client's EOF, a backend normally exits without a message. */
		if (loss == QDB_LOSS_WORDLESS)
			qdb_end_session(session);
		else
			fail_turn(session, &verdicts[QDB_ACTION_UNKNOWN], NULL);
		return;
	}
	if (session->stage != QDB_CLIENT_SERVED || session->link.socket.rest > 0)
	{
		end_unmoved(session, "08006", "lost connection to the server in the middle of a response", NULL, "Reconnect to start a new session.");
		return;
	}
	qdb_close_link(session);
	session->dropping = true;
	if (!doubts)
	{
		(void) end_if_pinned(session);
		return;
	}
	session->turn.deaths += loss >= QDB_LOSS_DEATH;
	if (loss <= QDB_LOSS_CLEAN)
		settle_doubt(session, QDB_OUTCOME_NOTHING, loss != QDB_LOSS_EARLY);
	else if (loss == QDB_LOSS_WORDLESS)
		qdb_probe_server(session);
}

/* The next backend has sent WELCOME, and waits for the session's state. */
void
qdb_resume_session(QdbSession *session, QdbOutcome outcome, QdbBytes answer)
{
	QdbNote		note = {.kind = QDB_NOTE_RESTORE};
	QdbBuffer  *out = &session->link.socket.out;

	note.restore.report = session->turn.open || session->status != 'I';
	if (session->doubt.link.id != 0)
	{
		/* A crash ends the epoch: here only the connection had broken. */
		if (session->doubt_epoch != 0 && session->doubt_epoch == session->link.epoch)
			session->turn.crashed = false;
		if (outcome == QDB_OUTCOME_COMMITTED && !session->turn.failed)
			qdb_replay_answer(session, answer);
		settle_doubt(session, outcome, true);
	}
	if (end_if_pinned(session))
		return;
	note.restore.status = session->status;
	note.restore.settings = qdb_buffer_bytes(&session->settings);
	note.restore.turns = list_length(session->statements.known);
	qdb_buffer_add_note(out, &note);
	if (session->link.version2)
		qdb_send_signatures(&session->statements, out);
	qdb_prepare_statements(&session->statements, out);
	qdb_send_client_request(session);
	qdb_count_routed(QDB_ROUTER_MOVED);
}

static bool
may_have_committed(const QdbSession *session)
{
	return session->doubt.link.id != 0 && (!session->reads_only || (session->pins & QDB_PIN_OUTSIDE) != 0);
}

/* A server has refused the session for good. */
void
qdb_refuse_move(QdbSession *session, QdbBytes error)
{
	const char *message = qdb_error_field(error, 'M');
	const char *detail = qdb_error_field(error, 'D');

	if (may_have_committed(session))
		fail_turn(session, &verdicts[QDB_ACTION_UNKNOWN], message);
	else
		end_unmoved(session, qdb_error_field(error, 'C'), message, detail[0] != '\0' ? detail : NULL, "Reconnect to start a new session.");
}

/* A turn in doubt goes on waiting: it may have committed. */
void
qdb_cancel_held_request(QdbSession *session)
{
	if (!may_have_committed(session))
		fail_turn(session, &verdicts[QDB_ACTION_CANCELLED], NULL);
}

void
qdb_give_up_waiting(QdbSession *session)
{
	static const Verdict unserved = {false, "57P03", "the router timed out waiting for an available server",
	"Check the state of the cluster in the views quantadb_nodes and quantadb_journal."};
	const QdbState *state = &qdb_router_state.state;
	const char *detail = session->obstacle;

	/* The journal is not for those who have not logged in. */
	if (session->stage != QDB_CLIENT_SERVED)
	{
		qdb_refuse_session(session, unserved.sqlstate, unserved.message, detail, unserved.hint);
		return;
	}
	if (state->epoch_open && state->njournal > 0)
		detail = state->journal[(state->journal_next - 2) % QDB_MAX_JOURNAL].reason;
	fail_turn(session, may_have_committed(session) ? &verdicts[QDB_ACTION_UNKNOWN] : &unserved, detail);
}
