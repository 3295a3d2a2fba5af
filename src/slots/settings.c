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

#include <sys/stat.h>

#include "access/xlog.h"
#include "miscadmin.h"
#include "utils/guc.h"
#include "utils/memutils.h"

#include "server/slots.h"
#include "slots/internal.h"

#define SPARE_SLOTS		8		/* for internal and new slots */
#define ORIGINS_SETTING	"max_active_replication_origins"
#define ORIGINS_FILE	"pg_logical/replorigin_checkpoint"
#define ORIGIN_BYTES	16		/* in that file; its header and checksum are less */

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

/*
 * Before PostgreSQL 18, max_replication_slots also limited the origins.  The new setting cannot be
 * in the configuration before a major upgrade, and the server does not start if it is too low.
 */
void
qdb_raise_for_origins(void)
{
	const char *limit = GetConfigOption(ORIGINS_SETTING, true, false);
	struct stat status;
	char		number[16];

	if (limit == NULL || stat(ORIGINS_FILE, &status) != 0 || status.st_size / ORIGIN_BYTES <= atoi(limit))
		return;
	snprintf(number, sizeof(number), "%d", (int) (status.st_size / ORIGIN_BYTES) + SPARE_SLOTS);
	ereport(LOG, (errmsg("[replication] raising %s to %s because this server's replication origins require it", ORIGINS_SETTING, number),
				  errhint("Set %s in the configuration file of every node.", ORIGINS_SETTING)));
	SetConfigOption(ORIGINS_SETTING, number, PGC_POSTMASTER, PGC_S_OVERRIDE);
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
