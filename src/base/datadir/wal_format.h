/*-------------------------------------------------------------------------
 *
 * wal_format.h
 *		The layout of this server's WAL, for core/wal/check.h.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_BASE_WAL_FORMAT_H
#define QDB_BASE_WAL_FORMAT_H

#include "access/xlog.h"

#include "core/wal/check.h"

static inline XLogRecPtr
qdb_segment_start(XLogRecPtr position)
{
	return position - position % wal_segment_size;
}

static inline XLogRecPtr
qdb_segment_end(XLogRecPtr position)
{
	return qdb_segment_start(position) + wal_segment_size;
}

extern const QdbWalFormat *qdb_wal_format(void);

#endif							/* QDB_BASE_WAL_FORMAT_H */
