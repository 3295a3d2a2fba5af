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
#include "fmgr.h"
#include "funcapi.h"
#include "server/slots.h"
#include "storage/lwlock.h"
#include "utils/builtins.h"

#include "slots/internal.h"

#define NCOLUMNS	6

PG_FUNCTION_INFO_V1(qdb_sql_slots);

static void
put_row(ReturnSetInfo *rsinfo, const ReplicationSlotPersistentData *data, bool held, const QdbSlotList *published)
{
	const ReplicationSlotPersistentData *known = qdb_slot_in_list(published, NameStr(data->name));
	bool		replica = RecoveryInProgress();
	XLogRecPtr	end = replica ? GetXLogReplayRecPtr(NULL) : GetFlushRecPtr(NULL);
	bool		logical = data->database != InvalidOid;
	QdbSlotOutlook outlook = {
		.replica = replica,.published = known != NULL,.lost = qdb_data_is_lost(data),
		.undecodable = logical && wal_level < QDB_LEAST_DECODED_LEVEL
	};
	Datum		values[NCOLUMNS];
	bool		nulls[NCOLUMNS] = {false};

	values[0] = NameGetDatum(&data->name);
	values[1] = CStringGetTextDatum(logical ? "logical" : "physical");
	values[2] = BoolGetDatum(held);
	values[3] = Int64GetDatum(end - Min(end, data->restart_lsn));
	nulls[3] = data->restart_lsn == InvalidXLogRecPtr;
	values[4] = CStringGetTextDatum(qdb_slot_outlook(&outlook));
	values[5] = Int64GetDatum(known != NULL ? data->confirmed_flush - Min(data->confirmed_flush, known->confirmed_flush) : 0);
	nulls[5] = !logical || known == NULL || replica;
	tuplestore_putvalues(rsinfo->setResult, rsinfo->setDesc, values, nulls);
}

Datum
qdb_sql_slots(PG_FUNCTION_ARGS)
{
	ReturnSetInfo *rsinfo = (ReturnSetInfo *) fcinfo->resultinfo;
	ReplicationSlotPersistentData *data = palloc((max_replication_slots + 1) * sizeof(*data));
	bool	   *held = palloc((max_replication_slots + 1) * sizeof(bool));
	QdbSlotList published;
	int			n = 0;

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
		put_row(rsinfo, &data[i], held[i], &published);
	return (Datum) 0;
}
