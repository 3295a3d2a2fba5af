/*-------------------------------------------------------------------------
 *
 * durable_internal.h
 *		The parts of durable_file.c that only identity.c and promise.c use.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_BASE_DATADIR_DURABLE_INTERNAL_H
#define QDB_BASE_DATADIR_DURABLE_INTERNAL_H

#include "postgres.h"

#define MAX_FILE		2048
#define UNREADABLE		(-2)
#define CRC_LINE		13		/* "crc=", eight digits, newline */

extern int	qdb_try_read_checked(const char *path, char *buf, size_t size);
extern int	qdb_read_checked(const char *path, char *buf, size_t size);
extern bool qdb_write_checked(const char *path, const char *text);
extern bool qdb_write_and_close(int fd, const void *data, size_t len);
extern bool qdb_sync_directory(const char *path);

/* The two halves of a replacement, for contents that depend on the new file.  temp has MAXPGPATH bytes. */
extern int	qdb_open_temp(const char *path, char *temp);
extern bool qdb_finish_file(const char *path, const char *temp, int fd, const void *data, size_t len);

#endif							/* QDB_BASE_DATADIR_DURABLE_INTERNAL_H */
