/*-------------------------------------------------------------------------
 *
 * bound.c
 *		A user's slot is given up before it fills the primary's disk.
 *
 * Every member keeps the WAL of every slot, so one forgotten consumer would stop all of them at about the
 * same time, with nobody left to take over.  The slot is marked as lost, as max_slot_wal_keep_size does it,
 * and the next checkpoint removes the WAL.  The copies follow the primary's list.  Where that setting
 * names a bound, it alone counts.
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

#include "base/disk_space.h"
#include "slots/internal.h"

#define MB				INT64CONST(1048576)
#define MARGIN_MB		1024	/* WAL grows on until the checkpoint is done */
#define HOLDER_MS		20		/* commits wait meanwhile */
#define CHECKPOINT_US	(30 * INT64CONST(1000000))	/* for it to show what the
													 * last slot has freed */

/* The user's slot that keeps most, if that is from before least.  The caller holds ReplicationSlotControlLock. */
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

/* A consumer that holds it is ended, and must not be back first.  False: it takes longer; the next turn tries again. */
static bool
give_up(ReplicationSlot *slot)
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

/* WAL from here on would stay without the users' slots too. */
static XLogRecPtr
kept_anyway(void)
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
	slot = find_oldest(kept_anyway());
	lost = slot != NULL && qdb_free_space(XLOGDIR) < qdb_min_free_space_mb * MB + MARGIN_MB * MB && give_up(slot);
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
