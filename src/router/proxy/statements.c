/*-------------------------------------------------------------------------
 *
 * statements.c
 *		Store a session's prepared statements, so that they can be prepared again on its next
 *		server.
 *
 * The changes that a request makes are applied only when it ends, because the request may be resent.
 *
 *-------------------------------------------------------------------------
 */
#include "router/proxy/internal.h"

#define KEPT_BYTES		(8 * 1024 * 1024)

typedef enum Operation
{
	OP_PARSE = 'P',
	OP_PREPARE = 'Q',
	OP_CLOSE,
	OP_CLOSE_NAMED,				/* all but the unnamed one */
	OP_NONE						/* closes a portal */
} Operation;

typedef struct Statement
{
	Operation	operation;
	char		name[NAMEDATALEN];
	uint32		repeats;		/* number of further identical messages */
	QdbBytes	signature;		/* empty if the server has sent none */
	uint64		marks;			/* of the session, when it became known */
	uint32		length;
	uint8		body[FLEXIBLE_ARRAY_MEMBER];	/* body of the message that
												 * prepares it */
} Statement;

static const QdbBytes nothing = {NULL, 0};

static void
check_size(QdbStatements *all)
{
	if (all->bytes <= KEPT_BYTES)
		return;
	qdb_free_statements(all);
	all->overflowed = true;
}

static Statement *
add(QdbStatements *all, List **list, Operation operation, const char *name, QdbBytes body)
{
	Statement  *statement = palloc(sizeof(Statement) + body.length);

	statement->operation = operation;
	statement->repeats = 0;
	statement->signature = nothing;
	strlcpy(statement->name, name, sizeof(statement->name));
	statement->length = body.length;
	if (body.length > 0)
		memcpy(statement->body, body.data, body.length);
	*list = lappend(*list, statement);
	all->bytes += sizeof(Statement) + body.length;
	return statement;
}

static void
forget_signature(QdbStatements *all, Statement *statement)
{
	all->bytes -= statement->signature.length;
	if (statement->signature.length > 0)
		pfree(unconstify(uint8 *, statement->signature.data));
	statement->signature = nothing;
}

/* Attaches the signature that the server sent last to this statement. */
static void
take_signature(QdbStatements *all, Statement *statement)
{
	uint32		length = all->signature.length;

	forget_signature(all, statement);
	if (length > 0 && (statement->operation == OP_PARSE || statement->operation == OP_PREPARE))
	{
		statement->signature.data = memcpy(palloc(length), all->signature.data, length);
		statement->signature.length = length;
		all->bytes += length;
	}
	qdb_buffer_clear(&all->signature);
}

static void
forget(QdbStatements *all, Statement *statement)
{
	forget_signature(all, statement);
	all->bytes -= sizeof(Statement) + statement->length;
	pfree(statement);
}

static void
forget_list(QdbStatements *all, List **list)
{
	for (int i = 0; i < list_length(*list); i++)
		forget(all, list_nth(*list, i));
	list_free(*list);
	*list = NIL;
}

/*
 * Records that the unnamed statement is replaced by one that is not stored.  A batch can do this any
 * number of times, so repeats are only counted.
 */
static void
lose_unnamed(QdbStatements *all)
{
	Statement  *last = all->asked != NIL ? llast(all->asked) : NULL;

	if (last != NULL && last->operation == OP_CLOSE && last->name[0] == '\0')
		last->repeats++;
	else
		add(all, &all->asked, OP_CLOSE, "", nothing);
}

/* Records a Parse or Close message.  "unkept" means a named statement that is too long to store. */
void
qdb_statement_requested(QdbStatements *all, const QdbMessage *request, bool unkept)
{
	QdbBytes	body = request->body;
	const char *first = qdb_take_string(&body);

	all->overflowed |= unkept;
	if (all->overflowed)
		return;
	if (first == NULL)
		lose_unnamed(all);
	else if (request->type == QDB_MSG_CLOSE)
		add(all, &all->asked, first[0] == 'S' ? OP_CLOSE : OP_NONE, first[0] == 'S' ? first + 1 : "", nothing);
	else if (first[0] == '\0' && all->asked != NIL && all->bytes > KEPT_BYTES / 2)
		lose_unnamed(all);
	else
		add(all, &all->asked, OP_PARSE, first, request->body);
	check_size(all);
}

void
qdb_statement_analyzed(QdbStatements *all, QdbBytes signature)
{
	qdb_buffer_clear(&all->signature);
	qdb_buffer_add(&all->signature, signature.data, signature.length);
}

/* Handles ParseComplete and CloseComplete. */
void
qdb_statement_confirmed(QdbStatements *all)
{
	const Statement *last = all->nconfirmed > 0 ? list_nth(all->asked, all->nconfirmed - 1) : NULL;

	all->emptied = false;
	if (last != NULL && all->nrepeated < last->repeats)
		all->nrepeated++;
	else if (all->nconfirmed < list_length(all->asked))
	{
		all->changes = lappend(all->changes, list_nth(all->asked, all->nconfirmed++));
		all->nrepeated = 0;
		take_signature(all, llast(all->changes));
		check_size(all);
	}
	qdb_buffer_clear(&all->signature);
}

void
qdb_statement_noted(QdbStatements *all, const char *name, QdbBytes text)
{
	Operation	operation = text.length > 0 ? OP_PREPARE : name[0] != '\0' ? OP_CLOSE : OP_CLOSE_NAMED;

	if (all->overflowed)
	{
		all->emptied = operation == OP_CLOSE_NAMED;
		return;
	}
	take_signature(all, add(all, &all->changes, operation, name, text));
	check_size(all);
}

/* Discards the changes of the current request.  Entries that are also in "asked" remain in that list. */
void
qdb_rewind_statements(QdbStatements *all)
{
	ListCell   *cell;
	int			next = 0;

	foreach(cell, all->changes)
	{
		if (next < all->nconfirmed && lfirst(cell) == list_nth(all->asked, next))
			next++;
		else
			forget(all, lfirst(cell));
	}
	list_free(all->changes);
	all->changes = NIL;
	all->nconfirmed = 0;
	all->emptied = false;
	qdb_buffer_clear(&all->signature);
}

static size_t
size_of(const Statement *statement)
{
	return sizeof(Statement) + statement->length + statement->signature.length;
}

/* Keeps the list in an order in which it can be prepared: the Query of a PREPARE would destroy the unnamed statement. */
static List *
add_in_order(List *list, Statement *statement)
{
	return statement->operation == OP_PREPARE ? lcons(statement, list) : lappend(list, statement);
}

/* If name is NULL, closes all named statements. */
static void
close_known(QdbStatements *all, const char *name)
{
	for (int i = list_length(all->known) - 1; i >= 0; i--)
	{
		Statement  *known = list_nth(all->known, i);

		if (name != NULL ? strcmp(known->name, name) != 0 : known->name[0] == '\0')
			continue;
		all->known = list_delete_nth_cell(all->known, i);
		if (all->marked && known->marks < all->marks)
		{
			all->bytes -= size_of(known);
			all->displaced = lappend(all->displaced, known);
		}
		else
			forget(all, known);
		if (name != NULL)
			return;
	}
}

/* Applies the changes at the end of a request.  A Query message destroys the unnamed statement. */
void
qdb_settle_statements(QdbStatements *all, bool drop_unnamed)
{
	ListCell   *cell;

	if (all->emptied)
	{
		qdb_free_statements(all);
		all->overflowed = false;
	}
	qdb_buffer_clear(&all->signature);
	foreach(cell, all->changes)
	{
		Statement  *change = lfirst(cell);

		if (change->operation != OP_NONE)
			close_known(all, change->operation == OP_CLOSE_NAMED ? NULL : change->name);
		change->marks = all->marks;
		if (change->operation == OP_PARSE || change->operation == OP_PREPARE)
			all->known = add_in_order(all->known, change);
		else
			forget(all, change);
	}
	if (all->changes != NIL || all->asked != NIL)
	{
		list_free(all->changes);
		all->changes = NIL;
		all->asked = list_delete_first_n(all->asked, all->nconfirmed);
		forget_list(all, &all->asked);
	}
	all->nconfirmed = 0;
	if (drop_unnamed)
		close_known(all, "");
}

/*
 * Returns the SQL text of a Query or Parse, or of the statement from an earlier request that a Bind
 * refers to.  Returns NULL if there is none.
 */
const char *
qdb_request_text(const QdbStatements *all, const QdbMessage *request)
{
	QdbBytes	body = request->body;
	const char *first = qdb_take_string(&body);
	const char *second = qdb_take_string(&body);

	if (request->type != QDB_MSG_BIND)
		return request->type == QDB_MSG_QUERY ? first : request->type == QDB_MSG_PARSE ? second : NULL;
	for (int i = 0; second != NULL && i < list_length(all->known); i++)
	{
		const Statement *known = list_nth(all->known, i);
		QdbBytes	parse = {known->body, known->length};

		if (known->operation == OP_PARSE && strncmp(known->name, second, NAMEDATALEN - 1) == 0 && qdb_take_string(&parse) != NULL)
			return qdb_take_string(&parse);
	}
	return NULL;
}

/* Remembers the statements that are known now, before the changes of the current request are applied. */
void
qdb_mark_statements(QdbStatements *all)
{
	all->marked = true;
	all->marks++;
}

/* Displaced statements do not count toward the limit, so that replay never keeps a session from moving. */
void
qdb_forget_statement_mark(QdbStatements *all)
{
	for (int i = 0; i < list_length(all->displaced); i++)
		all->bytes += size_of(list_nth(all->displaced, i));
	forget_list(all, &all->displaced);
	all->marked = false;
}

/* Returns the statements as of the mark, if one is set.  The caller frees the list, but not its elements. */
List *
qdb_statements_to_restore(const QdbStatements *all)
{
	List	   *statements = NIL;
	ListCell   *cell;

	foreach(cell, all->known)
	{
		Statement  *statement = lfirst(cell);

		if (!all->marked || statement->marks < all->marks)
			statements = lappend(statements, statement);
	}
	foreach(cell, all->displaced)
	{
		statements = add_in_order(statements, lfirst(cell));
	}
	return statements;
}

/* Sends one note for each request of qdb_prepare_statements. */
void
qdb_send_signatures(const List *statements, QdbBuffer *out)
{
	ListCell   *cell;

	foreach(cell, statements)
	{
		const Statement *statement = lfirst(cell);
		QdbNote		note = {.kind = QDB_NOTE_SIGNATURE,.signature.bytes = statement->signature};

		strlcpy(note.signature.name, statement->name, sizeof(note.signature.name));
		qdb_buffer_add_note(out, &note);
	}
}

/* Appends the client's Parse message, with the parameter types that its first server resolved. */
static void
add_parse(const Statement *statement, QdbBuffer *out)
{
	QdbBytes	types = {statement->body, statement->length};
	uint32		head;

	(void) qdb_take_string(&types);
	(void) qdb_take_string(&types);
	head = statement->length - types.length;
	if (statement->signature.length > 0)
	{
		types = statement->signature;
		types.length -= QDB_RESULT_HASH_SIZE;
	}
	qdb_buffer_add(out, "P", 1);
	qdb_buffer_add_u32(out, 4 + head + types.length);
	qdb_buffer_add(out, statement->body, head);
	qdb_buffer_add(out, types.data, types.length);
}

/* Sends a separate request for each statement, so that one failure does not affect the others. */
void
qdb_prepare_statements(const List *statements, QdbBuffer *out)
{
	ListCell   *cell;

	foreach(cell, statements)
	{
		const Statement *statement = lfirst(cell);

		if (statement->operation == OP_PARSE)
		{
			add_parse(statement, out);
			qdb_buffer_add_message(out, QDB_MSG_SYNC, NULL, 0);
		}
		else
			qdb_buffer_add_message(out, QDB_MSG_QUERY, statement->body, statement->length);
	}
}

void
qdb_free_statements(QdbStatements *all)
{
	qdb_rewind_statements(all);
	forget_list(all, &all->asked);
	forget_list(all, &all->known);
}
