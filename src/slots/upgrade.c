/*-------------------------------------------------------------------------
 *
 * upgrade.c
 *		Let logical consumers finish before a major upgrade ends the old WAL.
 *
 * The new version cannot decode the old WAL, so "quantadb upgrade" creates each
 * slot again at the start of the new WAL (bin/upgrade/replication.c).  That is
 * correct only if the consumer has confirmed every change in the old WAL.  The
 * fenced primary therefore waits for its consumers.  This wait only makes
 * success likely.  What is safe is decided after the freeze, when the program
 * asks the same question about WAL that can no longer grow.
 *
 * Process: quantadb slots; backends; the scratch server of the new version.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/xact.h"
#include "access/xlogreader.h"
#include "access/xlogrecovery.h"
#include "access/xlogutils.h"
#include "miscadmin.h"
#include "replication/message.h"
#include "base/monitor/rights.h"
#include "server/replay.h"
#include "server/slots.h"
#include "storage/procarray.h"

#include "base/rows.h"
#include "core/upgrade/upgrade.h"
#include "slots/internal.h"

#define PROPOSE_MS	5000

PG_FUNCTION_INFO_V1(qdb_sql_upgrade_slots);
PG_FUNCTION_INFO_V1(qdb_sql_upgrade_keep_slots);

/* Would decoding in this database pass anything to the output plugin at this record? */
static bool
is_change(XLogReaderState *reader, Oid database)
{
	uint8		info = XLogRecGetInfo(reader);
	uint8		operation = info & XLOG_XACT_OPMASK;
	void	   *data = XLogRecGetData(reader);

	if (XLogRecGetRmid(reader) == RM_LOGICALMSG_ID)
		return !((xl_logical_message *) data)->transactional && ((xl_logical_message *) data)->dbId == database;
	if (XLogRecGetRmid(reader) != RM_XACT_ID)
		return false;
	if (operation == XLOG_XACT_COMMIT || operation == XLOG_XACT_COMMIT_PREPARED)
	{
		xl_xact_parsed_commit commit;

		ParseCommitRecord(info, data, &commit);
		return commit.dbId == database || commit.dbId == InvalidOid;
	}

	/* An upgrade refuses open prepared transactions, so their ends suffice. */
	if (operation == XLOG_XACT_ABORT_PREPARED)
	{
		xl_xact_parsed_abort rollback;

		ParseAbortRecord(info, data, &rollback);
		return rollback.dbId == database || rollback.dbId == InvalidOid;
	}
	return false;
}

/* The first change that the slot's consumer has not confirmed, or 0.  Unreadable WAL raises an error. */
static XLogRecPtr
first_unconfirmed(const ReplicationSlotPersistentData *slot)
{
	XLogRecPtr	end = RecoveryInProgress() ? GetXLogReplayRecPtr(NULL) : GetFlushRecPtr(NULL);
	XLogRecPtr	found = InvalidXLogRecPtr;
	ReadLocalXLogPageNoWaitPrivate progress = {0};
	XLogReaderState *reader;
	char	   *error = NULL;
	bool		readable;

	if (slot->database == InvalidOid || qdb_data_is_lost(slot) || slot->confirmed_flush >= end)
		return InvalidXLogRecPtr;
	reader = XLogReaderAllocate(wal_segment_size, NULL,
								XL_ROUTINE(.page_read = read_local_xlog_page_no_wait,
										   .segment_open = wal_segment_open,
										   .segment_close = wal_segment_close), &progress);
	if (reader == NULL)
		ereport(ERROR, (errcode(ERRCODE_OUT_OF_MEMORY), errmsg("out of memory")));
	readable = qdb_find_next_record(reader, slot->confirmed_flush) != InvalidXLogRecPtr;
	while (readable && found == InvalidXLogRecPtr && reader->EndRecPtr < end)
	{
		CHECK_FOR_INTERRUPTS();
		readable = XLogReadRecord(reader, &error) != NULL;
		if (readable && is_change(reader, slot->database))
			found = reader->ReadRecPtr;
	}
	if (!readable && !progress.end_of_wal)
		ereport(ERROR,
				(errcode(ERRCODE_DATA_CORRUPTED),
				 errmsg("could not read the WAL of replication slot \"%s\"", NameStr(slot->name)),
				 error != NULL ? errdetail_internal("%s", error) : 0));
	XLogReaderFree(reader);
	return found;
}

/* A cluster that has never had a slot has no list.  A damaged list must not pass for an empty one. */
static QdbSlotList
load_list(void)
{
	QdbSlotList list;

	if (!qdb_slot_list_load(QDB_SLOT_LIST, &list) && list.unknown)
		ereport(ERROR, (errcode(ERRCODE_DATA_CORRUPTED), errmsg("could not read file \"%s\"", QDB_SLOT_LIST)));
	return list;
}

int64
qdb_upgrade_drain_us(void)
{
	int64		limit_us;

	LWLockAcquire(qdb_shared->state_lock, LW_SHARED);
	limit_us = qdb_shared->state.upgrade.phase == QDB_UPGRADE_DRAINING ? qdb_shared->state.upgrade.max_pause_ms * INT64CONST(1000) : 0;
	LWLockRelease(qdb_shared->state_lock);
	return limit_us;
}

/* A transaction may have passed the fence's check just before the fence was raised. */
static bool
has_writers(void)
{
	bool		found = false;

	LWLockAcquire(ProcArrayLock, LW_SHARED);
	for (uint32 i = 0; i < ProcGlobal->allProcCount && !found; i++)
		found = ProcGlobal->allProcs[i].pid != 0 && TransactionIdIsValid(ProcGlobal->allProcs[i].xid);
	LWLockRelease(ProcArrayLock);
	return found;
}

/* If this fails, the caller tries again, and --max-pause ends the attempt at the latest. */
static void
abort_upgrade(uint64 attempt, const char *slot)
{
	QdbCmdUpgradeAbort args = {.attempt = attempt,.member = qdb_shared->identity.member};
	QdbCommand	command;
	QdbRequest *request = palloc0(sizeof(QdbRequest));

	snprintf(args.reason, sizeof(args.reason),
			 "the consumer of replication slot \"%s\" did not confirm all changes in time", slot);
	command = qdb_pack_upgrade_abort(&args);
	command.time_us = qdb_unix_us();
	if (!qdb_set_request_command(request, QDB_REQ_PROPOSE, &command))
		elog(ERROR, "could not encode the command that aborts the upgrade");
	if (!qdb_request(request, PROPOSE_MS))
		ereport(LOG, (errmsg("[replication] could not abort the upgrade, although %s", args.reason)));
}

bool
qdb_consumers_have_finished(int64 since_us)
{
	static uint64 quiet = 0;	/* the last attempts that got so far */
	static uint64 finished = 0;
	int64		limit_us = qdb_upgrade_drain_us();
	uint64		attempt = limit_us != 0 ? qdb_copy_state()->upgrade.number : 0;
	QdbSlotList list;

	if (limit_us == 0 || finished == attempt)
		return true;
	list = load_list();
	if (!qdb_slot_list_has_logical(&list))
		return true;
	if (quiet != attempt && has_writers())
		return false;
	quiet = attempt;

	/*
	 * The list flushes all commits, and has the positions that count after
	 * the freeze.  As new WAL, it also makes each walsender send a keepalive.
	 */
	qdb_publish_slots_now();
	list = load_list();
	for (int i = 0; i < list.nslots; i++)
	{
		if (first_unconfirmed(&list.slots[i]) == InvalidXLogRecPtr)
			continue;

		/* The other half of the pause is for pg_upgrade. */
		if (qdb_now_us() - since_us > limit_us / 2)
			abort_upgrade(attempt, NameStr(list.slots[i].name));
		return false;
	}
	finished = attempt;
	return true;
}

/*
 * The user slots of the cluster.  A consumer's position is taken from the slot
 * itself, which is never behind the list.
 */
Datum
qdb_sql_upgrade_slots(PG_FUNCTION_ARGS)
{
	bool		scan = PG_GETARG_BOOL(0);
	QdbSlotList list;

	qdb_require_superuser("upgrade the cluster");
	InitMaterializedSRF(fcinfo, 0);
	if (qdb_shared == NULL || !qdb_shared->member)
		return (Datum) 0;
	list = load_list();
	for (int i = 0; i < list.nslots; i++)
	{
		ReplicationSlotPersistentData data = list.slots[i];
		ReplicationSlot *slot;

		if (qdb_is_own_slot(NameStr(data.name)))
			continue;
		LWLockAcquire(ReplicationSlotControlLock, LW_SHARED);
		slot = SearchNamedReplicationSlot(NameStr(data.name), false);
		if (slot != NULL)
		{
			SpinLockAcquire(&slot->mutex);
			data.confirmed_flush = Max(data.confirmed_flush, slot->data.confirmed_flush);
			SpinLockRelease(&slot->mutex);
		}
		LWLockRelease(ReplicationSlotControlLock);
		QDB_PUT_ROW(fcinfo, QDB_DATUM(NameGetDatum(&data.name)),
					QDB_LSN(scan ? first_unconfirmed(&data) : InvalidXLogRecPtr));
	}
	return (Datum) 0;
}

Datum
qdb_sql_upgrade_keep_slots(PG_FUNCTION_ARGS)
{
	qdb_require_superuser("upgrade the cluster");
	if (!IsBinaryUpgrade || IsUnderPostmaster)
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("this function can only be called by \"quantadb upgrade\", on its copy of the catalogs")));
	qdb_store_first_slot_list(text_to_cstring(PG_GETARG_TEXT_PP(0)));
	PG_RETURN_VOID();
}
