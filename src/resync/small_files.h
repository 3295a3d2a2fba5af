/*-------------------------------------------------------------------------
 *
 * small_files.h
 *		Verify fetched files that hold no relation.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_RESYNC_SMALL_FILES_H
#define QDB_RESYNC_SMALL_FILES_H

/* Would every connection to the directory's database fail without this file? */
extern bool qdb_is_needed_by_database(const char *path);

/* "data" is the whole file.  An empty one passes, because it may be being created. */
extern bool qdb_small_file_is_damaged(const char *path, const uint8 *data, uint32 length);

#endif							/* QDB_RESYNC_SMALL_FILES_H */
