/*-------------------------------------------------------------------------
 *
 * list.h
 *		The list of user slots that the primary sends to the other members in its WAL.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_SLOTS_LIST_H
#define QDB_SLOTS_LIST_H

#include "postgres.h"

#include "lib/stringinfo.h"
#include "replication/slot.h"

#include "base/callbacks.h"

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

/* Load the last list that this node wrote or replayed.  Returns false if it is missing or unreadable. */
extern bool qdb_slot_list_load(const char *path, QdbSlotList *list);

/* The same, but also accepts the list of another cluster. */
extern bool qdb_slot_list_load_any(const char *path, QdbSlotList *list);
extern bool qdb_slot_list_has_logical(const QdbSlotList *list);

/* Can raise errors.  Without sync_name, a power failure may bring the previous list back. */
extern void qdb_slot_list_save(const char *data, Size length, bool sync_name);

extern const ReplicationSlotPersistentData *qdb_slot_in_list(const QdbSlotList *list, const char *name);

/* Is this an internal slot of QuantaDB or PostgreSQL, as opposed to a user slot? */
extern bool qdb_is_own_slot(const char *name);

/*
 * A physical slot that was created on a replica serves a standby of that node, so it is not
 * copied even while the node is the primary.  The mark is stored in a field that only logical
 * slots use.
 */
extern void qdb_mark_local(ReplicationSlotPersistentData *data);
extern bool qdb_is_local(const ReplicationSlotPersistentData *data);

/* Write the file below pg_logical, unless it exists with at least that length.  Can raise errors. */
extern void qdb_slot_file_write(const QdbSlotFile *file);

#endif							/* QDB_SLOTS_LIST_H */
