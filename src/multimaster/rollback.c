/*-------------------------------------------------------------------------
 *
 * rollback.c
 *		Notice that a peer has received commits that this region no longer has.
 *
 * A region that has returned to a snapshot soon writes new WAL past the peer's position.  So the
 * position is compared with the point at which this server began to write, unless the peer has read
 * its slot since.  sql/multimaster/50_rollbacks.sql acts on the result.
 *
 * Process: backends that a peer's apply worker has connected to.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/xlogrecovery.h"
#include "catalog/pg_control.h"
#include "fmgr.h"
#include "storage/ipc.h"
#include "storage/shmem.h"
#include "utils/pg_lsn.h"

#include "base/settings/limit_change.h"
#include "multimaster/peers.h"
#include "server/slots.h"

PG_FUNCTION_INFO_V1(qdb_sql_peer_is_ahead);

typedef struct Readers
{
	XLogRecPtr	first_checkpoint;	/* the end of WAL, if the server needed no recovery */
	bool		admitted[FLEXIBLE_ARRAY_MEMBER];	/* for each slot; one that replaces another is new */
} Readers;

static Readers *readers = NULL;

static Size
readers_size(void)
{
	return offsetof(Readers, admitted) + max_replication_slots * sizeof(bool);
}

void
qdb_rollback_shmem_request(void)
{
	RequestAddinShmemSpace(readers_size());
}

void
qdb_rollback_shmem_startup(void)
{
	bool		found;

	readers = ShmemInitStruct("quantadb peer readers", readers_size(), &found);
	if (found)
		return;
	memset(readers, 0, readers_size());
	readers->first_checkpoint = qdb_control_file()->checkPoint;
}

/* quantadb_mm.is_ahead(slot, received) */
Datum
qdb_sql_peer_is_ahead(PG_FUNCTION_ARGS)
{
	ReplicationSlot *slot = SearchNamedReplicationSlot(NameStr(*PG_GETARG_NAME(0)), true);
	XLogRecPtr	start;
	XLogRecPtr	confirmed;
	bool	   *admitted;

	if (slot == NULL || readers == NULL || RecoveryInProgress())
		PG_RETURN_BOOL(false);
	start = Max(readers->first_checkpoint, GetXLogReplayRecPtr(NULL));
	admitted = &readers->admitted[slot - ReplicationSlotCtl->replication_slots];
	SpinLockAcquire(&slot->mutex);
	confirmed = slot->data.confirmed_flush;
	SpinLockRelease(&slot->mutex);

	/* Before an update of the extension, the peer has read its slot without this check. */
	if (PG_GETARG_LSN(1) > (*admitted || confirmed > start ? GetFlushRecPtr(NULL) : start))
		PG_RETURN_BOOL(true);
	*admitted = true;
	PG_RETURN_BOOL(false);
}
