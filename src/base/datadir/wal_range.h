/*-------------------------------------------------------------------------
 *
 * wal_range.h
 *		Find out how far back the WAL in pg_wal reaches without a gap.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_BASE_DATADIR_WAL_RANGE_H
#define QDB_BASE_DATADIR_WAL_RANGE_H

#include "access/xlogdefs.h"

/*
 * Returns the start of the consecutive segments, of any timeline, that end
 * with the segment containing lsn.  Returns a position after lsn if that
 * segment is missing.  Can throw errors.
 */
extern XLogRecPtr qdb_wal_reaches_back_to(XLogRecPtr lsn);

#endif							/* QDB_BASE_DATADIR_WAL_RANGE_H */
