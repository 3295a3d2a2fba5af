/*-------------------------------------------------------------------------
 *
 * identity_internal.h
 *		Small text files with a checksum, for identity.c and promise.c.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_BASE_DATADIR_IDENTITY_INTERNAL_H
#define QDB_BASE_DATADIR_IDENTITY_INTERNAL_H

#include "postgres.h"

#define MAX_FILE		2048

extern int	qdb_try_read_checked(const char *path, char *buf, size_t size);
extern int	qdb_read_checked(const char *path, char *buf, size_t size);
extern bool qdb_write_checked(const char *path, const char *text);
extern bool qdb_write_and_close(int fd, const void *data, size_t len);

#endif							/* QDB_BASE_DATADIR_IDENTITY_INTERNAL_H */
