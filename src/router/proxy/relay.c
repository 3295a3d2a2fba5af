/*-------------------------------------------------------------------------
 *
 * relay.c
 *		Pass the messages of a session that has logged in, one turn at a time.
 *
 *-------------------------------------------------------------------------
 */
#include "router/proxy/session.h"

/* From now on the turn is in doubt, until it is answered. */
static void
entrust_turn(QdbSession *session)
{
	const QdbLink *link = &session->link;

	session->doubt = (QdbDoubt)
	{
		link->name, link->turns, Max(link->position, qdb_posted_position(link->epoch))
	};
	session->doubt_epoch = link->epoch;
}

/* The link has come up, and gets what the client has sent so far. */
void
qdb_send_client_request(QdbSession *session)
{
	if (!session->turn.open || session->abandoned)
		return;
	entrust_turn(session);
	qdb_buffer_add(&session->link.socket.out, session->text.data, session->text.length);
}

void
qdb_close_client_request(QdbSession *session)
{
	qdb_settle_statements(&session->statements, session->turn.simple);
	qdb_buffer_clear(&session->text);
	memset(&session->turn, 0, sizeof(session->turn));
	session->doubt.link.id = 0;
	session->abandoned = false;
	session->in_block = session->status != 'I';
}

static void
answer_abandoned(QdbSession *session)
{
	if (!session->abandoned || !session->turn.closed)
		return;
	qdb_buffer_add_message(&session->client.out, 'Z', &session->status, 1);
	qdb_close_client_request(session);
}

/* No server will get the rest of this turn; the router ends it when the client does. */
void
qdb_abandon_client_request(QdbSession *session)
{
	qdb_settle_statements(&session->statements, false);
	session->status = session->in_block ? 'E' : 'I';
	session->doubt.link.id = 0;
	session->abandoned = true;
	answer_abandoned(session);
}

/* Passes on what has come of a long message; to NULL: nowhere. */
static void
pass_rest(QdbSocket *from, QdbBuffer *to)
{
	uint32		n = Min(from->rest, from->in.length);

	if (to != NULL)
		qdb_buffer_add(to, from->in.data, n);
	qdb_buffer_drop(&from->in, n);
	from->rest -= n;
}

/* False: the message has to wait. */
static bool
take_request(QdbSession *session, const QdbMessage *message)
{
	const QdbBuffer *in = &session->client.in;
	QdbClientRequest *turn = &session->turn;
	bool		up = session->link.stage == QDB_LINK_UP;
	bool		fits = !turn->too_long && session->text.length + message->size <= QDB_WHOLE_BYTES;

	/*
	 * PostgreSQL ignores these too: the rest of a COPY that has failed, or a
	 * Flush of nothing.
	 */
	session->dropping = true;
	if (!turn->open && !qdb_begins_client_request(message->type))
		return true;
	if (session->abandoned)
	{
		qdb_request_add_message(turn, message->type);
		answer_abandoned(session);
		return true;
	}
	if (up && !turn->open)
		entrust_turn(session);
	turn->open = true;
	if ((!up && (!fits || session->doubt.link.id != 0)) || (!message->whole && in->length == QDB_HEADER_BYTES))
		return false;

	qdb_request_add_message(turn, message->type);
	if (message->type == 'P' || message->type == 'C')
		qdb_statement_asked(&session->statements, message, !message->whole && in->data[QDB_HEADER_BYTES] != '\0');
	turn->too_long = !fits;
	if (fits)
		qdb_buffer_add(&session->text, in->data, message->size);
	else
		qdb_buffer_clear(&session->text);
	session->dropping = !up;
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
			pass_rest(client, session->dropping ? NULL : out);
		else if ((session->turn.closed && !session->half_closed) || !qdb_peek_message(qdb_buffer_bytes(&client->in), &message))
			return;
		else if (!qdb_is_request(message.type))
			qdb_refuse_session(session, "08P01", "invalid frontend message type", NULL, NULL);
		else if (!qdb_request_fits(message.type, message.size))
			qdb_refuse_session(session, "08P01", "invalid message length", NULL, NULL);
		else if (session->half_closed)
		{
			session->dropping = false;
			client->rest = message.size;
		}
		else if (message.type == 'X')
		{
			if (session->link.stage == QDB_LINK_UP)
				qdb_buffer_add_message(out, 'X', NULL, 0);
			qdb_end_session(session);
		}
		else if (take_request(session, &message))
			client->rest = message.size;
		else
			return;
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
	relay_client_input(session);
	if (!session->client.broken || session->half_closed || session->stage != QDB_CLIENT_SERVED ||
		session->link.stage != QDB_LINK_UP || !session->turn.open || session->abandoned)
		return;
	session->half_closed = true;
	relay_client_input(session);
	session->link.socket.sends_eof = session->link.stage == QDB_LINK_UP;
}

static void
take_note(QdbSession *session, QdbBytes body)
{
	QdbNote		note;

	switch (qdb_note_decode(body.data, body.length, &note) ? note.kind : 0)
	{
		case QDB_NOTE_SETTINGS:
			qdb_buffer_clear(&session->settings);
			qdb_buffer_add(&session->settings, note.settings.data, note.settings.length);
			break;
		case QDB_NOTE_HOLDS:
			session->pins = note.holds.pins;
			session->may_resend = note.holds.resend;
			break;
		case QDB_NOTE_STATEMENT:
			qdb_statement_noted(&session->statements, note.statement.name, note.statement.text);
			break;
		case QDB_NOTE_COMMITTED:
			session->committed = note.committed;
			break;
		case QDB_NOTE_SIGNATURE:
			qdb_statement_analyzed(&session->statements, note.signature.bytes);
			break;
		case QDB_NOTE_SEEN:
			session->seen = note.seen;
			break;
		case QDB_NOTE_LEAVE:
			qdb_lose_link(session, note.leave.has_receipt ? QDB_LOSS_ORDERLY : note.leave.began ? QDB_LOSS_CLEAN : QDB_LOSS_EARLY);
			break;
		default:
			qdb_refuse_session(session, "08P01", "router received an invalid message from the server", NULL, NULL);
	}
}

/*
 * Where it is not certain that a block has ended, it counts as open: the client then gets
 * errors until it rolls back, and nothing that it meant to be in a transaction commits alone.
 */
static void
follow_tag(QdbSession *session, QdbBytes body)
{
	const char *tag = qdb_take_string(&body);

	session->in_block |= tag != NULL && (strcmp(tag, "BEGIN") == 0 || strcmp(tag, "START TRANSACTION") == 0);
}

/* A PANIC, or the warning with which a backend obeys SIGQUIT. */
static bool
tells_of_death(const QdbMessage *message)
{
	if (message->type == 'E')
		return strcmp(qdb_error_field(message->body, 'V'), "PANIC") == 0;
	return strcmp(qdb_error_field(message->body, 'R'), "quickdie") == 0;
}

/* True: the client gets it.  The link may be closed afterwards, and the message gone. */
static bool
take_answer(QdbSession *session, const QdbMessage *message)
{
	switch (message->type)
	{
		case 0:
		case QDB_NOTE:
			take_note(session, message->body);
			return false;
		case 'Z':
			session->status = message->body.length == 1 ? message->body.data[0] : 'E';
			session->link.turns += session->stage == QDB_CLIENT_SERVED;
			session->stage = QDB_CLIENT_SERVED;
			session->avoided = 0;
			qdb_close_client_request(session);
			return true;
		case 'N':
		case 'E':
			if (tells_of_death(message))
			{
				session->turn.crashed |= session->turn.open && message->type == 'E' &&
					strncmp(qdb_error_field(message->body, 'C'), "XX", 2) == 0;
				qdb_lose_link(session, QDB_LOSS_DEATH);
				return false;
			}
			if (qdb_error_is_fatal(message->body))
			{
				qdb_buffer_add_message(&session->client.out, 'E', message->body.data, message->body.length);
				qdb_end_session(session);
				return false;
			}
			break;
		case 'A':

			/*
			 * The client knows its own notifications by the pid of its first
			 * backend.
			 */
			if (message->body.length >= 4 && memcmp(message->body.data, session->link.cancel_key, 4) == 0)
				memcpy(unconstify(uint8 *, message->body.data), session->cancel_key, 4);
			break;
		case '1':
		case '3':
			qdb_statement_confirmed(&session->statements);
			break;
		case 'C':
			follow_tag(session, message->body);
			break;
	}
	return !session->turn.open || qdb_request_add_answer(&session->turn, message->type);
}

void
qdb_relay_answers(QdbSession *session)
{
	QdbSocket  *server = &session->link.socket;
	QdbMessage	message;

	while (session->link.stage == QDB_LINK_UP && server->in.length > 0)
	{
		if (server->rest > 0)
			pass_rest(server, &session->client.out);
		else if (!qdb_peek_message(qdb_buffer_bytes(&server->in), &message))
			break;
		else if (take_answer(session, &message))
			server->rest = message.size;
		else
			qdb_buffer_drop(&server->in, message.size);
	}
	if (session->link.stage == QDB_LINK_UP && server->broken)
		qdb_lose_link(session, QDB_LOSS_WORDLESS);
}

/* The client gets what it lacks of the answer in a receipt. */
void
qdb_replay_answer(QdbSession *session, QdbBytes answer)
{
	QdbMessage	message;

	qdb_request_rewind(&session->turn);
	qdb_rewind_statements(&session->statements);
	while (session->link.stage == QDB_LINK_UP && qdb_peek_message(answer, &message) && message.whole)
	{
		if (take_answer(session, &message))
			qdb_buffer_add(&session->client.out, answer.data, message.size);
		answer.data += message.size;
		answer.length -= message.size;
	}
}
