/*-------------------------------------------------------------------------
 *
 * redo.c
 *		Maintain copies of the primary's user slots on the other members.
 *
 * Replaying a slot list (log.c) makes this node's slots match the list.  The copies are
 * ordinary slots: they retain WAL, and a new primary has them as soon as it is promoted.
 * At the start of recovery, missing copies are created from the stored list.  A clone or a
 * rewind empties pg_replslot, and the node needs the copies before its first restartpoint
 * removes their WAL.
 *
 * An error here must not terminate the startup process, and with it the server.  Failures
 * are logged, and a copy that would skip changes is marked as lost.
 *
 * The primary's slot takes precedence over a local slot of the same name, unless that one
 * is in use.
 *
 * Process: startup.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/xlog.h"
#include "access/xlog_internal.h"
#include "access/xlogreader.h"
#include "access/xlogrecovery.h"
#include "replication/message.h"
#include "server/slots.h"
#include "storage/lwlock.h"
#include "utils/guc.h"
#include "utils/memutils.h"

#include "base/datadir/former_identity.h"
#include "base/datadir/datadir.h"
#include "server/hooks.h"
#include "slots/internal.h"

static const RmgrData *next_rmgr;

/* Does pg_wal have every segment from lsn to the replay position, on any timeline? */
static bool
has_wal(XLogRecPtr lsn)
{
	XLogRecPtr	replayed = GetXLogReplayRecPtr(NULL);

	return qdb_wal_reaches_back_to(lsn < replayed ? replayed - 1 : lsn) <= lsn;
}

static bool
is_same_slot(const ReplicationSlotPersistentData *a, const ReplicationSlotPersistentData *b)
{
	return a->database == b->database && strcmp(NameStr(a->plugin), NameStr(b->plugin)) == 0;
}

/* A physical slot consists of its position, so its copy can follow it backward as a new copy would. */
static bool
is_physical_retreat(const ReplicationSlotPersistentData *own, const ReplicationSlotPersistentData *data)
{
	return data->database == InvalidOid && data->restart_lsn != InvalidXLogRecPtr && data->restart_lsn < own->restart_lsn;
}

/* Compute the new contents of a copy from the primary's data.  own is NULL if the copy is new. */
static ReplicationSlotPersistentData
next_data(const ReplicationSlotPersistentData *own, const ReplicationSlotPersistentData *data)
{
	ReplicationSlotPersistentData next = *data;

	qdb_data_is_ours(&next);
	/* An external standby sends its feedback again when it reconnects. */
	if (data->database == InvalidOid && !qdb_is_own_slot(NameStr(data->name)))
		next.xmin = next.catalog_xmin = InvalidTransactionId;
	if (own != NULL && is_same_slot(own, data) && !qdb_data_is_lost(own) && !qdb_data_is_lost(data) &&
		!is_physical_retreat(own, data))
	{
		QdbSlotPosition before = qdb_slot_position(own);
		QdbSlotPosition after = qdb_slot_position(data);

		after = qdb_slot_follow(&before, &after);
		next.restart_lsn = after.restart;
		next.confirmed_flush = after.confirmed;
		next.catalog_xmin = after.catalog_xmin;
	}
	else if (data->restart_lsn != InvalidXLogRecPtr && !has_wal(data->restart_lsn))
		qdb_data_lose(&next);
	return next;
}

/* The caller holds the slot's mutex, or has acquired the slot. */
static void
set_data(ReplicationSlot *slot, const ReplicationSlotPersistentData *data)
{
	slot->data = *data;
	slot->effective_xmin = data->xmin;
	slot->effective_catalog_xmin = data->catalog_xmin;
	slot->candidate_catalog_xmin = InvalidTransactionId;
	slot->candidate_xmin_lsn = InvalidXLogRecPtr;
	slot->candidate_restart_valid = InvalidXLogRecPtr;
	slot->candidate_restart_lsn = InvalidXLogRecPtr;
	slot->just_dirtied = slot->dirty = true;
}

static void
make_copy(const ReplicationSlotPersistentData *data)
{
	ReplicationSlotPersistentData next = next_data(NULL, data);

	qdb_create_slot(NameStr(data->name), RS_PERSISTENT);
	SpinLockAcquire(&MyReplicationSlot->mutex);
	set_data(MyReplicationSlot, &next);
	SpinLockRelease(&MyReplicationSlot->mutex);
	ReplicationSlotSave();
	qdb_clear_slot_owner();
	ereport(LOG,
			(errmsg("[replication] copied %s replication slot \"%s\" from the primary",
					data->database != InvalidOid ? "logical" : "physical", NameStr(data->name)),
			 qdb_data_is_lost(&next) && !qdb_data_is_lost(data) ?
			 errdetail("The slot needs WAL starting at %X/%X, which this node does not have. The copy is marked as lost until the slot advances to WAL that this node has.",
					   LSN_FORMAT_ARGS(data->restart_lsn)) : 0,
			 errhidecontext(true)));
}

/* The change need not be saved: a restartpoint saves it, or it is replayed again. */
static void
move_copy(ReplicationSlot *slot, const ReplicationSlotPersistentData *data)
{
	ReplicationSlotPersistentData own;
	ReplicationSlotPersistentData next;
	bool		held;

	SpinLockAcquire(&slot->mutex);
	own = slot->data;
	held = qdb_slot_is_held(slot);
	SpinLockRelease(&slot->mutex);
	if (held)
		return;
	next = next_data(&own, data);
	SpinLockAcquire(&slot->mutex);
	set_data(slot, &next);
	SpinLockRelease(&slot->mutex);
}

/*
 * When WAL is replayed again after a restart, the slot may be a newer one of the same name,
 * from a later list.
 */
static void
drop_copy(const char *name, XLogRecPtr list_lsn)
{
	ReplicationSlot *slot = SearchNamedReplicationSlot(name, true);

	if (slot == NULL || Max(slot->data.restart_lsn, slot->data.confirmed_flush) > list_lsn)
		return;
	ReplicationSlotDrop(name, true);
	ereport(LOG, (errmsg("[replication] dropped replication slot \"%s\" because it was dropped on the primary", name), errhidecontext(true)));
}

static void
copy_slot(const ReplicationSlotPersistentData *data, bool missing_only)
{
	ReplicationSlot *slot = SearchNamedReplicationSlot(NameStr(data->name), true);

	if (slot == NULL)
		make_copy(data);
	else if (!missing_only)
		move_copy(slot, data);
}

/* Log the error that was caught, and clean up after it.  Always returns false. */
static bool
note_failure(MemoryContext context, const char *action, const char *name)
{
	ErrorData  *error = qdb_take_error(context);

	LWLockReleaseAll();
	if (MyReplicationSlot != NULL)
		qdb_clear_slot_owner();
	ereport(LOG,
			(errmsg("[replication] could not %s \"%s\": %s", action, name,
					error->message),
			 error->sqlerrcode == ERRCODE_CONFIGURATION_LIMIT_EXCEEDED ? errhint("Increase max_replication_slots.") : 0,
			 errhidecontext(true)));
	return false;
}

/* Returns false on failure.  Without its files, a logical slot would silently skip changes. */
static bool
write_files(const QdbSlotList *list)
{
	MemoryContext context = CurrentMemoryContext;
	volatile bool ok = true;

	PG_TRY();
	{
		for (int i = 0; i < list->nfiles; i++)
			qdb_slot_file_write(&list->files[i]);
	}
	PG_CATCH();
	{
		ok = note_failure(context, "store the files of logical replication slots in", "pg_logical");
	}
	PG_END_TRY();
	return ok;
}

static void
apply_slot(ReplicationSlotPersistentData *data, bool have_files, bool missing_only)
{
	MemoryContext context = CurrentMemoryContext;

	if (!have_files && data->database != InvalidOid && !qdb_data_is_lost(data))
		qdb_data_lose(data);
	PG_TRY();
	{
		copy_slot(data, missing_only);
	}
	PG_CATCH();
	{
		(void) note_failure(context, "synchronize replication slot", NameStr(data->name));
	}
	PG_END_TRY();
}

/* A server that has run without the library has missed the lists that named these slots as dropped. */
static void
add_missed_drops(QdbSlotList *list)
{
	QdbSlotList before;
	NameData   *gone;

	(void) qdb_slot_list_load(QDB_SLOT_LIST, &before);
	gone = palloc((list->ngone + before.nslots + 1) * sizeof(NameData));
	for (int i = 0; i < list->ngone; i++)
		gone[i] = list->gone[i];
	list->gone = gone;
	for (int i = 0; i < before.nslots; i++)
	{
		const char *name = NameStr(before.slots[i].name);

		if (!qdb_is_own_slot(name) && qdb_slot_in_list(list, name) == NULL)
			gone[list->ngone++] = before.slots[i].name;
	}
}

/* list_lsn is the position of the list in WAL.  If it is invalid, only missing slots are created. */
static void
apply_list(QdbSlotList *list, XLogRecPtr list_lsn)
{
	bool		missing_only = list_lsn == InvalidXLogRecPtr;
	MemoryContext context = CurrentMemoryContext;
	bool		have_files = write_files(list);

	for (int i = 0; i < list->ngone && !missing_only; i++)
	{
		PG_TRY();
		{
			drop_copy(NameStr(list->gone[i]), list_lsn);
		}
		PG_CATCH();
		{
			(void) note_failure(context, "drop replication slot", NameStr(list->gone[i]));
		}
		PG_END_TRY();
	}
	for (int i = 0; i < list->nslots; i++)
		apply_slot(&list->slots[i], have_files, missing_only);
	ReplicationSlotsComputeRequiredXmin(false);
	ReplicationSlotsComputeRequiredLSN();
}

static void
store_list(const char *data, Size length, const QdbSlotList *list)
{
	MemoryContext context = CurrentMemoryContext;
	QdbSlotList before;
	bool		names = list->ngone > 0;

	PG_TRY();
	{
		names = !qdb_slot_list_load(QDB_SLOT_LIST, &before) || before.nslots != list->nslots || names;
		qdb_slot_list_save(data, length, names);
	}
	PG_CATCH();
	{
		(void) note_failure(context, "save the list of replication slots in", QDB_SLOT_LIST);
	}
	PG_END_TRY();
}

/*
 * Returns the ID of the cluster whose slots this server keeps, or "".  A copied volume can
 * become the primary of a new cluster, so its slots must keep up with replay too.
 */
static const char *
followed_cluster(void)
{
	static const char *copied = NULL;

	if (qdb_shared->member)
		return qdb_shared->identity.cluster_id;
	if (copied == NULL)
		copied = qdb_is_volume_copy() ? qdb_parent_cluster_id() : "";
	return copied;
}

/*
 * A standby that is not a member has no copies, but creates them from its stored list if it joins.
 * So that list, which may be as old as a backup, must keep up with replay.
 */
static void
replay_list(const char *data, Size length, XLogRecPtr list_lsn)
{
	MemoryContext context = AllocSetContextCreate(CurrentMemoryContext, "quantadb slots", ALLOCSET_DEFAULT_SIZES);
	MemoryContext old = MemoryContextSwitchTo(context);
	QdbSlotList list;

	if (!qdb_slot_list_decode(data, length, &list))
		ereport(LOG,
				(errmsg("[replication] ignoring invalid list of replication slots in WAL record at %X/%X", LSN_FORMAT_ARGS(list_lsn)),
				 errdetail("The copies of the primary's slots on this node were not updated."),
				 errhidecontext(true)));
	else if (followed_cluster()[0] == '\0')
		store_list(data, length, &list);
	else if (list.cluster == qdb_cluster_hash(followed_cluster()))
	{
		LWLockAcquire(qdb_shared->slots.lock, LW_EXCLUSIVE);
		if (!qdb_shared->slots.abandoned)
		{
			add_missed_drops(&list);
			apply_list(&list, list_lsn);
			store_list(data, length, &list);
		}
		/* A failure has released all locks. */
		if (LWLockHeldByMe(qdb_shared->slots.lock))
			LWLockRelease(qdb_shared->slots.lock);
	}
	MemoryContextSwitchTo(old);
	MemoryContextDelete(context);
}

static void
redo_message(XLogReaderState *record)
{
	const xl_logical_message *message = (const xl_logical_message *) XLogRecGetData(record);

	if (message->dbId == InvalidOid && !message->transactional &&
		message->prefix_size == sizeof(QDB_SLOTS_PREFIX) &&
		memcmp(message->message, QDB_SLOTS_PREFIX, sizeof(QDB_SLOTS_PREFIX)) == 0)
		replay_list(message->message + message->prefix_size, message->message_size, record->ReadRecPtr);
	next_rmgr->rm_redo(record);
}

static void
begin_recovery(void)
{
	MemoryContext context = AllocSetContextCreate(CurrentMemoryContext, "quantadb slots", ALLOCSET_DEFAULT_SIZES);
	MemoryContext old = MemoryContextSwitchTo(context);
	QdbSlotList list;

	/* Here and in origins.c, replay catches the error for an exhausted limit.  Any other is fatal anyway. */
	SetConfigOption("exit_on_error", "off", PGC_USERSET, PGC_S_OVERRIDE);
	if (followed_cluster()[0] != '\0' && qdb_slot_list_load(QDB_SLOT_LIST, &list))
		apply_list(&list, InvalidXLogRecPtr);
	MemoryContextSwitchTo(old);
	MemoryContextDelete(context);
	if (next_rmgr->rm_startup != NULL)
		next_rmgr->rm_startup();
}

/* This is the last moment at which a slot that is not in the list can only be local to this node. */
static void
end_recovery(void)
{
	MemoryContext context = AllocSetContextCreate(CurrentMemoryContext, "quantadb slots", ALLOCSET_DEFAULT_SIZES);
	MemoryContext old = MemoryContextSwitchTo(context);
	bool		published = qdb_slots_are_announced();
	QdbSlotList list;

	(void) qdb_slot_list_load(QDB_SLOT_LIST, &list);
	PG_TRY();
	{
		if (followed_cluster()[0] != '\0')
			qdb_drop_stale_logical_slots(&list);
	}
	PG_CATCH();
	{
		(void) note_failure(context, "drop stale replication slots from", "pg_replslot");
	}
	PG_END_TRY();
	/* A member invalidates slots when it writes a list. */
	if (!qdb_shared->member && followed_cluster()[0] != '\0' && qdb_slot_list_has_logical(&list))
		qdb_lose_slots_of_copy();
	for (int i = 0; i < max_replication_slots && published && !list.unknown; i++)
	{
		ReplicationSlot *slot = &ReplicationSlotCtl->replication_slots[i];

		if (!slot->in_use || slot->data.database != InvalidOid || qdb_is_own_slot(NameStr(slot->data.name)) ||
			qdb_slot_in_list(&list, NameStr(slot->data.name)) != NULL)
			continue;
		SpinLockAcquire(&slot->mutex);
		qdb_mark_local(&slot->data);
		slot->just_dirtied = slot->dirty = true;
		SpinLockRelease(&slot->mutex);
	}
	MemoryContextSwitchTo(old);
	MemoryContextDelete(context);
	if (next_rmgr->rm_cleanup != NULL)
		next_rmgr->rm_cleanup();
}

void
qdb_install_slot_copies(void)
{
	static const RmgrData own = {.rm_redo = redo_message,.rm_startup = begin_recovery,.rm_cleanup = end_recovery};

	next_rmgr = qdb_wrap_rmgr(QDB_LAYER_RECOVERY, RM_LOGICALMSG_ID, &own);
}
