/*-------------------------------------------------------------------------
 *
 * functions.c
 *		Classify functions by how much the hooks can see of what they do.
 *
 *-------------------------------------------------------------------------
 */
#include "server/server.h"

#include "access/htup_details.h"
#include "catalog/pg_language.h"
#include "catalog/pg_proc.h"
#include "utils/builtins.h"
#include "utils/syscache.h"

#include "base/statement/functions.h"

static pg_noinline QdbLanguage
classify_added_language(Oid language)
{
	HeapTuple	tuple = SearchSysCache1(LANGOID, ObjectIdGetDatum(language));
	Form_pg_language form;
	QdbLanguage result = QDB_LANGUAGE_UNTRUSTED;

	if (!HeapTupleIsValid(tuple))
		return result;
	form = (Form_pg_language) GETSTRUCT(tuple);
	if (strcmp(NameStr(form->lanname), "plpgsql") == 0)
		result = QDB_LANGUAGE_TRANSPARENT;
	else if (form->lanpltrusted)
		result = QDB_LANGUAGE_TRUSTED;
	ReleaseSysCache(tuple);
	return result;
}

/* A low OID proves nothing: single-user mode gives one to any language that is added just after initdb. */
QdbLanguage
qdb_classify_language(Oid language)
{
	if (language == INTERNALlanguageId)
		return QDB_LANGUAGE_INTERNAL;
	if (language == ClanguageId)
		return QDB_LANGUAGE_C;
	if (language == SQLlanguageId)
		return QDB_LANGUAGE_TRANSPARENT;
	return classify_added_language(language);
}

QdbFunction
qdb_classify_function(Oid function)
{
	HeapTuple	tuple = SearchSysCache1(PROCOID, ObjectIdGetDatum(function));
	QdbFunction result = {.language = QDB_LANGUAGE_UNTRUSTED,.volatility = PROVOLATILE_VOLATILE};
	Form_pg_proc proc;

	if (!HeapTupleIsValid(tuple))
		return result;
	proc = (Form_pg_proc) GETSTRUCT(tuple);
	result.language = qdb_classify_language(proc->prolang);
	result.result_type = proc->prorettype;
	result.nargs = proc->pronargs;
	result.volatility = proc->provolatile;
	result.kind = proc->prokind;
	ReleaseSysCache(tuple);
	return result;
}

static char *
text_of(Oid function, AttrNumber column)
{
	HeapTuple	tuple = SearchSysCache1(PROCOID, ObjectIdGetDatum(function));
	bool		null = true;
	Datum		value = HeapTupleIsValid(tuple) ? SysCacheGetAttr(PROCOID, tuple, column, &null) : 0;
	char	   *result;

	if (null)
		elog(ERROR, "cache lookup failed for the code of function %u", function);
	result = TextDatumGetCString(value);
	ReleaseSysCache(tuple);
	return result;
}

char *
qdb_function_library(Oid function)
{
	return text_of(function, Anum_pg_proc_probin);
}

char *
qdb_function_symbol(Oid function)
{
	return text_of(function, Anum_pg_proc_prosrc);
}
