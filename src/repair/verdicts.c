/*-------------------------------------------------------------------------
 *
 * verdicts.c
 *		Compare what the primary has concluded from its pg_xact with this member's own.
 *
 * A wrong hint is cleared before its image is restored, so no query sees it.  That is also done before consistency,
 * because replay can be repeated.  But pg_xact may then be truncated ahead of replay, so nothing is reported.
 *
 * prunes.c checks the records that remove or freeze rows.
 *
 * Process: startup.
 *
 *-------------------------------------------------------------------------
 */
#include "repair/commits.h"

#include "access/xlogrecovery.h"

#include "base/datadir/damage.h"
#include "base/epoch_record.h"
#include "server/hooks.h"

static const RmgrData *next_rmgrs[RM_MAX_ID + 1];

/* One transaction can have written any number of pages. */
static void
report_hint(const DecodedBkpBlock *block, TransactionId xid)
{
	static TransactionId reported = InvalidTransactionId;
	QdbPageId	page = qdb_page_of_block(block);
	MemoryContext caller;

	if (xid == reported || !reachedConsistency)
		return;
	reported = xid;
	caller = qdb_enter_redo_scratch();
	qdb_damage_found(QDB_DAMAGE_TABLE,
					 psprintf("the primary and this node disagree on whether transaction %u has committed; "
							  "ignored the primary's hint bits in %s", xid, qdb_describe_page(&page)));
	MemoryContextSwitchTo(caller);
}

/* The record then refers to the unpacked copy, so that no image is decompressed twice (postgres.md 161). */
static void
correct_image(XLogReaderState *record, int id)
{
	static PGAlignedBlock images[XLR_MAX_BLOCK_ID + 1];
	DecodedBkpBlock *block = XLogRecGetBlock(record, id);
	TransactionId xid;

	/* Redo reports an invalid image. */
	if (!block->in_use || !block->has_image || !block->apply_image || block->forknum != MAIN_FORKNUM ||
		!RestoreBlockImage(record, id, images[id].data))
		return;
	block->bkp_image = images[id].data;
	block->bimg_len = BLCKSZ;
	block->bimg_info = BKPIMAGE_APPLY;
	block->hole_offset = block->hole_length = 0;
	if ((xid = qdb_correct_hints(images[id].data)) != InvalidTransactionId)
		report_hint(block, xid);
}

static void
redo(XLogReaderState *record)
{
	static QdbStoredPage old;
	bool		prunes = false;

	if (qdb_shared->member)
	{
		for (int id = 0; id <= XLogRecMaxBlockId(record); id++)
			correct_image(record, id);
		prunes = qdb_copy_page_to_be_pruned(record, &old);
	}
	next_rmgrs[XLogRecGetRmid(record)]->rm_redo(record);
	if (prunes)
		qdb_check_pruning(record, old.bytes.data);
}

void
qdb_install_verdict_check(void)
{
	static const RmgrId ids[] = {RM_XLOG_ID, RM_HEAP_ID, RM_HEAP2_ID, QDB_RMGR_ID};

	for (size_t i = 0; i < lengthof(ids); i++)
		next_rmgrs[ids[i]] = qdb_wrap_rmgr(QDB_LAYER_COMMIT_STATUS, ids[i], &(RmgrData) {.rm_redo = redo});
}
