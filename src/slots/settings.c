/*-------------------------------------------------------------------------
 *
 * settings.c
 *		The settings and the WAL that user slots require on a member.
 *
 * PostgreSQL refuses to start with a logical slot and a wal_level below logical, or with
 * more slots than max_replication_slots.  A copied slot must not keep a member from
 * starting, so both settings are raised as needed.  That includes a former member and a copy
 * of a member's volume.  A standby without room for all copies is treated like one that lacks
 * any other limit (failover/limits.c).
 *
 * Process: postmaster; quantadb resync (qdb_slots_need); coordinator (qdb_slots_fit).
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/xlog.h"
#include "miscadmin.h"
#include "storage/fd.h"
#include "storage/ipc.h"
#include "utils/guc.h"
#include "utils/memutils.h"

#include "base/datadir/file.h"
#include "base/datadir/former_identity.h"
#include "base/datadir/listing.h"
#include "server/slots.h"
#include "slots/internal.h"

#define SPARE_SLOTS		8		/* for internal and new slots */

XLogRecPtr
qdb_slots_need(const char *path)
{
	QdbSlotList list;
	XLogRecPtr	least = InvalidXLogRecPtr;

	(void) qdb_slot_list_load(path, &list);
	for (int i = 0; i < list.nslots; i++)
	{
		XLogRecPtr	from = list.slots[i].restart_lsn;

		if (from != InvalidXLogRecPtr && (least == InvalidXLogRecPtr || from < least))
			least = from;
	}
	return least;
}

static void
raise_setting(const char *name, const char *value)
{
	ereport(LOG, (errmsg("[replication] raising %s to %s because the cluster's replication slots require it", name, value),
				  errhint("Set %s in the configuration file of every node.", name)));
	SetConfigOption(name, value, PGC_POSTMASTER, PGC_S_OVERRIDE);
}

/* The slots in the list, and those that only this node has. */
static int
count_slots(const QdbSlotList *list)
{
	/* An interrupted clone can have renamed the directory. */
	QdbListing	dir = {"pg_replslot", QDB_LOG_FAILURE,.may_be_absent = true};
	int			n = list->nslots;

	while (qdb_next_name(&dir))
		n += strchr(dir.name, '.') == NULL && qdb_slot_in_list(list, dir.name) == NULL;
	return n;
}

bool
qdb_slots_fit(char *why)
{
	QdbSlotList list;
	int			needed;

	if (qdb_is_witness() || !qdb_slot_list_load(QDB_SLOT_LIST, &list))
		return true;
	needed = count_slots(&list);
	if (needed > max_replication_slots)
		snprintf(why, QDB_REASON_SIZE, "its max_replication_slots is below the cluster's required value of %d", needed);
	return needed <= max_replication_slots;
}

static void
make_room(const QdbSlotList *list)
{
	int			wanted = Max(list->nslots + SPARE_SLOTS, count_slots(list) + 1);

	if (max_replication_slots < wanted)
		raise_setting("max_replication_slots", psprintf("%d", wanted));
}

/* The postmaster sizes shared memory next.  A clone has been applied, and has brought its list and its origins. */
static void
raise_in_cycle(int code, Datum arg)
{
	MemoryContext context;
	MemoryContext old;
	QdbSlotList list;

	if (proc_exit_inprogress || !(qdb_shared->member || qdb_shared->joining) || qdb_is_witness())
		return;
	context = AllocSetContextCreate(TopMemoryContext, "quantadb slots", ALLOCSET_DEFAULT_SIZES);
	old = MemoryContextSwitchTo(context);
	if (qdb_slot_list_load_any(QDB_SLOT_LIST, &list))
		make_room(&list);
	qdb_raise_for_origins(true);
	MemoryContextSwitchTo(old);
	MemoryContextDelete(context);
}

void
qdb_register_slot_limit(void)
{
	on_shmem_exit(raise_in_cycle, (Datum) 0);
}

/* A member creates the slots of its own cluster's list, and so does a copied volume (redo.c). */
static bool
creates_slots_of(const QdbSlotList *list)
{
	if (!qdb_shared->member)
		return qdb_is_volume_copy();
	return list->cluster == qdb_cluster_hash(qdb_shared->identity.cluster_id);
}

/* The server itself reports a file that it cannot read. */
static bool
has_logical_slot(void)
{
	QdbListing	dir = {"pg_replslot", QDB_LOG_FAILURE,.may_be_absent = true};
	QdbSlotOnDisk file;
	bool		found = false;

	while (!found && qdb_next_name(&dir))
		found = strchr(dir.name, '.') == NULL &&
			qdb_read_file(psprintf("%s/state", dir.path), &file, sizeof(file)) == sizeof(file) &&
			file.data.persistency == RS_PERSISTENT && file.data.database != InvalidOid;
	(void) qdb_end_listing(&dir);
	return found;
}

/*
 * Any other list, such as that of a restored backup, counts only for the slots that exist.  Whose list
 * it is can be told only once shared memory exists.  A raised level permits slots that no list names.
 */
static bool
needs_decoding(const QdbSlotList *list)
{
	return (qdb_shared != NULL && qdb_slot_list_has_logical(list) && creates_slots_of(list)) || has_logical_slot();
}

void
qdb_raise_for_slots(bool member)
{
	MemoryContext context = AllocSetContextCreate(TopMemoryContext, "quantadb slots", ALLOCSET_DEFAULT_SIZES);
	MemoryContext old = MemoryContextSwitchTo(context);
	const QdbSlotList none = {0};
	QdbSlotList list;
	bool		was_member = qdb_slot_list_load_any(QDB_SLOT_LIST, &list) || list.unknown;

	if (wal_level < QDB_LEAST_DECODED_LEVEL && (member || was_member) && needs_decoding(&list))
		raise_setting("wal_level", "logical");
	/* In a crash restart, shared memory has been sized by now. */
	if (process_shared_preload_libraries_in_progress &&
		(member || (was_member && count_slots(&none) > max_replication_slots)))
		make_room(&list);
	MemoryContextSwitchTo(old);
	MemoryContextDelete(context);
}
