/*-------------------------------------------------------------------------
 *
 * digest.h
 *		Page digests, which two nodes compare to find the pages that differ.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_BASE_DIGEST_H
#define QDB_BASE_DIGEST_H

#include "core/wire/transfer.h"

/*
 * Reads the range named by a DIGESTS request from fd, and writes
 * QDB_DIGEST_SIZE bytes for each complete page.  Returns the number of pages,
 * or -1 with errno set.  Does not throw errors.
 */
extern int	qdb_digest_pages(int fd, const QdbTransferRequest *request, uint8 *digests);

#endif							/* QDB_BASE_DIGEST_H */
