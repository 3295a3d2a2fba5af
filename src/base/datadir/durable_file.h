/*-------------------------------------------------------------------------
 *
 * durable_file.h
 *		Durable replacement of small files.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_BASE_DATADIR_DURABLE_FILE_H
#define QDB_BASE_DATADIR_DURABLE_FILE_H

#include "postgres.h"

#define QDB_DIR					"quantadb"	/* below $PGDATA */

/*
 * Atomically and durably replaces a small file below $PGDATA/quantadb.  Logs a
 * failure and returns false.
 */
extern bool qdb_write_file(const char *path, const void *data, size_t len);

#endif							/* QDB_BASE_DATADIR_DURABLE_FILE_H */
