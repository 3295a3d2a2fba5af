/*-------------------------------------------------------------------------
 *
 * replay.h
 *		Take work off the one process that replays.
 *
 * Redo itself is PostgreSQL's.  While it is behind, more of its reads are begun in advance (feature.c, runs.c),
 * and a worker writes the pages that it would have to evict (cleaner.c).  Files grow in larger steps (extend.c), and a
 * dropped relation's buffers are looked up instead of searched (feature.c).  The processor fetches pages early
 * (preload.c).
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_REPLAY_REPLAY_H
#define QDB_REPLAY_REPLAY_H

#include "base/base.h"

#include "access/xlogreader.h"

/* The next record that replay has decoded.  NULL if there is none, or if a name can mean another file from there on. */
static inline DecodedXLogRecord *
qdb_next_with_same_files(const DecodedXLogRecord *record)
{
	DecodedXLogRecord *next = record->next;

	return next == NULL || next->header.xl_rmid == RM_SMGR_ID || next->header.xl_rmid == RM_DBASE_ID ? NULL : next;
}

/* ---- cleaner.c ---- */
extern bool qdb_replay_is_behind(XLogRecPtr replayed);
extern void qdb_want_cleaner(void);
extern PGDLLEXPORT void qdb_cleaner_main(Datum arg);

/* ---- extend.c ---- */
extern void qdb_request_growth_shmem(void);
extern void qdb_attach_growth_shmem(void);

/* Before the redo of a record, and after it if the first has returned true. */
extern bool qdb_extend_for_record(XLogReaderState *record);
extern void qdb_note_initialized_blocks(XLogReaderState *record);

/* Like qdb_known_length(), but without the blocks that were added for records yet to be replayed. */
extern BlockNumber qdb_replayed_length(RelFileLocator locator);

/* In any process: is this such a block?  False does not prove the opposite. */
extern bool qdb_block_awaits_replay(RelFileLocator locator, BlockNumber block);

/* ---- runs.c ---- */

/* Notes that this block of a main fork will be read. */
extern void qdb_prefetch_run(const DecodedBkpBlock *block);

/* ---- preload.c ---- */
extern void qdb_preload_next_pages(const DecodedXLogRecord *record);

#endif							/* QDB_REPLAY_REPLAY_H */
