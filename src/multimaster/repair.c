/*-------------------------------------------------------------------------
 *
 * repair.c
 *		What a merge does if a row is not what its version says, and how it records conflicts.
 *
 * A row can differ if it was changed while the triggers were not in effect, if the
 * table was not shared for a time, or if a region has missed a purge of deletes.
 * The version is then taken to be right, and the other state is reported as a
 * conflict.  The caller has become the table's owner.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "catalog/pg_type.h"
#include "utils/builtins.h"
#include "utils/timestamp.h"

#include "multimaster/engine.h"

PG_FUNCTION_INFO_V1(qdb_sql_repair_row);

static QdbStatement conflict_call = {
	"SELECT quantadb_mm.record_conflict($1, $2, $3, $4, $5, $6, $7, $8)",
	8, (const Oid[]) {TEXTOID, TEXTOID, TEXTOID, TIMESTAMPTZOID, JSONBOID, TEXTOID, TIMESTAMPTZOID, JSONBOID}
};

static QdbStatement purge_query = {
	"SELECT WHERE quantadb_mm.missed_purge($1, $2, $3, $4)",
	4, (const Oid[]) {INT4OID, TEXTOID, TEXTOID, INT8OID}
};

/* A NULL row is a delete. */
void
qdb_record_conflict(QdbSharedTable *table, text *key, const QdbWriteStamp *loser, const QdbRow *lost,
					const QdbWriteStamp *winner, const QdbRow *won)
{
	Datum		values[] = {
		CStringGetTextDatum(table->name), PointerGetDatum(key),
		CStringGetTextDatum(loser->region), Int64GetDatum(loser->clock),
		PointerGetDatum(lost != NULL ? qdb_row_to_json(table, lost, false) : NULL),
		CStringGetTextDatum(winner->region), Int64GetDatum(winner->clock),
		PointerGetDatum(won != NULL ? qdb_row_to_json(table, won, false) : NULL)
	};
	bool		nulls[] = {false, false, false, false, lost == NULL, false, false, won == NULL};

	qdb_run_internal(&conflict_call, values, nulls);
}

/* For a state of a row that no write has produced. */
static QdbWriteStamp
found_now(const char *region)
{
	QdbWriteStamp stamp = {.clock = GetCurrentTimestamp()};

	strlcpy(stamp.region, region, sizeof(stamp.region));
	return stamp;
}

/* Delete a row whose version is a delete, or correct its counters.  Returns what is left of it. */
QdbRow *
qdb_repair_row(QdbSharedTable *table, text *key, QdbRow *locked, const QdbRowVersion *version)
{
	QdbRow	   *right;
	QdbWriteStamp winner;
	QdbWriteStamp loser;

	if (version->live && table->ncounters == 0)
		return locked;
	right = version->live ? qdb_with_counters(table, locked, version) : NULL;
	if (right != NULL && qdb_same_values(table, locked, right, true))
		return locked;
	winner = qdb_version_winner(version);
	loser = found_now(table->region);
	qdb_record_conflict(table, key, &loser, locked, &winner, right);
	qdb_change_row(table, locked, right);
	qdb_check_local_references(table, locked, right);
	return right;
}

/* quantadb_mm.repair(name, data): the same for the row with this key, if it has a version. */
Datum
qdb_sql_repair_row(PG_FUNCTION_ARGS)
{
	QdbSavedUser saved;
	QdbSharedTable *table = qdb_open_shared_table(PG_GETARG_TEXT_PP(0), &saved);
	QdbRow	   *row = qdb_lock_row(table, qdb_row_from_json(table, PG_GETARG_JSONB_P(1), false, table->region));
	QdbStoredVersion stored;
	QdbRowVersion version;

	if (row != NULL)
	{
		qdb_load_version(table, qdb_row_key(table, row), &stored, &version);
		if (stored.tuple != NULL)
			(void) qdb_repair_row(table, stored.key, row, &version);
	}
	qdb_close_shared_table(&saved);
	PG_RETURN_VOID();
}

void
qdb_report_restored_row(QdbSharedTable *table, const QdbChange *change, const QdbRow *restored)
{
	QdbWriteStamp winner = qdb_version_winner(&change->version);
	QdbWriteStamp loser = found_now(table->region);

	qdb_record_conflict(table, change->key, &loser, NULL, &winner, restored);
}

/*
 * Two regions have different values under one write.  One of them writes its row
 * again: the write's author, or else the one with the greater text.  The lowest
 * possible clock lets any real write win against that.
 */
void
qdb_repair_values(QdbSharedTable *table, const QdbChange *change, const QdbRow *locked)
{
	QdbWriteStamp write = qdb_version_winner(&change->version);
	const QdbRow *ours;
	QdbStoredVersion stored;
	QdbRowVersion version;
	QdbWriteStamp loser;
	int			order;

	if (JB_ROOT_COUNT(change->data) != table->ncolumns || qdb_same_values(table, locked, change->row, false))
		return;
	order = strcmp(qdb_row_to_text(table, qdb_with_counters(table, locked, &change->version)),
				   qdb_row_to_text(table, qdb_with_counters(table, change->row, &change->version)));
	if (order == 0 || (!qdb_writer_is_of(write.region, table->region) && (qdb_writer_is_of(write.region, change->origin) || order < 0)))
		return;

	qdb_load_version(table, change->key, &stored, &version);
	if (stored.tuple == NULL)
		qdb_initial_version(table, locked, &version);
	if (!qdb_version_write(&version, table->writer, 0, true))
		qdb_too_many_regions(table);
	if (!qdb_store_version(table, &stored, &version, true))
		elog(ERROR, "version of a locked row of shared table \"%s\" has changed", table->name);
	ours = qdb_with_counters(table, locked, &version);
	qdb_send_row(table, &version, ours);
	write = qdb_version_winner(&version);
	loser = found_now(change->origin);
	qdb_record_conflict(table, change->key, &loser, change->row, &write, ours);
}

/* If "write" is NULL, has the origin missed a purge?  Otherwise, can a purge have included a delete of that write? */
bool
qdb_missed_purge(const QdbSharedTable *table, const char *origin, const QdbWriteStamp *write)
{
	Datum		values[] = {Int32GetDatum(table->id), CStringGetTextDatum(origin),
	CStringGetTextDatum(write != NULL ? write->region : ""), Int64GetDatum(write != NULL ? write->clock : 0)};

	return qdb_run_internal(&purge_query, values, (bool[]) {false, false, write == NULL, write == NULL}) > 0;
}

/* Answer a row whose delete has been purged with a new delete.  Returns false if the key has got a version. */
bool
qdb_delete_again(QdbSharedTable *table, const QdbChange *change, const QdbStoredVersion *stored)
{
	QdbRowVersion version = change->version;
	QdbWriteStamp loser = qdb_version_winner(&version);
	QdbWriteStamp winner;

	if (!qdb_version_write(&version, table->writer, 0, false))
		qdb_too_many_regions(table);
	if (!qdb_store_version(table, stored, &version, false))
		return false;
	qdb_send_row(table, &version, change->row);
	winner = qdb_version_winner(&version);
	qdb_record_conflict(table, change->key, &loser, change->row, &winner, NULL);
	return true;
}
