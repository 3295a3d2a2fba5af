/*-------------------------------------------------------------------------
 *
 * feature.c
 *		Wrap the redo of the records that change pages or drop relations.
 *
 * Process: startup.
 *
 *-------------------------------------------------------------------------
 */
#include "replay/replay.h"

#include "executor/instrument.h"
#include "utils/guc.h"

#include "base/epoch_record.h"
#include "base/feature.h"
#include "core/backlog/prefetch.h"
#include "server/hooks.h"
#include "server/replay.h"
#include "server/replay_files.h"

/* The clock is read once for this many references to pages. */
#define REFERENCES_PER_LOOK	128

/* With fewer writes than this between two looks, a cleaner would save little. */
#define MANY_WRITES			8

static const RmgrData *next_rmgrs[RM_MAX_ID + 1];
static QdbPrefetch prefetch;

static void
look_at_io(XLogRecPtr replayed, int64 references)
{
	static int64 written_before = 0;
	QdbReplayWork work = {qdb_now_us(), references, pgBufferUsage.shared_blks_read};

	SpinLockAcquire(&qdb_shared->mutex);
	work.flushes = qdb_shared->receiver.flushes;
	work.flushing_us = qdb_shared->receiver.flushing_us;
	SpinLockRelease(&qdb_shared->mutex);

	/* With this source, a value that the user has set prevails. */
	if (qdb_adjust_prefetch(&prefetch, work))
	{
		char		depth[12];

		snprintf(depth, sizeof(depth), "%d", prefetch.depth);
		SetConfigOption("maintenance_io_concurrency", depth, PGC_SIGHUP, PGC_S_DYNAMIC_DEFAULT);
	}
	if (pgBufferUsage.shared_blks_written - written_before >= MANY_WRITES && qdb_replay_is_behind(replayed))
		qdb_want_cleaner();
	written_before = pgBufferUsage.shared_blks_written;
}

/* A depth other than ours is the user's, and the least one means that replay finds its pages in the buffers. */
static void
look_for_run(const DecodedXLogRecord *newest)
{
	if (maintenance_io_concurrency != prefetch.depth || prefetch.depth <= QDB_LEAST_PREFETCH)
		return;
	for (const DecodedBkpBlock *block = newest->blocks; block <= newest->blocks + newest->max_block_id; block++)
	{
		if (block->in_use && block->forknum == MAIN_FORKNUM && !block->has_image &&
			(block->flags & BKPBLOCK_WILL_INIT) == 0 && block->prefetch_buffer == InvalidBuffer)
			qdb_prefetch_run(block);
	}
}

static void
redo_pages(XLogReaderState *record)
{
	static int64 references = 0;
	static int64 next_look = 0;
	bool		initializes = false;

	if (qdb_shared->member)
	{
		qdb_preload_next_pages(record->record);
		if ((references += XLogRecMaxBlockId(record) + 1) >= next_look)
		{
			next_look = references + REFERENCES_PER_LOOK;
			look_at_io(record->ReadRecPtr, references);
		}
		look_for_run(record->decode_queue_tail);
		initializes = qdb_extend_for_record(record);
	}
	next_rmgrs[XLogRecGetRmid(record)]->rm_redo(record);
	if (initializes)
		qdb_note_initialized_blocks(record);
}

/* Replay scans all of shared buffers for a dropped relation, unless it knows the length of every fork. */
static void
redo_xact(XLogReaderState *record)
{
	const RelFileLocator *dropped;
	int			count = qdb_shared->member ? qdb_dropped_relations(record, &dropped) : 0;

	for (int i = 0; i < count; i++)
	{
		SMgrRelation relation = qdb_open_storage(dropped[i]);

		for (ForkNumber fork = 0; fork <= MAX_FORKNUM; fork++)
		{
			if (smgrexists(relation, fork))
				(void) smgrnblocks(relation, fork);
		}
	}
	next_rmgrs[RM_XACT_ID]->rm_redo(record);
}

static void
install(void)
{
	static const RmgrId with_pages[] = {
		RM_XLOG_ID, RM_HEAP_ID, RM_HEAP2_ID, RM_BTREE_ID, RM_HASH_ID, RM_GIN_ID, RM_GIST_ID, RM_SPGIST_ID, RM_BRIN_ID,
		RM_GENERIC_ID, QDB_RMGR_ID
	};

	for (const RmgrId *id = with_pages; id < with_pages + lengthof(with_pages); id++)
		next_rmgrs[*id] = qdb_wrap_rmgr(QDB_LAYER_REPLAY_SPEED, *id, &(RmgrData) {.rm_redo = redo_pages});
	next_rmgrs[RM_XACT_ID] = qdb_wrap_rmgr(QDB_LAYER_REPLAY_SPEED, RM_XACT_ID, &(RmgrData) {.rm_redo = redo_xact});
}

const QdbFeature qdb_replay_feature = {
	.install = install,
	.shmem_request = qdb_request_growth_shmem,
	.shmem_startup = qdb_attach_growth_shmem,
};
