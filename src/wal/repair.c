/*-------------------------------------------------------------------------
 *
 * repair.c
 *		What the processes of a member know about damage to its WAL.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "storage/shmem.h"

#include "wal/repair.h"
#include "wal/wal.h"

QdbWalRepair *qdb_wal_repair = NULL;

void
qdb_wal_repair_shmem_request(void)
{
	RequestAddinShmemSpace(sizeof(QdbWalRepair));
}

void
qdb_wal_repair_shmem_startup(void)
{
	bool		found;

	qdb_wal_repair = ShmemInitStruct("quantadb WAL repair", sizeof(QdbWalRepair), &found);
	if (!found)
		memset(qdb_wal_repair, 0, sizeof(QdbWalRepair));
}

bool
qdb_may_give_up_wal(XLogRecPtr position)
{
	XLogRecPtr	quorum = pg_atomic_read_u64(&qdb_shared->quorum.lsn);

	return qdb_shared->seat.open_epoch != 0 && qdb_wal_repair->replaceable && position >= quorum;
}

bool
qdb_suspect_wal(XLogRecPtr from, XLogRecPtr upto)
{
	XLogRecPtr	noticed = InvalidXLogRecPtr;

	SpinLockAcquire(&qdb_shared->mutex);
	qdb_wal_repair->suspect_from = from;
	qdb_wal_repair->suspect_upto = upto;
	for (int i = 0; i < QDB_MAX_WAL_DAMAGES; i++)
	{
		const QdbWalDamage *known = &qdb_wal_repair->damages[i];

		if (known->from != InvalidXLogRecPtr && known->outcome == QDB_REPAIR_NO_COPY &&
			known->from < upto && from < qdb_segment_end(known->noticed))
			noticed = known->noticed;
	}
	SpinLockRelease(&qdb_shared->mutex);
	qdb_wake_coordinator();
	return noticed == InvalidXLogRecPtr || qdb_may_give_up_wal(noticed);
}

void
qdb_note_wal_damage(const QdbWalDamage *damage)
{
	QdbWalDamage *entry = qdb_wal_repair->damages;
	bool		is_known = false;

	SpinLockAcquire(&qdb_shared->mutex);
	for (int i = 0; i < QDB_MAX_WAL_DAMAGES && !is_known; i++)
	{
		QdbWalDamage *other = &qdb_wal_repair->damages[i];

		is_known = other->from != InvalidXLogRecPtr &&
			qdb_segment_start(other->noticed) == qdb_segment_start(damage->noticed);
		if (is_known || other->from < entry->from)
			entry = other;
	}
	if (!is_known)
		*entry = *damage;
	if (damage->outcome != QDB_REPAIR_PENDING || damage->from != entry->from)
		entry->outcome = damage->outcome;
	entry->from = damage->from;
	entry->noticed = damage->noticed;
	SpinLockRelease(&qdb_shared->mutex);
	if (!is_known)
		qdb_damage_found(QDB_DAMAGE_WAL, damage->what);
}

void
qdb_note_sound_wal(XLogRecPtr from, XLogRecPtr upto)
{
	for (int i = 0; i < QDB_MAX_WAL_DAMAGES; i++)
	{
		QdbWalDamage known;
		bool		repaired;

		SpinLockAcquire(&qdb_shared->mutex);
		known = qdb_wal_repair->damages[i];
		repaired = known.from != InvalidXLogRecPtr && known.from >= from && known.noticed < upto;
		if (repaired)
			qdb_wal_repair->damages[i].from = InvalidXLogRecPtr;
		SpinLockRelease(&qdb_shared->mutex);
		if (repaired)
			qdb_damage_repaired(QDB_DAMAGE_WAL, known.what);
	}
}
