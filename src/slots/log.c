/*-------------------------------------------------------------------------
 *
 * log.c
 *		Publish the primary's user slots in its WAL.
 *
 * The list of slots is written as a logical message, which any server can replay and only
 * QuantaDB interprets.  A member that has the WAL up to some position therefore has the
 * slots as they were at that position, and no slot is confirmed beyond that WAL.  A
 * failover needs no further agreement about slots.
 *
 * The order of the WAL also protects the catalog rows that are needed to decode from a
 * copy.  An internal slot holds those rows back, and advances only after the record with
 * the new positions is written.  So no prefix of the WAL removes a row that a slot in the
 * same prefix still needs.
 *
 * A background worker writes the positions as long as user slots exist (worker.c).  A session
 * that creates or drops a slot writes a list itself (announce.c), and so does the streamer if
 * no worker is free (launcher.c).
 *
 * Process: quantadb slots, and those named above.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/xlog.h"
#include "access/xloginsert.h"
#include "access/rewriteheap.h"
#include "replication/message.h"
#include "server/slots.h"
#include "storage/fd.h"
#include "storage/lwlock.h"
#include "storage/procarray.h"
#include "utils/builtins.h"
#include "utils/memutils.h"

#include "base/datadir/file.h"
#include "base/datadir/listing.h"
#include "core/wal/slots.h"
#include "slots/internal.h"

#define POSITIONS_US				INT64CONST(1000000) /* between lists that
														 * only update positions */
#define BYTES_PER_SECOND		(256 * 1024)	/* average limit on the WAL
												 * written for lists */

int64		qdb_positions_due_us = 0;

static MemoryContext published_context; /* holds the last list */
static QdbSlotList published;
static uint64 published_generation;

/* ---- collecting slots and their files ---- */

static void
collect_slots(QdbSlotList *list)
{
	list->slots = palloc((max_replication_slots + 1) * sizeof(list->slots[0]));
	list->nslots = 0;
	LWLockAcquire(ReplicationSlotControlLock, LW_SHARED);
	for (int i = 0; i < max_replication_slots; i++)
	{
		ReplicationSlot *slot = &ReplicationSlotCtl->replication_slots[i];

		if (!slot->in_use)
			continue;
		SpinLockAcquire(&slot->mutex);
		list->slots[list->nslots] = slot->data;
		SpinLockRelease(&slot->mutex);
		if (list->slots[list->nslots].persistency == RS_PERSISTENT &&
			!qdb_is_own_slot(NameStr(list->slots[list->nslots].name)) && !qdb_is_local(&list->slots[list->nslots]))
			list->nslots++;
	}
	LWLockRelease(ReplicationSlotControlLock);
}

static TransactionId
oldest_catalog_xmin(const QdbSlotList *list)
{
	TransactionId oldest = InvalidTransactionId;

	for (int i = 0; i < list->nslots; i++)
	{
		if (list->slots[i].database != InvalidOid && !qdb_data_is_lost(&list->slots[i]))
			oldest = qdb_older_xid(oldest, list->slots[i].catalog_xmin);
	}
	return oldest;
}

static void
read_file(QdbSlotList *list, const char *name)
{
	QdbSlotFile *file = &list->files[list->nfiles];
	char		path[MAXPGPATH];
	size_t		length;

	snprintf(path, sizeof(path), "pg_logical/%s", name);
	file->data = qdb_read_whole_file(path, &length);
	if (file->data == NULL && errno == ENOENT)
		return;
	if (file->data == NULL)
		ereport(ERROR, (errcode_for_file_access(), errmsg("could not read file \"%s\": %m", path)));
	memset(file->name, 0, sizeof(file->name));
	strlcpy(file->name, name, sizeof(file->name));
	file->length = (uint32) length;
	list->nfiles++;
}

static bool
has_file(const QdbSlotList *list, const char *name)
{
	for (int i = 0; i < list->nfiles; i++)
	{
		if (strcmp(list->files[i].name, name) == 0)
			return true;
	}
	return false;
}

/* Add the mapping files that catalog rewrites have created at or after the given position. */
static void
collect_mappings(QdbSlotList *list, XLogRecPtr from)
{
	QdbListing	dir = {"pg_logical/mappings"};
	int			capacity = list->nfiles;

	while (qdb_next_name(&dir))
	{
		char		name[QDB_SLOT_FILE_NAME];
		uint32		n[6];

		if (sscanf(dir.name, LOGICAL_REWRITE_FORMAT, &n[0], &n[1], &n[2], &n[3], &n[4], &n[5]) != 6 ||
			(((uint64) n[2]) << 32 | n[3]) < from)
			continue;
		if (list->nfiles >= capacity)
		{
			capacity = list->nfiles + 16;
			list->files = repalloc(list->files, capacity * sizeof(QdbSlotFile));
		}
		snprintf(name, sizeof(name), "mappings/%s", dir.name);
		read_file(list, name);
	}
}

/*
 * Add the snapshot and mapping files of the logical slots.  A slot that has never advanced has
 * no snapshot.  Returns false if a snapshot is missing because its slot has just advanced; the
 * caller must then read the positions again.
 */
static bool
collect_files(QdbSlotList *list)
{
	XLogRecPtr	least = PG_UINT64_MAX;

	list->files = palloc((list->nslots + 1) * sizeof(QdbSlotFile));
	for (int i = 0; i < list->nslots; i++)
	{
		const ReplicationSlotPersistentData *data = &list->slots[i];
		char		name[QDB_SLOT_FILE_NAME];
		ReplicationSlot *slot;

		if (data->database == InvalidOid || data->restart_lsn == InvalidXLogRecPtr)
			continue;
		least = Min(least, data->restart_lsn);
		snprintf(name, sizeof(name), "snapshots/%X-%X.snap", LSN_FORMAT_ARGS(data->restart_lsn));
		if (!has_file(list, name))
			read_file(list, name);
		if (has_file(list, name))
			continue;
		slot = SearchNamedReplicationSlot(NameStr(data->name), true);
		if (slot == NULL || slot->data.restart_lsn != data->restart_lsn)
			return false;
	}
	if (least != PG_UINT64_MAX)
		collect_mappings(list, least);
	return true;
}

/*
 * Collect the slots of the previous list that were dropped.  A slot that was created again at
 * an earlier position is included, so that the members replace their copies.
 */
static void
collect_gone(QdbSlotList *list)
{
	list->gone = palloc((published.nslots + 1) * sizeof(NameData));
	for (int i = 0; i < published.nslots; i++)
	{
		const ReplicationSlotPersistentData *now = qdb_slot_in_list(list, NameStr(published.slots[i].name));
		QdbSlotPosition from = qdb_slot_position(&published.slots[i]);
		QdbSlotPosition to = qdb_slot_position(now);

		if (qdb_is_own_slot(NameStr(published.slots[i].name)) ||
			(now != NULL && (qdb_data_is_lost(now) || !qdb_slot_was_recreated(&from, &to))))
			continue;
		list->gone[list->ngone++] = published.slots[i].name;
	}
}

/* ---- deciding whether a list is due ---- */

/* Has anything changed other than by advancing?  Consumers rely on such a change immediately. */
static bool
definitions_changed(const QdbSlotList *list)
{
	if (list->ngone > 0)
		return true;
	for (int i = 0; i < list->nslots; i++)
	{
		const ReplicationSlotPersistentData *now = &list->slots[i];
		const ReplicationSlotPersistentData *before = qdb_slot_in_list(&published, NameStr(now->name));
		QdbSlotPosition from = qdb_slot_position(before);
		QdbSlotPosition to = qdb_slot_position(now);

		if (before == NULL || before->two_phase != now->two_phase || before->database != now->database ||
			strcmp(NameStr(before->plugin), NameStr(now->plugin)) != 0)
			return true;

		/*
		 * This may be a new physical slot, and the copies keep too little WAL
		 * for it.
		 */
		if (!qdb_data_is_lost(now) && qdb_slot_went_back(&from, &to))
			return true;
	}
	return false;
}

static bool
positions_changed(const QdbSlotList *list)
{
	XLogRecPtr	written = GetLastImportantRecPtr();

	for (int i = 0; i < list->nslots; i++)
	{
		const ReplicationSlotPersistentData *before = qdb_slot_in_list(&published, NameStr(list->slots[i].name));
		QdbSlotPosition then = qdb_slot_position(before);
		QdbSlotPosition now = qdb_slot_position(&list->slots[i]);

		if (qdb_slot_moved(&then, &now, written) || qdb_data_is_lost(before) != qdb_data_is_lost(&list->slots[i]))
			return true;
	}
	return false;
}

/* ---- writing the list ---- */

/* Keep VACUUM from removing catalog rows that xmin can see.  An invalid xmin releases all rows. */
static void
hold_catalogs(TransactionId xmin)
{
	ReplicationSlot *slot = SearchNamedReplicationSlot(QDB_CATALOG_SLOT, true);

	/*
	 * Create it with the first user slot of any kind, while a slot is still
	 * free.
	 */
	if (slot == NULL && xmin == InvalidTransactionId && wal_level < WAL_LEVEL_LOGICAL)
		return;
	if (slot == NULL)
	{
		qdb_create_slot(QDB_CATALOG_SLOT, RS_PERSISTENT);
		ReplicationSlotRelease();
		slot = SearchNamedReplicationSlot(QDB_CATALOG_SLOT, true);
	}
	SpinLockAcquire(&slot->mutex);
	slot->data.catalog_xmin = slot->effective_catalog_xmin = xmin;
	slot->just_dirtied = slot->dirty = true;
	SpinLockRelease(&slot->mutex);
	ReplicationSlotsComputeRequiredXmin(false);
}

static TransactionId
held_catalogs(void)
{
	ReplicationSlot *slot = SearchNamedReplicationSlot(QDB_CATALOG_SLOT, true);

	return slot != NULL ? slot->data.catalog_xmin : InvalidTransactionId;
}

/* List the internal slot too, so that its copy holds catalog rows as soon as a replica is promoted. */
static void
add_catalog_slot(QdbSlotList *list, TransactionId xmin)
{
	ReplicationSlotPersistentData *data = &list->slots[list->nslots];

	if (SearchNamedReplicationSlot(QDB_CATALOG_SLOT, true) == NULL)
		return;
	memset(data, 0, sizeof(*data));
	namestrcpy(&data->name, QDB_CATALOG_SLOT);
	data->persistency = RS_PERSISTENT;
	data->catalog_xmin = xmin;
	list->nslots++;
}

static void
write_record(const StringInfoData *bytes)
{
	xl_logical_message header;
	XLogRecPtr	end;

	memset(&header, 0, sizeof(header));
	header.dbId = InvalidOid;
	header.transactional = false;
	header.prefix_size = sizeof(QDB_SLOTS_PREFIX);
	header.message_size = bytes->len;
	XLogBeginInsert();
	XLogRegisterData((char *) &header, SizeOfLogicalMessage);
	XLogRegisterData((char *) QDB_SLOTS_PREFIX, sizeof(QDB_SLOTS_PREFIX));
	XLogRegisterData(bytes->data, bytes->len);
	XLogSetRecordFlags(XLOG_MARK_UNIMPORTANT);
	end = XLogInsert(RM_LOGICALMSG_ID, XLOG_LOGICAL_MESSAGE);
	XLogFlush(end);
	qdb_shared->slots.end = end;
}

static uint64
next_member_id(void)
{
	uint64		id;

	LWLockAcquire(qdb_shared->state_lock, LW_SHARED);
	id = qdb_shared->state.next_member_id;
	LWLockRelease(qdb_shared->state_lock);
	return id;
}

/* Returns false, without writing anything, if a slot advanced concurrently. */
static bool
write_list(int64 now, bool names)
{
	QdbSlotList list = {.cluster = qdb_cluster_hash(qdb_shared->identity.cluster_id)};
	StringInfoData bytes;
	uint64		next_member = next_member_id();
	TransactionId oldest;

	/*
	 * First protect the rows that any slot needs at this moment, then read
	 * the positions to publish.
	 */
	collect_slots(&list);
	hold_catalogs(qdb_older_xid(held_catalogs(), oldest_catalog_xmin(&list)));
	collect_slots(&list);
	oldest = oldest_catalog_xmin(&list);
	collect_gone(&list);
	if (!collect_files(&list))
		return false;
	add_catalog_slot(&list, oldest);
	initStringInfo(&bytes);
	qdb_slot_list_encode(&list, &bytes);
	write_record(&bytes);
	hold_catalogs(oldest);
	qdb_shared->slots.generation++;
	qdb_slot_list_save(bytes.data, bytes.len, names);
	qdb_shared->slots.epoch = qdb_shared->seat.open_epoch;
	qdb_shared->slots.next_member_id = next_member;
	qdb_positions_due_us = now + Max(POSITIONS_US, bytes.len * INT64CONST(1000000) / BYTES_PER_SECOND);
	return true;
}

/* Load the last list that this node wrote or replayed, whichever primary it came from. */
static void
load_published(void)
{
	MemoryContext old;

	if (published_context != NULL && published_generation == qdb_shared->slots.generation)
		return;
	if (published_context == NULL)
		published_context = AllocSetContextCreate(TopMemoryContext, "quantadb slots", ALLOCSET_DEFAULT_SIZES);
	MemoryContextReset(published_context);
	old = MemoryContextSwitchTo(published_context);
	(void) qdb_slot_list_load(QDB_SLOT_LIST, &published);
	MemoryContextSwitchTo(old);
	published_generation = qdb_shared->slots.generation;
}

/*
 * A new primary always writes a list, which turns the slots of the former one into copies.  A new member
 * needs one too: as a plain standby it may have missed the creation or removal of a slot, or removed its files.
 */
static bool
cluster_changed(void)
{
	uint64		epoch = qdb_shared->seat.open_epoch;

	return qdb_shared->slots.epoch != epoch || (epoch != 0 && qdb_shared->slots.next_member_id != next_member_id());
}

static bool
write_list_if_due(bool positions)
{
	QdbSlotList list = {0};
	bool		names;

	load_published();
	collect_slots(&list);
	collect_gone(&list);
	names = definitions_changed(&list) || ((list.nslots > 0 || published.cluster != 0) && cluster_changed());
	if (!names && !(positions && positions_changed(&list)))
		return true;
	if (qdb_shared->seat.open_epoch == 0)
		ereport(ERROR,
				(errcode(ERRCODE_READ_ONLY_SQL_TRANSACTION),
				 errmsg("cannot synchronize replication slots to other nodes because this node is not the primary")));
	return write_list(qdb_now_us(), names);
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

XLogRecPtr
qdb_publish_slots(bool positions)
{
	XLogRecPtr	end;

	LWLockAcquire(qdb_shared->slots.lock, LW_EXCLUSIVE);
	qdb_invalidate_slots_with_gaps();
	while (!write_list_if_due(positions))
		;
	end = qdb_shared->slots.end;
	LWLockRelease(qdb_shared->slots.lock);
	return end;
}

void
qdb_publish_slots_now(void)
{
	LWLockAcquire(qdb_shared->slots.lock, LW_EXCLUSIVE);
	load_published();
	while (!write_list(qdb_now_us(), true))
		;
	LWLockRelease(qdb_shared->slots.lock);
}

void
qdb_store_first_slot_list(const char *cluster_id)
{
	QdbSlotList list = {.cluster = qdb_cluster_hash(cluster_id)};
	StringInfoData bytes;
	TransactionId oldest;

	collect_slots(&list);
	oldest = oldest_catalog_xmin(&list);
	hold_catalogs(oldest);
	if (!collect_files(&list))
		elog(ERROR, "a replication slot advanced in single-user mode");
	add_catalog_slot(&list, oldest);
	initStringInfo(&bytes);
	qdb_slot_list_encode(&list, &bytes);
	qdb_slot_list_save(bytes.data, bytes.len, true);
}
