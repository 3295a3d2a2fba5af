/*-------------------------------------------------------------------------
 *
 * statement.c
 *		Run SQL statements for shared tables, as the appropriate user, and send messages.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/heapam.h"
#include "access/xact.h"
#include "catalog/pg_authid.h"
#include "miscadmin.h"
#include "utils/guc.h"
#include "utils/snapmgr.h"

#include "multimaster/rights.h"

/*
 * Constraints, indexes and domains run code that a table's owner has chosen,
 * so that code gets only the owner's privileges, and cannot change settings
 * permanently.  A transaction abort undoes the switch.
 */
void
qdb_become_user(Oid user, QdbSavedUser *saved)
{
	GetUserIdAndSecContext(&saved->user, &saved->context);
	SetUserIdAndSecContext(user, (saved->context & ~SECURITY_NOFORCE_RLS) | SECURITY_LOCAL_USERID_CHANGE |
						   SECURITY_RESTRICTED_OPERATION | qdb_watch_user_code());
	saved->guc_level = NewGUCNestLevel();
}

void
qdb_restore_user(const QdbSavedUser *saved)
{
	AtEOXact_GUC(false, saved->guc_level);
	SetUserIdAndSecContext(saved->user, saved->context);
}

SPIPlanPtr
qdb_statement_plan(QdbStatement *statement)
{
	SPIPlanPtr	plan;

	if (statement->plan != NULL)
		return statement->plan;
	plan = SPI_prepare_cursor(statement->sql, statement->nargs, unconstify(Oid *, statement->types),
							  CURSOR_OPT_GENERIC_PLAN);
	if (plan == NULL || SPI_keepplan(plan) != 0)
		elog(ERROR, "could not prepare \"%s\": %s", statement->sql, SPI_result_code_string(SPI_result));
	return statement->plan = plan;
}

/*
 * Returns the number of rows processed.  The statement sees all committed
 * changes, whatever the isolation level.
 */
uint64
qdb_run_statement(QdbStatement *statement, Datum *values, const bool *nulls)
{
	SPIPlanPtr	plan = qdb_statement_plan(statement);
	char	   *flags = palloc(statement->nargs + 1);
	int			result;

	for (int i = 0; i < statement->nargs; i++)
		flags[i] = nulls != NULL && nulls[i] ? 'n' : ' ';
	result = SPI_execute_snapshot(plan, values, flags, GetLatestSnapshot(), InvalidSnapshot, false, true, 0);
	if (result < 0)
		elog(ERROR, "could not execute \"%s\": %s", statement->sql, SPI_result_code_string(result));
	return SPI_processed;
}

/* Run a statement on the extension's own tables, as a superuser. */
uint64
qdb_run_internal(QdbStatement *statement, Datum *values, const bool *nulls)
{
	QdbSavedUser saved;
	uint64		processed;

	qdb_become_user(BOOTSTRAP_SUPERUSERID, &saved);
	qdb_use_fixed_settings();
	processed = qdb_run_statement(statement, values, nulls);
	qdb_restore_user(&saved);
	return processed;
}

/* The same without an SPI connection, for a caller that needs no values. */
uint64
qdb_call_internal(QdbStatement *statement, Datum *values, const bool *nulls)
{
	uint64		processed;

	SPI_connect();
	processed = qdb_run_internal(statement, values, nulls);
	SPI_finish();
	return processed;
}

/* Only the WAL record of the insert is needed, so the tuple is deleted at once. */
void
qdb_send_change(Oid changes_table, Datum *values, bool *nulls)
{
	Relation	rel = table_open(changes_table, RowExclusiveLock);
	HeapTuple	tuple;

	if (RelationGetDescr(rel)->natts != QDB_NCHANGE_COLUMNS)
		elog(ERROR, "table quantadb_mm.changes has unexpected columns");
	tuple = heap_form_tuple(RelationGetDescr(rel), values, nulls);
	simple_heap_insert(rel, tuple);
	CommandCounterIncrement();
	simple_heap_delete(rel, &tuple->t_self);
	table_close(rel, NoLock);
}
