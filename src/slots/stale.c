/*-------------------------------------------------------------------------
 *
 * stale.c
 *		Slots that no other member knows of, where the seat has left a node.
 *
 * The primary tells all members of its users' slots (log.c).  One that was made in the last
 * moment before a failover, or before the cluster's level let the primary tell, is on one node only.
 * Nothing moves it there any more, so it would keep WAL without bound, and no catalog rows are
 * kept for it: a consumer that came back to it with the seat would get changes with holes.  So
 * it is dropped, as pg_rewind does, and the consumer hears that it is gone.
 *
 * A logical slot is stale as soon as another member has opened an epoch after its position.
 * A physical one may serve a standby that streams from this very node: it has some seconds
 * to come back after the node has started.  Slots that are made later on a replica stay, until
 * they keep more than quantadb.wal_retention_limit for nobody.
 *
 * A primary drops none: what is stale there went at the end of its recovery.
 *
 * Process: streamer; startup.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/xlog.h"
#include "access/xlogrecovery.h"
#include "server/slots.h"
#include "storage/lwlock.h"

#include "slots/internal.h"

#define COME_BACK_US	(10 * 1000 * 1000)
#define MAX_FOUND		64		/* of the slots that were there at the start */

typedef struct StaleSlot
{
	NameData	name;
	bool		logical;
	XLogRecPtr	from;
	bool		left;			/* made before another member had the seat */
} StaleSlot;

/* The fork of the last epoch that another member has opened; 0: there is none. */
static XLogRecPtr
left_at(void)
{
	QdbState   *state = qdb_copy_state();
	XLogRecPtr	fork = InvalidXLogRecPtr;

	for (uint32 i = 0; i < state->ngrants; i++)
	{
		if (state->grants[i].opened && state->grants[i].parent_timeline != 0 &&
			state->grants[i].holder != qdb_shared->identity.member)
			fork = Max(fork, state->grants[i].fork);
	}
	pfree(state);
	return fork;
}

/* Was it there when this process began?  Later ones are made for this node. */
static bool
was_there(const NameData *name, bool first)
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

/* The next one that has to go. */
static bool
find_stale(const QdbSlotList *told, XLogRecPtr fork, XLogRecPtr least, bool first, bool waited, StaleSlot *stale)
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
		if (qdb_is_own_slot(NameStr(stale->name)) || qdb_slot_in_list(told, NameStr(stale->name)) != NULL)
			continue;
		old = was_there(&stale->name, first);
		stale->left = stale->from <= fork && (stale->logical || (old && waited));
		found = unused && (stale->left || stale->from < least);
	}
	LWLockRelease(ReplicationSlotControlLock);
	return found;
}

static void
drop_stale(const QdbSlotList *told, XLogRecPtr least, bool first, bool waited)
{
	XLogRecPtr	fork = left_at();
	StaleSlot	stale;

	while (find_stale(told, fork, least, first, waited, &stale))
	{
		ReplicationSlotDrop(NameStr(stale.name), true);
		ereport(LOG,
				(errmsg("[replication] dropped stale %s replication slot \"%s\" with restart_lsn %X/%X",
						stale.logical ? "logical" : "physical", NameStr(stale.name), LSN_FORMAT_ARGS(stale.from)),
				 stale.left ?
				 errdetail("The slot existed only on this node, and another node has been the primary since it last advanced. Its consumer could miss changes.") :
				 errdetail("The slot was inactive on this replica and retained more WAL than quantadb.wal_retention_limit allows."),
				 errhint("If the slot is still needed, create it again on the node that its consumer connects to, and reinitialize the consumer.")));
	}
}

void
qdb_drop_stale_logical_slots(const QdbSlotList *told)
{
	drop_stale(told, InvalidXLogRecPtr, false, false);
}

void
qdb_drop_stale_slots(const QdbSlotList *told, int64 now)
{
	static int64 began_us = 0;
	bool		first = began_us == 0;
	XLogRecPtr	end = GetXLogReplayRecPtr(NULL);
	XLogRecPtr	limit = (uint64) qdb_wal_retention_limit_mb * 1024 * 1024;

	if (first)
		began_us = now;
	drop_stale(told, end > limit ? end - limit : 0, first, now - began_us > COME_BACK_US);
}
