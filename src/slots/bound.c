/*-------------------------------------------------------------------------
 *
 * bound.c
 *		Invalidate a user slot before it fills the primary's disk.
 *
 * Every member retains the WAL of every slot, so one forgotten consumer would stop all
 * members at about the same time, leaving none to take over.  The slot is invalidated as by
 * max_slot_wal_keep_size, and the next checkpoint removes the WAL.  The copies follow
 * through the slot list.  If max_slot_wal_keep_size is set, only that limit applies.
 *
 * Process: streamer.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include <signal.h>

#include "access/xlog.h"
#include "access/xlog_internal.h"
#include "postmaster/bgwriter.h"
#include "server/slots.h"
#include "storage/lwlock.h"

#include "base/archived.h"
#include "base/datadir/datadir.h"
#include "slots/internal.h"

#define MB				INT64CONST(1048576)
#define MARGIN_MB		1024	/* WAL keeps growing until the checkpoint ends */
#define HOLDER_MS		20		/* commits are delayed for this long */
#define CHECKPOINT_US	(30 * INT64CONST(1000000))	/* time for a checkpoint
													 * to free the WAL of the
													 * last slot */

/*
 * Find the user slot with the oldest restart_lsn before least.  The caller holds
 * ReplicationSlotControlLock.
 */
static ReplicationSlot *
find_oldest(XLogRecPtr least)
{
	ReplicationSlot *oldest = NULL;

	for (int i = 0; i < max_replication_slots; i++)
	{
		ReplicationSlot *slot = &ReplicationSlotCtl->replication_slots[i];

		if (!slot->in_use || qdb_is_own_slot(NameStr(slot->data.name)))
			continue;
		SpinLockAcquire(&slot->mutex);
		if (slot->data.persistency == RS_PERSISTENT && !qdb_slot_is_lost(slot) && slot->data.restart_lsn < least)
		{
			least = slot->data.restart_lsn;
			oldest = slot;
		}
		SpinLockRelease(&slot->mutex);
	}
	return oldest;
}

/*
 * Terminate the process that holds the slot, and invalidate the slot before the consumer can
 * reconnect. Returns false if the process is slow to exit; the next tick tries again.
 */
static bool
invalidate_slot(ReplicationSlot *slot)
{
	for (int ms = 0; ms < HOLDER_MS; ms++)
	{
		pid_t		holder;

		SpinLockAcquire(&slot->mutex);
		holder = qdb_slot_holder(slot);
		if (holder == 0)
		{
			qdb_data_lose(&slot->data);
			slot->just_dirtied = slot->dirty = true;
		}
		SpinLockRelease(&slot->mutex);
		if (holder == 0)
			return true;
		(void) kill(holder, SIGTERM);
		pg_usleep(1000);
	}
	return false;
}

/* The position from which WAL would be retained even without user slots. */
static XLogRecPtr
retained_without_slots(void)
{
	XLogRecPtr	end = GetFlushRecPtr(NULL);
	XLogRecPtr	limit = Max(qdb_wal_retention_limit_mb, wal_keep_size_mb) * MB;
	XLogRecPtr	archived = end;
	TimeLineID	timeline;

	if (XLogArchivingActive())
		qdb_read_archived(&archived, &timeline);
	return Min(end - Min(end, limit), archived);
}

void
qdb_bound_slots(int64 now)
{
	static int64 next_us = 0;
	ReplicationSlot *slot;
	bool		lost;

	if (now < next_us || max_slot_wal_keep_size_mb >= 0 || qdb_min_free_space_mb == 0 || RecoveryInProgress())
		return;
	LWLockAcquire(ReplicationSlotControlLock, LW_SHARED);
	slot = find_oldest(retained_without_slots());
	lost = slot != NULL && qdb_free_space(XLOGDIR) < qdb_min_free_space_mb * MB + MARGIN_MB * MB && invalidate_slot(slot);
	if (lost)
		ereport(WARNING,
				(errmsg("[replication] invalidating replication slot \"%s\" because the WAL it retains is about to fill the disk",
						NameStr(slot->data.name)),
				 errhint("Drop the slot, then create it again and reinitialize its consumer. To choose a different limit, set max_slot_wal_keep_size.")));
	LWLockRelease(ReplicationSlotControlLock);
	if (!lost)
		return;
	next_us = now + CHECKPOINT_US;
	qdb_save_slots();
	qdb_after_lost_slot();
	ReplicationSlotsComputeRequiredXmin(false);
	ReplicationSlotsComputeRequiredLSN();
	RequestCheckpoint(CHECKPOINT_FAST | CHECKPOINT_FORCE);
}
