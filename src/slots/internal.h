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
extern bool qdb_slots_are_told(void);

/* stale.c: raises errors. */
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
