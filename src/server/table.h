/*-------------------------------------------------------------------------
 *
 * table.h
 *		Version compatibility for the table access method interface.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_SERVER_TABLE_H
#define QDB_SERVER_TABLE_H

#include "server/server.h"

#include "access/genam.h"
#include "access/tableam.h"
#include "access/visibilitymap.h"
#include "pgstat.h"
#include "postmaster/autovacuum.h"
#include "miscadmin.h"
#include "replication/logicalworker.h"
#include "storage/bufmgr.h"
#include "storage/lmgr.h"
#include "storage/lock.h"
#include "storage/procarray.h"
#include "utils/relcache.h"
#include "utils/snapmgr.h"
#include "utils/tuplesort.h"

#include "server/pages.h"

/* old_snapshot_threshold was removed in 17. */
#if PG_VERSION_NUM >= 170000
#define TestForOldSnapshot(snapshot, rel, page)	((void) 0)
#define qdb_has_snapshot_threshold()		false
#else
#define qdb_has_snapshot_threshold()		(old_snapshot_threshold >= 0)
#endif

/*
 * Transactions before this XID are visible to all snapshots, and rows that
 * they deleted are visible to none.
 */
static inline TransactionId
qdb_removable_horizon(Relation rel)
{
#if PG_VERSION_NUM >= 170000
	return GetOldestNonRemovableTransactionId(rel);
#else
	return GlobalVisTestNonRemovableHorizon(GlobalVisTestFor(rel));
#endif
}

/* Which indexes an update must maintain: none, summarizing (BRIN), or all. */
#if PG_VERSION_NUM < 160000
#define relation_set_new_filelocator relation_set_new_filenode
typedef bool TU_UpdateIndexes;
#define TU_None			false
#define TU_All			true
#define TU_Summarizing	true
#define INDEX_ATTR_BITMAP_HOT_BLOCKING	INDEX_ATTR_BITMAP_ALL
#endif

#if PG_VERSION_NUM >= 180000
#define qdb_tid_range(scan)	(&(scan)->st.tidrange)
#else
#define qdb_tid_range(scan)	(scan)
#endif

/* Does not wait.  Returns false if the lock is not available. */
static inline bool
qdb_try_lock_tuple(Relation rel, ItemPointer tid, LOCKMODE mode, bool may_log)
{
#if PG_VERSION_NUM >= 180000
	return ConditionalLockTuple(rel, tid, mode, may_log && log_lock_failures);
#else
	return ConditionalLockTuple(rel, tid, mode);
#endif
}

static inline bool
qdb_has_ended(TransactionId xid, bool may_log)
{
#if PG_VERSION_NUM >= 180000
	return ConditionalXactLockTableWait(xid, may_log && log_lock_failures);
#else
	return ConditionalXactLockTableWait(xid);
#endif
}

static inline IndexScanDesc
qdb_begin_index_scan(Relation rel, Relation index, Snapshot snapshot, int nkeys)
{
#if PG_VERSION_NUM >= 190000
	return index_beginscan(rel, index, snapshot, NULL, nkeys, 0, 0);
#elif PG_VERSION_NUM >= 180000
	return index_beginscan(rel, index, snapshot, NULL, nkeys, 0);
#else
	return index_beginscan(rel, index, snapshot, nkeys, 0);
#endif
}

static inline bool
qdb_is_removable(GlobalVisState *state, TransactionId xid)
{
#if PG_VERSION_NUM >= 190000
	return GlobalVisTestIsRemovableXid(state, xid, true);
#else
	return GlobalVisTestIsRemovableXid(state, xid);
#endif
}

/* Before 19, a share lock suffices to set hint bits (postgres.md 80). */
#if PG_VERSION_NUM < 190000
#define BufferBeginSetHintBits(buf)	true
#define BufferFinishSetHintBits(buf, dirty, standard)	((dirty) ? MarkBufferDirtyHint(buf, standard) : (void) 0)
#endif

/*
 * True if a subscription is searching for a deleted row, in which case it
 * would treat our tuple slot as a heap slot (postgres.md 82).
 */
static inline bool
qdb_reader_expects_heap(Snapshot snapshot)
{
	return PG_VERSION_NUM >= 190000 && snapshot == SnapshotAny && IsLogicalWorker();
}

/*
 * Callback signatures: 19 replaces flag arguments with options, and adds more.
 */
#if PG_VERSION_NUM >= 190000
typedef uint32 QdbInsertOptions;
#define QDB_INDEX_FETCH_PARAMS	Relation rel, uint32 flags
#define QDB_DELETE_PARAMS	Relation rel, ItemPointer tid, CommandId cid, uint32 options, Snapshot snapshot, \
	Snapshot crosscheck, bool wait, TM_FailureData *tmfd
#define QDB_DELETE_ARGS		rel, tid, cid, options, snapshot, crosscheck, wait, tmfd
#define QDB_UPDATE_ARGS		rel, otid, slot, cid, options, snapshot, crosscheck, wait, tmfd, lockmode, update_indexes
#define QDB_DELETE_MOVES	((options & TABLE_DELETE_CHANGING_PARTITION) != 0)
#define QDB_UPDATE_PARAMS	Relation rel, ItemPointer otid, TupleTableSlot *slot, CommandId cid, uint32 options, \
	Snapshot snapshot, Snapshot crosscheck, bool wait, TM_FailureData *tmfd, LockTupleMode *lockmode, \
	TU_UpdateIndexes *update_indexes
#define QDB_ANALYZE_PARAMS	TableScanDesc sscan, double *liverows, double *deadrows, TupleTableSlot *slot
#define QDB_REWRITE_PARAMS	Relation old, Relation new, Relation index, bool use_sort, \
	TransactionId oldest_xmin, Snapshot snapshot, TransactionId *xid_cutoff, \
	MultiXactId *multi_cutoff, double *num_tuples, double *tups_vacuumed, double *tups_recently_dead
#define qdb_begin_scan(rel, snapshot)	table_beginscan(rel, snapshot, 0, NULL, 0)
#define qdb_begin_parallel(rel, worker, scan, start, n) \
	table_block_parallelscan_startblock_init(rel, worker, scan, (n) == InvalidBlockNumber ? InvalidBlockNumber : (start), n)
#define PageSetChecksumInplace	PageSetChecksum
#define PROGRESS_CLUSTER_PHASE					PROGRESS_REPACK_PHASE
#define PROGRESS_CLUSTER_INDEX_RELID			PROGRESS_REPACK_INDEX_RELID
#define PROGRESS_CLUSTER_HEAP_TUPLES_SCANNED	PROGRESS_REPACK_HEAP_TUPLES_SCANNED
#define PROGRESS_CLUSTER_HEAP_TUPLES_WRITTEN	PROGRESS_REPACK_HEAP_TUPLES_INSERTED
#define PROGRESS_CLUSTER_TOTAL_HEAP_BLKS		PROGRESS_REPACK_TOTAL_HEAP_BLKS
#define PROGRESS_CLUSTER_HEAP_BLKS_SCANNED		PROGRESS_REPACK_HEAP_BLKS_SCANNED
#define PROGRESS_CLUSTER_PHASE_SEQ_SCAN_HEAP	PROGRESS_REPACK_PHASE_SEQ_SCAN_HEAP
#define PROGRESS_CLUSTER_PHASE_INDEX_SCAN_HEAP	PROGRESS_REPACK_PHASE_INDEX_SCAN_HEAP
#define PROGRESS_CLUSTER_PHASE_SORT_TUPLES		PROGRESS_REPACK_PHASE_SORT_TUPLES
#define PROGRESS_CLUSTER_PHASE_WRITE_NEW_HEAP	PROGRESS_REPACK_PHASE_WRITE_NEW_HEAP
#else
typedef int QdbInsertOptions;
#define QDB_INDEX_FETCH_PARAMS	Relation rel
#define QDB_DELETE_PARAMS	Relation rel, ItemPointer tid, CommandId cid, Snapshot snapshot, \
	Snapshot crosscheck, bool wait, TM_FailureData *tmfd, bool changing_part
#define QDB_DELETE_ARGS		rel, tid, cid, snapshot, crosscheck, wait, tmfd, changing_part
#define QDB_UPDATE_ARGS		rel, otid, slot, cid, snapshot, crosscheck, wait, tmfd, lockmode, update_indexes
#define QDB_DELETE_MOVES	changing_part
#define QDB_UPDATE_PARAMS	Relation rel, ItemPointer otid, TupleTableSlot *slot, CommandId cid, \
	Snapshot snapshot, Snapshot crosscheck, bool wait, TM_FailureData *tmfd, LockTupleMode *lockmode, \
	TU_UpdateIndexes *update_indexes
#define QDB_ANALYZE_PARAMS	TableScanDesc sscan, TransactionId oldest_xmin, double *liverows, \
	double *deadrows, TupleTableSlot *slot
#define QDB_REWRITE_PARAMS	Relation old, Relation new, Relation index, bool use_sort, \
	TransactionId oldest_xmin, TransactionId *xid_cutoff, \
	MultiXactId *multi_cutoff, double *num_tuples, double *tups_vacuumed, double *tups_recently_dead
#define qdb_begin_scan(rel, snapshot)	table_beginscan(rel, snapshot, 0, NULL)
#define qdb_begin_parallel(rel, worker, scan, start, n)	table_block_parallelscan_startblock_init(rel, worker, scan)
#endif

/* ANALYZE passes a read stream since 17, and a block number before. */
#if PG_VERSION_NUM >= 170000
#define QDB_ANALYZE_PAGE_PARAMS	TableScanDesc sscan, ReadStream *stream
#define qdb_next_analyzed()		read_stream_next_buffer(stream, NULL)
#else
#define QDB_ANALYZE_PAGE_PARAMS	TableScanDesc sscan, BlockNumber blk, BufferAccessStrategy strategy
#define qdb_next_analyzed()		ReadBufferExtended(sscan->rs_rd, MAIN_FORKNUM, blk, RBM_NORMAL, strategy)
#endif

#define QDB_HAS_WAL_SUMMARIES	(PG_VERSION_NUM >= 170000)

/*
 * Returns false since 19, where the access method must lock, update and
 * WAL-log the visibility map itself.
 */
static inline bool
qdb_server_marks_visible(Relation rel, Buffer buf, Buffer vmbuffer, TransactionId cutoff, uint8 flags)
{
#if PG_VERSION_NUM >= 190000
	return false;
#else
	PageSetAllVisible(BufferGetPage(buf));
	MarkBufferDirty(buf);
	visibilitymap_set(rel, BufferGetBlockNumber(buf), buf, InvalidXLogRecPtr, vmbuffer, cutoff, flags);
	return true;
#endif
}

static inline void
qdb_set_in_map(BlockNumber blk, Buffer vmbuffer, uint8 flags, RelFileLocator locator)
{
#if PG_VERSION_NUM >= 190000
	(void) visibilitymap_set(blk, vmbuffer, flags, locator);
#else
	elog(PANIC, "quantadb WAL record was written by a newer PostgreSQL version");
#endif
}

/*
 * Signature of copy_minimal_tuple.  Since 18, it reserves space before the
 * tuple.
 */
#if PG_VERSION_NUM >= 180000
#define QDB_COPY_MINIMAL_PARAMS	TupleTableSlot *slot, Size extra
#define QDB_MINIMAL_EXTRA		extra
#define qdb_form_minimal_tuple(slot) \
	heap_form_minimal_tuple((slot)->tts_tupleDescriptor, (slot)->tts_values, (slot)->tts_isnull, extra)
#else
#define QDB_COPY_MINIMAL_PARAMS	TupleTableSlot *slot
#define QDB_MINIMAL_EXTRA		0
#define qdb_form_minimal_tuple(slot) \
	heap_form_minimal_tuple((slot)->tts_tupleDescriptor, (slot)->tts_values, (slot)->tts_isnull)
#endif

/*
 * Fill in columns added after the row was written.  Before 19, the caller of
 * the slot callback does this.
 */
static inline void
qdb_fill_missing_columns(TupleTableSlot *slot, int natts)
{
#if PG_VERSION_NUM >= 190000
	if (slot->tts_nvalid >= natts)
		return;
	slot_getmissingattrs(slot, slot->tts_nvalid, natts);
	slot->tts_nvalid = natts;
#endif
}

/* Columns of BRIN indexes.  Before 16, changing them prevents a HOT update. */
static inline Bitmapset *
qdb_summary_columns(Relation rel)
{
#if PG_VERSION_NUM >= 160000
	return RelationGetIndexAttrBitmap(rel, INDEX_ATTR_BITMAP_SUMMARIZED);
#else
	return NULL;
#endif
}

static inline void
qdb_count_update(Relation rel, bool hot, bool new_page)
{
#if PG_VERSION_NUM >= 160000
	pgstat_count_heap_update(rel, hot, new_page);
#else
	pgstat_count_heap_update(rel, hot);
#endif
}

static inline bool
qdb_next_sorted(Tuplesortstate *sort, Datum *value, bool *isnull)
{
#if PG_VERSION_NUM >= 160000
	return tuplesort_getdatum(sort, true, false, value, isnull, NULL);
#else
	return tuplesort_getdatum(sort, true, value, isnull, NULL);
#endif
}

#endif							/* QDB_SERVER_TABLE_H */
