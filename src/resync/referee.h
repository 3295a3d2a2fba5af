/*-------------------------------------------------------------------------
 *
 * referee.h
 *		A second member's opinion on what no checksum of the source covers.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_RESYNC_REFEREE_H
#define QDB_RESYNC_REFEREE_H

#include "lib/stringinfo.h"
#include "utils/hsearch.h"

#include "resync/clone.h"

/* A file that holds no relation. */
typedef struct QdbListedFile
{
	char		path[QDB_SERVED_PATH_SIZE]; /* key */
	uint32		id;
	uint64		size;
} QdbListedFile;

typedef struct QdbReferee
{
	QdbClone   *clone;
	uint64		member;
	QdbFetch   *fetch;
	QdbManifestInfo info;
	bool		is_recent;		/* its files are no older than the clone's redo point */
	HTAB	   *files;			/* QdbListedFile */
	HTAB	   *source_files;
} QdbReferee;

/* "files" has the source's encoded entries of kind FILE.  Fails the source's fetch if it is contradicted. */
extern bool qdb_clone_consult_referee(QdbClone *clone, const StringInfoData *files);

/* These return false if either fetch has failed.  The first also fills referee->files, which the second needs. */
extern bool qdb_clone_check_gaps(QdbReferee *referee);
extern bool qdb_clone_check_commits(QdbReferee *referee);

static inline void
qdb_note_listed_file(HTAB *files, const QdbManifestEntry *entry)
{
	QdbListedFile *file = hash_search(files, entry->path, HASH_ENTER, NULL);

	file->id = entry->id;
	file->size = entry->size;
}

#endif							/* QDB_RESYNC_REFEREE_H */
