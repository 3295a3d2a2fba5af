/*-------------------------------------------------------------------------
 *
 * owner_query.c
 *		Read any table with the privileges of its owner.
 *
 * Unlike quantadb_mm.query_as_owner(), this does not wait for quantadb_share(),
 * so it can answer a peer for which that function is waiting.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/table.h"
#include "utils/builtins.h"
#include "utils/snapmgr.h"

#include "multimaster/engine.h"

PG_FUNCTION_INFO_V1(qdb_sql_query_table);

/* quantadb_mm.query_table(): the one value of a query, which sees all committed rows. */
Datum
qdb_sql_query_table(PG_FUNCTION_ARGS)
{
	Relation	rel = table_open(PG_GETARG_OID(0), AccessShareLock);
	char	   *query = text_to_cstring(PG_GETARG_TEXT_PP(1));
	MemoryContext caller = CurrentMemoryContext;
	QdbSavedUser saved;
	SPIPlanPtr	plan;
	char	   *value;

	qdb_connect_spi();
	qdb_become_user(rel->rd_rel->relowner, &saved);
	plan = SPI_prepare(query, 0, NULL);
	if (plan == NULL ||
		SPI_execute_snapshot(plan, NULL, NULL, GetLatestSnapshot(), InvalidSnapshot, false, true, 0) != SPI_OK_SELECT ||
		SPI_processed != 1)
		elog(ERROR, "could not execute \"%s\"", query);
	value = SPI_getvalue(SPI_tuptable->vals[0], SPI_tuptable->tupdesc, 1);
	if (value != NULL)
		value = MemoryContextStrdup(caller, value);
	qdb_restore_user(&saved);
	SPI_finish();
	table_close(rel, NoLock);
	if (value == NULL)
		PG_RETURN_NULL();
	PG_RETURN_TEXT_P(cstring_to_text(value));
}
