/*-------------------------------------------------------------------------
 *
 * user_slots.c
 *		Measure the replication slots of users, without waiting for a lock that is held during I/O.
 *
 *-------------------------------------------------------------------------
 */
#include "base/monitor/user_slots.h"

#include "access/xlog.h"
#include "access/xlogrecovery.h"
#include "server/slots.h"

#include "base/callbacks.h"
#include "core/wal/retain.h"

bool
qdb_is_own_slot(const char *name)
{
	return strcmp(name, QDB_MEMBERS_SLOT) == 0 || strcmp(name, QDB_CATALOG_SLOT) == 0 ||
		(QDB_HAS_CONFLICT_SLOT && strcmp(name, QDB_CONFLICT_SLOT) == 0);
}

int
qdb_read_user_slots(QdbSlotUsage **usage)
{
	XLogRecPtr	end = RecoveryInProgress() ? GetXLogReplayRecPtr(NULL) : GetFlushRecPtr(NULL);
	int			n = 0;

	*usage = palloc((max_replication_slots + 1) * sizeof(QdbSlotUsage));
	LWLockAcquire(ReplicationSlotControlLock, LW_SHARED);
	for (int i = 0; i < max_replication_slots; i++)
	{
		ReplicationSlot *slot = &ReplicationSlotCtl->replication_slots[i];
		QdbSlotUsage *entry = &(*usage)[n];
		ReplicationSlotPersistentData data;

		SpinLockAcquire(&slot->mutex);
		data = slot->data;
		entry->active = qdb_slot_is_held(slot);
		SpinLockRelease(&slot->mutex);
		if (!slot->in_use || data.persistency != RS_PERSISTENT || qdb_is_own_slot(NameStr(data.name)))
			continue;
		entry->name = data.name;
		entry->logical = data.database != InvalidOid;
		entry->lost = qdb_data_is_lost(&data);
		entry->kept_bytes = data.restart_lsn == InvalidXLogRecPtr ? -1 : (int64) (end - Min(end, data.restart_lsn));
		n++;
	}
	LWLockRelease(ReplicationSlotControlLock);
	return n;
}
