/* internal.h - declarations shared by the files in src/slots */
#ifndef QDB_SLOTS_INTERNAL_H
#define QDB_SLOTS_INTERNAL_H

#include "core/wal/slots.h"
#include "slots/list.h"
#include "slots/slots.h"

/*
 * Prefix of the logical message that carries a slot list.  Users cannot forge one: theirs name
 * a database.
 */
#define QDB_SLOTS_PREFIX	"quantadb slots"

/* Below this cluster version a primary of 0.5.0 writes no lists, so that copies would become stale. */
#define QDB_SLOTS_LEVEL		2
extern bool qdb_slots_are_announced(void);

/*
 * log.c: write a slot list if a slot was created or dropped since the last list or, with
 * "positions", if one has advanced.  Returns the end of the latest list in WAL.  Can raise
 * errors.
 */
extern XLogRecPtr qdb_publish_slots(bool positions);

/* gaps.c: on a primary.  The first does not save the slots. */
extern void qdb_invalidate_slots_with_gaps(void);
extern void qdb_refuse_slot_with_gap(const ReplicationSlot *slot);

/* log.c: when this process should next publish positions that have advanced. */
extern int64 qdb_positions_due_us;

/* log.c: write a slot list even if nothing has changed.  Can raise errors. */
extern void qdb_publish_slots_now(void);

/* log.c: store the slots of a server that is no member yet as the list of that cluster. */
extern void qdb_store_first_slot_list(const char *cluster_id);

/* upgrade.c: the longest pause of the major upgrade that is draining now, or 0. */
extern int64 qdb_upgrade_drain_us(void);

/*
 * upgrade.c: false while a major upgrade has to wait for logical consumers.  Aborts the upgrade if
 * that takes too long.  Can raise errors, and leaks memory.
 */
extern bool qdb_consumers_have_finished(int64 since_us);

/* quorum_wait.c: wait until a quorum has the current set of slots, if it must.  Can raise errors. */
extern bool qdb_must_announce_slots(void);
extern void qdb_announce_slots(void);

/*
 * quorum_wait.c: true on a primary that has lacked a majority for so long that it may have been
 * replaced.
 */
extern bool qdb_primary_is_isolated(void);
extern void qdb_disconnect_consumers(void);

/* stale.c: these can raise errors. */
extern void qdb_drop_stale_logical_slots(const QdbSlotList *published);
extern void qdb_drop_stale_slots(const QdbSlotList *published, int64 now);

/* bound.c: can raise errors. */
extern void qdb_bound_slots(int64 now);

/* Returns all zeros if data is NULL. */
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
