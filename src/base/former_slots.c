/*-------------------------------------------------------------------------
 *
 * former_slots.c
 *		Drop the replication slot that a new member used as a standby.
 *
 *-------------------------------------------------------------------------
 */
#include "base/former_slots.h"

#include <unistd.h>

#include "access/xlog.h"
#include "postmaster/postmaster.h"
#include "replication/slot.h"
#include "replication/walreceiver.h"

#include "base/hosts.h"
#include "server/slots.h"

#define MARKER_PATH		QDB_DIR "/drops_slots"
#define LOOKUP_MS		2000

/* After this time, a slot of that name may be another one. */
#define PATIENCE_US		(600 * INT64CONST(1000000))

static bool
same_host(const char *a, const char *b)
{
	QdbAddresses of_a;
	QdbAddresses of_b;
	const char *why;

	if (strcmp(a, b) == 0)
		return true;
	if (qdb_find_host(a, LOOKUP_MS, &of_a, &why) != QDB_LOOKUP_KNOWN ||
		qdb_find_host(b, LOOKUP_MS, &of_b, &why) != QDB_LOOKUP_KNOWN)
		return false;
	for (int i = 0; i < of_a.n; i++)
	{
		for (int j = 0; j < of_b.n; j++)
		{
			if (memcmp(&of_a.list[i], &of_b.list[j], qdb_address_size(&of_a.list[i])) == 0)
				return true;
		}
	}
	return false;
}

void
qdb_find_upstream_slot(const char *host, QdbJoinSlot *slot)
{
	char		upstream[sizeof(WalRcv->sender_host)];
	bool		streaming;

	SpinLockAcquire(&WalRcv->mutex);
	streaming = WalRcv->walRcvState == WALRCV_STREAMING && WalRcv->ready_to_display && !WalRcv->is_temp_slot;
	strlcpy(upstream, WalRcv->sender_host, sizeof(upstream));
	strlcpy(slot->name, WalRcv->slotname, sizeof(slot->name));
	slot->port = (uint16) WalRcv->sender_port;
	SpinLockRelease(&WalRcv->mutex);
	if (!streaming || slot->name[0] == '\0' || !same_host(upstream, host))
		memset(slot, 0, sizeof(*slot));
}

/* Returns false if there is no persistent physical slot of that name.  *holder is 0 if it is not in use. */
static bool
find_slot(const char *name, pid_t *holder)
{
	ReplicationSlot *slot;
	bool		found = false;

	LWLockAcquire(ReplicationSlotControlLock, LW_SHARED);
	slot = SearchNamedReplicationSlot(name, false);
	if (slot != NULL)
	{
		SpinLockAcquire(&slot->mutex);
		found = SlotIsPhysical(slot) && slot->data.persistency == RS_PERSISTENT;
		*holder = qdb_slot_holder(slot);
		SpinLockRelease(&slot->mutex);
	}
	LWLockRelease(ReplicationSlotControlLock);
	return found;
}

void
qdb_enable_former_slots(void)
{
	if (!qdb_write_file(MARKER_PATH, "", 0))
		ereport(WARNING,
				(errmsg("could not create file \"%s\"", MARKER_PATH),
				 errhint("Drop the replication slot of each standby that joins.")));
}

bool
qdb_note_former_slot(uint64 member, const QdbJoinSlot *slot)
{
	int64		now = qdb_now_us();
	QdbFormerSlot former = {.member = member,.until_us = now + PATIENCE_US};
	bool		noted = false;

	if (slot->name[0] == '\0' || slot->port != PostPortNumber || RecoveryInProgress() || access(MARKER_PATH, F_OK) != 0 ||
		!find_slot(slot->name, &former.sender) || former.sender == 0)
		return false;
	strlcpy(NameStr(former.name), slot->name, NAMEDATALEN);
	SpinLockAcquire(&qdb_shared->mutex);
	for (int i = 0; i < QDB_MAX_MEMBERS && !noted; i++)
	{
		noted = qdb_shared->former_slots[i].until_us < now;
		if (noted)
			qdb_shared->former_slots[i] = former;
	}
	SpinLockRelease(&qdb_shared->mutex);
	return noted;
}

void
qdb_drop_former_slot(uint64 member)
{
	for (int i = 0; i < QDB_MAX_MEMBERS; i++)
	{
		QdbFormerSlot former;
		pid_t		holder = 0;
		bool		exists;

		SpinLockAcquire(&qdb_shared->mutex);
		former = qdb_shared->former_slots[i];
		SpinLockRelease(&qdb_shared->mutex);
		if (former.member != member || former.until_us < qdb_now_us())
			continue;
		exists = find_slot(NameStr(former.name), &holder);

		/* The walsender has not noticed yet that its standby has gone. */
		if (exists && holder == former.sender)
			continue;
		if (exists && holder == 0)
		{
			ReplicationSlotDrop(NameStr(former.name), true);
			ereport(LOG, (errmsg("[replication] dropped replication slot \"%s\", because its standby has become a member", NameStr(former.name))));
		}
		SpinLockAcquire(&qdb_shared->mutex);
		qdb_shared->former_slots[i].member = 0;
		qdb_shared->former_slots[i].until_us = 0;
		SpinLockRelease(&qdb_shared->mutex);
	}
}
