/*-------------------------------------------------------------------------
 *
 * lengths.h
 *		Find relations whose files are short or missing; see core/repair/length.h.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_REPAIR_LENGTHS_H
#define QDB_REPAIR_LENGTHS_H

#include "repair/repair.h"

#include "catalog/pg_control.h"

#include "core/repair/length.h"

/* The format of quantadb/lengths.  The entries are sorted. */
typedef struct QdbLengths
{
	uint32		crc;
	uint32		count;
	XLogRecPtr	redo;			/* of the checkpoint for which they were measured */
	QdbLength	entries[FLEXIBLE_ARRAY_MEMBER];
} QdbLengths;

static inline size_t
qdb_lengths_size(size_t count)
{
	return offsetof(QdbLengths, entries) + count * sizeof(QdbLength);
}

static inline QdbPageId
qdb_block_of(const QdbLength *length, BlockNumber block)
{
	return (QdbPageId) {{length->tablespace, length->database, length->relation, MAIN_FORKNUM}, block};
}

/* ---- lengths.c: these log their failures, and return palloc'd results ---- */
extern QdbLengths *qdb_load_lengths(void);
extern void qdb_store_lengths(QdbLengths *lengths);
extern void qdb_void_lengths(void);
extern QdbLengths *qdb_add_new_relations(const QdbLengths *lengths);
extern QdbLength *qdb_find_length(QdbLengths *lengths, const QdbLength *key);
extern void qdb_measure_again(QdbLength *length, const QdbRedoPoints *redo, bool is_start);

/* ---- old_lengths.c ---- */
extern QdbLengths *qdb_advance_lengths(const QdbLengths *old, const CheckPoint *checkpoint);

/* ---- short_files.c ---- */
extern void qdb_install_length_check(void);
extern void qdb_check_lengths_at_start(void);
extern QdbLengths *qdb_current_lengths(void);
extern void qdb_publish_lengths(const QdbLengths *lengths);
extern void qdb_confirm_lost_block(const QdbPageId *page);
extern const char *qdb_why_file_is_short(void);

/* ---- measure.c ---- */
extern bool qdb_lengths_need_worker(void);
extern bool qdb_lengths_tick(void);

/* ---- no_copy.c ---- */
extern void qdb_take_losses(QdbPageMail *mail);
extern bool qdb_all_lack_same_blocks(const QdbLengths *lengths);
extern bool qdb_invalidate_lost_blocks(const QdbLength *length);

#endif							/* QDB_REPAIR_LENGTHS_H */
