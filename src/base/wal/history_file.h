/*-------------------------------------------------------------------------
 *
 * history_file.h
 *		Read timeline history files.
 *
 * PostgreSQL's reader ends the process if a file is malformed, and reads only pg_wal.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_BASE_WAL_HISTORY_FILE_H
#define QDB_BASE_WAL_HISTORY_FILE_H

#include "postgres.h"

#include "access/xlogdefs.h"

#include "core/wal/history.h"

/*
 * Returns false, after a log message, if the file is unreadable or malformed; the history is then empty.  A timeline
 * without a file has no ancestors.  The parts are allocated in the current memory context, which can raise an error.
 */
extern bool qdb_history_read_in(const char *folder, TimeLineID timeline, QdbHistory *history);

/* The same for pg_wal. */
extern bool qdb_history_read(TimeLineID timeline, QdbHistory *history);

/* Raises an error instead, and also if the file names the timeline or a later one as an ancestor. */
extern QdbHistory qdb_require_history(TimeLineID timeline);

/* Leaves the history empty. */
extern void qdb_history_free(QdbHistory *history);

#endif							/* QDB_BASE_WAL_HISTORY_FILE_H */
