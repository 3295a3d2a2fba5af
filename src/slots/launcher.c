/*-------------------------------------------------------------------------
 *
 * launcher.c
 *		Starts the process that tells of slots, where there are any.
 *
 * Process: streamer; the coordinator at a handover.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/xlog.h"
#include "postmaster/bgworker.h"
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

bool
qdb_slots_are_announced(void)
{
	uint32		level;

	LWLockAcquire(qdb_shared->state_lock, LW_SHARED);
	level = qdb_shared->state.level;
	LWLockRelease(qdb_shared->state_lock);
	return qdb_shared->member && level >= QDB_SLOTS_LEVEL;
}

static bool
is_wanted(const QdbSlotList *told)
{
	return !RecoveryInProgress() && qdb_may_write() && qdb_slots_are_announced() &&
		(has_user_slots() || told->nslots > 0);
}

/* False if max_worker_processes leaves no room for it. */
static bool
start_worker(void)
{
	static BackgroundWorkerHandle *last = NULL;
	BackgroundWorker worker;
	MemoryContext old;
	pid_t		pid;
	bool		started;

	if (qdb_shared->slots.latch != NULL || (last != NULL && GetBackgroundWorkerPid(last, &pid) != BGWH_STOPPED))
		return true;
	if (last != NULL)
		pfree(last);
	last = NULL;
	memset(&worker, 0, sizeof(worker));
	worker.bgw_flags = BGWORKER_SHMEM_ACCESS | BGWORKER_BACKEND_DATABASE_CONNECTION;
	worker.bgw_start_time = BgWorkerStart_RecoveryFinished;
	worker.bgw_restart_time = BGW_NEVER_RESTART;
	strlcpy(worker.bgw_name, "quantadb slots", BGW_MAXLEN);
	strlcpy(worker.bgw_type, "quantadb slots", BGW_MAXLEN);
	strlcpy(worker.bgw_library_name, "quantadb", BGW_MAXLEN);
	strlcpy(worker.bgw_function_name, "qdb_slots_main", BGW_MAXLEN);
	old = MemoryContextSwitchTo(TopMemoryContext);
	started = RegisterDynamicBackgroundWorker(&worker, &last);
	MemoryContextSwitchTo(old);
	return started;
}

/* Commits wait while the streamer does this, so it is done less often than by the worker. */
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
	/* At a shutdown the process has told before it ended, and none starts. */
	if (!has_user_slots() || !qdb_slots_are_announced() || qdb_server_is_stopping())
		return true;
	if (before.asked_us != since_us)
		(void) start_worker();
	return false;
}

/* It would write WAL that logical slots cannot read, and they would be lost. */
static void
note_level(const QdbSlotList *told)
{
	qdb_note_problem(QDB_PART_SLOTS, wal_level >= QDB_LEAST_DECODED_LEVEL || !qdb_slot_list_has_logical(told) ? "" :
					 "logical replication slots would be lost if this node became the primary: restart this server, which sets wal_level to logical");
}

/* What a rehearsal says of this node, on each member. */
static void
note_lost(const QdbSlotList *told)
{
	const char **names = palloc((told->nslots + 1) * sizeof(char *));
	QdbSlotsLost lost;
	int			n = 0;

	for (int i = 0; i < told->nslots; i++)
	{
		const char *name = NameStr(told->slots[i].name);
		ReplicationSlot *slot = SearchNamedReplicationSlot(name, true);
		bool		logical = told->slots[i].database != InvalidOid;

		if (!qdb_is_own_slot(name) &&
			(slot == NULL || qdb_data_is_lost(&slot->data) || (logical && wal_level < QDB_LEAST_DECODED_LEVEL)))
			names[n++] = name;
	}
	qdb_name_lost_slots(&lost, names, n);
	SpinLockAcquire(&qdb_shared->mutex);
	qdb_shared->slots_lost = lost;
	SpinLockRelease(&qdb_shared->mutex);
}

/* PostgreSQL does not write a slot of which only the confirmed position has moved. */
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
 * Under the new cluster's id the copies are known.  What WAL of the old one says of them no replay
 * repeats any more.
 */
static void
keep_slots(const char *old_cluster_id)
{
	QdbSlotList told;
	StringInfoData bytes;

	save_positions();
	if (old_cluster_id == NULL || !qdb_slot_list_load_any(QDB_SLOT_LIST, &told) || told.cluster != qdb_cluster_hash(old_cluster_id))
		return;
	told.cluster = qdb_cluster_hash(qdb_shared->identity.cluster_id);
	initStringInfo(&bytes);
	qdb_slot_list_encode(&told, &bytes);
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
		ErrorData  *error;

		MemoryContextSwitchTo(context);
		error = CopyErrorData();
		FlushErrorState();
		LWLockReleaseAll();
		AtEOXact_Files(false);
		ereport(LOG,
				(errmsg("[replication] could not carry replication slots over to the new cluster: %s",
						error->message != NULL ? error->message : "unknown error")));
	}
	PG_END_TRY();
}

void
qdb_slots_tick(int64 now)
{
	MemoryContext context = AllocSetContextCreate(CurrentMemoryContext, "quantadb slots", ALLOCSET_DEFAULT_SIZES);
	MemoryContext old = MemoryContextSwitchTo(context);
	QdbSlotList told;

	/* The slots and the list agree only while no list is written or replayed. */
	if (LWLockConditionalAcquire(qdb_shared->slots.lock, LW_SHARED))
	{
		(void) qdb_slot_list_load(QDB_SLOT_LIST, &told);
		note_level(&told);
		note_lost(&told);
		if (RecoveryInProgress())
			qdb_drop_stale_slots(&told, now);
		LWLockRelease(qdb_shared->slots.lock);
		if (is_wanted(&told) && !start_worker())
			publish_without_worker(now);
	}
	if (qdb_primary_is_isolated())
		qdb_disconnect_consumers();
	qdb_bound_slots(now);
	MemoryContextSwitchTo(old);
	MemoryContextDelete(context);
}
