/*-------------------------------------------------------------------------
 *
 * launcher.c
 *		Periodic maintenance of user slots, and start of the slot synchronization worker.
 *
 * Process: streamer; the coordinator during a switchover.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/xlog.h"
#include "server/slots.h"
#include "storage/fd.h"
#include "storage/lwlock.h"
#include "utils/memutils.h"

#include "slots/internal.h"

#define FALLBACK_US		INT64CONST(5000000)

static bool
has_user_slots(void)
{
	bool		found = false;

	LWLockAcquire(ReplicationSlotControlLock, LW_SHARED);
	for (int i = 0; i < max_replication_slots && !found; i++)
	{
		ReplicationSlot *slot = &ReplicationSlotCtl->replication_slots[i];

		found = slot->in_use && slot->data.persistency == RS_PERSISTENT &&
			!qdb_is_own_slot(NameStr(slot->data.name));
	}
	LWLockRelease(ReplicationSlotControlLock);
	return found;
}

/* Returns false if no background worker is free. */
static bool
start_worker(void)
{
	static QdbWorker worker = {"quantadb slots", "qdb_slots_main", BgWorkerStart_RecoveryFinished,.connects = true};

	return qdb_shared->slots.latch != NULL || qdb_worker_is_running(&worker) || qdb_start_worker(&worker);
}

/* Commits are delayed while the streamer writes a list, so it does that less often than the worker. */
static void
publish_without_worker(int64 now)
{
	static int64 next_us = 0;

	if (next_us == 0)
		ereport(LOG,
				(errmsg("[replication] no background worker is free, so replication slots are synchronized to replicas only every 5 seconds"),
				 errhint("Increase max_worker_processes.")));
	if (now < next_us)
		return;
	next_us = now + FALLBACK_US;
	(void) qdb_publish_slots(true);
}

/* After the last slot was dropped, a list is due only for a new primary or a new member, which needs no worker. */
static void
keep_publishing(const QdbSlotList *published, int64 now)
{
	if (RecoveryInProgress() || !qdb_may_write() || !qdb_slots_are_announced())
		return;
	if (has_user_slots() || published->nslots > 0)
	{
		if (!start_worker())
			publish_without_worker(now);
	}
	else if (published->cluster != 0 && qdb_shared->slots.latch == NULL)
		(void) qdb_publish_slots(false);
}

bool
qdb_slots_logged(int64 since_us)
{
	QdbSharedSlots before;

	SpinLockAcquire(&qdb_shared->mutex);
	before = qdb_shared->slots;
	qdb_shared->slots.asked_us = since_us;
	SpinLockRelease(&qdb_shared->mutex);
	if (before.logged_us == since_us)
		return true;
	if (before.latch != NULL)
	{
		SetLatch(before.latch);
		return false;
	}

	/*
	 * At a shutdown, the worker wrote a last list before it exited, and no
	 * new worker can start.
	 */
	if (!has_user_slots() || !qdb_slots_are_announced() || qdb_server_is_stopping())
		return true;
	if (before.asked_us != since_us)
		(void) start_worker();
	return false;
}

/* Report a wal_level with which this node, as the primary, would invalidate the logical slots. */
static void
note_wal_level(const QdbSlotList *published)
{
	qdb_note_problem(QDB_PART_SLOTS, wal_level >= QDB_LEAST_DECODED_LEVEL || !qdb_slot_list_has_logical(published) ? "" :
					 "logical replication slots would be lost if this node became the primary: restart this server, which sets wal_level to logical");
}

/*
 * Publish the slots that would be lost if this node became the primary, for the dry run of a
 * switchover.
 */
static void
note_lost(const QdbSlotList *published)
{
	const char **names = palloc((published->nslots + 1) * sizeof(char *));
	QdbSlotsLost lost;
	int			n = 0;

	for (int i = 0; i < published->nslots; i++)
	{
		const char *name = NameStr(published->slots[i].name);
		ReplicationSlot *slot = SearchNamedReplicationSlot(name, true);
		bool		logical = published->slots[i].database != InvalidOid;

		if (!qdb_is_own_slot(name) &&
			(slot == NULL || qdb_data_is_lost(&slot->data) || (logical && wal_level < QDB_LEAST_DECODED_LEVEL)))
			names[n++] = name;
	}
	qdb_name_lost_slots(&lost, names, n);
	SpinLockAcquire(&qdb_shared->mutex);
	qdb_shared->slots_lost = lost;
	SpinLockRelease(&qdb_shared->mutex);
}

/* Force all slots to disk.  PostgreSQL skips a slot if only its confirmed position has changed. */
static void
save_positions(void)
{
	LWLockAcquire(ReplicationSlotControlLock, LW_SHARED);
	for (int i = 0; i < max_replication_slots; i++)
	{
		ReplicationSlot *slot = &ReplicationSlotCtl->replication_slots[i];

		SpinLockAcquire(&slot->mutex);
		if (slot->in_use)
			slot->just_dirtied = slot->dirty = true;
		SpinLockRelease(&slot->mutex);
	}
	LWLockRelease(ReplicationSlotControlLock);
	qdb_save_slots();
}

/*
 * Store the slot list under the ID of the new cluster, so that the copies are still recognized.
 * Their positions are saved first, because replay ignores the lists in the old cluster's WAL
 * from here on.
 */
static void
keep_slots(const char *old_cluster_id)
{
	QdbSlotList published;
	StringInfoData bytes;

	save_positions();
	if (old_cluster_id == NULL || !qdb_slot_list_load_any(QDB_SLOT_LIST, &published) || published.cluster != qdb_cluster_hash(old_cluster_id))
		return;
	published.cluster = qdb_cluster_hash(qdb_shared->identity.cluster_id);
	initStringInfo(&bytes);
	qdb_slot_list_encode(&published, &bytes);
	qdb_slot_list_save(bytes.data, bytes.len, true);
}

void
qdb_slots_keep(const char *old_cluster_id)
{
	MemoryContext context = CurrentMemoryContext;

	PG_TRY();
	{
		keep_slots(old_cluster_id);
	}
	PG_CATCH();
	{
		ErrorData  *error = qdb_take_error(context);

		LWLockReleaseAll();
		AtEOXact_Files(false);
		ereport(LOG,
				(errmsg("[replication] could not carry replication slots over to the new cluster: %s",
						error->message)));
	}
	PG_END_TRY();
}

void
qdb_slots_tick(int64 now)
{
	MemoryContext context = AllocSetContextCreate(CurrentMemoryContext, "quantadb slots", ALLOCSET_DEFAULT_SIZES);
	MemoryContext old = MemoryContextSwitchTo(context);
	QdbSlotList published;

	/* The slots and the list agree only while no list is written or replayed. */
	if (LWLockConditionalAcquire(qdb_shared->slots.lock, LW_SHARED))
	{
		(void) qdb_slot_list_load(QDB_SLOT_LIST, &published);
		note_wal_level(&published);
		note_lost(&published);
		if (RecoveryInProgress())
			qdb_drop_stale_slots(&published, now);
		LWLockRelease(qdb_shared->slots.lock);
		keep_publishing(&published, now);
	}
	if (qdb_primary_is_isolated())
		qdb_disconnect_consumers();
	qdb_bound_slots(now);
	MemoryContextSwitchTo(old);
	MemoryContextDelete(context);
}
