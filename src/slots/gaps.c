/*-------------------------------------------------------------------------
 *
 * gaps.c
 *		Invalidate the logical slots whose consumers could silently miss changes (I41).
 *
 * After a recovery, or a forced promotion that discards WAL, a consumer may have received commits that are lost.  It
 * then takes every new commit before its position for one that it has.  The server cannot tell which consumers are
 * affected, because some compare positions themselves, so all slots from before the loss are invalidated.
 *
 * The rule depends only on the replicated state and a slot's restart_lsn, which no consumer can advance without
 * decoding.  So it also holds on the next primary, if this one fails before it has published the slots.
 *
 * A primary with too low a wal_level writes WAL that cannot be decoded, which is a gap too.
 *
 * Process: those that publish slots, or decode from them; for a copy, startup and the backend that promotes it.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "server/slots.h"
#include "storage/lwlock.h"

#include "core/state/loss.h"
#include "slots/internal.h"

#define ANY_POSITION	PG_UINT64_MAX

#define LOSS_REASON		"its consumer may have received commits that were lost in a recovery or forced promotion"
#define LOSS_HINT		"Drop the slot, create it again, and reinitialize its consumer."

static XLogRecPtr
last_loss(void)
{
	XLogRecPtr	lsn;

	LWLockAcquire(qdb_shared->state_lock, LW_SHARED);
	lsn = qdb_last_loss(&qdb_shared->state);
	LWLockRelease(qdb_shared->state_lock);
	return lsn;
}

/* A slot that is being created has no position yet. */
static void
invalidate_slots(XLogRecPtr upto, const char *reason, const char *hint)
{
	LWLockAcquire(ReplicationSlotControlLock, LW_SHARED);
	for (int i = 0; i < max_replication_slots; i++)
	{
		ReplicationSlot *slot = &ReplicationSlotCtl->replication_slots[i];
		bool		lost;

		SpinLockAcquire(&slot->mutex);
		lost = slot->in_use && slot->data.database != InvalidOid && !qdb_slot_is_lost(slot) &&
			slot->data.restart_lsn <= upto;
		if (lost)
			qdb_data_lose(&slot->data);
		slot->just_dirtied = slot->dirty = slot->dirty || lost;
		SpinLockRelease(&slot->mutex);
		if (lost)
			ereport(LOG,
					(errmsg("[replication] invalidating logical replication slot \"%s\" because %s",
							NameStr(slot->data.name), reason),
					 errhint("%s", hint)));
	}
	LWLockRelease(ReplicationSlotControlLock);
}

static void
invalidate_before(XLogRecPtr loss)
{
	if (wal_level < QDB_LEAST_DECODED_LEVEL)
		invalidate_slots(ANY_POSITION, "wal_level on this primary is lower than \"logical\"",
						 "Set wal_level to \"logical\" on every node, then drop the slot and create it again.");
	else if (loss != InvalidXLogRecPtr && !qdb_keep_slots_after_loss)
		invalidate_slots(loss, LOSS_REASON, LOSS_HINT);
}

void
qdb_invalidate_slots_with_gaps(void)
{
	invalidate_before(last_loss());
}

/* Nothing shows whether the original went on after the copy was taken. */
void
qdb_lose_slots_of_copy(void)
{
	invalidate_before(ANY_POSITION);
	qdb_save_slots();
}

/*
 * Called for each record that is decoded, because a consumer can connect before its slot is invalidated.  The last
 * loss does not change while a server is the primary.
 */
void
qdb_refuse_slot_with_gap(const ReplicationSlot *slot)
{
	static XLogRecPtr loss = ANY_POSITION;

	if (loss == ANY_POSITION)
		loss = last_loss();
	if (loss != InvalidXLogRecPtr && slot->data.restart_lsn <= loss && !qdb_keep_slots_after_loss)
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("cannot read from replication slot \"%s\" because %s", NameStr(slot->data.name), LOSS_REASON),
				 errhint(LOSS_HINT)));
}
