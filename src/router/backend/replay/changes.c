/*-------------------------------------------------------------------------
 *
 * changes.c
 *		Compute a digest of everything that a transaction has written and locked.
 *
 * Responses do not show what a trigger or INSERT ... SELECT has read or stored.  A replay with the same
 * digest has stored the same bytes in the same order, and has updated, deleted and locked the same rows.
 *
 * PostgreSQL has no hook for these operations, but the executor performs all of them through the table's
 * access method.  While a query runs, its tables use a copy of their method in which we observe the calls.  The
 * original is restored after each run, because other code recognizes heap tables by its address.
 *
 * A row version that existed before has the same TID on the next primary.  One that the transaction has
 * created does not, and is identified by its number instead.
 *
 * A row that meets a duplicate under a deferrable constraint is queued for another check, which decides who waits
 * and who fails at commit.  No hook shows that queue, but the search for duplicates uses the access method too.
 *
 *-------------------------------------------------------------------------
 */
#include "router/backend/replay/replay.h"

#include "access/detoast.h"
#include "access/heaptoast.h"
#include "access/sysattr.h"
#include "access/tableam.h"
#include "access/xact.h"
#include "catalog/catalog.h"
#include "commands/defrem.h"
#include "common/hashfn.h"
#include "server/table.h"
#include "utils/datum.h"
#include "utils/fmgroids.h"
#include "utils/memutils.h"

#define MAX_ROWS		10000	/* written or locked in one transaction */
#define MAX_FETCHED		(1024 * 1024)	/* bytes of external values in a row */
#define MAX_TABLES		64		/* of the queries that are running */

typedef enum Operation
{
	OP_INSERT,
	OP_UPDATE,
	OP_DELETE,
	OP_ROLLBACK,				/* of a subtransaction */
	OP_LOCK,					/* plus the LockTupleMode */
	OP_DUPLICATE = OP_LOCK + LockTupleExclusive + 1,
	OP_NOTIFY
} Operation;

typedef struct RowKey
{
	Oid			table;
	BlockNumber block;
	uint32		offset;
} RowKey;

typedef struct OwnRow
{
	RowKey		key;
	uint32		number;
	char		status;
} OwnRow;

#define SH_PREFIX				own_rows
#define SH_ELEMENT_TYPE			OwnRow
#define SH_KEY_TYPE				RowKey
#define SH_KEY					key
#define SH_HASH_KEY(tb, key)	hash_bytes((const unsigned char *) &(key), sizeof(RowKey))
#define SH_EQUAL(tb, a, b)		(memcmp(&(a), &(b), sizeof(RowKey)) == 0)
#define SH_SCOPE				static inline
#define SH_DECLARE
#define SH_DEFINE
#include "lib/simplehash.h"

typedef struct TableLock
{
	uint32		hash;			/* of the table and the mode */
	char		status;
} TableLock;

#define SH_PREFIX				table_locks
#define SH_ELEMENT_TYPE			TableLock
#define SH_KEY_TYPE				uint32
#define SH_KEY					hash
#define SH_HASH_KEY(tb, key)	(key)
#define SH_EQUAL(tb, a, b)		((a) == (b))
#define SH_SCOPE				static inline
#define SH_DECLARE
#define SH_DEFINE
#include "lib/simplehash.h"

typedef struct Observer
{
	TableAmRoutine routine;		/* must be first */
	const TableAmRoutine *original;
} Observer;

static Observer observers[2];	/* for heap and quantadb */

/* The tables of the running queries, innermost last. */
static Relation observed[MAX_TABLES];
static const Observer *observed_by[MAX_TABLES];
static int	nobserved = 0;

/* The current transaction. */
static uint64 digest = 0;
static uint32 nrows = 0;
static const char *incomplete = NULL;	/* why changes are missing */
static own_rows_hash *own_rows = NULL;
static table_locks_hash *tables_read = NULL;
static uint64 tables_digest = 0;

/*
 * If an update or a delete finds that its row has been changed, the executor locks the new version and tries
 * again.  A replay finds that version at once, so the lock counts only if the operation does not follow.
 */
static bool retrying = false;
static RowKey retried_row;
static uint64 digest_without_lock;
static uint64 digest_with_lock;

void
qdb_digest_change(const void *bytes, size_t length)
{
	digest = hash_bytes_extended(bytes, length, digest);
}

static RowKey
row_key(Relation rel, ItemPointer tid)
{
	RowKey		key = {RelationGetRelid(rel), ItemPointerGetBlockNumber(tid), ItemPointerGetOffsetNumber(tid)};

	return key;
}

static void
digest_operation(Operation operation, RowKey key)
{
	const OwnRow *own = own_rows != NULL ? own_rows_lookup(own_rows, key) : NULL;
	const uint32 fields[] = {
		operation, GetCurrentSubTransactionId(), key.table, own != NULL ? own->number : key.block, own != NULL ? 0 : key.offset
	};

	if ((operation == OP_UPDATE || operation == OP_DELETE) && digest == digest_with_lock && memcmp(&key, &retried_row, sizeof(key)) == 0)
		digest = digest_without_lock;
	retrying = false;
	if (++nrows > MAX_ROWS)
		incomplete = "The transaction has written or locked more than 10,000 rows.";
	qdb_digest_change(fields, sizeof(fields));
}

static bool
is_own_row(RowKey key)
{
	return own_rows != NULL && own_rows_lookup(own_rows, key) != NULL;
}

static Size
external_bytes(TupleTableSlot *slot)
{
	Size		bytes = 0;

	slot_getallattrs(slot);
	for (int i = 0; i < slot->tts_nvalid; i++)
	{
		if (!slot->tts_isnull[i] && TupleDescAttr(slot->tts_tupleDescriptor, i)->attlen == -1 && VARATT_IS_EXTERNAL(DatumGetPointer(slot->tts_values[i])))
			bytes += toast_datum_size(slot->tts_values[i]);
	}
	return bytes;
}

/*
 * The tuple's header contains transaction IDs, so only its null bitmap and data count.  If the row replaces one of
 * our own, it may point to external values that have other OIDs in a replay, and we fetch these.
 */
static void
digest_new_row(Relation rel, TupleTableSlot *slot, bool replaces_own)
{
	bool		copied;
	bool		found;
	HeapTuple	tuple;
	HeapTuple	flat;

	if (incomplete != NULL)
		return;
	tuple = ExecFetchSlotHeapTuple(slot, false, &copied);
	flat = replaces_own && HeapTupleHasExternal(tuple) && external_bytes(slot) <= MAX_FETCHED ? toast_flatten_tuple(tuple, RelationGetDescr(rel)) : tuple;
	qdb_digest_change(flat->t_data->t_bits, flat->t_len - SizeofHeapTupleHeader);
	if (flat != tuple)
		heap_freetuple(flat);
	if (copied)
		heap_freetuple(tuple);
	if (own_rows == NULL)
		own_rows = own_rows_create(TopTransactionContext, 8, NULL);
	own_rows_insert(own_rows, row_key(rel, &slot->tts_tid), &found)->number = nrows;
}

static void
digest_insert(Relation rel, TupleTableSlot *slot)
{
	RowKey		table = {RelationGetRelid(rel)};

	digest_operation(OP_INSERT, table);
	digest_new_row(rel, slot, false);
}

/*
 * Other sessions can update a row that a foreign key has locked, which gives it a new TID.  They cannot change its
 * unique keys.  Returns false if those do not identify the row.
 */
static bool
digest_unique_keys(Relation rel, TupleTableSlot *slot)
{
	Bitmapset  *columns = RelationGetIndexAttrBitmap(rel, INDEX_ATTR_BITMAP_KEY);
	bool		null = columns == NULL;

	for (int member = -1; !null && (member = bms_next_member(columns, member)) >= 0;)
	{
		AttrNumber	number = member + FirstLowInvalidHeapAttributeNumber;
		Form_pg_attribute column = TupleDescAttr(RelationGetDescr(rel), number - 1);
		Datum		value = slot_getattr(slot, number, &null);

		if (!null && column->attbyval)
			qdb_digest_change(&value, sizeof(value));
		else if (!null)
			qdb_digest_change(DatumGetPointer(value), datumGetSize(value, false, column->attlen));
	}
	bms_free(columns);
	return !null;
}

/* ---- the observing access method ---- */

static const TableAmRoutine *
original(Relation rel)
{
	return ((const Observer *) rel->rd_tableam)->original;
}

static void
observe_insert(Relation rel, TupleTableSlot *slot, CommandId cid, QdbInsertOptions options, struct BulkInsertStateData *bistate)
{
	original(rel)->tuple_insert(rel, slot, cid, options, bistate);
	digest_insert(rel, slot);
}

static void
observe_speculative_insert(Relation rel, TupleTableSlot *slot, uint32 token, bool succeeded)
{
	original(rel)->tuple_complete_speculative(rel, slot, token, succeeded);
	if (succeeded)
		digest_insert(rel, slot);
}

static void
observe_multi_insert(Relation rel, TupleTableSlot **slots, int nslots, CommandId cid, QdbInsertOptions options,
					 struct BulkInsertStateData *bistate)
{
	original(rel)->multi_insert(rel, slots, nslots, cid, options, bistate);
	for (int i = 0; i < nslots; i++)
		digest_insert(rel, slots[i]);
}

static TM_Result
observe_update(QDB_UPDATE_PARAMS)
{
	RowKey		old = row_key(rel, otid);
	TM_Result	result = original(rel)->tuple_update(QDB_UPDATE_ARGS);

	retrying = result == TM_Updated;
	if (result == TM_Ok)
	{
		digest_operation(OP_UPDATE, old);
		digest_new_row(rel, slot, is_own_row(old));
	}
	return result;
}

static TM_Result
observe_delete(QDB_DELETE_PARAMS)
{
	TM_Result	result = original(rel)->tuple_delete(QDB_DELETE_ARGS);

	retrying = result == TM_Updated;
	if (result == TM_Ok)
		digest_operation(OP_DELETE, row_key(rel, tid));
	return result;
}

static TM_Result
observe_lock(Relation rel, ItemPointer tid, Snapshot snapshot, TupleTableSlot *slot, CommandId cid,
			 LockTupleMode mode, LockWaitPolicy wait_policy, uint8 flags, TM_FailureData *tmfd)
{
	TM_Result	result = original(rel)->tuple_lock(rel, tid, snapshot, slot, cid, mode, wait_policy, flags, tmfd);
	bool		is_retry = retrying;
	uint64		before = digest;
	RowKey		key;

	retrying = false;
	if (result != TM_Ok)
		return result;
	key = row_key(rel, &slot->tts_tid);
	if (mode == LockTupleKeyShare && digest_unique_keys(rel, slot))
		key.block = key.offset = 0;
	digest_operation(OP_LOCK + mode, key);
	if (is_retry)
	{
		retried_row = key;
		digest_without_lock = before;
		digest_with_lock = digest;
	}
	return result;
}

static bool
has_deferrable_index(Relation rel)
{
	for (int i = 0; rel->trigdesc != NULL && i < rel->trigdesc->numtriggers; i++)
	{
		if (rel->trigdesc->triggers[i].tgfoid == F_UNIQUE_KEY_RECHECK)
			return true;
	}
	return false;
}

/*
 * Only the checks of constraints use a dirty snapshot.  Replays run in any order, so the duplicates of other open
 * transactions cannot be met again.  The transaction's own rows are compared anyway.
 */
static bool
observe_index_fetch(struct IndexFetchTableData *scan, ItemPointer tid, Snapshot snapshot, TupleTableSlot *slot,
					bool *call_again, bool *all_dead)
{
	const uint32 operation = OP_DUPLICATE;

	if (!original(scan->rel)->index_fetch_tuple(scan, tid, snapshot, slot, call_again, all_dead))
		return false;
	if (snapshot->snapshot_type != SNAPSHOT_DIRTY || !has_deferrable_index(scan->rel) ||
		is_own_row(row_key(scan->rel, &slot->tts_tid)))
		return true;
	if (TransactionIdIsValid(snapshot->xmin) || TransactionIdIsValid(snapshot->xmax))
		incomplete = "The transaction has met a row of another open transaction under a deferrable constraint.";
	qdb_digest_change(&operation, sizeof(operation));
	return true;
}

/* Returns NULL for an access method that may keep state outside the table's pages. */
static const Observer *
observer_for(Relation rel)
{
	bool		is_heap = rel->rd_tableam == GetHeapamTableAmRoutine();
	Observer   *observer = &observers[is_heap];

	if (observer->original == rel->rd_tableam)
		return observer;
	if (!is_heap && (observer->original != NULL || strcmp(get_am_name(rel->rd_rel->relam), "quantadb") != 0))
		return NULL;
	observer->original = rel->rd_tableam;
	observer->routine = *rel->rd_tableam;
	observer->routine.tuple_insert = observe_insert;
	observer->routine.tuple_complete_speculative = observe_speculative_insert;
	observer->routine.multi_insert = observe_multi_insert;
	observer->routine.tuple_update = observe_update;
	observer->routine.tuple_delete = observe_delete;
	observer->routine.tuple_lock = observe_lock;
	observer->routine.index_fetch_tuple = observe_index_fetch;
	return observer;
}

static bool
is_observed(Relation rel)
{
	return rel->rd_tableam != NULL && rel->rd_tableam->tuple_insert == observe_insert;
}

/* Views and partitioned tables have no rows of their own, and an outer query may already observe a table. */
static void
observe(Relation rel)
{
	const Observer *observer;

	if (rel == NULL || rel->rd_tableam == NULL || is_observed(rel))
		return;
	if (nobserved == MAX_TABLES || IsCatalogRelation(rel) || (observer = observer_for(rel)) == NULL)
	{
		incomplete = nobserved == MAX_TABLES ?
			"A statement has written or locked rows of more than 64 tables." :
			"The transaction has written to a system catalog, or to a table with an unknown access method.";
		return;
	}
	observed[nobserved] = rel;
	observed_by[nobserved++] = observer;
	rel->rd_tableam = &observer->routine;
}

/* Called before the executor runs or finishes.  Returns the argument for qdb_stop_observing. */
int
qdb_observe_changes(const EState *estate)
{
	int			outer = nobserved;
	ListCell   *cell;

	foreach(cell, estate->es_opened_result_relations)
	{
		observe(((ResultRelInfo *) lfirst(cell))->ri_RelationDesc);
	}
	foreach(cell, estate->es_tuple_routing_result_relations)
	{
		observe(((ResultRelInfo *) lfirst(cell))->ri_RelationDesc);
	}
	for (Index i = 0; estate->es_rowmarks != NULL && i < estate->es_range_table_size; i++)
	{
		if (estate->es_rowmarks[i] != NULL && RowMarkRequiresRowShareLock(estate->es_rowmarks[i]->markType))
			observe(estate->es_rowmarks[i]->relation);
	}
	return outer;
}

/* Called while the executor runs.  The partition stays locked even if the row is not inserted. */
void
qdb_observe_partition(Relation rel)
{
	qdb_digest_change(&RelationGetRelid(rel), sizeof(Oid));
	observe(rel);
}

/* Called after a run, for each partition that it has routed a row to. */
void
qdb_check_partition(Relation rel, bool routing_is_watched)
{
	if (incomplete == NULL && (!routing_is_watched || !is_observed(rel)))
		incomplete = "The transaction has routed a row with MERGE or UPDATE to a partition that it did not scan.";
}

/* Must not raise an error.  An invalidation may have reset a table's access method during the run. */
void
qdb_stop_observing(int outer)
{
	while (nobserved > outer)
	{
		const Observer *observer = observed_by[--nobserved];

		if (observed[nobserved]->rd_tableam == &observer->routine)
			observed[nobserved]->rd_tableam = observer->original;
		else
			incomplete = "The description of a table was reloaded while the transaction wrote to it.";
	}
}

/* ---- the transaction ---- */

/*
 * Called for the queries of functions and triggers, which decide for themselves which tables they lock.  The
 * order and the number of such queries depend on cached plans, so only the set of locks counts.
 */
void
qdb_digest_table_locks(const PlannedStmt *plan)
{
	ListCell   *cell;

	foreach(cell, plan->rtable)
	{
		const RangeTblEntry *entry = lfirst(cell);
		uint32		lock = hash_combine(hash_bytes_uint32(entry->relid), entry->rellockmode);
		bool		found;

		if (entry->rtekind != RTE_RELATION)
			continue;
		if (tables_read == NULL)
			tables_read = table_locks_create(TopTransactionContext, 8, NULL);
		(void) table_locks_insert(tables_read, lock, &found);
		if (!found)
			tables_digest += hash_bytes_uint32_extended(lock, 0);
	}
}

/* A notification waits in the backend's memory until the commit.  Either argument can be NULL. */
void
qdb_digest_notification(const char *channel, const char *payload)
{
	const uint32 fields[] = {OP_NOTIFY, GetCurrentSubTransactionId()};

	qdb_digest_change(fields, sizeof(fields));
	qdb_digest_change(channel, channel != NULL ? strlen(channel) : 0);
	qdb_digest_change(payload, payload != NULL ? strlen(payload) : 0);
}

/* Returns why some changes are missing from the digest, or NULL. */
const char *
qdb_get_changes_digest(uint64 *result)
{
	*result = digest + tables_digest;
	return incomplete;
}

/* Must not raise an error. */
void
qdb_reset_changes(void)
{
	digest = tables_digest = digest_with_lock = nrows = 0;
	incomplete = NULL;
	retrying = false;
	own_rows = NULL;
	tables_read = NULL;
}

static void
on_subtransaction(SubXactEvent event, SubTransactionId id, SubTransactionId parent, void *arg)
{
	const uint32 fields[] = {OP_ROLLBACK, id};

	if (event == SUBXACT_EVENT_ABORT_SUB && digest != 0)
		qdb_digest_change(fields, sizeof(fields));
}

void
qdb_watch_changes(void)
{
	RegisterSubXactCallback(on_subtransaction, NULL);
}
