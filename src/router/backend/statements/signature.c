/*-------------------------------------------------------------------------
 *
 * signature.c
 *		Preserve the parameter types and result type of a prepared statement when its session moves.
 *
 * PostgreSQL resolves both once, and clients that use the binary format rely on that.  A new backend
 * would resolve them from the current table definitions.  So each backend sends the signature of a
 * statement when it is prepared, and the router passes it to the next backend.
 *
 * This serves the statements that are restored by a Parse message or PREPARE: the unnamed one, and those that
 * come from or go to release 0.4.0 or earlier.  The others have a shape (shape.c).
 *
 *-------------------------------------------------------------------------
 */
#include "router/backend/statements/statements.h"

#include "catalog/pg_type.h"
#include "commands/prepare.h"
#include "common/hashfn.h"
#include "libpq/pqformat.h"
#include "mb/pg_wchar.h"
#include "nodes/makefuncs.h"
#include "nodes/nodeFuncs.h"
#include "server/executor.h"
#include "utils/memutils.h"

/* A statement that the router is about to prepare again. */
typedef struct Expected
{
	char		name[NAMEDATALEN];
	bool		known;
	uint64		result_hash;
	bool		changed;		/* its result type is different here */
	int			ntypes;
	Oid			types[FLEXIBLE_ARRAY_MEMBER];
} Expected;

/* In reverse order: the last one is being prepared. */
static List *expected = NIL;

/*
 * The same bytes can be a different statement under another client_encoding or
 * standard_conforming_strings.
 */
static uint64
hash_syntax(const char *source, const Query *query)
{
	const char *text = source + Max(query->stmt_location, 0);
	size_t		length = query->stmt_len > 0 ? query->stmt_len : strlen(text);
	uint64		hash = memchr(text, '\\', length) != NULL && qdb_backslash_escapes();

	for (size_t i = 0; i < length; i++)
	{
		if (IS_HIGHBIT_SET(text[i]))
			return hash_combine64(hash, pg_get_client_encoding());
	}
	return hash;
}

static uint64
hash_result(const char *source, const Query *query)
{
	uint64		hash = hash_syntax(source, query);
	ListCell   *cell;

	foreach(cell, query->commandType == CMD_SELECT ? query->targetList : query->returningList)
	{
		const TargetEntry *column = lfirst(cell);
		const Node *value = (const Node *) column->expr;
		const uint32 type[] = {exprType(value), exprTypmod(value), exprCollation(value)};

		if (column->resjunk)
			continue;
		hash = hash_bytes_extended((const uint8 *) type, sizeof(type), hash);
		if (column->resname != NULL)
			hash = hash_bytes_extended((const uint8 *) column->resname, strlen(column->resname), hash);
	}
	return hash;
}

bool
qdb_have_same_result(const char *source, const Query *a, const Query *b)
{
	return hash_result(source, a) == hash_result(source, b);
}

static void
send_signature(const Oid *types, int ntypes, uint64 result_hash)
{
	QdbNote		note = {.kind = QDB_NOTE_SIGNATURE};
	StringInfoData signature;

	initStringInfo(&signature);
	pq_sendint16(&signature, ntypes);
	for (int i = 0; i < ntypes; i++)
		pq_sendint32(&signature, types[i]);
	pq_sendint64(&signature, result_hash);
	note.signature.bytes.data = (uint8 *) signature.data;
	note.signature.bytes.length = signature.len;
	qdb_put_note(NULL, &note);
	pfree(signature.data);
}

/* For statements that invalidate_result cannot handle, raises an error, which leaves them unprepared. */
static void
compare_result(Expected *statement, const Query *query, uint64 result_hash)
{
	statement->changed = statement->known && statement->result_hash != result_hash;
	if (statement->changed && (statement->name[0] == '\0' || query->commandType == CMD_UTILITY))
		ereport(ERROR, (errcode(ERRCODE_FEATURE_NOT_SUPPORTED), errmsg("cached plan must not change result type")));
}

/* Called after analysis.  ntypes is negative unless the query is being prepared. */
void
qdb_take_signature(const char *source, const Query *query, const Oid *types, int ntypes)
{
	if (ntypes < 0 || ntypes > PG_UINT16_MAX)
		return;
	if (expected != NIL)
		compare_result(llast(expected), query, hash_result(source, query));
	else if (qdb_is_serving())
		send_signature(types, ntypes, hash_result(source, query));
}

static Expected *
make_expected(const char *name, QdbBytes signature)
{
	StringInfoData bytes = {.data = (char *) unconstify(uint8 *, signature.data),.len = signature.length};
	int			ntypes = bytes.len > 0 ? pq_getmsgint(&bytes, 2) : 0;
	Expected   *statement = MemoryContextAllocZero(TopMemoryContext, sizeof(Expected) + ntypes * sizeof(Oid));

	strlcpy(statement->name, name, NAMEDATALEN);
	statement->known = bytes.len > 0;
	while (statement->ntypes < ntypes)
		statement->types[statement->ntypes++] = pq_getmsgint(&bytes, 4);
	if (statement->known)
		statement->result_hash = pq_getmsgint64(&bytes);
	return statement;
}

void
qdb_expect_unnamed(QdbBytes signature)
{
	MemoryContext context = MemoryContextSwitchTo(TopMemoryContext);

	expected = lappend(expected, make_expected("", signature));
	MemoryContextSwitchTo(context);
}

void
qdb_forget_unnamed(void)
{
	list_free_deep(expected);
	expected = NIL;
}

/* Reads the SIGNATURE notes for count statements. */
void
qdb_receive_signatures(uint32 count)
{
	Expected  **all = palloc(count * sizeof(Expected *));
	MemoryContext context;

	for (uint32 i = 0; i < count; i++)
	{
		QdbNote		note;

		qdb_receive_note(QDB_NOTE_SIGNATURE, &note);
		all[i] = make_expected(note.signature.name, note.signature.bytes);
	}
	context = MemoryContextSwitchTo(TopMemoryContext);
	while (count > 0)
		expected = lappend(expected, all[--count]);
	MemoryContextSwitchTo(context);
}

/* The router writes the types into a Parse message itself, but cannot edit the text of a PREPARE. */
void
qdb_restore_parameter_types(PrepareStmt *prepare)
{
	const Expected *statement = expected != NIL ? llast(expected) : NULL;

	if (statement == NULL || !statement->known)
		return;
	prepare->argtypes = NIL;
	for (int i = 0; i < statement->ntypes; i++)
		prepare->argtypes = lappend(prepare->argtypes, makeTypeNameFromOid(statement->types[i], -1));
}

/*
 * Gives the statement a result type that matches no query.  PostgreSQL then raises its own "cached
 * plan must not change result type", which drivers recognize.
 */
static void
invalidate_result(const char *name)
{
	const PreparedStatement *prepared = FetchPreparedStatement(name, false);
	CachedPlanSource *source;
	MemoryContext context;

	if (prepared == NULL)
		return;
	source = prepared->plansource;
	context = MemoryContextSwitchTo(source->context);
	source->resultDesc = CreateTemplateTupleDesc(1);
	TupleDescInitBuiltinEntry(source->resultDesc, 1, "", TEXTOID, -1, 0);
	MemoryContextSwitchTo(context);
	source->is_valid = false;
}

/*
 * Called at the end of each request that prepares a statement again.  The meaning of a literal can depend on
 * settings that the client makes with SET LOCAL.  So each statement is analyzed again when it is first used.
 */
void
qdb_finish_restored_statement(void)
{
	Expected   *statement;

	if (expected == NIL)
		return;
	statement = llast(expected);
	expected = list_delete_last(expected);
	if (statement->changed)
		invalidate_result(statement->name);
	pfree(statement);
	if (expected == NIL)
		ResetPlanCache();
}
