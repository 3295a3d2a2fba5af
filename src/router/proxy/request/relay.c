/*-------------------------------------------------------------------------
 *
 * relay.c
 *		Relay the messages of an authenticated session, one request at a time.
 *
 *-------------------------------------------------------------------------
 */
#include "router/proxy/request/request.h"

/* The request is in doubt from now until its response is complete. */
static void
mark_in_doubt(QdbSession *session)
{
	const QdbLink *link = &session->link;

	session->relay.doubt = (QdbDoubt)
	{
		link->name, link->requests_done, Max(link->position, qdb_known_position(link->epoch))
	};
	if (link->lease != 0)
		session->relay.doubt.link.id = link->lease;
	if (session->split != NULL)
		qdb_give_turn(session);
	session->relay.doubt_epoch = link->epoch;
	session->relay.started_us = qdb_router_now_us;
	if (session->relay.sent_us == 0)
		session->relay.sent_us = qdb_router_now_us;
}

/* Sends the part of the request received so far over a newly established link. */
void
qdb_send_client_request(QdbSession *session)
{
	if (!session->request.open || session->relay.abandoned)
		return;
	mark_in_doubt(session);
	qdb_send_supplied_request(session);
}

void
qdb_close_client_request(QdbSession *session)
{
	qdb_settle_statements(&session->statements, session->request.simple && !session->request.calls);
	qdb_supply_after_request(session);
	qdb_buffer_clear(&session->relay.text);
	memset(&session->request, 0, sizeof(session->request));
	session->relay.doubt.link.id = 0;
	session->relay.sent_us = 0;
	session->search.leaves = 0;
	session->departure.idle_since_us = qdb_router_now_us;
	session->departure.expires_us = 0;
	session->relay.interrupted = false;
	session->relay.abandoned = false;
	session->relay.in_block = session->state.status != 'I';
}

static void
answer_abandoned(QdbSession *session)
{
	if (!session->relay.abandoned || !session->request.closed)
		return;
	qdb_buffer_add_message(&session->client.out, QDB_MSG_READY_FOR_QUERY, &session->state.status, 1);
	qdb_close_client_request(session);
}

/* Takes the next message that can prepare or execute something. */
static bool
take_step(QdbBytes *rest, QdbMessage *message)
{
	while (qdb_peek_message(*rest, message) && message->whole)
	{
		rest->data += message->size;
		rest->length -= message->size;
		if (message->type != QDB_MSG_SYNC && message->type != QDB_MSG_FLUSH && message->type != QDB_MSG_DESCRIBE)
			return true;
	}
	return false;
}

/* Is the next step a Bind of the statement, or an Execute of the portal, that this message creates? */
static bool
take_use(QdbBytes *rest, QdbMessage *message, char type)
{
	const char *created = qdb_take_string(&message->body);
	const char *used;
	QdbBytes	body;

	if (!take_step(rest, message) || message->type != type)
		return false;
	body = message->body;
	used = qdb_take_string(&body);
	if (type == QDB_MSG_BIND)
		used = qdb_take_string(&body);
	return created != NULL && used != NULL && strcmp(created, used) == 0;
}

/* Does the request execute a COMMIT or PREPARE TRANSACTION, and nothing else? */
static bool
only_commits(const QdbSession *session)
{
	QdbBytes	rest = qdb_buffer_bytes(&session->relay.text);
	QdbMessage	message;
	const char *text = take_step(&rest, &message) ? qdb_request_text(&session->statements, &message) : NULL;

	return text != NULL && qdb_only_commits(text) && !session->request.too_long &&
		(message.type != QDB_MSG_PARSE || take_use(&rest, &message, QDB_MSG_BIND)) &&
		(message.type != QDB_MSG_BIND || take_use(&rest, &message, QDB_MSG_EXECUTE)) && !take_step(&rest, &message);
}

/*
 * Discards the rest of the request.  The router sends ReadyForQuery itself when the client completes
 * the request.
 *
 * As in PostgreSQL, a COMMIT ends its block even if it fails.  psycopg2 relies on that, and does not roll back.  After
 * a failed ROLLBACK, however, it sends no BEGIN, so that block must stay open.
 */
void
qdb_abandon_client_request(QdbSession *session)
{
	session->state.status = session->relay.in_block && !only_commits(session) ? 'E' : 'I';
	session->relay.lost_block |= session->relay.in_block;
	qdb_drop_transcript(session);
	qdb_settle_statements(&session->statements, false);
	session->relay.doubt.link.id = 0;
	session->relay.abandoned = true;
	answer_abandoned(session);
}

/* Forwards the available bytes of the current message, or discards them if "to" is NULL. */
static void
pass_rest(QdbSocket *from, QdbBuffer *to)
{
	uint32		n = Min(from->rest, from->in.length);

	if (to != NULL)
		qdb_buffer_add(to, from->in.data, n);
	qdb_buffer_drop(&from->in, n);
	from->rest -= n;
}

/* Returns false if the message must stay queued. */
static bool
handle_client_message(QdbSession *session, const QdbMessage *message)
{
	const QdbBuffer *in = &session->client.in;
	QdbClientRequest *request = &session->request;
	bool		up = session->link.stage == QDB_LINK_UP;
	bool		fits = !request->too_long && session->relay.text.length + message->size <= QDB_WHOLE_BYTES;

	/* The session could not get another backend after such a message. */
	bool		needs_backend = !fits ||
		(message->type == QDB_MSG_PARSE && !qdb_statements_have_room(&session->statements));

	/*
	 * Outside a request, drop what PostgreSQL would ignore too: the rest of a
	 * failed COPY, or a Flush with nothing to flush.
	 */
	session->relay.dropping = true;
	if (!request->open && !qdb_begins_client_request(message->type))
		return true;
	if (session->relay.held_error.length > 0 && qdb_begins_client_request(message->type))
	{
		qdb_buffer_add(&session->client.out, session->relay.held_error.data, session->relay.held_error.length);
		qdb_buffer_clear(&session->relay.held_error);
	}
	if (session->relay.abandoned)
	{
		qdb_request_add_message(request, message->type);
		answer_abandoned(session);
		return true;
	}
	if (up && !request->open)
		mark_in_doubt(session);
	request->open = true;
	if (((!up || session->link.awaits_lease) && needs_backend) || (!up && session->relay.doubt.link.id != 0) ||
		(!message->whole && in->length == QDB_HEADER_BYTES) || qdb_supply_needs_more(session, message))
		return false;

	qdb_request_add_message(request, message->type);
	if (message->type == QDB_MSG_PARSE || message->type == QDB_MSG_CLOSE)
		qdb_statement_requested(&session->statements, message, request->messages - 1,
								!message->whole && in->data[QDB_HEADER_BYTES] != '\0');
	request->too_long = !fits;
	if (fits)
		qdb_buffer_add(&session->relay.text, in->data, message->size);
	else
		qdb_buffer_clear(&session->relay.text);
	session->relay.dropping = !up || qdb_supply_for_message(session, message);
	return true;
}

static void
relay_client_input(QdbSession *session)
{
	QdbSocket  *client = &session->client;
	QdbBuffer  *out = &session->link.socket.out;
	QdbMessage	message;

	while (session->stage == QDB_CLIENT_SERVED && client->in.length > 0)
	{
		if (client->rest > 0)
			pass_rest(client, session->relay.dropping ? NULL : out);
		else if ((session->request.closed && !session->relay.half_closed) ||
				 session->link.supply.stage != QDB_SUPPLY_IDLE ||
				 !qdb_peek_message(qdb_buffer_bytes(&client->in), &message))
			return;
		else if (!qdb_is_client_message(message.type))
			qdb_refuse_session(session, "08P01", "invalid frontend message type", NULL, NULL);
		else if (!qdb_client_message_fits(message.type, message.size))
			qdb_refuse_session(session, "08P01", "invalid message length", NULL, NULL);
		else if (session->relay.half_closed)
		{
			session->relay.dropping = qdb_supply_for_message(session, &message);
			client->rest = message.size;
		}
		else if (message.type == QDB_MSG_TERMINATE)
		{
			if (session->link.stage == QDB_LINK_UP)
				qdb_buffer_add_message(out, QDB_MSG_TERMINATE, NULL, 0);
			qdb_end_session(session);
		}
		else
		{
			if (session->split != NULL && !session->request.open && qdb_begins_client_request(message.type))
				qdb_choose_link(session);
			if (!handle_client_message(session, &message))
				return;
			client->rest = message.size;
		}
	}
}

/*
 * EOF during a request can mean that the client has died, or that it has shut down its sending side and
 * still reads.  Let PostgreSQL decide, as for a direct connection: forward all queued messages and then
 * the EOF.  The backend answers them and exits, or exits early if client_connection_check_interval is set.
 * Several requests can then be in progress at once, so the session can no longer move.
 */
void
qdb_relay_requests(QdbSession *session)
{
	if (session->departure.purpose != QDB_PURPOSE_NONE)
		return;
	relay_client_input(session);
	qdb_answer_want(session);
	if (!session->client.read_closed || session->relay.half_closed || session->stage != QDB_CLIENT_SERVED ||
		session->link.stage != QDB_LINK_UP || !session->request.open || session->relay.abandoned ||
		qdb_withholds_eof(session))
		return;
	session->relay.half_closed = true;
	relay_client_input(session);
	session->link.socket.sends_eof = session->link.stage == QDB_LINK_UP;
}

static void
handle_note(QdbSession *session, QdbBytes body)
{
	QdbNote		note;

	switch (qdb_note_decode(body.data, body.length, &note) ? note.kind : 0)
	{
		case QDB_NOTE_SETTINGS:
			qdb_buffer_clear(&session->state.settings);
			qdb_buffer_add(&session->state.settings, note.settings.data, note.settings.length);
			qdb_buffer_trim(&session->state.settings);
			if (session->share.application_name.data == NULL)
				qdb_buffer_trim(&session->parameters);
			if (session->split != NULL)
				session->split->has_new_settings = true;
			break;
		case QDB_NOTE_HOLDS:
			if (session->split != NULL)
			{
				session->split->has_locked |= ((session->state.pins ^ note.holds.pins) & QDB_PIN_LOCK) != 0;
				session->split->has_seed |= (note.holds.pins & QDB_PIN_SEED) != 0;
			}
			session->state.pins = note.holds.pins;
			session->state.may_resend = note.holds.resend;
			break;
		case QDB_NOTE_STATEMENT:
			qdb_statement_noted(&session->statements, note.statement.name, note.statement.text);
			break;
		case QDB_NOTE_COMMITTED:
			session->state.committed = note.committed;
			if (session->split != NULL)
				session->split->has_written = true;
			break;
		case QDB_NOTE_SIGNATURE:
			qdb_statement_analyzed(&session->statements, note.signature);
			break;
		case QDB_NOTE_SHAPE:
			qdb_statement_shaped(&session->statements, note.shape);
			break;
		case QDB_NOTE_WANT:
			qdb_take_want_note(session, note.wanted);
			break;
		case QDB_NOTE_UNREAD:
			qdb_take_unread_note(session, note.unread.messages, note.unread.last);
			break;
		case QDB_NOTE_CHECKS_CLIENT:
			session->link.supply.checks_client = note.checks_client;
			break;
		case QDB_NOTE_SEEN:
			session->state.seen = note.seen;
			break;
		case QDB_NOTE_TRANSCRIPT:
			qdb_take_transcript_note(session, &note.transcript, body);
			break;
		case QDB_NOTE_REPLAYED:
			qdb_finish_replay(session, note.replayed);
			break;
		case QDB_NOTE_CARRY:
			qdb_take_carry_note(session, note.carry.pins, body);
			break;
		case QDB_NOTE_PARTING:
			qdb_take_parting_note(session, &note.parting, body);
			break;
		case QDB_NOTE_POSITION:
			/* A primary without a position has given up its wait for commits. */
			if (note.position.timeline == 0 && session->split != NULL)
				session->split->shown = (QdbCommitEnd) {0};
			qdb_take_position_note(session, note.position);
			break;
		case QDB_NOTE_READING:
			qdb_take_reading_note(session, &note.reading, body);
			break;
		case QDB_NOTE_RECALL:
			qdb_take_recall_note(session, &note.recall);
			break;
		case QDB_NOTE_LEASE:
			break;
		case QDB_NOTE_VACANCY:
			session->share.vacancy = note.vacancy;
			session->share.end = QDB_LEASE_ENDING;
			break;
		case QDB_NOTE_LEAVE:
			qdb_steps->lose_link(session, note.leave.has_receipt ? QDB_LOSS_ORDERLY :
								 note.leave.began ? QDB_LOSS_CLEAN : QDB_LOSS_EARLY);
			break;
		default:
			qdb_refuse_session(session, "08P01", "router received an invalid message from the server", NULL, NULL);
	}
}

/*
 * If it is not certain that a transaction block has ended, treat it as open.  The client then gets
 * errors until it rolls back, and no statement that was meant to be in a transaction commits on its
 * own.
 */
static bool
begins_block(QdbSession *session, QdbBytes body)
{
	const char *tag = session->relay.in_block ? NULL : qdb_take_string(&body);
	bool		begins = tag != NULL && (strcmp(tag, "BEGIN") == 0 || strcmp(tag, "START TRANSACTION") == 0);

	session->relay.in_block |= begins;
	return begins;
}

/* Is this a PANIC, or the warning that a backend sends when it receives SIGQUIT? */
static bool
reports_crash(const QdbMessage *message)
{
	if (message->type == QDB_MSG_ERROR)
		return strcmp(qdb_error_field(message->body, 'V'), "PANIC") == 0;
	return strcmp(qdb_error_field(message->body, 'R'), "quickdie") == 0;
}

bool
qdb_handle_server_message(QdbSession *session, const QdbMessage *message)
{
	QdbBuffer  *held_error = &session->relay.held_error;
	char		status;

	switch (message->type)
	{
		case 0:
		case QDB_NOTE:
			handle_note(session, message->body);
			return false;
		case QDB_MSG_READY_FOR_QUERY:
			if (session->link.asked)
			{
				session->link.asked = false;
				qdb_forget_statement_notes(&session->statements);
				return false;
			}
			status = message->body.length == 1 ? message->body.data[0] : 'E';
			qdb_extend_transcript(session);
			if (session->split != NULL)
				qdb_count_split_request(session, status);
			session->state.status = status;
			session->link.requests_done += session->stage == QDB_CLIENT_SERVED;
			session->stage = QDB_CLIENT_SERVED;
			session->search.avoided = 0;
			session->relay.lost_block = false;
			if (session->share.end == QDB_LEASE_ENDING)
				session->share.end = session->relay.half_closed ? QDB_LEASE_LASTS : QDB_LEASE_ENDED;
			qdb_close_client_request(session);
			return true;
		case QDB_MSG_NOTICE:
		case QDB_MSG_ERROR:
			if (reports_crash(message))
			{
				session->request.crashed |= session->request.open && message->type == QDB_MSG_ERROR &&
					strncmp(qdb_error_field(message->body, 'C'), "XX", 2) == 0;
				qdb_steps->lose_link(session, QDB_LOSS_DEATH);
				return false;
			}
			if (qdb_error_is_fatal(message->body))
			{
				qdb_buffer_add_message(&session->client.out, QDB_MSG_ERROR, message->body.data, message->body.length);
				qdb_end_session(session);
				return false;
			}
			if (message->type == QDB_MSG_ERROR)
				qdb_statement_failed(&session->statements, session->request.replies);

			/* A message that was answered before can fail when it is resent. */
			if (message->type == QDB_MSG_ERROR && message->whole && qdb_error_output(session) == held_error)
			{
				qdb_buffer_add_message(held_error, QDB_MSG_ERROR, message->body.data, message->body.length);
				(void) qdb_request_add_answer(&session->request, QDB_MSG_ERROR);
				return false;
			}
			break;
		case QDB_MSG_NOTIFICATION:

			/*
			 * The client recognizes its own notifications by the PID of its
			 * first backend.
			 */
			if (message->body.length >= 4 && memcmp(message->body.data, session->link.cancel_key, 4) == 0)
				memcpy(unconstify(uint8 *, message->body.data), session->cancel_key, 4);
			break;
		case QDB_MSG_PARSE_COMPLETE:
		case QDB_MSG_CLOSE_COMPLETE:
			qdb_statement_confirmed(&session->statements);
			break;
		case QDB_MSG_COMMAND_COMPLETE:
			if (begins_block(session, message->body) && session->request.open)
				return qdb_request_add_begin(&session->request);
			if (session->split != NULL && message->body.length > strlen("SELECT"))
				session->split->has_selected |= memcmp(message->body.data, "SELECT", strlen("SELECT")) == 0;
			break;
	}
	return !session->request.open || qdb_request_add_answer(&session->request, message->type);
}

static bool
contains_ready(QdbBytes bytes)
{
	QdbMessage	message;

	for (; qdb_peek_message(bytes, &message) && message.whole && message.type != 0; bytes.data += message.size, bytes.length -= message.size)
	{
		if (message.type == QDB_MSG_READY_FOR_QUERY)
			return true;
	}
	return false;
}

/*
 * PostgreSQL sends an error at once, and ReadyForQuery only after it has cleaned up.  If the server failed
 * in between, the client would have seen a response that is not in the transcript.  So the error waits for
 * ReadyForQuery, if that is certain to come without further input, and is discarded if the link ends.  But
 * an error that releases locks must end the transcript, because other sessions may have taken them.
 */
static bool
is_premature_error(const QdbSession *session, const QdbMessage *message)
{
	const QdbClientRequest *request = &session->request;

	return message->type == QDB_MSG_ERROR && session->transcript.nrequests > 0 && !session->transcript.error_unlocks && request->closed &&
		!(request->simple && request->messages > 0) && !session->relay.half_closed && message->whole &&
		!qdb_error_is_fatal(message->body) && !contains_ready(qdb_buffer_bytes(&session->link.socket.in));
}

void
qdb_relay_answers(QdbSession *session)
{
	QdbSocket  *server = &session->link.socket;
	QdbMessage	message;

	if (session->departure.parked != NULL || qdb_is_away(session) || session->link.awaits_lease)
		return;
	while (session->link.stage == QDB_LINK_UP && server->in.length > 0)
	{
		if (server->rest > 0)
			pass_rest(server, &session->client.out);
		else if (session->share.end == QDB_LEASE_ENDED || !qdb_peek_message(qdb_buffer_bytes(&server->in), &message))
			break;
		else if (is_premature_error(session, &message))
		{
			if (!server->read_closed)
				break;
			qdb_buffer_drop(&server->in, message.size);
		}
		else if (qdb_handle_server_message(session, &message))
			server->rest = message.size;
		else
			qdb_buffer_drop(&server->in, message.size);
	}
	if (session->link.stage == QDB_LINK_UP && server->read_closed && session->share.end != QDB_LEASE_ENDED)
		qdb_steps->lose_link(session, QDB_LOSS_EOF);
}

/* Forwards the bytes of an authenticated replication connection, which ends with its link. */
void
qdb_relay_replication(QdbSession *session)
{
	QdbSocket  *client = &session->client;
	QdbSocket  *server = &session->link.socket;

	session->stage = QDB_CLIENT_SERVED;
	qdb_buffer_add(&client->out, server->in.data, server->in.length);
	qdb_buffer_add(&server->out, client->in.data, client->in.length);
	qdb_buffer_clear(&server->in);
	qdb_buffer_clear(&client->in);

	/* Messages are not tracked, so the router must never insert an error. */
	server->rest = 1;
	if (server->read_closed)
		qdb_end_session(session);
}

/* Relays a response that does not come from the session's socket. */
void
qdb_relay_answer(QdbSession *session, QdbBytes answer)
{
	QdbLinkStage stage = session->link.stage;
	QdbMessage	message;

	while (session->stage == QDB_CLIENT_SERVED && session->link.stage == stage && qdb_peek_message(answer, &message) &&
		   message.whole)
	{
		if (qdb_handle_server_message(session, &message))
			qdb_buffer_add(&session->client.out, answer.data, message.size);
		answer.data += message.size;
		answer.length -= message.size;
	}
}

/* Sends the client the part of a receipt's response that it has not received yet. */
void
qdb_replay_answer(QdbSession *session, QdbBytes answer)
{
	qdb_request_rewind(&session->request);
	qdb_rewind_statements(&session->statements);
	qdb_relay_answer(session, answer);
}
