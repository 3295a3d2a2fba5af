/*-------------------------------------------------------------------------
 *
 * merge.c
 *		Merge one change of a peer into a shared table, and record conflicts.
 *
 * Like a local write, a merge locks or inserts the row before it touches the version.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "catalog/pg_type.h"
#include "miscadmin.h"
#include "utils/builtins.h"

#include "multiregion/engine.h"

/* A change of a peer.  The row of a delete has only the key. */
typedef struct Change
{
	QdbRowVersion version;
	QdbRow	   *row;
	text	   *key;
} Change;

static QdbStatement conflict_call = {
	"SELECT quantadb_mm.record_conflict($1, $2, $3, $4, $5, $6, $7, $8)",
	8, (const Oid[]) {TEXTOID, TEXTOID, TEXTOID, TIMESTAMPTZOID, JSONBOID, TEXTOID, TIMESTAMPTZOID, JSONBOID}
};

/* A NULL row is a delete. */
static void
record_conflict(QdbSharedTable *table, text *key, const QdbWriteStamp *loser, const QdbRow *lost,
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

/*
 * Concurrent writes with equal values can still be a conflict: two regions may
 * both have run "SET n = n + 1".  They are not if one of the rows predates the
 * sharing, or if the table keeps such values in counters.
 */
static bool
loses_something(const QdbSharedTable *table, const QdbMergeResult *result, const QdbRow *lost, const QdbRow *won)
{
	bool		initial = result->loser.clock < QDB_FIRST_WRITE_CLOCK;

	if (lost == NULL || won == NULL)
		return lost != won;
	if (!initial && table->ncounters == 0)
		return true;
	return !qdb_same_values(table, lost, won, result->winner.clock < QDB_FIRST_WRITE_CLOCK);
}

static void
record_conflicts(QdbSharedTable *table, const Change *change, const QdbRow *local, const QdbMergeResult *result)
{
	const QdbRow *incoming = change->version.live ? change->row : NULL;
	const QdbRow *won = result->incoming_wins ? incoming : local;
	const QdbRow *lost = result->incoming_wins ? local : incoming;

	if (result->concurrent && loses_something(table, result, lost, won))
		record_conflict(table, change->key, &result->loser, lost, &result->winner, won);
	if (result->lost_increment.clock != 0)
		record_conflict(table, change->key, &result->lost_increment, lost, &result->winner, NULL);
}

static QdbRow *
with_counters(const QdbSharedTable *table, const QdbRow *row, const QdbRowVersion *version)
{
	QdbRow	   *result = qdb_new_row(table);

	memcpy(result->values, row->values, table->ncolumns * sizeof(Datum));
	memcpy(result->nulls, row->nulls, table->ncolumns * sizeof(bool));
	for (int i = 0; i < table->ncounters; i++)
		result->values[table->counters[i]] = Int64GetDatum(qdb_version_counter(version, i));
	return result;
}

/*
 * Returns false if a concurrent transaction has changed the key; nothing is
 * written then.  "local" is the locked row, or NULL if there was none.
 */
static bool
try_merge(QdbSharedTable *table, const Change *change, const QdbRow *local,
		  const QdbStoredVersion *stored, QdbRowVersion *version)
{
	QdbMergeResult result;
	const QdbRow *merged;
	bool		inserts;

	if (stored->tuple == NULL && local != NULL)
		qdb_initial_version(table, local, version);
	if (!qdb_version_merge(version, &change->version, &result))
		qdb_too_many_regions(table);
	if (!result.changed)
		return true;
	merged = !version->live ? NULL : with_counters(table, result.incoming_wins ? change->row : local, version);

	inserts = merged != NULL && local == NULL;
	if (inserts && qdb_run_on_row(table, QDB_ROW_INSERT, merged) == 0)
		return false;
	if (!qdb_store_version(table, stored, version, local != NULL))
	{
		if (inserts)
			qdb_run_on_row(table, QDB_ROW_DELETE, merged);
		return false;
	}
	record_conflicts(table, change, local, &result);
	if (local != NULL && merged == NULL)
		qdb_run_on_row(table, QDB_ROW_DELETE, local);
	else if (local != NULL && !qdb_same_values(table, merged, local, true))
		qdb_run_on_row(table, QDB_ROW_UPDATE, merged);
	return true;
}

static bool
is_same_version(const QdbStoredVersion *a, const QdbStoredVersion *b)
{
	return a->tuple != NULL && b->tuple != NULL &&
		DatumGetBool(DirectFunctionCall2(byteaeq, a->encoded, b->encoded));
}

/* The caller has become the table's owner. */
void
qdb_merge_change(QdbSharedTable *table, const char *origin, Datum encoded, Jsonb *data)
{
	Change		change;
	QdbStoredVersion previous = {0};

	qdb_version_from_datum(table, encoded, &change.version);
	change.row = qdb_row_from_json(table, data, !change.version.live, origin);
	change.key = qdb_row_key(table, change.row);
	for (;;)
	{
		QdbRow	   *local = qdb_lock_row(table, change.row);
		QdbStoredVersion stored;
		QdbRowVersion version;

		CHECK_FOR_INTERRUPTS();
		qdb_load_version(table, change.key, &stored, &version);

		/* An insert has committed between the two reads, unless this repeats. */
		if (local == NULL && stored.live)
		{
			if (is_same_version(&stored, &previous))
				ereport(ERROR,
						(errcode(ERRCODE_DATA_CORRUPTED),
						 errmsg("row %s of shared table \"%s\" is missing", text_to_cstring(change.key), table->name),
						 errdetail("The row was deleted while the table's triggers were not in effect."),
						 errhint("Insert the row again. Replication then continues.")));
			previous = stored;
		}
		else if (try_merge(table, &change, local, &stored, &version))
			return;
	}
}
