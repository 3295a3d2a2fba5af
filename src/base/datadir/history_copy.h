/*-------------------------------------------------------------------------
 *
 * history_copy.h
 *		A copy of the member's timeline history, with a checksum.
 *
 * These functions need shared memory, and log their failures.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_DATADIR_HISTORY_COPY_H
#define QDB_DATADIR_HISTORY_COPY_H

#include "postgres.h"

#include "access/xlogdefs.h"

#define QDB_HISTORY_COPY	QDB_DIR "/history"

/* Stores a history that was checked against the grants. */
extern void qdb_save_history(TimeLineID timeline, const char *text);

/* The timeline of the copy, or 0 if there is no valid copy. */
extern TimeLineID qdb_saved_timeline(void);

/* The palloc'd history file of the copy's timeline or one of its ancestors, or NULL. */
extern char *qdb_saved_history(TimeLineID timeline);

/*
 * Repairs the file in pg_wal if the copy covers it.  Returns true if the file was replaced.  Unless it is
 * "needed", the file may be missing or a placeholder.
 */
extern bool qdb_restore_history(TimeLineID timeline, bool needed);

/* Replaces a file in pg_wal durably.  The old one is reported as damaged if it exists or is "needed". */
extern bool qdb_replace_history(TimeLineID timeline, const char *text, bool needed);

/* qdb_history_is_acceptable() with the current replicated state. */
extern bool qdb_accepts_history(TimeLineID timeline, const char *text, size_t length);

#endif							/* QDB_DATADIR_HISTORY_COPY_H */
