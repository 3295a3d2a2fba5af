/*-------------------------------------------------------------------------
 *
 * signature.c
 *		Preserve the parameter types and result type of the unnamed statement when its session moves.
 *
 * PostgreSQL resolves both once, and clients that use the binary format rely on that.  A new backend
 * would resolve them from the current table definitions.  So each backend sends the signature of a
 * statement when it is prepared, and the router passes it to the next backend.
 *
 * Named statements are restored from their shape (shape.c).  Their signature is sent too, because a replay compares
 * it with the original (qdb_is_compared_in_replay).
 *
 *-------------------------------------------------------------------------
 */
#include "router/backend/statements/statements.h"

#include "common/hashfn.h"
#include "libpq/pqformat.h"
#include "mb/pg_wchar.h"
#include "nodes/nodeFuncs.h"
#include "server/executor.h"

/* The router is restoring the unnamed statement.  An empty statement has no signature. */
static bool restores = false;
static bool has_expected_hash;
static uint64 expected_hash;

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
	note.signature.data = (uint8 *) signature.data;
	note.signature.length = signature.len;
	qdb_put_note(NULL, &note);
	pfree(signature.data);
}

/* Called after analysis.  ntypes is negative unless the query is being prepared. */
void
qdb_take_signature(const char *source, const Query *query, const Oid *types, int ntypes)
{
	if (ntypes < 0 || ntypes > PG_UINT16_MAX)
		return;
	if (restores)
	{
		if (has_expected_hash && hash_result(source, query) != expected_hash)
			ereport(ERROR, (errcode(ERRCODE_FEATURE_NOT_SUPPORTED), errmsg("cached plan must not change result type")));
	}
	else if (qdb_is_serving())
		send_signature(types, ntypes, hash_result(source, query));
}

/* The router writes the parameter types into the Parse message itself. */
void
qdb_expect_unnamed(QdbBytes signature)
{
	StringInfoData bytes = {.data = (char *) unconstify(uint8 *, signature.data),.len = signature.length};

	restores = true;
	has_expected_hash = bytes.len > 0;
	if (!has_expected_hash)
		return;
	(void) pq_getmsgbytes(&bytes, pq_getmsgint(&bytes, 2) * sizeof(Oid));
	expected_hash = pq_getmsgint64(&bytes);
}

void
qdb_forget_unnamed(void)
{
	restores = false;
}
