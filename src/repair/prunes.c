/*-------------------------------------------------------------------------
 *
 * prunes.c
 *		Compare the rows that a record removes or freezes with this member's pg_xact.
 *
 * A record that changes the wrong rows has to be replayed, because later ones depend on it.  The old page is kept.
 *
 * Process: startup.
 *
 *-------------------------------------------------------------------------
 */
#include "repair/commits.h"

#include "access/xlogrecovery.h"
#include "access/xlogutils.h"
#include "utils/memutils.h"

#include "base/datadir/damage.h"
#include "base/epoch_record.h"
#include "replay/replay.h"
#include "server/buffer_table.h"
#include "server/replay_files.h"
#include "server/stored.h"

static MemoryContext scratch = NULL;

QdbPageId
qdb_page_of_block(const DecodedBkpBlock *block)
{
	return (QdbPageId) {{block->rlocator.spcOid, block->rlocator.dbOid, block->rlocator.relNumber}, block->blkno};
}

MemoryContext
qdb_enter_redo_scratch(void)
{
	if (scratch == NULL)
		scratch = AllocSetContextCreate(TopMemoryContext, "quantadb verdicts", ALLOCSET_SMALL_SIZES);
	MemoryContextReset(scratch);
	return MemoryContextSwitchTo(scratch);
}

static bool
copy_cached_page(const DecodedBkpBlock *block, char *bytes)
{
	Buffer		buffer = qdb_pin_if_cached(block->rlocator, MAIN_FORKNUM, block->blkno);

	if (buffer == InvalidBuffer)
		return false;
	LockBuffer(buffer, BUFFER_LOCK_SHARE);
	memcpy(bytes, BufferGetPage(buffer), BLCKSZ);
	UnlockReleaseBuffer(buffer);
	return true;
}

/* A record with an image may replace a torn page, which the buffer manager would refuse to read. */
static bool
copy_stored_page(const DecodedBkpBlock *block, QdbStoredPage *stored)
{
	QdbPageId	page = qdb_page_of_block(block);
	MemoryContext caller = qdb_enter_redo_scratch();

	qdb_read_current_page(&page, stored);
	MemoryContextSwitchTo(caller);
	return stored->state == QDB_STORED_SOUND;
}

static QdbPruning
pruning_of(XLogReaderState *record)
{
	const QdbTableRecords *table;

	if (XLogRecGetRmid(record) == RM_HEAP2_ID)
		return qdb_heap_record_prunes(record) ? QDB_PRUNES : QDB_PRUNES_NOTHING;
	if (XLogRecGetRmid(record) == QDB_RMGR_ID && (table = qdb_table_records()) != NULL)
		return table->pruning_of(record);
	return QDB_PRUNES_NOTHING;
}

/* The images of updates are too frequent to wait for the pages that they replace. */
static bool
prunes_by_image(XLogReaderState *record)
{
	return pruning_of(record) == QDB_PRUNES && XLogRecBlockImageApply(record, 0);
}

/* The server prefetches no page that an image replaces (postgres.md 178). */
static void
prefetch_pruned_pages(XLogReaderState *record)
{
	static XLogRecPtr done = InvalidXLogRecPtr;
	static XLogReaderState ahead;

	for (ahead.record = record->record; (ahead.record = qdb_next_with_same_files(ahead.record)) != NULL;)
	{
		const DecodedBkpBlock *block = XLogRecGetBlock(&ahead, 0);

		if (ahead.record->lsn <= done || !prunes_by_image(&ahead))
			continue;
		done = ahead.record->lsn;
		if (PrefetchSharedBuffer(qdb_open_storage(block->rlocator), MAIN_FORKNUM, block->blkno).initiated_io)
			qdb_prefetch_run(block);
	}
}

/* Redo will read this page anyway, and finds its buffer through the record.  The result can be invalid. */
static Buffer
pin_for_redo(DecodedBkpBlock *block)
{
	if (!BufferIsValid(block->prefetch_buffer) ||
		!ReadRecentBuffer(block->rlocator, MAIN_FORKNUM, block->blkno, block->prefetch_buffer))
		block->prefetch_buffer = XLogReadBufferExtended(block->rlocator, MAIN_FORKNUM, block->blkno,
														RBM_NORMAL_NO_LOG, InvalidBuffer);
	return block->prefetch_buffer;
}

/* This is true of nearly every record, and takes only a look at the few rows that it names. */
static bool
removes_only_dead_rows(XLogReaderState *record, char *page)
{
	static QdbRowStamps rows[MaxHeapTuplesPerPage];
	OffsetNumber offsets[MaxHeapTuplesPerPage];
	int			count = XLogRecGetRmid(record) == RM_HEAP2_ID ? qdb_list_pruned_rows(record, offsets) : -1;
	uint32		xid;

	return count >= 0 && qdb_stamp_heap_rows(page, offsets, count, rows) &&
		qdb_count_wrongly_pruned(rows, count, NULL, 0, qdb_fate_of, &xid) == 0;
}

/* No lock is needed, because other processes change only hint bits. */
static bool
copy_doubtful_page(XLogReaderState *record, char *bytes)
{
	Buffer		buffer = pin_for_redo(XLogRecGetBlock(record, 0));
	bool		is_doubtful;

	if (!BufferIsValid(buffer))
		return false;
	is_doubtful = !removes_only_dead_rows(record, BufferGetPage(buffer));
	if (is_doubtful)
		memcpy(bytes, BufferGetPage(buffer), BLCKSZ);
	ReleaseBuffer(buffer);
	return is_doubtful;
}

bool
qdb_copy_page_to_be_pruned(XLogReaderState *record, QdbStoredPage *old)
{
	const DecodedBkpBlock *block = XLogRecGetBlock(record, 0);
	bool		is_copied;

	if (!reachedConsistency || pruning_of(record) == QDB_PRUNES_NOTHING)
		return false;
	if (!block->apply_image && (block->flags & BKPBLOCK_WILL_INIT) == 0)
		is_copied = copy_doubtful_page(record, old->bytes.data);
	else if (!(is_copied = copy_cached_page(block, old->bytes.data)) && prunes_by_image(record))
	{
		prefetch_pruned_pages(record);
		is_copied = copy_stored_page(block, old);
	}
	return is_copied && PageGetLSN(old->bytes.data) <= record->ReadRecPtr;
}

void
qdb_check_pruning(XLogReaderState *record, char *old)
{
	static QdbRowStamps before[MaxHeapTuplesPerPage];
	static QdbRowStamps after[MaxHeapTuplesPerPage];
	static QdbStoredPage new;
	const DecodedBkpBlock *block = XLogRecGetBlock(record, 0);
	QdbPageId	page = qdb_page_of_block(block);
	MemoryContext caller;
	uint32		xid;
	int			count;

	if (!copy_cached_page(block, new.bytes.data) && !copy_stored_page(block, &new))
		return;
	count = qdb_count_wrongly_pruned(before, qdb_list_stamps(old, before),
									 after, qdb_list_stamps(new.bytes.data, after), qdb_fate_of, &xid);
	if (count == 0)
		return;
	caller = qdb_enter_redo_scratch();
	qdb_damage_found(QDB_DAMAGE_TABLE,
					 psprintf("the primary has removed or revived %d rows in %s, against this node's status of "
							  "transaction %u; the page %s", count, qdb_describe_page(&page), xid,
							  qdb_keep_page("pruned", &page, old) ? "is saved in " QDB_DAMAGED_DIR :
							  "could not be saved"));
	MemoryContextSwitchTo(caller);
}
