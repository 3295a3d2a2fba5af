/*-------------------------------------------------------------------------
 *
 * lead.c
 *		Collect what core/wal/lead.c needs to bound the primary's lead over its voters.
 *
 * retention.c keeps the WAL that they need, and backlog/limit.c makes writers wait.
 *
 * Process: coordinator.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/xlog.h"

#include "base/epoch_record.h"
#include "base/monitor/vitals.h"
#include "cluster/replicas/replicas.h"

/* A checkpoint removes the WAL beyond this even from our slot, in whole segments. */
static uint64
slot_limit(void)
{
	if (max_slot_wal_keep_size_mb < 0)
		return 0;
	return Max((uint64) Max(max_slot_wal_keep_size_mb, wal_keep_size_mb) * 1024 * 1024, 2 * (uint64) wal_segment_size);
}

/* Only this process writes the volumes. */
QdbWalRoom
qdb_wal_room(void)
{
	QdbWalRoom	room = {
		.min_free_bytes = (uint64) qdb_min_free_space_mb * 1024 * 1024,
		.max_wal_bytes = (uint64) max_wal_size_mb * 1024 * 1024,
		.slot_limit = slot_limit(),
	};

	for (int i = 0; i < qdb_vitals->nvolumes; i++)
	{
		if (strcmp(qdb_vitals->volumes[i].name, "wal") != 0 || qdb_vitals->volumes[i].space.size_bytes == 0)
			continue;
		room.volume_bytes = qdb_vitals->volumes[i].space.size_bytes;
		room.free_bytes = qdb_vitals->volumes[i].space.free_bytes;
		break;
	}
	return room;
}

/* Only a primary has bounds.  They also apply while it is fenced, because a running statement goes on writing. */
const QdbLead *
qdb_current_lead(void)
{
	static const QdbLead none = {QDB_NO_BOUND, QDB_NO_BOUND, QDB_NO_BOUND, QDB_NO_BOUND};
	static QdbLead lead;
	QdbWalRoom	room = qdb_wal_room();
	QdbLeadView view = {
		.state = qdb_co.state,
		.self = qdb_co.self.member,
		.limit = (uint64) qdb_wal_retention_limit_mb * 1024 * 1024,
		.slot_limit = room.slot_limit,
		.volume_bytes = room.volume_bytes,
		.free_bytes = room.free_bytes,
		.now_us = qdb_co.now_us,
	};

	if (qdb_co.raft == NULL || !qdb_shared->member || qdb_shared->seat.epoch == 0)
		return &none;
	if (pg_atomic_read_u64(&qdb_shared->quorum.epoch) == qdb_shared->seat.epoch)
		view.quorum = pg_atomic_read_u64(&qdb_shared->quorum.lsn);
	view.released = pg_atomic_read_u64(&qdb_shared->quorum.released);
	SpinLockAcquire(&qdb_shared->mutex);
	for (int i = 0; i < QDB_MAX_MEMBERS; i++)
	{
		const QdbStreamStatus *stream = &qdb_shared->streams[i];

		if (!stream->streaming || stream->flush == InvalidXLogRecPtr)
			continue;
		view.streams[view.nstreams].member = stream->member;
		view.streams[view.nstreams++].lsn = stream->flush;
	}
	SpinLockRelease(&qdb_shared->mutex);
	view.end = qdb_insert_end();
	qdb_bound_lead(&lead, &view);
	return &lead;
}
