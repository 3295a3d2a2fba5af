/*-------------------------------------------------------------------------
 *
 * supply.c
 *		Give a session's prepared statements to its new backend, each when it is first used.
 *
 * If a client's message names a statement of an earlier backend, we send that statement ahead of the message.
 * SQL can name a statement too, which only the backend notices.  It then asks with a WANT note.
 * core/router/route.h describes the messages, and backend/statements/supply.c is the other end.
 *
 * After an error, PostgreSQL discards messages until the next Sync, ours included.  So a failed request begins a
 * new round, in which each statement is sent again at its first use.  The backend ignores what it has had before.
 *
 *-------------------------------------------------------------------------
 */
#include "router/proxy/statements/statements.h"

#include "common/string.h"

/* The start of a message that is too long to buffer is searched for names up to this length. */
#define HEAD_BYTES		1024

/* The backend returns all that precedes our reply, so this limits the rest of the message that is on its way. */
#define UNREAD_BYTES	(16 * 1024 * 1024)

static const char no_portal[] = "P\001quantadb supplies a statement";

static void
continue_round(QdbSession *session)
{
	QdbSupply  *supply = &session->link.supply;

	supply->has_all = false;

	/* After an overflow we no longer know whether the client has replaced the unnamed statement. */
	supply->has_unnamed &= session->statements.overflowed;
}

static void
begin_round(QdbSession *session)
{
	session->link.supply.round = ++session->statements.rounds;
	continue_round(session);
}

static bool
is_named(const QdbStatement *statement)
{
	return statement->name[0] != '\0';
}

/* Appends the Parse message of the unnamed statement, with the parameter types that its first server resolved. */
static void
add_parse(const QdbStatement *statement, QdbBuffer *out)
{
	QdbBytes	types = {statement->body, statement->length};
	uint32		head;

	(void) qdb_take_string(&types);
	(void) qdb_take_string(&types);
	head = statement->length - types.length;
	if (statement->shape.length > 0)
	{
		types = statement->shape;
		types.length -= QDB_RESULT_HASH_SIZE;
	}
	qdb_buffer_add(out, "P", 1);
	qdb_buffer_add_u32(out, 4 + head + types.length);
	qdb_buffer_add(out, statement->body, head);
	qdb_buffer_add(out, types.data, types.length);
}

static void
add_item_bytes(QdbLink *link, char type, char kind, QdbBytes shape, QdbBytes body)
{
	QdbBuffer  *out = &link->socket.out;

	qdb_buffer_add(out, &type, 1);
	qdb_buffer_add_u32(out, 4 + sizeof(link->name.key) + 1 + 4 + shape.length + body.length);
	qdb_buffer_add(out, link->name.key, sizeof(link->name.key));
	qdb_buffer_add(out, &kind, 1);
	qdb_buffer_add_u32(out, shape.length);
	qdb_buffer_add(out, shape.data, shape.length);
	qdb_buffer_add(out, body.data, body.length);
}

/* Appends a message of this type with one item.  statement is NULL for the kinds that end a reply. */
static void
add_item(QdbLink *link, char type, char kind, const QdbStatement *statement)
{
	QdbBytes	shape = {NULL, 0};
	QdbBytes	body = {NULL, 0};

	if (statement != NULL)
	{
		shape = statement->shape;
		body.data = statement->body;
		body.length = kind == QDB_SUPPLY_UNNAMED ? 0 : statement->length;
	}
	add_item_bytes(link, type, kind, shape, body);
}

/* ---- statements that a message names ---- */

static void
send_ahead(QdbLink *link, char kind, const QdbStatement *statement)
{
	qdb_buffer_add_message(&link->socket.out, QDB_MSG_CLOSE, no_portal, sizeof(no_portal));
	add_item(link, QDB_MSG_COPY_DATA, kind, statement);
}

static void
offer(QdbLink *link, QdbStatement *statement)
{
	if (!is_named(statement) || statement->supplied == link->supply.round)
		return;
	statement->supplied = link->supply.round;
	send_ahead(link, (char) statement->operation, statement);
}

static void
offer_all(QdbSession *session)
{
	List	   *statements = qdb_list_statements(&session->statements, session->link.supply.newest);

	for (int i = 0; i < list_length(statements); i++)
		offer(&session->link, list_nth(statements, i));
	list_free(statements);
	session->link.supply.has_all = true;
}

/* name is NULL if it is unknown.  The client and the server can spell a name differently unless it is ASCII. */
static void
supply_named(QdbSession *session, const char *name)
{
	const QdbSupply *supply = &session->link.supply;
	QdbStatement *statement;

	if (!supply->incomplete || supply->has_all || (name != NULL && name[0] == '\0'))
		return;
	statement = name != NULL ? qdb_find_statement(&session->statements, name, supply->newest, true) : NULL;
	if (statement != NULL)
		offer(&session->link, statement);
	else if (name == NULL || !pg_is_ascii(name))
		offer_all(session);
}

/* Only a Parse message can create the unnamed statement. */
static void
supply_unnamed(QdbSession *session, char type, bool replayed)
{
	QdbLink    *link = &session->link;
	const QdbStatement *statement = qdb_find_statement(&session->statements, "", link->supply.newest, replayed);

	if (!link->supply.has_unnamed && statement != NULL && (type == QDB_MSG_BIND || type == QDB_MSG_DESCRIBE))
	{
		send_ahead(link, QDB_SUPPLY_UNNAMED, statement);
		add_parse(statement, &link->socket.out);
	}
	link->supply.has_unnamed = true;
}

/* "bytes" begins with the message, and may end before it.  Returns true if the message itself was sent too. */
static bool
forward(QdbSession *session, const QdbMessage *message, QdbBytes bytes, bool replayed)
{
	QdbBuffer  *out = &session->link.socket.out;
	QdbBytes	head = {bytes.data + QDB_HEADER_BYTES, Min(bytes.length, message->size) - QDB_HEADER_BYTES};
	const char *name;

	if (qdb_names_statement(message->type, head, &name))
	{
		supply_named(session, name);
		if (name != NULL && name[0] == '\0')
			supply_unnamed(session, message->type, replayed);
	}
	if (!message->whole)
		return false;
	qdb_buffer_add(out, bytes.data, message->size);

	/* The backend reads on after each Close, and must neither wait for the client nor get the client's data. */
	if (message->type == QDB_MSG_CLOSE)
		qdb_buffer_add_message(out, QDB_MSG_COPY_DATA, NULL, 0);
	return true;
}

static void
forward_all(QdbSession *session, QdbBytes rest, bool replayed)
{
	QdbMessage	message;

	for (; qdb_peek_message(rest, &message) && message.whole; rest.data += message.size, rest.length -= message.size)
		(void) forward(session, &message, rest, replayed);
}

bool
qdb_supply_needs_more(const QdbSession *session, const QdbMessage *message)
{
	return session->link.supply.active && !message->whole && session->client.in.length < HEAD_BYTES &&
		(message->type == QDB_MSG_BIND || message->type == QDB_MSG_PARSE);
}

/* Called before the first message of the client's input is forwarded.  Returns true if that has been done here. */
bool
qdb_supply_for_message(QdbSession *session, const QdbMessage *message)
{
	return session->link.supply.active && forward(session, message, qdb_buffer_bytes(&session->client.in), false);
}

/* Sends the stored messages of the current request. */
void
qdb_send_supplied_request(QdbSession *session)
{
	if (session->link.supply.active)
		forward_all(session, qdb_buffer_bytes(&session->relay.text), false);
	else
		qdb_buffer_add(&session->link.socket.out, session->relay.text.data, session->relay.text.length);
}

/* Any request of a transcript may have failed, so the statements come before the first, and after its note. */
void
qdb_send_supplied_transcript(QdbSession *session)
{
	QdbBytes	requests = qdb_buffer_bytes(&session->transcript.requests);
	QdbMessage	note;
	QdbMessage	message;

	if (!qdb_peek_message(requests, &note))
		return;
	qdb_buffer_add(&session->link.socket.out, requests.data, note.size);
	requests.data += note.size;
	requests.length -= note.size;
	for (QdbBytes rest = requests; qdb_peek_message(rest, &message) && message.whole;
		 rest.data += message.size, rest.length -= message.size)
	{
		const char *name;

		if (qdb_names_statement(message.type, message.body, &name))
			supply_named(session, name);
	}
	forward_all(session, requests, true);
	session->link.supply.has_unnamed = false;
}

void
qdb_supply_after_request(QdbSession *session)
{
	if (session->request.failed && session->link.supply.active)
		begin_round(session);
}

/* ---- statements that the backend asks for ---- */

void
qdb_take_want_note(QdbSession *session, const char *name)
{
	QdbSupply  *supply = &session->link.supply;

	if (supply->stage != QDB_SUPPLY_IDLE)
		qdb_refuse_session(session, "08P01", "router received an invalid message from the server", NULL, NULL);
	else if (session->relay.half_closed || (!session->relay.dropping && session->client.rest > UNREAD_BYTES))
		qdb_refuse_session(session, "08006", strcmp(name, QDB_WANT_NOTHING) == 0 ?
						   "could not record that the statement has external effects" :
						   "could not restore a prepared statement of the session",
						   session->relay.half_closed ? "The client has already closed its side of the connection." :
						   "The client is sending a further message of more than 16 MB.", NULL);
	else
	{
		supply->wanted = pstrdup(name);
		supply->stage = QDB_SUPPLY_WANTED;
		qdb_answer_want(session);
	}
}

/* The reply has to wait for the end of a message that is being forwarded. */
void
qdb_answer_want(QdbSession *session)
{
	QdbLink    *link = &session->link;
	QdbSupply  *supply = &link->supply;
	List	   *statements = NIL;
	QdbStatement *one;

	if (supply->stage != QDB_SUPPLY_WANTED || (session->client.rest > 0 && !session->relay.dropping))
		return;
	if (supply->wanted[0] == '\0' || !pg_is_ascii(supply->wanted))
	{
		statements = qdb_list_statements(&session->statements, supply->newest);
		supply->incomplete = false;
	}
	else if ((one = qdb_find_statement(&session->statements, supply->wanted, supply->newest, true)) != NULL)
		statements = list_make1(one);
	for (int i = 0; i < list_length(statements); i++)
	{
		one = list_nth(statements, i);
		if (is_named(one))
			add_item(link, QDB_SUPPLY, (char) one->operation, one);
	}
	add_item(link, QDB_SUPPLY, supply->incomplete ? QDB_SUPPLY_MORE : QDB_SUPPLY_NO_MORE, NULL);
	list_free(statements);
	pfree(supply->wanted);
	supply->wanted = NULL;
	supply->stage = QDB_SUPPLY_RETURNING;
}

/* The backend had to read these messages to get to our reply. */
void
qdb_take_unread_note(QdbSession *session, QdbBytes messages, bool last)
{
	qdb_buffer_add(&session->link.socket.out, messages.data, messages.length);
	if (last)
		session->link.supply.stage = QDB_SUPPLY_IDLE;
}

/*
 * After the client's EOF has been forwarded, the backend could get no more statements.  So complete requests are
 * served first, unless the backend is going to cancel them at an EOF.  A request on a replica may yet need the primary.
 * A shared backend would refuse a second request that comes without a switch.
 */
bool
qdb_withholds_eof(const QdbSession *session)
{
	const QdbSupply *supply = &session->link.supply;

	if (supply->stage != QDB_SUPPLY_IDLE || (qdb_is_away(session) && session->request.open))
		return true;
	if (!session->request.closed || session->client.rest > session->client.in.length)
		return session->link.awaits_lease;
	return (!supply->checks_client && (supply->incomplete || session->link.shares)) ||
		(session->link.shares && session->client.in.length > 0);
}

void
qdb_end_supply(QdbLink *link)
{
	if (link->supply.wanted != NULL)
		pfree(link->supply.wanted);
	memset(&link->supply, 0, sizeof(link->supply));
}

/* ---- turns ---- */

/* Unless the backend drops its statements, it still has those of its last round. */
bool
qdb_resume_supply(QdbSession *session, bool drops)
{
	QdbStatements *all = &session->statements;
	QdbSupply  *supply = &session->link.supply;

	supply->newest = all->bequeathed = all->serial;
	supply->incomplete = all->known.nnamed > 0;
	if (drops || supply->round == 0)
		begin_round(session);
	else
		continue_round(session);
	return supply->incomplete;
}

/* Does the backend's unnamed statement belong to another session, or has another backend replaced it? */
static bool
drops_unnamed(const QdbNote *note)
{
	return note->kind == QDB_NOTE_SWITCH ? note->change.kind != QDB_SWITCH_BACK :
		note->kind == QDB_NOTE_TURN && note->turn.kind == QDB_TURN_RESUME;
}

static void
add_note(QdbLink *link, const QdbNote *note)
{
	static const char unnamed[] = "S";

	if (drops_unnamed(note))
		qdb_buffer_add_message(&link->socket.out, QDB_MSG_CLOSE, unnamed, sizeof(unnamed));
	else
		qdb_buffer_add_message(&link->socket.out, QDB_MSG_CLOSE, no_portal, sizeof(no_portal));
	add_item_bytes(link, QDB_MSG_COPY_DATA, QDB_SUPPLY_TURN, (QdbBytes) {NULL, 0}, qdb_encode_note(note));
}

static void
add_owed_rest(QdbLink *link)
{
	static const QdbNote rest = {.kind = QDB_NOTE_TURN,.turn.kind = QDB_TURN_REST};

	if (link->stand_in.owes_rest)
		add_note(link, &rest);
	link->stand_in.owes_rest = false;
}

void
qdb_supply_note(QdbLink *link, const QdbNote *note)
{
	add_owed_rest(link);
	add_note(link, note);
}

/* By itself, a REST note costs the backend a wake-up.  So it travels with the next note if the backend agrees. */
void
qdb_supply_rest_if_due(QdbLink *link)
{
	if (!link->stand_in.owes_rest || link->stand_in.rest_can_wait)
		return;
	add_owed_rest(link);
	qdb_socket_flush(&link->socket);
}

/* A cancel request of the protocol could overtake the request that follows. */
void
qdb_supply_cancel(QdbLink *link)
{
	send_ahead(link, QDB_SUPPLY_CANCEL, NULL);
}

/* ---- leases ---- */

/* Returns true if the backend lacks named statements. */
bool
qdb_begin_lease_supply(QdbSession *session)
{
	session->link.supply = (QdbSupply) {.accepted = true,.active = true};
	return qdb_resume_supply(session, true);
}

/* ---- the move ---- */

/* Follows RESTORE. */
void
qdb_begin_supply(QdbSession *session)
{
	QdbStatements *all = &session->statements;
	QdbSupply  *supply = &session->link.supply;

	supply->newest = qdb_bequeath_statements(all);
	supply->active = true;
	supply->incomplete = all->known.nnamed + all->displaced.nnamed > 0;
	begin_round(session);
	add_item(&session->link, QDB_SUPPLY, supply->incomplete ? QDB_SUPPLY_MORE : QDB_SUPPLY_NO_MORE, NULL);
}
