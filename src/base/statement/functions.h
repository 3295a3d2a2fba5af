/*-------------------------------------------------------------------------
 *
 * functions.h
 *		Classify functions by how much the hooks can see of what they do.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_BASE_STATEMENT_FUNCTIONS_H
#define QDB_BASE_STATEMENT_FUNCTIONS_H

typedef enum QdbLanguage
{
	QDB_LANGUAGE_UNTRUSTED,		/* can do anything */
	QDB_LANGUAGE_C,				/* likewise, unless its library is known */
	QDB_LANGUAGE_INTERNAL,		/* built in, possibly under another name */
	QDB_LANGUAGE_TRUSTED,		/* stays in the server, but can keep state */
	QDB_LANGUAGE_TRANSPARENT	/* SQL or PL/pgSQL: the hooks see all */
} QdbLanguage;

typedef struct QdbFunction
{
	QdbLanguage language;
	Oid			result_type;
	int16		nargs;
	char		volatility;
	char		kind;
} QdbFunction;

/* What does not exist is classified as untrusted and volatile. */
extern QdbLanguage qdb_classify_language(Oid language);
extern QdbFunction qdb_classify_function(Oid function);

/* The library of a function in C, and the symbol of one in C or "internal".  The results are palloc'd. */
extern char *qdb_function_library(Oid function);
extern char *qdb_function_symbol(Oid function);

#endif							/* QDB_BASE_STATEMENT_FUNCTIONS_H */
