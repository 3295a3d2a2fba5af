/*-------------------------------------------------------------------------
 *
 * floor.h
 *		The floor: the position up to which this member has flushed valid WAL (I29).
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_BASE_FLOOR_H
#define QDB_BASE_FLOOR_H

#include "base/datadir/identity.h"

#include "access/xlogdefs.h"

#define QDB_FLOOR_FILE		QDB_DIR "/floor"

/* Call after the flush, with the end of a record.  Does not wait for the disk.  Logs a failure. */
extern void qdb_raise_floor(TimeLineID timeline, XLogRecPtr record_end);

/*
 * A trim does not lower the floor, so it can lie past a switch point; see qdb_needed_part().  Returns false, with both
 * results 0, if there is none.  errno is then 0, unless the file could not be read.
 */
extern bool qdb_read_floor(TimeLineID *timeline, XLogRecPtr *record_end);

/* In the coordinator: syncs the file in the background once a second. */
extern void qdb_floor_tick(void);

/* In the postmaster, when the WAL is replaced.  Durable.  Logs a failure. */
extern bool qdb_remove_floor(void);

#endif							/* QDB_BASE_FLOOR_H */
