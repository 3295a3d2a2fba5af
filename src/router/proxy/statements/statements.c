/*-------------------------------------------------------------------------
 *
 * statements.c
 *		Store a session's prepared statements, so that supply.c can give them to its next backend.
 *
 * The changes that a request makes are applied only when it ends, because the request may be resent.
 * Clients choose the names, and could make them collide in a hash table, so they are kept in a balanced tree.
 *
 *-------------------------------------------------------------------------
 */
#include "router/proxy/statements/statements.h"

#include "lib/rbtree.h"

#define KEPT_BYTES		(8 * 1024 * 1024)

/* A deletion moves the contents of nodes, so a node only points to its statement. */
typedef struct TreeNode
{
	RBTNode		node;
	const char *name;
	QdbStatement *statement;
} TreeNode;

static const QdbBytes nothing = {NULL, 0};

/* ---- sets of statements ---- */

/* PostgreSQL also ignores the rest of a long name. */
static int
compare_names(const RBTNode *a, const RBTNode *b, void *arg)
{
	return strncmp(((const TreeNode *) a)->name, ((const TreeNode *) b)->name, NAMEDATALEN - 1);
}

static void
refuse_duplicate(RBTNode *existing, const RBTNode *added, void *arg)
{
	elog(ERROR, "router has stored a prepared statement twice");
}

static RBTNode *
allocate_node(void *arg)
{
	return palloc(sizeof(TreeNode));
}

static void
free_node(RBTNode *node, void *arg)
{
	pfree(node);
}

static TreeNode *
find_node(const QdbStatementSet *set, const char *name)
{
	TreeNode	key = {.name = name};

	return set->named != NULL ? (TreeNode *) rbt_find(set->named, &key.node) : NULL;
}

static QdbStatement *
find_in_set(const QdbStatementSet *set, const char *name)
{
	const TreeNode *node;

	if (name[0] == '\0')
		return set->unnamed;
	node = find_node(set, name);
	return node != NULL ? node->statement : NULL;
}

static void
add_to_set(QdbStatementSet *set, QdbStatement *statement)
{
	TreeNode	node = {.name = statement->name,.statement = statement};
	bool		is_new;

	if (statement->name[0] == '\0')
	{
		set->unnamed = statement;
		return;
	}
	if (set->named == NULL)
		set->named = rbt_create(sizeof(TreeNode), compare_names, refuse_duplicate, allocate_node, free_node, NULL);
	(void) rbt_insert(set->named, &node.node, &is_new);
	set->nnamed++;
}

/* Returns NULL if the set has no such statement. */
static QdbStatement *
take_from_set(QdbStatementSet *set, const char *name)
{
	QdbStatement *statement = set->unnamed;
	TreeNode   *node;

	if (name[0] == '\0')
	{
		set->unnamed = NULL;
		return statement;
	}
	if ((node = find_node(set, name)) == NULL)
		return NULL;
	statement = node->statement;
	rbt_delete(set->named, &node->node);
	if (--set->nnamed == 0)
	{
		pfree(set->named);
		set->named = NULL;
	}
	return statement;
}

static const char *
first_name(const QdbStatementSet *set)
{
	return ((const TreeNode *) rbt_leftmost(set->named))->name;
}

static List *
append_set(List *list, const QdbStatementSet *set, uint64 newest)
{
	RBTreeIterator iterator;
	const TreeNode *node;

	if (set->unnamed != NULL && set->unnamed->serial <= newest)
		list = lappend(list, set->unnamed);
	if (set->named == NULL)
		return list;
	rbt_begin_iterate(set->named, LeftRightWalk, &iterator);
	while ((node = (const TreeNode *) rbt_iterate(&iterator)) != NULL)
	{
		if (node->statement->serial <= newest)
			list = lappend(list, node->statement);
	}
	return list;
}

/* ---- the memory of a statement ---- */

static size_t
size_of(const QdbStatement *statement)
{
	return sizeof(QdbStatement) + sizeof(TreeNode) + statement->length + statement->shape.length;
}

static QdbStatement *
add(QdbStatements *all, List **list, QdbStatementOp operation, const char *name, QdbBytes body)
{
	QdbStatement *statement = palloc(sizeof(QdbStatement) + body.length);

	*statement = (QdbStatement)
	{
		.operation = operation,.length = body.length
	};
	strlcpy(statement->name, name, sizeof(statement->name));
	if (body.length > 0)
		memcpy(statement->body, body.data, body.length);
	*list = lappend(*list, statement);
	all->bytes += size_of(statement);
	return statement;
}

static void
replace_shape(QdbStatements *all, QdbStatement *statement, QdbBytes with)
{
	QdbBytes   *kept = &statement->shape;

	all->bytes -= kept->length;
	if (kept->length > 0)
		pfree(unconstify(uint8 *, kept->data));
	kept->data = with.length > 0 ? memcpy(palloc(with.length), with.data, with.length) : NULL;
	kept->length = with.length;
	all->bytes += with.length;
}

static void
forget(QdbStatements *all, QdbStatement *statement)
{
	replace_shape(all, statement, nothing);
	all->bytes -= size_of(statement);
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

static bool
prepares(const QdbStatement *statement)
{
	return statement->operation == QDB_OP_PARSE || statement->operation == QDB_OP_PREPARE;
}

void
qdb_forget_statement_notes(QdbStatements *all)
{
	qdb_buffer_clear(&all->signature);
	qdb_buffer_clear(&all->shape);
}

/* Forgets the changes of the current request, and the known statements from this serial on. */
static void
forget_since(QdbStatements *all, uint64 serial)
{
	List	   *known = append_set(NIL, &all->known, PG_UINT64_MAX);
	ListCell   *cell;

	all->has_removed = true;
	qdb_rewind_statements(all);
	forget_list(all, &all->asked);
	foreach(cell, known)
	{
		const QdbStatement *statement = lfirst(cell);

		if (statement->serial >= serial)
			forget(all, take_from_set(&all->known, statement->name));
	}
	list_free(known);
}

/* The session can no longer move.  Its backend may still need the statements of earlier backends, so those stay. */
static void
stop_storing(QdbStatements *all)
{
	if (!all->overflowed)
		forget_since(all, all->bequeathed + 1);
	all->overflowed = true;
}

static void
check_size(QdbStatements *all)
{
	if (all->bytes > KEPT_BYTES)
		stop_storing(all);
}

/* Is it certain that a short request with a short response will not cause an overflow? */
bool
qdb_statements_have_room(const QdbStatements *all)
{
	return all->bytes < KEPT_BYTES / 2;
}

/* ---- the changes of a request ---- */

/* Attaches what the server sent last to this statement.  A shape is missing if it was too large for a note. */
static void
take_notes(QdbStatements *all, QdbStatement *statement)
{
	bool		is_named = statement->name[0] != '\0';

	if (prepares(statement))
		replace_shape(all, statement, qdb_buffer_bytes(is_named ? &all->shape : &all->signature));
	qdb_forget_statement_notes(all);
	if (prepares(statement) && is_named && statement->shape.length == 0)
		stop_storing(all);
	check_size(all);
}

/*
 * Records that the unnamed statement is replaced by one that is not stored.  A batch can do this any
 * number of times, so repeats are only counted.
 */
static void
lose_unnamed(QdbStatements *all, uint64 position)
{
	QdbStatement *last = all->asked != NIL ? llast(all->asked) : NULL;

	if (last != NULL && last->operation == QDB_OP_CLOSE && last->name[0] == '\0')
		last->repeats++;
	else
		add(all, &all->asked, QDB_OP_CLOSE, "", nothing)->position = position;
}

/*
 * Records a Parse or Close message, which follows "position" others of its request.  "unkept" means a named
 * statement that is too long to store.
 */
void
qdb_statement_requested(QdbStatements *all, const QdbMessage *request, uint64 position, bool unkept)
{
	QdbBytes	body = request->body;
	const char *first = qdb_take_string(&body);

	if (unkept)
		stop_storing(all);
	if (all->overflowed)
		return;
	if (first == NULL)
		lose_unnamed(all, position);
	else if (request->type == QDB_MSG_CLOSE && first[0] != 'S')
		add(all, &all->asked, QDB_OP_NONE, "", nothing);
	else if (request->type == QDB_MSG_CLOSE)
		add(all, &all->asked, QDB_OP_CLOSE, first + 1, nothing)->position = position;
	else if (first[0] == '\0' && all->asked != NIL && all->bytes > KEPT_BYTES / 2)
		lose_unnamed(all, position);
	else
		add(all, &all->asked, QDB_OP_PARSE, first, request->body)->position = position;
	check_size(all);
}

void
qdb_statement_analyzed(QdbStatements *all, QdbBytes signature)
{
	qdb_forget_statement_notes(all);
	qdb_buffer_add(&all->signature, signature.data, signature.length);
}

void
qdb_statement_shaped(QdbStatements *all, QdbBytes shape)
{
	qdb_buffer_clear(&all->shape);
	qdb_buffer_add(&all->shape, shape.data, shape.length);
}

/* Handles ParseComplete and CloseComplete. */
void
qdb_statement_confirmed(QdbStatements *all)
{
	const QdbStatement *last = all->nconfirmed > 0 ? list_nth(all->asked, all->nconfirmed - 1) : NULL;

	all->emptied = false;
	if (last != NULL && all->nrepeated < last->repeats)
		all->nrepeated++;
	else if (all->nconfirmed < list_length(all->asked))
	{
		all->changes = lappend(all->changes, list_nth(all->asked, all->nconfirmed++));
		all->nrepeated = 0;
		take_notes(all, llast(all->changes));
	}
	qdb_forget_statement_notes(all);
}

/* Handles an error in the message at this position.  A Parse destroys the unnamed statement before it can fail. */
void
qdb_statement_failed(QdbStatements *all, uint64 position)
{
	const QdbStatement *next = all->nconfirmed < list_length(all->asked) ? list_nth(all->asked, all->nconfirmed) : NULL;

	if (next != NULL && next->operation != QDB_OP_NONE && next->name[0] == '\0' && next->position == position)
		add(all, &all->changes, QDB_OP_CLOSE, "", nothing);
}

void
qdb_statement_noted(QdbStatements *all, const char *name, QdbBytes text)
{
	QdbStatementOp operation = text.length > 0 ? QDB_OP_PREPARE : name[0] != '\0' ? QDB_OP_CLOSE : QDB_OP_CLOSE_NAMED;

	if (all->overflowed)
	{
		all->emptied = operation == QDB_OP_CLOSE_NAMED;
		return;
	}
	take_notes(all, add(all, &all->changes, operation, name, text));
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
	qdb_forget_statement_notes(all);
}

static void
close_known(QdbStatements *all, const char *name)
{
	QdbStatement *known = take_from_set(&all->known, name);

	if (known == NULL)
		return;
	all->has_removed |= name[0] != '\0';
	if (all->marked && known->serial <= all->mark)
	{
		all->bytes -= size_of(known);
		all->displaced_bytes += size_of(known);
		add_to_set(&all->displaced, known);
	}
	else
		forget(all, known);
}

/* If a client violates the protocol, the server may have confirmed another message, and this one may lack its text. */
static void
find_first_word(QdbStatement *parse)
{
	QdbBytes	body = {parse->body, parse->length};
	const char *name = qdb_take_string(&body);
	const char *text = qdb_take_string(&body);

	parse->first_word = text != NULL ? qdb_first_word(text) - name : strlen(name);
}

static void
apply_change(QdbStatements *all, QdbStatement *change)
{
	if (change->operation == QDB_OP_CLOSE_NAMED)
	{
		while (all->known.nnamed > 0)
			close_known(all, first_name(&all->known));
	}
	else if (change->operation != QDB_OP_NONE)
		close_known(all, change->name);
	if (!prepares(change))
	{
		forget(all, change);
		return;
	}
	if (change->operation == QDB_OP_PARSE)
		find_first_word(change);
	change->serial = ++all->serial;
	add_to_set(&all->known, change);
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
	qdb_forget_statement_notes(all);
	foreach(cell, all->changes)
	{
		apply_change(all, lfirst(cell));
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

/* ---- the known statements ---- */

/*
 * Returns the SQL text of a Query or Parse, or of the statement from an earlier request that a Bind
 * refers to.  Returns NULL if there is none.  Any number of Binds can refer to one long comment, so their
 * text begins after it.
 */
const char *
qdb_request_text(const QdbStatements *all, const QdbMessage *request)
{
	QdbBytes	body = request->body;
	const char *first = qdb_take_string(&body);
	const char *second = qdb_take_string(&body);
	const QdbStatement *known;

	if (request->type != QDB_MSG_BIND)
		return request->type == QDB_MSG_QUERY ? first : request->type == QDB_MSG_PARSE ? second : NULL;
	known = second != NULL ? find_in_set(&all->known, second) : NULL;
	return known != NULL && known->operation == QDB_OP_PARSE ? (const char *) known->body + known->first_word : NULL;
}

/* Remembers the statements that are known now, before the changes of the current request are applied. */
void
qdb_mark_statements(QdbStatements *all)
{
	all->marked = true;
	all->mark = all->serial;
}

static void
forget_displaced(QdbStatements *all, const char *name)
{
	QdbStatement *statement = take_from_set(&all->displaced, name);

	if (statement == NULL)
		return;
	all->displaced_bytes -= size_of(statement);
	all->bytes += size_of(statement);
	forget(all, statement);
}

/* Displaced statements do not count toward the limit, so that replay never keeps a session from moving. */
void
qdb_forget_statement_mark(QdbStatements *all)
{
	forget_displaced(all, "");
	while (all->displaced.nnamed > 0)
		forget_displaced(all, first_name(&all->displaced));
	all->marked = false;
}

/* A replay prepares the statements of its transaction again. */
uint64
qdb_bequeath_statements(QdbStatements *all)
{
	all->bequeathed = all->marked ? all->mark : all->serial;
	return all->bequeathed;
}

QdbStatement *
qdb_find_statement(const QdbStatements *all, const char *name, uint64 newest, bool displaced)
{
	QdbStatement *statement = displaced ? find_in_set(&all->displaced, name) : NULL;

	if (statement == NULL)
		statement = find_in_set(&all->known, name);
	return statement != NULL && statement->serial <= newest ? statement : NULL;
}

static int
compare_serials(const ListCell *a, const ListCell *b)
{
	const QdbStatement *first = lfirst(a);
	const QdbStatement *second = lfirst(b);

	return (first->serial > second->serial) - (first->serial < second->serial);
}

List *
qdb_list_statements(const QdbStatements *all, uint64 newest)
{
	List	   *statements = append_set(append_set(NIL, &all->known, newest), &all->displaced, newest);

	list_sort(statements, compare_serials);
	return statements;
}

void
qdb_free_statements(QdbStatements *all)
{
	forget_since(all, 0);
}
