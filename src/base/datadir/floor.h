/*-------------------------------------------------------------------------
 *
 * floor.h
 *		The floor: the position up to which this member has flushed valid WAL (I29).
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_BASE_FLOOR_H
#define QDB_BASE_FLOOR_H

#include "base/datadir/floor_file.h"

#include "access/xlogdefs.h"

/* Call after the flush, with the end of a record.  Does not wait for the disk.  Logs a failure. */
extern void qdb_raise_floor(TimeLineID timeline, XLogRecPtr record_end);

/*
 * A trim does not lower the floor, so it can lie past a switch point; see qdb_needed_part().  Returns false, with both
 * results 0, if there is none.  errno is then 0, unless the file could not be read.
 */
extern bool qdb_read_floor(TimeLineID *timeline, XLogRecPtr *record_end);

/* In the coordinator: syncs the file in the background once a second. */
extern void qdb_floor_tick(void);

/* May this member have flushed more than qdb_read_floor() says, because the file was damaged? */
extern bool qdb_floor_is_lost(void);

/* In the coordinator: makes the file valid, but leaves the floor lost.  Logs a failure. */
extern void qdb_renew_floor(void);

/* In the coordinator, once the member has all WAL that it may have acknowledged.  Logs a failure. */
extern void qdb_complete_floor(TimeLineID timeline, XLogRecPtr record_end);

#endif							/* QDB_BASE_FLOOR_H */
