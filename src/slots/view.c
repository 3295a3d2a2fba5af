/*-------------------------------------------------------------------------
 *
 * view.c
 *		The function behind the view quantadb_slots.
 *
 * Each node reports on its own slots.  The primary shows whether they have been published
 * to the other members, and a replica shows whether they would be usable after its
 * promotion.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/xlog.h"
#include "access/xlogrecovery.h"
#include "base/monitor/rights.h"
#include "server/slots.h"
#include "storage/lwlock.h"

#include "base/rows.h"
#include "slots/internal.h"

PG_FUNCTION_INFO_V1(qdb_sql_slots);

static void
put_row(FunctionCallInfo fcinfo, const ReplicationSlotPersistentData *data, bool held, const QdbSlotList *published)
{
	const ReplicationSlotPersistentData *known = qdb_slot_in_list(published, NameStr(data->name));
	bool		replica = RecoveryInProgress();
	XLogRecPtr	end = replica ? GetXLogReplayRecPtr(NULL) : GetFlushRecPtr(NULL);
	bool		logical = data->database != InvalidOid;
	QdbSlotOutlook outlook = {
		.replica = replica,.published = known != NULL,.lost = qdb_data_is_lost(data),
		.undecodable = logical && wal_level < QDB_LEAST_DECODED_LEVEL
	};
	int64		behind = known != NULL ? data->confirmed_flush - Min(data->confirmed_flush, known->confirmed_flush) : 0;

	QDB_PUT_ROW(fcinfo, QDB_DATUM(NameGetDatum(&data->name)), QDB_LOCAL(logical ? "logical" : "physical"),
				QDB_BOOL(held),
				QDB_NULL_IF(data->restart_lsn == InvalidXLogRecPtr, QDB_INT8(end - Min(end, data->restart_lsn))),
				QDB_LOCAL(qdb_slot_outlook(&outlook)),
				QDB_NULL_IF(!logical || known == NULL || replica, QDB_INT8(behind)));
}

Datum
qdb_sql_slots(PG_FUNCTION_ARGS)
{
	ReplicationSlotPersistentData *data = palloc((max_replication_slots + 1) * sizeof(*data));
	bool	   *held = palloc((max_replication_slots + 1) * sizeof(bool));
	QdbSlotList published;
	int			n = 0;

	qdb_require_monitor("monitor the cluster");
	InitMaterializedSRF(fcinfo, 0);
	if (qdb_shared == NULL || !qdb_shared->member)
		return (Datum) 0;
	(void) qdb_slot_list_load(QDB_SLOT_LIST, &published);
	LWLockAcquire(ReplicationSlotControlLock, LW_SHARED);
	for (int i = 0; i < max_replication_slots; i++)
	{
		ReplicationSlot *slot = &ReplicationSlotCtl->replication_slots[i];

		if (!slot->in_use)
			continue;
		SpinLockAcquire(&slot->mutex);
		data[n] = slot->data;
		held[n] = qdb_slot_is_held(slot);
		SpinLockRelease(&slot->mutex);
		if (data[n].persistency == RS_PERSISTENT && !qdb_is_own_slot(NameStr(data[n].name)))
			n++;
	}
	LWLockRelease(ReplicationSlotControlLock);
	for (int i = 0; i < n; i++)
		put_row(fcinfo, &data[i], held[i], &published);
	return (Datum) 0;
}
