/*-------------------------------------------------------------------------
 *
 * move.c
 *		Move a session to another server after it has lost its own.
 *
 * core/router/request.c decides what happens to the request in progress.  This file carries out the decision
 * and informs the client.
 *
 *-------------------------------------------------------------------------
 */
#include "router/proxy/request/request.h"

#include "core/router/carry.h"

/* A request that has run for a shorter time does not keep its place in a lock's queue; see backend/replay/queue.c. */
#define LOCK_WAIT_US	INT64CONST(10000)

typedef struct Failure
{
	bool		ends;			/* the session state is unknown */
	const char *sqlstate;
	const char *message;
	const char *hint;
} Failure;

/* Clients decide whether to retry by the SQLSTATE class, and none retries class QD. */
static const Failure failures[] = {
	[QDB_ACTION_ROLLED_BACK] = {false, "40001", "statement was rolled back because the session had to move to another server",
	"Retry the transaction."},
	[QDB_ACTION_CANCELLED] = {false, "57014", "canceling statement due to user request", NULL},
	[QDB_ACTION_CRASHED] = {false, "QD003", "statement was rolled back because the server process executing it crashed",
	"The statement might crash the server again. Check the log of the server that crashed before retrying it."},
	[QDB_ACTION_SUSPECTED] = {false, "QD003", "statement was rolled back because its server failed, and the statement may have caused that",
	"Check whether the server ran out of memory before retrying the statement."},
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

/* Drivers send the data of a COPY without waiting for the server.  An incomplete message counts by its type. */
static bool
has_queued_work(const QdbSocket *client)
{
	QdbBytes	rest = qdb_buffer_bytes(&client->in);
	QdbMessage	message;

	for (uint32 skip = client->rest; skip < rest.length; skip = message.size)
	{
		rest.data += skip;
		rest.length -= skip;
		if (qdb_starts_work((char) rest.data[0]))
			return true;
		if (!qdb_peek_message(rest, &message) || message.type == 0)
			break;
	}
	return false;
}

/*
 * JDBC and other drivers send BEGIN together with the first statement.  If only the BEGIN failed, the
 * statement would commit on its own.
 */
static bool
may_be_begin(const QdbSession *session)
{
	QdbBytes	rest = qdb_buffer_bytes(&session->relay.text);
	QdbMessage	message;

	if (session->relay.in_block)
		return false;
	if (session->request.closed && has_queued_work(&session->client))
		return true;
	for (; qdb_peek_message(rest, &message) && message.whole; rest.data += message.size, rest.length -= message.size)
	{
		const char *text = qdb_request_text(&session->statements, &message);

		if (text != NULL && qdb_opens_block(text))
			return true;
	}
	return false;
}

static void
fail_request(QdbSession *session, const Failure *failure, const char *detail)
{
	if (failure->ends || may_be_begin(session))
	{
		end_unmoved(session, failure->sqlstate, failure->message, detail, failure->hint);
		return;
	}
	qdb_report_error(session, "ERROR", failure->sqlstate, failure->message, detail, failure->hint);
	(void) qdb_request_add_answer(&session->request, QDB_MSG_ERROR);
	qdb_abandon_client_request(session);
}

static bool
has_effects(const QdbSession *session)
{
	return (session->state.pins & QDB_PIN_EXTERNAL_EFFECT) != 0;
}

static bool
end_if_pinned(QdbSession *session)
{
	uint16		pins = session->state.pins & ~(session->carry.pins | QDB_PIN_DISTRIBUTED);
	char		message[160];

	if (session->stage != QDB_CLIENT_SERVED)
		return true;
	if (pins == 0 && !session->statements.overflowed)
		return false;
	if (has_effects(session))
	{
		end_unmoved(session, "08007", "lost connection to the server during a transaction that may have had external effects",
					"The transaction wrote to a foreign table or a file, ran a program, or called a function that a rollback does not undo.",
					"Check what took effect before retrying the transaction.");
		return true;
	}
	snprintf(message, sizeof(message), "could not move the session to another server because it has %s",
			 qdb_pin_text(pins));
	end_unmoved(session, "08006", message,
				"Its previous server is no longer available for this session. Any open transaction was rolled back.",
				"Reconnect and re-create the session state.");
	return true;
}

static void
resolve_request(QdbSession *session, QdbOutcome outcome, bool began)
{
	QdbClientRequest *request = &session->request;
	QdbRequestAction action =
		qdb_request_action(request, outcome, session->state.status, session->state.may_resend || !began);

	session->relay.doubt.link.id = 0;
	if ((outcome == QDB_OUTCOME_NOTHING || (outcome == QDB_OUTCOME_UNKNOWN && has_effects(session))) &&
		end_if_pinned(session))
		return;
	if (action == QDB_ACTION_RESEND)
	{
		qdb_request_rewind(request);
		qdb_rewind_statements(&session->statements);
		if (session->state.status == 'I')
			qdb_count_routed(QDB_ROUTER_RESENT);
	}
	else if (action != QDB_ACTION_FINISH)
		fail_request(session, &failures[action], NULL);
	else if (request->failed)
		qdb_abandon_client_request(session);
	else
	{
		qdb_count_routed(QDB_ROUTER_RECOVERED);
		qdb_drop_transcript(session);
		session->state.status = 'I';
		if (request->closed)
			qdb_buffer_add_message(&session->client.out, QDB_MSG_READY_FOR_QUERY, &session->state.status, 1);
		qdb_close_client_request(session);
	}
}

void
qdb_lose_link(QdbSession *session, QdbLoss loss)
{
	bool		in_doubt = session->relay.doubt.link.id != 0;

	/* These sessions have another link. */
	if (session->departure.parked != NULL || qdb_is_away(session))
	{
		qdb_close_link(session);
		return;
	}
	qdb_stop_parting(session);
	if (session->replicates)
	{
		qdb_end_session(session);
		return;
	}
	if (session->relay.half_closed)
	{
		/* After the client's EOF, a backend normally exits without a message. */
		if (loss == QDB_LOSS_EOF)
			qdb_end_session(session);
		else
			fail_request(session, &failures[QDB_ACTION_UNKNOWN], NULL);
		return;
	}
	if (session->stage != QDB_CLIENT_SERVED || session->link.socket.rest > 0)
	{
		end_unmoved(session, "08006", "lost connection to the server in the middle of a response", NULL, "Reconnect to start a new session.");
		return;
	}
	if (session->read_only && loss <= QDB_LOSS_CLEAN)
	{
		qdb_shun_server(session->link.member);
		session->search.leaves += session->request.open;
	}
	qdb_close_link(session);
	qdb_interrupt_transcript(session, loss);
	qdb_blame_request(session, loss);
	session->relay.dropping = true;
	if (!in_doubt)
	{
		(void) end_if_pinned(session);
		return;
	}
	session->relay.interrupted |= loss != QDB_LOSS_EARLY && session->request.closed &&
		qdb_router_now_us - session->relay.sent_us >= LOCK_WAIT_US;
	if (loss <= QDB_LOSS_CLEAN)
		resolve_request(session, QDB_OUTCOME_NOTHING, loss != QDB_LOSS_EARLY);
	else if (loss == QDB_LOSS_EOF)
		qdb_probe_server(session);
}

/* A replay starts outside the transaction, with the prepared statements that existed before it. */
static void
send_session_state(QdbSession *session, bool report)
{
	QdbNote		note = {.kind = QDB_NOTE_RESTORE};
	QdbBuffer  *out = &session->link.socket.out;

	note.restore.report = report;
	note.restore.status = session->state.status;
	note.restore.settings = qdb_buffer_bytes(&session->state.settings);
	note.restore.nreplayed = session->transcript.nrequests;
	note.restore.resends = session->link.queued && session->relay.interrupted && !session->relay.abandoned;
	qdb_send_carry(session);
	qdb_send_parting(session);
	qdb_buffer_add_note(out, &note);
	qdb_begin_supply(session);
	qdb_send_transcript(session);
}

/* Called when the new backend has sent WELCOME and is waiting for the session's state. */
void
qdb_resume_session(QdbSession *session, QdbOutcome outcome, QdbBytes answer)
{
	bool		report = session->request.open || session->state.status != 'I' || session->relay.lost_block;
	bool		was_released = session->departure.released != 0;

	if (session->departure.parked != NULL)
	{
		send_session_state(session, false);
		qdb_ask_backend(session);
		return;
	}
	if (!qdb_end_release(session))
		return;
	if (session->relay.doubt.link.id != 0)
	{
		/*
		 * A crash would have ended the epoch, so only the connection was
		 * broken.
		 */
		if (session->relay.doubt_epoch != 0 && session->relay.doubt_epoch == session->link.epoch)
			session->request.crashed = session->request.killed = session->request.ran_long = false;
		if (outcome == QDB_OUTCOME_NOTHING && qdb_may_have_committed_remotely(session))
			outcome = QDB_OUTCOME_UNKNOWN;
		if (outcome == QDB_OUTCOME_COMMITTED && !session->request.failed)
			qdb_replay_answer(session, answer);
		resolve_request(session, outcome, true);
	}
	if (end_if_pinned(session))
		return;
	send_session_state(session, report);
	qdb_send_client_request(session);
	if (!qdb_is_away(session))
		qdb_count_routed(was_released ? QDB_ROUTER_REATTACHED : QDB_ROUTER_MOVED);
}

static bool
may_have_committed(const QdbSession *session)
{
	return session->relay.doubt.link.id != 0 && (!session->read_only || has_effects(session));
}

static void
refuse_move(QdbSession *session, const char *sqlstate, const char *message, const char *detail)
{
	if (session->departure.parked != NULL)
	{
		session->link.refused = true;
		qdb_close_link(session);
	}
	else if (qdb_is_away(session))
	{
		session->split->avoids_until_us = qdb_router_now_us + QDB_SETTLE_US;
		qdb_close_link(session);
	}
	else if (may_have_committed(session))
		fail_request(session, &failures[QDB_ACTION_UNKNOWN], message);
	else
		end_unmoved(session, sqlstate, message, detail, "Reconnect to start a new session.");
}

/* Called when a server has rejected the session with an error that retrying cannot fix. */
void
qdb_refuse_move(QdbSession *session, QdbBytes error)
{
	const char *detail = qdb_error_field(error, 'D');

	refuse_move(session, qdb_error_field(error, 'C'), qdb_error_field(error, 'M'), detail[0] != '\0' ? detail : NULL);
}

/* Called at WELCOME.  Returns false if the session cannot continue with this backend. */
bool
qdb_check_backend(QdbSession *session)
{
	const QdbLink *link = &session->link;

	if (!link->supply.accepted)
		refuse_move(session, "08004", "the server runs a release of QuantaDB before " QDB_OLDEST_RELEASE,
					"Install release " QDB_OLDEST_RELEASE " on all members of its cluster.");
	else if (session->state.database == 0)
		session->state.database = link->database;
	else if (session->state.database != link->database)
		refuse_move(session, "3D000", "the database of the session has been dropped or renamed",
					"Another database has its name now.");
	return link->stage != QDB_LINK_NONE;
}

void
qdb_give_up_queue(QdbSession *session)
{
	static const Failure full = {false, "53300", "the router timed out waiting for room in its pool",
	"Increase quantadb.router_pool_size, or end transactions and pinned sessions."};

	if (session->stage == QDB_CLIENT_SERVED)
		fail_request(session, &full, NULL);
	else
		qdb_refuse_session(session, full.sqlstate, full.message, NULL, full.hint);
}

/* A request in doubt cannot be canceled, because it may have committed.  One for a replica goes to the primary. */
void
qdb_cancel_held_request(QdbSession *session)
{
	if (qdb_is_away(session))
	{
		qdb_close_link(session);
		qdb_steps->advance(session);
	}
	else if (!may_have_committed(session))
		fail_request(session, &failures[QDB_ACTION_CANCELLED], NULL);
}

/* A request in doubt is resolved first, and the session ends after that. */
void
qdb_expire_carry(QdbSession *session)
{
	if (session->carry.pins == 0 || session->stage != QDB_CLIENT_SERVED || session->link.stage == QDB_LINK_UP ||
		!qdb_carry_has_expired(session->carry.pins, qdb_router_now_us - session->carry.since_us,
							   qdb_switchover_grace_ms, qdb_router_timeout_ms))
		return;
	qdb_drop_carry(session);
	if (session->relay.doubt.link.id == 0)
		(void) end_if_pinned(session);
}

void
qdb_give_up_waiting(QdbSession *session)
{
	static const Failure unserved = {false, "57P03", "the router timed out waiting for an available server",
	"Check the state of the cluster in the views quantadb_nodes and quantadb_journal."};
	const QdbState *state = &qdb_router_state.state;
	const char *detail = session->search.last_failure;

	if (session->place.server != NULL ? session->search.tries == 0 :
		session->link.stage == QDB_LINK_CONNECTING && detail == NULL)
		detail = "The server has not answered the router's connections in time.";
	if (qdb_cluster_link != NULL && session->stage != QDB_CLIENT_SERVED)
	{
		qdb_refuse_session(session, unserved.sqlstate, "could not connect to the linked cluster",
						   qdb_feed_failure() != NULL ? qdb_feed_failure() : detail, "Check the view quantadb_links.");
		return;
	}

	/* Do not reveal the journal to unauthenticated clients. */
	if (session->stage != QDB_CLIENT_SERVED)
	{
		qdb_refuse_session(session, unserved.sqlstate, unserved.message, detail, unserved.hint);
		return;
	}
	if (state->epoch_open && state->njournal > 0)
		detail = state->journal[(state->journal_next - 2) % QDB_MAX_JOURNAL].reason;
	fail_request(session, may_have_committed(session) ? &failures[QDB_ACTION_UNKNOWN] : &unserved, detail);
}
