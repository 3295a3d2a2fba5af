/*-------------------------------------------------------------------------
 *
 * digest.h
 *		Digests of pages, by which two nodes find those that differ.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_BASE_DIGEST_H
#define QDB_BASE_DIGEST_H

#include "core/transfer.h"

/*
 * Reads what a request for DIGESTS names from fd, and writes QDB_DIGEST_SIZE bytes for each whole page
 * there.  Returns how many pages; -1 with errno.  Raises no errors.
 */
extern int	qdb_digest_pages(int fd, const QdbTransferRequest *request, uint8 *digests);

#endif							/* QDB_BASE_DIGEST_H */
