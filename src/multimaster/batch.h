/*-------------------------------------------------------------------------
 *
 * batch.h
 *		The messages of one or more transactions of a peer, which are applied together.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_MULTIMASTER_BATCH_H
#define QDB_MULTIMASTER_BATCH_H

#include "executor/tuptable.h"
#include "utils/tuplestore.h"

#include "multimaster/engine.h"

/* A message has the columns of quantadb_mm.changes, and then its ID if it is being held. */
#define QDB_MESSAGE_ID			QDB_NCHANGE_COLUMNS
#define QDB_NMESSAGE_COLUMNS	(QDB_NCHANGE_COLUMNS + 1)

/* All messages of a peer about home tables and schemas are held together, under this name. */
#define QDB_HOME_QUEUE			"*"

#define QDB_CHANGE_KIND_ENTRY		'l'
#define QDB_CHANGE_KIND_DESCRIPTION 'd'

typedef struct QdbBatch
{
	Tuplestorestate *messages;
	TupleTableSlot *slot;		/* the current message */
	int64		position;		/* its number, starting with 1 */
	bool		has_home_messages;
	bool		has_entries;	/* of the log of a schema */
	bool		has_rows;		/* of tables with several writers */
	bool		has_other_messages;

	/* Lists of the names of tables. */
	List	   *held;			/* their changes are left out */
	List	   *stuck;			/* so are their unordered messages */
	List	   *in_steps;		/* see QdbMergeStep */

	bool		nets;			/* see mirror.c */

	/* Foreign keys that have to be checked at the end. */
	bool		wrote_children;
	bool		removed_parents;

	/* About the table of the current message. */
	Oid			relid;
	bool		owned;
	bool		maybe_purged;
} QdbBatch;

/* batch.c */
extern QdbBatch *qdb_new_batch(void);
extern void qdb_add_message(QdbBatch *batch, Datum *values, bool *nulls);
extern void qdb_rewind_batch(QdbBatch *batch);
extern bool qdb_next_message(QdbBatch *batch);
extern char *qdb_message_text(const QdbBatch *batch, QdbChangeColumn column);
extern char qdb_message_kind(const QdbBatch *batch);
extern bool qdb_has_current_table(const QdbBatch *batch, const List *names);
extern bool qdb_is_home_message(const QdbBatch *batch);
extern bool qdb_is_unordered(const QdbBatch *batch);
extern bool qdb_is_held_whole(const QdbBatch *batch);
extern bool qdb_waits_for_ddl(const QdbBatch *batch);
extern bool qdb_is_left_out(const QdbBatch *batch);
extern void qdb_check_sharing(const QdbBatch *batch, const QdbSharedTable *table);

/* apply.c */
extern ErrorData *qdb_apply_batch(QdbBatch *batch);
extern bool qdb_ddl_gave_up(const QdbBatch *batch, const ErrorData *error);

/* mirror.c */
extern void qdb_apply_home_change(QdbBatch *batch, QdbSharedTable *table);
extern void qdb_apply_net_changes(QdbBatch *batch);
extern void qdb_check_removed_parents(QdbBatch *batch);

#endif							/* QDB_MULTIMASTER_BATCH_H */
