/*-------------------------------------------------------------------------
 *
 * archived.h
 *		How far the WAL archive is complete, as far as this member knows.
 *
 * A position counts only together with its timeline.  A forced promotion, a recovery or a failover
 * with asynchronous commits can begin the next timeline before it.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_BASE_ARCHIVED_H
#define QDB_BASE_ARCHIVED_H

#include "access/xlogdefs.h"

#include "core/state/state.h"

/* What is known of a later timeline replaces what is known of an earlier one. */
extern void qdb_note_archived(XLogRecPtr lsn, TimeLineID timeline);
extern void qdb_read_archived(XLogRecPtr *lsn, TimeLineID *timeline);

/* The position in the cluster's current history, or 0 if it is not known. */
extern XLogRecPtr qdb_archived_lsn(const QdbState *state);

/* The file quantadb/archived keeps the position across a restart.  Failures are only logged. */
extern void qdb_load_archived(void);
extern void qdb_store_archived(void);

/* Removes the file if this process has loaded or stored an earlier position. */
extern void qdb_discard_archived_before(XLogRecPtr lsn);

#endif							/* QDB_BASE_ARCHIVED_H */
