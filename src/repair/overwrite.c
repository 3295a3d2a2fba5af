/*-------------------------------------------------------------------------
 *
 * overwrite.c
 *		Save rows that replay is about to overwrite.
 *
 * If the primary's disk loses a page without an error, the primary takes it for empty and starts it again.  Its record
 * then erases the good page of each standby (postgres.md 118).  The new rows may have been acknowledged, and they
 * have the places of the old ones, so replay goes on.  But the old page is kept, and the loss is reported.
 *
 * Process: startup.
 *
 *-------------------------------------------------------------------------
 */
#include "repair/repair.h"

#include "access/xlogrecovery.h"
#include "utils/memutils.h"

#include "base/datadir/damage.h"
#include "replay/replay.h"
#include "server/hooks.h"

static const RmgrData *next_heap;
static const RmgrData *next_heap2;

static int
count_rows(Page page)
{
	int			rows = 0;

	for (OffsetNumber offset = FirstOffsetNumber; offset <= PageGetMaxOffsetNumber(page); offset++)
		rows += ItemIdIsNormal(PageGetItemId(page, offset));
	return rows;
}

/* A torn page may be overwritten, so the page must not be read through the buffer manager. */
static void
save_rows(const QdbPageId *page, XLogRecPtr record)
{
	QdbStoredPage current = {0};
	char	   *bytes = current.bytes.data;
	int			rows;

	qdb_read_current_page(page, &current);
	if (current.state != QDB_STORED_SOUND || !qdb_page_has_header(bytes) || PageGetLSN(bytes) > record ||
		(rows = count_rows(bytes)) == 0)
		return;
	qdb_damage_found(QDB_DAMAGE_TABLE,
					 psprintf("the primary has overwritten %d rows in %s at %X/%X; the page %s", rows,
							  qdb_describe_page(page), LSN_FORMAT_ARGS(record),
							  qdb_keep_page("overwritten", page, bytes) ?
							  "is saved in " QDB_DAMAGED_DIR : "could not be saved"));
}

static void
check_record(XLogReaderState *record)
{
	static MemoryContext context = NULL;
	MemoryContext caller;
	RelFileLocator locator;
	BlockNumber block;

	if (!XLogRecHasBlockRef(record, 0) || (XLogRecGetBlock(record, 0)->flags & BKPBLOCK_WILL_INIT) == 0 ||
		!reachedConsistency || !qdb_shared->member)
		return;
	XLogRecGetBlockTag(record, 0, &locator, NULL, &block);
	if (block >= qdb_replayed_length(locator))
		return;
	if (context == NULL)
		context = AllocSetContextCreate(TopMemoryContext, "quantadb overwrite", ALLOCSET_SMALL_SIZES);
	caller = MemoryContextSwitchTo(context);
	save_rows(&(QdbPageId) {{locator.spcOid, locator.dbOid, locator.relNumber}, block}, record->ReadRecPtr);
	MemoryContextSwitchTo(caller);
	MemoryContextReset(context);
}

static void
redo_heap(XLogReaderState *record)
{
	check_record(record);
	next_heap->rm_redo(record);
}

static void
redo_heap2(XLogReaderState *record)
{
	check_record(record);
	next_heap2->rm_redo(record);
}

void
qdb_install_overwrite_watch(void)
{
	next_heap = qdb_wrap_rmgr(QDB_LAYER_RECOVERY, RM_HEAP_ID, &(RmgrData) {.rm_redo = redo_heap});
	next_heap2 = qdb_wrap_rmgr(QDB_LAYER_RECOVERY, RM_HEAP2_ID, &(RmgrData) {.rm_redo = redo_heap2});
}
