/*-------------------------------------------------------------------------
 *
 * stale.c
 *		Drop slots that exist only on a former primary.
 *
 * The primary publishes its user slots to all members (log.c).  A slot whose creation was
 * interrupted by a failover, or that was created before the cluster version allowed
 * publishing, exists on one node only.  Nothing advances it there, so it would retain WAL
 * without limit.  No catalog rows are kept for it either, so its consumer would miss
 * changes if that node became the primary again.  Such a slot is dropped, as pg_rewind
 * would do, and its consumer gets an error.
 *
 * A logical slot is stale as soon as another member has become the primary after the slot's
 * position.  A physical slot may serve a standby of this particular node, which gets a few
 * seconds to reconnect after the node has started.  Slots that are created later on a
 * replica are kept, unless they are inactive and retain more than
 * quantadb.wal_retention_limit.
 *
 * A primary drops no slots.  Its stale slots were dropped at the end of recovery.
 *
 * A member that leaves as an ordinary standby drops its copies, which would be stale too.
 *
 * Process: streamer; startup; the backend that leaves.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/xlog.h"
#include "access/xlogrecovery.h"
#include "server/slots.h"
#include "storage/lwlock.h"

#include "slots/internal.h"

#define RECONNECT_US	(10 * 1000 * 1000)
#define MAX_FOUND		64		/* slots remembered as existing at startup */

typedef struct StaleSlot
{
	NameData	name;
	bool		logical;
	XLogRecPtr	from;
	bool		superseded;		/* older than another member's promotion */
} StaleSlot;

/* The timeline switch point of the latest promotion of another member, or 0 if there was none. */
static XLogRecPtr
last_foreign_promotion(void)
{
	QdbState   *state = qdb_copy_state();
	XLogRecPtr	switch_point = InvalidXLogRecPtr;

	for (uint32 i = 0; i < state->ngrants; i++)
	{
		if (state->grants[i].opened && state->grants[i].parent_timeline != 0 &&
			state->grants[i].holder != qdb_shared->identity.member)
			switch_point = Max(switch_point, state->grants[i].fork);
	}
	pfree(state);
	return switch_point;
}

/* Did the slot exist when this process started?  Later slots were created for this node on purpose. */
static bool
existed_at_startup(const NameData *name, bool first)
{
	static NameData found[MAX_FOUND];
	static int	nfound = 0;

	for (int i = 0; i < nfound; i++)
	{
		if (strcmp(NameStr(found[i]), NameStr(*name)) == 0)
			return true;
	}
	if (!first || nfound == MAX_FOUND)
		return false;
	found[nfound++] = *name;
	return true;
}

/* Find the next slot to drop. */
static bool
find_stale(const QdbSlotList *published, XLogRecPtr switch_point, XLogRecPtr least, bool first, bool waited, StaleSlot *stale)
{
	bool		found = false;

	LWLockAcquire(ReplicationSlotControlLock, LW_SHARED);
	for (int i = 0; i < max_replication_slots && !found; i++)
	{
		ReplicationSlot *slot = &ReplicationSlotCtl->replication_slots[i];
		bool		unused;
		bool		old;

		if (!slot->in_use)
			continue;
		SpinLockAcquire(&slot->mutex);
		unused = !qdb_slot_is_held(slot) && slot->data.persistency == RS_PERSISTENT &&
			slot->data.restart_lsn != InvalidXLogRecPtr;
		stale->name = slot->data.name;
		stale->logical = slot->data.database != InvalidOid;
		stale->from = slot->data.restart_lsn;
		SpinLockRelease(&slot->mutex);
		if (qdb_is_own_slot(NameStr(stale->name)) || qdb_slot_in_list(published, NameStr(stale->name)) != NULL)
			continue;
		old = existed_at_startup(&stale->name, first);
		stale->superseded = stale->from <= switch_point && (stale->logical || (old && waited));
		found = unused && (stale->superseded || stale->from < least);
	}
	LWLockRelease(ReplicationSlotControlLock);
	return found;
}

static void
drop_stale(const QdbSlotList *published, XLogRecPtr least, bool first, bool waited)
{
	XLogRecPtr	switch_point = last_foreign_promotion();
	StaleSlot	stale;

	while (!published->unknown && find_stale(published, switch_point, least, first, waited, &stale))
	{
		ReplicationSlotDrop(NameStr(stale.name), true);
		ereport(LOG,
				(errmsg("[replication] dropped stale %s replication slot \"%s\" with restart_lsn %X/%X",
						stale.logical ? "logical" : "physical", NameStr(stale.name), LSN_FORMAT_ARGS(stale.from)),
				 stale.superseded ?
				 errdetail("The slot existed only on this node, and another node has been the primary since it last advanced. Its consumer could miss changes.") :
				 errdetail("The slot was inactive on this replica and retained more WAL than quantadb.wal_retention_limit allows."),
				 errhint("If the slot is still needed, create it again on the node that its consumer connects to, and reinitialize the consumer.")));
	}
}

void
qdb_drop_slot_copies(void)
{
	QdbSlotList published;

	LWLockAcquire(qdb_shared->slots.lock, LW_EXCLUSIVE);
	qdb_shared->slots.abandoned = true;
	(void) qdb_slot_list_load(QDB_SLOT_LIST, &published);
	LWLockRelease(qdb_shared->slots.lock);
	for (int i = 0; i < published.nslots; i++)
	{
		const char *name = NameStr(published.slots[i].name);
		ReplicationSlot *slot = SearchNamedReplicationSlot(name, true);

		if (slot != NULL && !qdb_slot_is_held(slot))
			ReplicationSlotDrop(name, true);
	}
}

void
qdb_drop_stale_logical_slots(const QdbSlotList *published)
{
	drop_stale(published, InvalidXLogRecPtr, false, false);
}

void
qdb_drop_stale_slots(const QdbSlotList *published, int64 now)
{
	static int64 began_us = 0;
	bool		first = began_us == 0;
	XLogRecPtr	end = GetXLogReplayRecPtr(NULL);
	XLogRecPtr	limit = (uint64) qdb_wal_retention_limit_mb * 1024 * 1024;

	if (first)
		began_us = now;
	drop_stale(published, end > limit ? end - limit : 0, first, now - began_us > RECONNECT_US);
}
