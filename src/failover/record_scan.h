/*-------------------------------------------------------------------------
 *
 * record_scan.h
 *		Step through the valid records of a granted timeline, in constant memory.
 *
 * PostgreSQL's reader assembles each record, and a record can have a gigabyte.  The coordinator sends no
 * heartbeats meanwhile.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_FAILOVER_RECORD_SCAN_H
#define QDB_FAILOVER_RECORD_SCAN_H

#include "access/xlogdefs.h"

#include "base/wal/wal_path.h"
#include "core/state/state.h"
#include "core/wal/check.h"

typedef struct QdbRecordScan
{
	QdbWalCheck check;			/* "last", "end" and "record" describe the current record */
	QdbWalPath	path;			/* see its read_error */

	/* Private. */
	QdbTimelinePart parts[QDB_MAX_GRANTS + 1];
	XLogRecPtr	loaded;			/* address of "page", or 0 */
	PGAlignedXLogBlock page;
} QdbRecordScan;

/* Begins between two records. */
extern void qdb_begin_record_scan(QdbRecordScan *scan, const QdbState *state, TimeLineID timeline, XLogRecPtr start);

/* Begins anywhere, and moves to the first record that starts at or after "from".  Returns false if there is none. */
extern bool qdb_seek_record(QdbRecordScan *scan, const QdbState *state, TimeLineID timeline, XLogRecPtr from);

/* Returns false at an invalid record, and after a read error. */
extern bool qdb_next_record(QdbRecordScan *scan);

/* Is the current record the grant's epoch record?  Sets check.error if it turns out to be invalid or unreadable. */
extern bool qdb_scan_begins_epoch(QdbRecordScan *scan, const QdbGrant *grant);

/* Closes the file.  The public fields stay valid. */
extern void qdb_end_record_scan(QdbRecordScan *scan);

#endif							/* QDB_FAILOVER_RECORD_SCAN_H */
