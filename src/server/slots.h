/*-------------------------------------------------------------------------
 *
 * slots.h
 *		Version compatibility for replication slots.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_SERVER_SLOTS_H
#define QDB_SERVER_SLOTS_H

#include "server/server.h"

#include "access/xlog.h"
#include "replication/origin.h"
#include "replication/slot.h"
#include "storage/proc.h"

/*
 * Since 19, a logical slot enables logical decoding by itself, and keeps it
 * enabled across a promotion.
 */
#define QDB_LEAST_DECODED_LEVEL	(PG_VERSION_NUM >= 190000 ? WAL_LEVEL_REPLICA : WAL_LEVEL_LOGICAL)

/* The server's internal slot for subscriptions with retain_dead_tuples. */
#define QDB_HAS_CONFLICT_SLOT	(PG_VERSION_NUM >= 190000)
#define QDB_CONFLICT_SLOT		"pg_conflict_detection"

/* A slot's file "state", which slot.c keeps private as ReplicationSlotOnDisk. */
typedef struct QdbSlotOnDisk
{
	uint32		header[4];		/* magic, checksum, version, length */
	ReplicationSlotPersistentData data;
} QdbSlotOnDisk;

static inline void
qdb_create_slot(const char *name, ReplicationSlotPersistency persistency)
{
#if PG_VERSION_NUM >= 190000
	ReplicationSlotCreate(name, false, persistency, false, false, false, false);
#elif PG_VERSION_NUM >= 170000
	ReplicationSlotCreate(name, false, persistency, false, false, false);
#else
	ReplicationSlotCreate(name, false, persistency, false);
#endif
}

static inline void
qdb_acquire_slot(const char *name)
{
#if PG_VERSION_NUM >= 180000
	ReplicationSlotAcquire(name, true, false);
#else
	ReplicationSlotAcquire(name, true);
#endif
}

/* Does this transaction record the progress of a replication origin? */
static inline bool
qdb_applies_remote_changes(void)
{
#if PG_VERSION_NUM >= 190000
	return replorigin_xact_state.origin != InvalidReplOriginId;
#else
	return replorigin_session_origin != InvalidRepOriginId;
#endif
}

/* The position that the replication origin advances to when this transaction, or a subtransaction, ends. */
#if PG_VERSION_NUM >= 190000
#define qdb_origin_lsn			replorigin_xact_state.origin_lsn
#else
#define qdb_origin_lsn			replorigin_session_origin_lsn
#endif

/* The parameter that limits the number of replication origins with a position. */
#if PG_VERSION_NUM >= 180000
#define QDB_ORIGINS_SETTING		"max_active_replication_origins"
#define qdb_max_origins			max_active_replication_origins
#else
#define QDB_ORIGINS_SETTING		"max_replication_slots"
#define qdb_max_origins			max_replication_slots
#endif

/* Flush the slots to disk, as a checkpoint does. */
static inline void
qdb_save_slots(void)
{
#if PG_VERSION_NUM >= 170000
	CheckPointReplicationSlots(false);
#else
	CheckPointReplicationSlots();
#endif
}

/*
 * Since 19, ask the checkpointer to disable logical decoding if no slot needs
 * it anymore.
 */
static inline void
qdb_after_lost_slot(void)
{
#if PG_VERSION_NUM >= 190000
	RequestDisableLogicalDecoding();
#endif
}

/* Has WAL or a row that the slot needs been removed? */
static inline bool
qdb_data_is_lost(const ReplicationSlotPersistentData *data)
{
#if PG_VERSION_NUM >= 160000
	return data->invalidated != RS_INVAL_NONE;
#else
	return data->invalidated_at != InvalidXLogRecPtr;
#endif
}

static inline void
qdb_data_lose(ReplicationSlotPersistentData *data)
{
#if PG_VERSION_NUM >= 160000
	data->invalidated = RS_INVAL_WAL_REMOVED;
#else
	data->invalidated_at = data->restart_lsn;
#endif
	data->restart_lsn = InvalidXLogRecPtr;
}

/* The caller holds the slot's mutex. */
static inline bool
qdb_slot_is_lost(const ReplicationSlot *slot)
{
	return qdb_data_is_lost(&slot->data) || slot->data.restart_lsn == InvalidXLogRecPtr;
}

/*
 * ReplicationSlotRelease() for the startup process.  The original updates the
 * process array, in which the startup process has no entry.
 */
static inline void
qdb_clear_slot_owner(void)
{
	ReplicationSlot *slot = MyReplicationSlot;

	MyReplicationSlot = NULL;
	SpinLockAcquire(&slot->mutex);
#if PG_VERSION_NUM >= 190000
	slot->active_proc = INVALID_PROC_NUMBER;
#else
	slot->active_pid = 0;
#endif
	SpinLockRelease(&slot->mutex);
	ConditionVariableBroadcast(&slot->active_cv);
}

/* The caller holds the slot's mutex. */
static inline bool
qdb_slot_is_held(const ReplicationSlot *slot)
{
#if PG_VERSION_NUM >= 190000
	return slot->active_proc != INVALID_PROC_NUMBER;
#else
	return slot->active_pid != 0;
#endif
}

/* The PID using the slot, or 0.  The caller holds the slot's mutex. */
static inline pid_t
qdb_slot_holder(const ReplicationSlot *slot)
{
#if PG_VERSION_NUM >= 190000
	return qdb_slot_is_held(slot) ? GetPGProcByNumber(slot->active_proc)->pid : 0;
#else
	return slot->active_pid;
#endif
}

/*
 * Keep PostgreSQL's slot synchronization from treating our copy as one of its
 * slots.  "failover" keeps the value set by the consumer, so that it matches
 * the subscription on the next primary.
 */
static inline void
qdb_data_is_ours(ReplicationSlotPersistentData *data)
{
#if PG_VERSION_NUM >= 170000
	data->synced = false;
#endif
}

#endif							/* QDB_SERVER_SLOTS_H */
