/*-------------------------------------------------------------------------
 *
 * decoding.h
 *		Version compatibility for changes queued by logical decoding.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_SERVER_DECODING_H
#define QDB_SERVER_DECODING_H

#include "server/server.h"

#include "replication/reorderbuffer.h"

#if PG_VERSION_NUM < 180000
#define ReorderBufferAllocChange	ReorderBufferGetChange
#define ReorderBufferAllocTupleBuf	ReorderBufferGetTupleBuf
#endif

/* The file locator of the changed relation. */
#if PG_VERSION_NUM >= 160000
#define QdbChangeLocator(change)	((change)->data.tp.rlocator)
#else
#define QdbChangeLocator(change)	((change)->data.tp.relnode)
#endif

/* A row of a change, and the heap tuple that it contains. */
#if PG_VERSION_NUM >= 170000
typedef HeapTuple QdbDecodedRow;
#define QdbDecodedTuple(row)	(row)
#else
typedef ReorderBufferTupleBuf *QdbDecodedRow;
#define QdbDecodedTuple(row)	(&(row)->tuple)
#endif

#endif							/* QDB_SERVER_DECODING_H */
