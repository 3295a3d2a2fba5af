/*-------------------------------------------------------------------------
 *
 * small_files.h
 *		Verify fetched files that hold no relation.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_RESYNC_SMALL_FILES_H
#define QDB_RESYNC_SMALL_FILES_H

#include "access/slru.h"
#include "catalog/pg_control.h"

#include "core/wal/commit_status.h"

#define QDB_XACTS_PER_PAGE		((uint32) BLCKSZ * 4)
#define QDB_XACTS_PER_SEGMENT	(QDB_XACTS_PER_PAGE * SLRU_PAGES_PER_SEGMENT)
#define QDB_XACT_SEGMENT_SIZE	(BLCKSZ * SLRU_PAGES_PER_SEGMENT)

/* The transactions whose final status a member has flushed with that checkpoint.  The result has no page. */
extern QdbStatusCopy qdb_final_statuses(const ControlFileData *control, const CheckPoint *checkpoint);

/* Would every connection to the directory's database fail without this file? */
extern bool qdb_is_needed_by_database(const char *path);

/* Does this node have such a file, and is it intact as far as can be told? */
extern bool qdb_has_needed_file(const char *path);

/* For one of the two files that a database needs, returns the path of the other. */
extern char *qdb_other_needed_file(const char *path);

/* "data" is the whole file.  An empty one passes, because it may be being created. */
extern bool qdb_small_file_is_damaged(const char *path, const uint8 *data, uint32 length);

#endif							/* QDB_RESYNC_SMALL_FILES_H */
