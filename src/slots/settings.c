/*-------------------------------------------------------------------------
 *
 * settings.c
 *		The settings and the WAL that user slots require on a member.
 *
 * PostgreSQL refuses to start with a logical slot and a wal_level below logical, or with
 * more slots than max_replication_slots.  A copied slot must not keep a member from
 * starting, so both settings are raised as needed.
 *
 * Process: postmaster, and quantadb resync (qdb_slots_need).
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/xlog.h"
#include "miscadmin.h"
#include "utils/guc.h"
#include "utils/memutils.h"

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

void
qdb_raise_for_slots(void)
{
	MemoryContext context = AllocSetContextCreate(TopMemoryContext, "quantadb slots", ALLOCSET_DEFAULT_SIZES);
	MemoryContext old = MemoryContextSwitchTo(context);
	QdbSlotList list;
	char		number[16];

	(void) qdb_slot_list_load(QDB_SLOT_LIST, &list);
	if (wal_level < QDB_LEAST_DECODED_LEVEL && qdb_slot_list_has_logical(&list))
		raise_setting("wal_level", "logical");
	snprintf(number, sizeof(number), "%d", list.nslots + SPARE_SLOTS);
	/* A crash restart cannot find more slots than the server had allocated. */
	if (process_shared_preload_libraries_in_progress && max_replication_slots < list.nslots + SPARE_SLOTS)
		raise_setting("max_replication_slots", number);
	MemoryContextSwitchTo(old);
	MemoryContextDelete(context);
}
