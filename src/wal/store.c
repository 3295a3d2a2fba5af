/*-------------------------------------------------------------------------
 *
 * store.c
 *		Which files this node may hand to one that gets its data anew.
 *
 * Those of the holder of the seat, and those of a replica, to spare the holder.  What a
 * replica's files show is WAL that it has replayed.  That is within the history of the holder
 * of the epoch if it replays that epoch's timeline, of which no other node has written a byte
 * (I1, I2), and it stays so as long as it promises no newer epoch.  Whether a quorum has it,
 * and that the asking node's acks are forgotten (I11), the holder alone can say: who
 * clones from a replica keeps a connection to the holder too (resync/clone_source.c).
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/xlog.h"
#include "access/xlogrecovery.h"
#include "utils/memutils.h"

#include "base/monitor/consistency.h"
#include "base/datadir/history_copy.h"
#include "wal/serve.h"
#include "wal/streamer.h"

QdbStore	qdb_store;

uint64
qdb_followed_epoch(TimeLineID *timeline)
{
	const QdbGrant *grant;
	TimeLineID	replayed;
	uint64		epoch;

	if (!RecoveryInProgress() || qdb_is_witness() || !qdb_is_consistent())
		return 0;
	SpinLockAcquire(&qdb_shared->mutex);
	epoch = qdb_shared->promise.epoch;
	if (qdb_shared->promise.making != epoch || qdb_shared->clone.worker != 0)
		epoch = 0;
	SpinLockRelease(&qdb_shared->mutex);
	if (epoch == 0)
		return 0;
	LWLockAcquire(qdb_shared->state_lock, LW_SHARED);
	grant = qdb_current_grant(&qdb_shared->state);
	if (grant == NULL || grant->epoch != epoch || !grant->opened ||
		grant->holder == qdb_shared->identity.member)
		epoch = 0;
	else
		*timeline = grant->timeline;
	LWLockRelease(qdb_shared->state_lock);
	(void) GetXLogReplayRecPtr(&replayed);
	return epoch != 0 && replayed == *timeline ? epoch : 0;
}

static void
look_at_store(QdbStore *store)
{
	memset(store, 0, sizeof(*store));
	if (qdb_seat.epoch != 0 && qdb_seat.taker == 0 && !qdb_seat.relay)
	{
		store->epoch = qdb_seat.epoch;
		store->timeline = qdb_seat.timeline;
		return;
	}
	store->replica = true;

	/* A manifest needs a snapshot (manifest.c).  Without one, the clone turns to another member. */
	if ((qdb_seat.epoch == 0 || qdb_seat.relay) && qdb_accepts_sessions())
		store->epoch = qdb_followed_epoch(&store->timeline);
}

bool
qdb_store_refresh(void)
{
	QdbStore	now;
	MemoryContext old;

	look_at_store(&now);
	if (now.epoch == qdb_store.epoch && now.replica == qdb_store.replica)
		return false;
	for (int i = 0; i < qdb_nstreams; i++)
	{
		if (qdb_streams[i].serve != NULL && !qdb_streams[i].closing)
			qdb_stream_refuse(&qdb_streams[i], true, "the primary or the role of this node has changed");
	}
	qdb_history_free(&qdb_store.history);
	qdb_store = now;
	qdb_store.history = (QdbHistory) {0};
	if (now.epoch == 0)
		return true;
	(void) qdb_restore_history(now.timeline, true);
	old = MemoryContextSwitchTo(TopMemoryContext);
	qdb_store.history = qdb_require_history(now.timeline);
	MemoryContextSwitchTo(old);
	return true;
}

XLogRecPtr
qdb_store_flush(void)
{
	return qdb_store.replica ? qdb_followed_flush() : GetFlushRecPtr(NULL);
}

XLogRecPtr
qdb_followed_flush(void)
{
	TimeLineID	receiving;
	TimeLineID	replaying;
	XLogRecPtr	received;
	XLogRecPtr	replayed;

	received = qdb_received_end(&receiving);
	/* After it: replay passes what is flushed only by the padding of a switched segment (switched.c). */
	replayed = GetXLogReplayRecPtr(&replaying);
	return receiving == replaying && received > replayed ? received : replayed;
}
