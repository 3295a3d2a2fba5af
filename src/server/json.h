/*-------------------------------------------------------------------------
 *
 * json.h
 *		Version compatibility for the JSON parser.  Also built with FRONTEND.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_SERVER_JSON_H
#define QDB_SERVER_JSON_H

#include "common/jsonapi.h"
#include "mb/pg_wchar.h"

/*
 * The return type of a semantic action, and the result that continues parsing.
 */
#if PG_VERSION_NUM >= 160000
#define QDB_JSON_ACTION		JsonParseErrorType
#define QDB_JSON_CONTINUE		JSON_SUCCESS
#else
#define QDB_JSON_ACTION		void
#define QDB_JSON_CONTINUE
#endif

static inline JsonLexContext *
qdb_json_lexer(const char *text, int length)
{
#if PG_VERSION_NUM >= 170000
	return makeJsonLexContextCstringLen(NULL, text, length, PG_UTF8, true);
#else
	return makeJsonLexContextCstringLen(unconstify(char *, text), length, PG_UTF8, true);
#endif
}

#endif							/* QDB_SERVER_JSON_H */
