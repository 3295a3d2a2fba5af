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

typedef struct QdbBatch
{
	Tuplestorestate *messages;
	TupleTableSlot *slot;		/* the current message */
	bool		only_rows;

	/* Lists of the names of tables. */
	List	   *held;			/* their changes are left out */
	List	   *stuck;			/* so are their unordered messages */
	List	   *in_steps;		/* see QdbMergeStep */

	/* About the table of the current message. */
	Oid			relid;
	bool		owned;
	bool		maybe_purged;
} QdbBatch;

extern QdbBatch *qdb_new_batch(void);
extern void qdb_add_message(QdbBatch *batch, Datum *values, bool *nulls);
extern bool qdb_next_message(QdbBatch *batch);
extern char *qdb_message_text(const QdbBatch *batch, QdbChangeColumn column);
extern bool qdb_is_unordered(const QdbBatch *batch);
extern bool qdb_is_left_out(const QdbBatch *batch);
extern ErrorData *qdb_apply_batch(QdbBatch *batch);

#endif							/* QDB_MULTIMASTER_BATCH_H */
