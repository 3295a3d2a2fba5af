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

#include "miscadmin.h"
#include "utils/builtins.h"

#include "multimaster/engine.h"

/*
 * Concurrent writes with equal values can still be a conflict: two regions may
 * both have run "SET n = n + 1".  They are not if one of the rows predates the
 * sharing, or if the table keeps such values in counters.  A counter's initial
 * value may already include the other region's increments.
 */
static bool
loses_something(const QdbSharedTable *table, const QdbMergeResult *result, const QdbRow *lost, const QdbRow *won)
{
	bool		initial = result->loser.clock < QDB_FIRST_WRITE_CLOCK;

	if (lost == NULL || won == NULL)
		return lost != won;
	if (initial ? result->initial_differs : table->ncounters == 0)
		return true;
	return !qdb_same_values(table, lost, won, result->winner.clock < QDB_FIRST_WRITE_CLOCK);
}

static void
record_conflicts(QdbSharedTable *table, const QdbChange *change, const QdbRow *local, const QdbMergeResult *result)
{
	const QdbRow *incoming = change->version.live ? change->row : NULL;
	const QdbRow *won = result->both_lose ? NULL : result->incoming_wins ? incoming : local;
	const QdbRow *lost = result->incoming_wins ? local : incoming;

	if (result->concurrent && loses_something(table, result, lost, won))
		qdb_record_conflict(table, change->key, &result->loser, lost, &result->winner, won);
	if (result->second_loser.clock != 0)
		qdb_record_conflict(table, change->key, &result->second_loser, incoming, &result->second_winner, NULL);
	if (result->lost_increment.clock != 0)
		qdb_record_conflict(table, change->key, &result->lost_increment, lost, &result->winner, NULL);
}

/* The second step for a row: the first has merged the versions. */
static void
fill(QdbSharedTable *table, const QdbChange *change)
{
	QdbStoredVersion stored;
	QdbRowVersion version;
	QdbMergeResult result;

	qdb_load_version(table, change->key, &stored, &version);
	if (stored.live && qdb_version_merge(&version, &change->version, &result) && result.same_write)
		qdb_run_on_row(table, QDB_ROW_INSERT, change->row);
}

/* Store a merged version and its row.  Returns false like try_merge(). */
static bool
write_merged(QdbSharedTable *table, const QdbChange *change, const QdbRow *local, const QdbStoredVersion *stored,
			 const QdbRowVersion *version, const QdbMergeResult *result)
{
	bool		vacates = change->step == QDB_MERGE_VACATE && (result->incoming_wins || local == NULL);
	const QdbRow *merged = !version->live || vacates ? NULL :
		qdb_with_counters(table, result->incoming_wins ? change->row : local, version);
	bool		inserts = merged != NULL && local == NULL;

	if (inserts && qdb_run_on_row(table, QDB_ROW_INSERT, merged) == 0)
		return false;
	if (!qdb_store_version(table, stored, version, local != NULL))
	{
		if (inserts)
			qdb_run_on_row(table, QDB_ROW_DELETE, merged);
		return false;
	}
	record_conflicts(table, change, local, result);
	if (inserts && stored->live)
		qdb_report_restored_row(table, change, merged);
	if (local != NULL && (merged == NULL || !qdb_same_values(table, merged, local, true)))
		qdb_change_row(table, local, merged);

	/* A row that an earlier change has vacated had the same key. */
	if (result->incoming_wins && (local != NULL || stored->live))
		qdb_check_local_references(table, local != NULL ? local : change->row, version->live ? change->row : NULL);
	return true;
}

/*
 * Returns false if a concurrent transaction has changed the key; nothing is
 * written then.  "local" is the locked row, or NULL if there was none.
 */
static bool
try_merge(QdbSharedTable *table, const QdbChange *change, QdbRow *local, const QdbStoredVersion *stored, QdbRowVersion *version)
{
	QdbWriteStamp incoming = qdb_version_winner(&change->version);
	bool		missing = local == NULL && stored->live;
	QdbMergeResult result;

	if (local != NULL && stored->tuple != NULL)
		local = qdb_repair_row(table, change->key, local, version);
	else if (local != NULL)
		qdb_initial_version(table, local, version);
	else if (missing && change->step != QDB_MERGE_VACATE)
		qdb_version_forget_writes(version);
	else if (stored->tuple == NULL && change->version.live && change->maybe_purged && qdb_missed_purge(table, change->origin, &incoming))
		return qdb_delete_again(table, change, stored);

	if (!qdb_version_merge(version, &change->version, &result))
		qdb_too_many_regions(table);
	if (result.overflows)
		ereport(ERROR,
				(errcode(ERRCODE_NUMERIC_VALUE_OUT_OF_RANGE),
				 errmsg("counter in row %s of shared table \"%s\" would be out of range for type bigint",
						text_to_cstring(change->key), qdb_current_table_name(table)),
				 errhint("Bring the counter closer to zero in one region, and call quantadb_discard_change() in the others.")));
	if (missing && result.concurrent)
		ereport(ERROR,
				(errcode(ERRCODE_UNIQUE_VIOLATION),
				 errmsg("row %s of shared table \"%s\" has concurrent writes that collide in a unique index",
						text_to_cstring(change->key), qdb_current_table_name(table))));
	if (result.changed && !write_merged(table, change, local, stored, version, &result))
		return false;
	if (result.same_write && change->copy && local != NULL)
		qdb_repair_values(table, change, local);
	return true;
}

static bool
is_same_version(const QdbStoredVersion *a, const QdbStoredVersion *b)
{
	return a->tuple != NULL && b->tuple != NULL &&
		DatumGetBool(DirectFunctionCall2(byteaeq, a->encoded, b->encoded));
}

/* The caller has become the table's owner, and has set all but the change's row and key. */
void
qdb_merge_change(QdbSharedTable *table, QdbChange *change)
{
	QdbStoredVersion previous = {0};

	change->row = qdb_row_from_json(table, change->data, !change->version.live, change->origin);
	change->key = qdb_row_key(table, change->row);
	table->copying = change->copy;
	if (change->step == QDB_MERGE_FILL)
	{
		fill(table, change);
		return;
	}
	for (;;)
	{
		QdbRow	   *local = qdb_lock_row(table, change->row);
		QdbStoredVersion stored;
		QdbRowVersion version;

		CHECK_FOR_INTERRUPTS();
		qdb_load_version(table, change->key, &stored, &version);

		/* An insert has committed between the two reads, unless this repeats. */
		if (local == NULL && stored.live && !is_same_version(&stored, &previous))
			previous = stored;
		else if (try_merge(table, change, local, &stored, &version))
			return;
	}
}
