/*-------------------------------------------------------------------------
 *
 * shape.c
 *		Describe a named prepared statement for the router, and create it again from that description.
 *
 * The shape of a statement is what PostgreSQL keeps of it after an invalidation, apart from the text, which the
 * router has.  So a new backend can create the statement without analyzing it.  PostgreSQL does that at the first
 * use, under the settings of that use.  It keeps the statement if that fails, and checks the result type itself.
 *
 * Only backends read a shape.  It is in network byte order, with null-terminated strings in the server encoding:
 *
 *	 version (1 byte), backslashes are escapes (1), client encoding (4), time of preparation (8)
 *	 the source text before the statement, the statement if the router's copy will not do, and the text after it
 *	 number of parameters (4), and the type of each (4)
 *	 number of result columns or -1 (4), and for each its name, type (4), modifier (4), collation (4), length (2),
 *	 passing by value (1), alignment (1) and storage (1)
 *
 *-------------------------------------------------------------------------
 */
#include "router/backend/statements/statements.h"

#include "access/xact.h"
#include "catalog/pg_type.h"
#include "common/string.h"
#include "libpq/pqformat.h"
#include "mb/pg_wchar.h"
#include "parser/analyze.h"
#include "server/executor.h"
#include "server/session/prepared.h"

#define SHAPE_VERSION	1

/* pg_prepared_statements shows the whole string that contained a PREPARE.  We keep this much of the rest. */
#define CONTEXT_BYTES	1024

static void
add_string(StringInfo shape, const char *text, size_t length)
{
	appendBinaryStringInfo(shape, text, length);
	pq_sendbyte(shape, '\0');
}

/*
 * PostgreSQL never checks the result type of a plain utility command again.  So that type must not be combined with
 * the router's copy, which a client that violates the protocol can replace with the text of another statement.
 */
static bool
has_unchecked_result(RawStmt *raw)
{
	return raw != NULL && !analyze_requires_snapshot(raw);
}

/* The router's copy is in the client encoding, and that of another cluster's router is not trusted. */
static bool
needs_own_text(const char *text)
{
	return qdb_caller_token != 0 || (pg_get_client_encoding() != GetDatabaseEncoding() && !pg_is_ascii(text));
}

static void
add_result(StringInfo shape, TupleDesc result)
{
	pq_sendint32(shape, result != NULL ? result->natts : -1);
	for (int i = 0; result != NULL && i < result->natts; i++)
	{
		const FormData_pg_attribute *column = TupleDescAttr(result, i);

		add_string(shape, NameStr(column->attname), strlen(NameStr(column->attname)));
		pq_sendint32(shape, column->atttypid);
		pq_sendint32(shape, column->atttypmod);
		pq_sendint32(shape, column->attcollation);
		pq_sendint16(shape, column->attlen);
		pq_sendbyte(shape, column->attbyval);
		pq_sendbyte(shape, column->attalign);
		pq_sendbyte(shape, column->attstorage);
	}
}

static TupleDesc
read_result(StringInfo shape)
{
	int			ncolumns = (int32) pq_getmsgint(shape, 4);
	TupleDesc	result = ncolumns >= 0 ? CreateTemplateTupleDesc(ncolumns) : NULL;

	for (int i = 0; i < ncolumns; i++)
	{
		FormData_pg_attribute *column = TupleDescAttr(result, i);

		/* The type may have been dropped, and there may be no transaction in which to look it up. */
		TupleDescInitBuiltinEntry(result, i + 1, pq_getmsgrawstring(shape), TEXTOID, -1, 0);
		column->atttypid = pq_getmsgint(shape, 4);
		column->atttypmod = (int32) pq_getmsgint(shape, 4);
		column->attcollation = pq_getmsgint(shape, 4);
		column->attlen = (int16) pq_getmsgint(shape, 2);
		column->attbyval = pq_getmsgbyte(shape);
		column->attalign = pq_getmsgbyte(shape);
		column->attstorage = pq_getmsgbyte(shape);
	}
	return result;
}

/* The statement is the given part of its source text, or all the rest if length is 0. */
void
qdb_send_shape(const CachedPlanSource *source, int location, int length)
{
	const char *text = source->query_string + location;
	const char *after = text + (length > 0 ? length : strlen(text));
	bool		has_context = location + strnlen(after, CONTEXT_BYTES + 1) <= CONTEXT_BYTES;
	QdbNote		note = {.kind = QDB_NOTE_SHAPE};
	StringInfoData shape;

	initStringInfo(&shape);
	pq_sendbyte(&shape, SHAPE_VERSION);
	pq_sendbyte(&shape, location > 0 ? qdb_was_parsed_with_escapes(source, pnstrdup(text, after - text)) :
				qdb_backslash_escapes());
	pq_sendint32(&shape, pg_get_client_encoding());
	pq_sendint64(&shape, GetCurrentStatementStartTimestamp());
	add_string(&shape, source->query_string, has_context ? location : 0);
	add_string(&shape, text, needs_own_text(text) || has_unchecked_result(source->raw_parse_tree) ? after - text : 0);
	add_string(&shape, after, has_context ? strlen(after) : 0);
	pq_sendint32(&shape, source->num_params);
	for (int i = 0; i < source->num_params; i++)
		pq_sendint32(&shape, source->param_types[i]);
	add_result(&shape, source->resultDesc);
	qdb_append_seal("shape", &shape);
	note.shape.data = (const uint8 *) shape.data;
	note.shape.length = shape.len;
	if (shape.len <= QDB_NOTE_MAX_BYTES)
		qdb_put_note(NULL, &note);
	else
		qdb_pin_long_statement();
	pfree(shape.data);
}

static const char *
take_string(QdbBytes *body)
{
	const char *string = qdb_take_string(body);

	if (string == NULL)
		elog(ERROR, "router has supplied an invalid statement");
	return string;
}

/* Positions in the parse tree must refer to the whole source text. */
static RawStmt *
parse_part(const char *before, const char *text, bool escapes)
{
	RawStmt    *raw = qdb_parse_again(psprintf("%*s%s", (int) strlen(before), "", text), escapes);

	if (raw == NULL || !IsA(raw->stmt, PrepareStmt))
		elog(ERROR, "router has supplied an invalid statement");
	raw->stmt_location = strlen(before);
	raw->stmt_len = strlen(text);
	return raw;
}

/* body is that of the client's Parse message, or the text of a PREPARE.  Any error must end the process. */
void
qdb_read_shape(QdbBytes packed, QdbBytes body, bool from_sql, QdbShaped *statement)
{
	const char *name = from_sql ? NULL : take_string(&body);
	const char *copy = take_string(&body);
	StringInfoData shape = {0};
	const char *before;
	const char *text;
	const char *whole;
	bool		escapes;
	bool		converts;
	RawStmt    *raw;
	int			ntypes;
	Oid		   *types;

	if (!qdb_remove_seal("shape", &packed))
		ereport(FATAL, (errcode(ERRCODE_PROTOCOL_VIOLATION), errmsg("invalid prepared statement received from router")));
	shape.data = (char *) unconstify(uint8 *, packed.data);
	shape.len = packed.length;
	if (pq_getmsgbyte(&shape) != SHAPE_VERSION)
		elog(ERROR, "prepared statement was described by a newer version of QuantaDB");
	escapes = pq_getmsgbyte(&shape);
	converts = pq_getmsgint(&shape, 4) == pg_get_client_encoding();
	statement->prepare_time = pq_getmsgint64(&shape);
	before = pq_getmsgrawstring(&shape);
	text = pq_getmsgrawstring(&shape);
	if (text[0] == '\0' && qdb_caller_token == 0)
		text = copy;
	whole = psprintf("%s%s%s", before, text, pq_getmsgrawstring(&shape));
	ntypes = pq_getmsgint(&shape, 4);
	types = palloc(ntypes * sizeof(Oid));
	for (int i = 0; i < ntypes; i++)
		types[i] = pq_getmsgint(&shape, 4);
	if (from_sql)
	{
		raw = parse_part(before, text, escapes);
		name = ((PrepareStmt *) raw->stmt)->name;
		raw->stmt = ((PrepareStmt *) raw->stmt)->query;
	}
	else
	{
		raw = qdb_parse_again(text, escapes);
		if (text == copy && has_unchecked_result(raw))
			elog(ERROR, "router has supplied an invalid statement");
		if (converts)
			name = pg_client_to_server(name, strlen(name));
	}
	strlcpy(statement->name, name, sizeof(statement->name));
	statement->source = qdb_make_invalid_statement(raw, whole, types, ntypes, read_result(&shape));
}
