/*-------------------------------------------------------------------------
 *
 * list.h
 *		The list of user slots that the primary sends to the other members in its WAL.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_SLOTS_LIST_H
#define QDB_SLOTS_LIST_H

#include "slots/list_codec.h"

#include "base/callbacks.h"
#include "base/monitor/user_slots.h"

/* Load the last list that this node wrote or replayed.  Returns false if it is missing or unreadable. */
extern bool qdb_slot_list_load(const char *path, QdbSlotList *list);

/* The same, but also accepts the list of another cluster. */
extern bool qdb_slot_list_load_any(const char *path, QdbSlotList *list);
extern bool qdb_slot_list_has_logical(const QdbSlotList *list);

/* Can raise errors.  Without sync_name, a power failure may bring the previous list back. */
extern void qdb_slot_list_save(const char *data, Size length, bool sync_name);

extern const ReplicationSlotPersistentData *qdb_slot_in_list(const QdbSlotList *list, const char *name);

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
