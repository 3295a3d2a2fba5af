/*-------------------------------------------------------------------------
 *
 * checksums.h
 *		Data checksums of one node, and pages from another that has none.
 *
 * pg_checksums switches them node by node, so that for a while some have them and some do
 * not.  Which a node has is in its control file, and all of its pages have to agree.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_RESYNC_CHECKSUMS_H
#define QDB_RESYNC_CHECKSUMS_H

#include "catalog/pg_control.h"
#include "storage/block.h"

/*
 * The pages that came from this source, each with its checksum, the first one being block
 * first of its relation.  What it returns is data itself or lives until the next call; length is
 * at most QDB_TRANSFER_CHUNK.
 */
extern const uint8 *qdb_with_checksums(const ControlFileData *source, const uint8 *data, uint32 length,
									   BlockNumber first);

#endif							/* QDB_RESYNC_CHECKSUMS_H */
