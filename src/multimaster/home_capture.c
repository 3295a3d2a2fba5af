/*-------------------------------------------------------------------------
 *
 * home_capture.c
 *		Send local writes to a home table to the peers, or refuse them.
 *
 * Trigger events can fire out of order; see capture.c.  For a table with a key,
 * each message therefore has the key's current state.  A table without a key is a
 * multiset, and its messages add and remove rows, which commutes.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/xact.h"
#include "catalog/pg_type.h"
#include "storage/lmgr.h"
#include "utils/builtins.h"
#include "utils/lsyscache.h"

#include "core/multimaster/home_term.h"
#include "multimaster/engine.h"

static QdbStatement departure_call = {
	"SELECT quantadb_mm.note_departure($1, $2)", 2, (const Oid[]) {OIDOID, JSONBOID}
};

static void
refuse_write(const QdbSharedTable *table)
{
	if (strcmp(table->home.region, table->region) != 0)
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("cannot write to table \"%s\": its home is region \"%s\"",
						qdb_current_table_name(table), table->home.region),
				 errdetail("This is region \"%s\".", table->region),
				 errhint("Write to the table in its home region, or call quantadb_move_home() here. "
						 "While quantadb_shared_schemas shows a migration, wait for its end.")));
	ereport(ERROR,
			(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
			 errmsg("cannot write to table \"%s\": its home, region \"%s\", can lack earlier writes",
					qdb_current_table_name(table), table->region),
			 errdetail("This region has been restored, recovered or copied, or has missed changes."),
			 errhint("Call quantadb_move_home() with force => true in the region that has the latest rows.")));
}

/*
 * Keep the home here until this transaction ends, or raise an error.  The result
 * replaces the argument, because the home may have moved while we waited.
 */
QdbSharedTable *
qdb_pin_home(QdbSharedTable *table)
{
	LockRelationOid(table->home.homes_table, RowShareLock);
	table = qdb_shared_table(table->relid);
	if (!table->home.may_write)
		refuse_write(table);
	return table;
}

static void
send_home_row(QdbSharedTable *table, char kind, const QdbRow *row, bool deleted)
{
	QdbHomeStamp stamp = {.xid = U64FromFullTransactionId(GetTopFullTransactionId())};
	uint8_t		bytes[QDB_STAMP_BYTES];
	Datum		values[QDB_NCHANGE_COLUMNS] = {
		[QDB_CHANGE_ORIGIN] = CStringGetTextDatum(table->region),
		[QDB_CHANGE_TARGET] = CStringGetTextDatum(""),
		[QDB_CHANGE_KIND] = CharGetDatum(kind),
		[QDB_CHANGE_TABLE] = CStringGetTextDatum(table->name),
		[QDB_CHANGE_SHARING] = CStringGetTextDatum(table->sharing),
		[QDB_CHANGE_DATA] = JsonbPGetDatum(qdb_row_to_json(table, row, kind == QDB_CHANGE_KIND_REMOVE))
	};
	bool		nulls[QDB_NCHANGE_COLUMNS] = {[QDB_CHANGE_TARGET] = deleted};

	strlcpy(stamp.term, table->home.term, sizeof(stamp.term));
	qdb_encode_home_stamp(&stamp, bytes);
	values[QDB_CHANGE_VERSION] = PointerGetDatum(cstring_to_text_with_len((const char *) bytes, sizeof(bytes)));
	qdb_send_change(table->changes_table, values, nulls);
}

/* "current" is NULL if the key has no row now.  "written" is any row with the key. */
void
qdb_capture_home_key(QdbSharedTable *table, const QdbRow *written, const QdbRow *current)
{
	if (current != NULL)
		send_home_row(table, QDB_CHANGE_KIND_PUT, current, false);
	else
		send_home_row(table, QDB_CHANGE_KIND_REMOVE, written, false);
}

/*
 * A removal can also be half of an update, which must not take an ON DELETE action.  That of a
 * delete has no target, and the other one an empty target.  A row that moves to another partition
 * fires the same trigger as a delete.
 */
void
qdb_capture_home_delete(QdbSharedTable *table, const QdbRow *old)
{
	const QdbRow *current = table->keyless ? NULL : qdb_lock_row(table, old);

	if (current != NULL)
		qdb_capture_home_key(table, old, current);
	else
		send_home_row(table, QDB_CHANGE_KIND_REMOVE, old, !get_rel_relispartition(table->relid));
}

/* Other regions could still reference a row that is gone, so the commit will coordinate with them. */
void
qdb_capture_departure(QdbSharedTable *table, const QdbRow *old, const QdbRow *new)
{
	if (qdb_removes_referenced_values(table, table->home.shared_references, old, new))
		qdb_run_internal(&departure_call,
						 (Datum[]) {ObjectIdGetDatum(table->relid), JsonbPGetDatum(qdb_row_to_json(table, old, false))},
						 NULL);
}
