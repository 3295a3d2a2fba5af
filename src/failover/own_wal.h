/*-------------------------------------------------------------------------
 *
 * own_wal.h
 *		Find records and ends in this node's WAL.
 *
 * Process: resync worker, coordinator, postmaster.  Raises errors.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_OWN_WAL_H
#define QDB_OWN_WAL_H

#include "postgres.h"

#include "base/wal/wal_path.h"
#include "catalog/pg_control.h"
#include "core/wal/rewind.h"
#include "failover/wal_files.h"

/* A transient path, in the current memory context. */
extern QdbWalPath *qdb_wal_path(const char *folder, QdbHistory history);

/* From the history file in pg_wal.  Returns NULL, after a log message, if that cannot be read. */
extern QdbWalPath *qdb_local_wal_path(TimeLineID tip);

/* Is it the record that makes the bytes from here on count for the grant? */
extern bool qdb_begins_epoch(XLogReaderState *reader, const QdbGrant *grant);

/*
 * The end of the last whole record of a path, read from the start of a record on, and
 * no further than limit; 0: there is none.
 */
extern XLogRecPtr qdb_last_record_end(QdbWalPath *path, XLogRecPtr start, XLogRecPtr limit);

/*
 * Do valid records lead from "start" to the flush position "flush"?  The last one may continue past it.  Sets *end
 * to the end of the last whole record, or to "start".
 */
extern bool qdb_wal_is_intact(QdbWalPath *path, XLogRecPtr start, XLogRecPtr flush, XLogRecPtr *end);

/*
 * The checkpoint at which recovery starts, with the next transaction ID of its record.  That of the control file can be
 * a later checkpoint's (postgres.md 176), and is returned only if the record cannot be read.
 */
extern CheckPoint qdb_logged_checkpoint(const ControlFileData *control);

/* The newest timeline that startup would follow from this one, by the files in pg_wal. */
extern TimeLineID qdb_newest_timeline(TimeLineID from);

#endif							/* QDB_OWN_WAL_H */
