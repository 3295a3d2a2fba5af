/*-------------------------------------------------------------------------
 *
 * segments.h
 *		Read and check this node's WAL files along a timeline history.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_WAL_SEGMENTS_H
#define QDB_WAL_SEGMENTS_H

#include "access/timeline.h"

#include "core/wal/check.h"

extern const QdbWalFormat *qdb_wal_format(void);

/* Reads within one file.  Returns the number of bytes; if they are too few, errno is set, to ENODATA at its end. */
extern size_t qdb_read_segment(TimeLineID timeline, XLogRecPtr start, void *buffer, size_t length);

#endif							/* QDB_WAL_SEGMENTS_H */
