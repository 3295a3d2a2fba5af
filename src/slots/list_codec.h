/*-------------------------------------------------------------------------
 *
 * list_codec.h
 *		The list of user slots, and its encoding.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_SLOTS_LIST_CODEC_H
#define QDB_SLOTS_LIST_CODEC_H

#include "postgres.h"

#include "lib/stringinfo.h"
#include "replication/slot.h"

#define QDB_SLOT_FILE_NAME	80

/* A file below pg_logical that decoding needs: a snapshot or a rewrite mapping. */
typedef struct QdbSlotFile
{
	char		name[QDB_SLOT_FILE_NAME];	/* "snapshots/..." or
											 * "mappings/..." */
	uint32		length;
	char	   *data;
} QdbSlotFile;

typedef struct QdbSlotList
{
	uint64		cluster;		/* qdb_cluster_hash(); lists of other clusters
								 * are ignored */
	int			nslots;
	ReplicationSlotPersistentData *slots;
	int			ngone;
	NameData   *gone;			/* dropped since the previous list */
	int			nfiles;
	QdbSlotFile *files;
	bool		unknown;		/* empty only because its file is unreadable or damaged */
} QdbSlotList;

/* The encoding can use the server's structs, because all members run the same major version. */
extern void qdb_slot_list_encode(const QdbSlotList *list, StringInfo out);

/* The result is palloc'd, and file contents point into data.  Returns false if the input is invalid. */
extern bool qdb_slot_list_decode(const char *data, Size length, QdbSlotList *list);

#endif							/* QDB_SLOTS_LIST_CODEC_H */
