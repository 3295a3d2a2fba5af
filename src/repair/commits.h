/*-------------------------------------------------------------------------
 *
 * commits.h
 *		Keep damage to pg_xact and pg_multixact from spreading.
 *
 * These files have no checksums, and the primary acts on what they say.  Its verdicts reach the standbys as hint bits
 * in page images, and as records that remove or freeze rows (postgres.md 160).  verdicts.c and prunes.c compare
 * them with this member's own pg_xact.  status_gaps.c finds files that are short or missing.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_REPAIR_COMMITS_H
#define QDB_REPAIR_COMMITS_H

#include "repair/repair.h"

#include "access/htup_details.h"
#include "access/xlogreader.h"

#include "core/repair/row_status.h"

/* ---- fates.c ---- */
extern QdbFate qdb_fate_of(uint32 xid);

/* ---- stamps.c ---- */

/* Fills one element for each line pointer, and returns their number.  Returns 0 unless this is a table's page. */
extern int	qdb_list_stamps(char *page, QdbRowStamps rows[MaxHeapTuplesPerPage]);

/* The same for some line pointers of a heap page.  Returns false if one of them is not valid. */
extern bool qdb_stamp_heap_rows(char *page, const OffsetNumber *offsets, int count, QdbRowStamps *rows);

/* Clears the page's hints that this member's pg_xact contradicts.  Returns the transaction of one of them, or 0. */
extern TransactionId qdb_correct_hints(char *page);

/* The functions of the access method, or NULL if this build lacks it. */
extern const struct QdbTableRecords *qdb_table_records(void);

/* ---- verdicts.c ---- */
extern void qdb_install_verdict_check(void);

/* ---- prunes.c ---- */
extern QdbPageId qdb_page_of_block(const DecodedBkpBlock *block);

/* Empties a context for paths and messages, switches to it, and returns the previous one. */
extern MemoryContext qdb_enter_redo_scratch(void);

/* Before redo, and after it if the first has returned true. */
extern bool qdb_copy_page_to_be_pruned(XLogReaderState *record, QdbStoredPage *old);
extern void qdb_check_pruning(XLogReaderState *record, char *old);

/* ---- status_gaps.c ---- */
extern void qdb_install_status_gap_check(void);
extern void qdb_check_status_files_at_start(void);
extern void qdb_note_status_files_once(void);
extern void qdb_forget_status_files(void);

#endif							/* QDB_REPAIR_COMMITS_H */
