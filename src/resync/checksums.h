/*-------------------------------------------------------------------------
 *
 * checksums.h
 *		Verify pages, and add checksums if the source node has them disabled.
 *
 * Checksums are enabled on one node at a time, so a cluster can temporarily have
 * nodes with and without data checksums.  All pages of a node must match the
 * setting in its own control file.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_RESYNC_CHECKSUMS_H
#define QDB_RESYNC_CHECKSUMS_H

#include "catalog/pg_control.h"
#include "storage/block.h"

typedef enum QdbPageState
{
	QDB_PAGE_IS_VALID,
	QDB_PAGE_IS_ZERO,
	QDB_PAGE_IS_INVALID
} QdbPageState;

/* Would the server with this control file accept the page?  The data need not be aligned. */
extern QdbPageState qdb_examine_page(const ControlFileData *control, const void *data, BlockNumber block);

/*
 * Return the pages received from "source" with valid checksums.  "first" is
 * the block number of the first page in its relation, and "length" is at most
 * QDB_TRANSFER_CHUNK.  The result is either "data" itself or a buffer that is
 * valid until the next call.
 */
extern const uint8 *qdb_with_checksums(const ControlFileData *source, const uint8 *data, uint32 length,
									   BlockNumber first);

#endif							/* QDB_RESYNC_CHECKSUMS_H */
