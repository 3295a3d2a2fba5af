/* internal.h - what the files of src/slots share */
#ifndef QDB_SLOTS_INTERNAL_H
#define QDB_SLOTS_INTERNAL_H

#include "core/slots.h"
#include "slots/list.h"
#include "slots/slots.h"

/* Of the logical message that carries a list.  Nobody else can write one without a database. */
#define QDB_SLOTS_PREFIX	"quantadb slots"

/* In clusters of this level all members make copies, those that may become primary later, too. */
#define QDB_SLOTS_LEVEL		2
extern bool qdb_slots_are_announced(void);

/*
 * log.c: writes a list if a slot was created or dropped since the last one, or with "positions"
 * also if one has moved.  Returns where the latest list ends in WAL.  Raises errors.
 */
extern XLogRecPtr qdb_publish_slots(bool positions);

/* announce.c: returns when a quorum knows which slots there are.  Raises errors. */
extern void qdb_announce_slots(void);

/* gate.c: true on a primary that has been without a majority for so long that it may have been replaced. */
extern bool qdb_primary_is_isolated(void);
extern bool qdb_await_quorum_unless_isolated(XLogRecPtr lsn);	/* false if isolated */
extern void qdb_disconnect_consumers(void);

/* stale.c: raises errors. */
extern void qdb_drop_stale_logical_slots(const QdbSlotList *told);
extern void qdb_drop_stale_slots(const QdbSlotList *told, int64 now);

/* bound.c: raises errors. */
extern void qdb_bound_slots(int64 now);

/* data NULL: nowhere. */
static inline QdbSlotPosition
qdb_slot_position(const ReplicationSlotPersistentData *data)
{
	QdbSlotPosition position = {0};

	if (data != NULL)
		position = (QdbSlotPosition)
	{
		data->restart_lsn, data->confirmed_flush, data->catalog_xmin
	};
	return position;
}

#endif							/* QDB_SLOTS_INTERNAL_H */
