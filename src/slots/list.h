/*-------------------------------------------------------------------------
 *
 * list.h
 *		The users' slots as the primary's WAL tells them to the other members.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_SLOTS_LIST_H
#define QDB_SLOTS_LIST_H

#include "postgres.h"

#include "lib/stringinfo.h"
#include "replication/slot.h"

#include "base/effects.h"

#define QDB_SLOT_FILE_NAME	80

/* What decoding needs beside WAL: snapshots and mappings, below pg_logical. */
typedef struct QdbSlotFile
{
	char		name[QDB_SLOT_FILE_NAME];	/* "snapshots/..." or
											 * "mappings/..." */
	uint32		length;
	char	   *data;
} QdbSlotFile;

typedef struct QdbSlotList
{
	uint64		cluster;		/* qdb_cluster_hash: another one's list says
								 * nothing here */
	int			nslots;
	ReplicationSlotPersistentData *slots;
	int			ngone;
	NameData   *gone;			/* dropped since the list before */
	int			nfiles;
	QdbSlotFile *files;
} QdbSlotList;

/* The bytes are the same on all members: they run one major version. */
extern void qdb_slot_list_encode(const QdbSlotList *list, StringInfo out);

/* palloc'd, the files' data within the bytes.  False: they are no list. */
extern bool qdb_slot_list_decode(const char *data, Size length, QdbSlotList *list);

/* QDB_SLOT_LIST: the last one that this node has written or replayed.  False: there is none that can be read. */
extern bool qdb_slot_list_load(const char *path, QdbSlotList *list);

/* Also one of another cluster. */
extern bool qdb_slot_list_load_any(const char *path, QdbSlotList *list);
extern bool qdb_slot_list_has_logical(const QdbSlotList *list);

/* Raises errors.  Without sync_name a loss of power may bring the list before this one back. */
extern void qdb_slot_list_save(const char *data, Size length, bool sync_name);

extern const ReplicationSlotPersistentData *qdb_slot_in_list(const QdbSlotList *list, const char *name);

/* Ours and the server's are no user's. */
extern bool qdb_is_own_slot(const char *name);

/*
 * A physical slot that was made on a replica is for a standby behind that very node: it stays there, also
 * while the node is primary.  The mark is in a field that only logical slots use.
 */
extern void qdb_mark_local(ReplicationSlotPersistentData *data);
extern bool qdb_is_local(const ReplicationSlotPersistentData *data);

/* Below pg_logical, with its folder; raises errors.  Nothing where the file is there in that length. */
extern void qdb_slot_file_write(const QdbSlotFile *file);

#endif							/* QDB_SLOTS_LIST_H */
