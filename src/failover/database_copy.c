/*-------------------------------------------------------------------------
 *
 * database_copy.c
 *		Never replay the copy of a database directory on files that are ahead of it (I35).
 *
 * CREATE DATABASE ... STRATEGY FILE_COPY and ALTER DATABASE ... SET TABLESPACE log only the names of two
 * directories.  Redo removes the target and copies the source as it is at that moment, so it is right only until the
 * source changes (postgres.md 146).  The primary therefore completes a checkpoint before it commits.  A standby does
 * the same here: replay waits at that checkpoint for a restartpoint.
 *
 * A rewind or clone replays older WAL on newer files by design.  It asks qdb_find_outdated_copy() first.
 *
 * Process: startup; resync worker.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/heapam_xlog.h"
#include "access/htup_details.h"
#include "access/xlog.h"
#include "access/xlogrecovery.h"
#include "access/xlogutils.h"
#include "catalog/pg_control.h"
#include "catalog/storage_xlog.h"
#include "commands/dbcommands_xlog.h"
#include "miscadmin.h"
#include "postmaster/bgwriter.h"
#include "utils/wait_event.h"

#include "base/datadir/damage.h"
#include "base/settings/limit_change.h"
#include "core/wal/database_copy.h"
#include "failover/database_copy.h"
#include "failover/halt.h"
#include "server/hooks.h"
#include "server/replay.h"

#define POLL_MS		10
#define REQUEST_US	INT64CONST(1000000) /* a restartpoint can fail */

static const RmgrData *next_database;
static const RmgrData *next_xlog;

/* The last copy that was replayed, until a restartpoint has passed it. */
static XLogRecPtr last_copy = InvalidXLogRecPtr;

static bool
is_record(XLogReaderState *record, RmgrId rmgr, uint8 info)
{
	return XLogRecGetRmid(record) == rmgr && (XLogRecGetInfo(record) & ~XLR_INFO_MASK) == info;
}

/* Returns 0 unless the record is a checkpoint. */
static XLogRecPtr
redo_point_of(XLogReaderState *record)
{
	XLogRecPtr	redo = InvalidXLogRecPtr;

	if (is_record(record, RM_XLOG_ID, XLOG_CHECKPOINT_ONLINE) ||
		is_record(record, RM_XLOG_ID, XLOG_CHECKPOINT_SHUTDOWN))
		memcpy(&redo, XLogRecGetData(record) + offsetof(CheckPoint, redo), sizeof(redo));
	return redo;
}

/* ---- reading ahead ---- */

static bool
is_forced_commit(XLogReaderState *record)
{
	xl_xact_parsed_commit commit;

	if (XLogRecGetRmid(record) != RM_XACT_ID || (XLogRecGetInfo(record) & XLOG_XACT_OPMASK) != XLOG_XACT_COMMIT)
		return false;
	ParseCommitRecord(XLogRecGetInfo(record), (xl_xact_commit *) XLogRecGetData(record), &commit);
	return XactCompletionForceSyncCommit(commit.xinfo);
}

/* The only shared catalog that is updated in place is pg_database, whose rows begin with the OID. */
static Oid
database_updated_in_place(XLogReaderState *record)
{
	PGAlignedBlock page;
	const char *row = XLogRecGetBlockData(record, 0, NULL);
	Oid			database;

	if (row == NULL)
	{
		OffsetNumber item = ((const xl_heap_inplace *) XLogRecGetData(record))->offnum;
		HeapTupleHeader tuple;

		if (!RestoreBlockImage(record, 0, page.data))
			ereport(ERROR, (errcode(ERRCODE_DATA_CORRUPTED), errmsg_internal("%s", record->errormsg_buf)));
		tuple = (HeapTupleHeader) PageGetItem(page.data, PageGetItemId(page.data, item));
		row = (const char *) tuple + tuple->t_hoff;
	}
	memcpy(&database, row, sizeof(database));
	return database;
}

/*
 * Returns the database whose rows the record can change, or 0.  DROP DATABASE removes the files before it logs that,
 * but it has marked the database as invalid by then.  The other changes without a block follow one to a catalog.
 */
static Oid
changed_database(XLogReaderState *record)
{
	RelFileLocator locator = {0};
	ForkNumber	fork;
	BlockNumber block;

	if (is_record(record, RM_XLOG_ID, XLOG_FPI_FOR_HINT))
		return InvalidOid;
	if (is_record(record, RM_DBASE_ID, XLOG_DBASE_DROP))
		return ((const xl_dbase_drop_rec *) XLogRecGetData(record))->db_id;
	if (is_record(record, RM_SMGR_ID, XLOG_SMGR_TRUNCATE))
		return ((const xl_smgr_truncate *) XLogRecGetData(record))->rlocator.dbOid;
	for (int id = 0; id <= XLogRecMaxBlockId(record) && !OidIsValid(locator.dbOid); id++)
		(void) XLogRecGetBlockTagExtended(record, id, &locator, &fork, &block, NULL);
	if (!OidIsValid(locator.dbOid) && is_record(record, RM_HEAP_ID, XLOG_HEAP_INPLACE))
		return database_updated_in_place(record);
	return locator.dbOid;
}

static List *
add_copy(List *copies, XLogReaderState *record)
{
	const xl_dbase_create_file_copy_rec *logged = (const xl_dbase_create_file_copy_rec *) XLogRecGetData(record);
	QdbDatabaseCopy *copy = palloc(sizeof(QdbDatabaseCopy));

	*copy = (QdbDatabaseCopy) {record->ReadRecPtr, logged->src_db_id, logged->db_id, logged->tablespace_id};
	return lappend(copies, copy);
}

/* It does not matter what a directory has contained if replay removes it again. */
static List *
forget_dropped(List *copies, const xl_dbase_drop_rec *drop)
{
	ListCell   *cell;

	for (int i = 0; i < drop->ntablespaces; i++)
	{
		foreach(cell, copies)
		{
			const QdbDatabaseCopy *copy = lfirst(cell);

			if (copy->target == drop->db_id && copy->tablespace == drop->tablespace_ids[i])
				copies = foreach_delete_current(copies, cell);
		}
	}
	return copies;
}

XLogRecPtr
qdb_find_outdated_copy(QdbWalPath *path, XLogRecPtr from, XLogRecPtr upto)
{
	XLogReaderState *reader = qdb_wal_reader(path);
	List	   *copies = NIL;
	List	   *sources = NIL;
	ListCell   *cell;
	char	   *message;

	XLogBeginRead(reader, from);
	while (reader->EndRecPtr < upto && XLogReadRecord(reader, &message) != NULL)
	{
		QdbCopyEvent event = {redo_point_of(reader), is_forced_commit(reader), changed_database(reader)};

		CHECK_FOR_INTERRUPTS();
		if (event.redo != InvalidXLogRecPtr || event.is_forced_commit ||
			list_member_oid(sources, event.changed_database))
		{
			for (int i = 0; i < list_length(copies); i++)
				qdb_advance_copy(list_nth(copies, i), &event);
		}
		if (is_record(reader, RM_DBASE_ID, XLOG_DBASE_DROP))
			copies = forget_dropped(copies, (const xl_dbase_drop_rec *) XLogRecGetData(reader));
		else if (is_record(reader, RM_DBASE_ID, XLOG_DBASE_CREATE_FILE_COPY))
		{
			copies = add_copy(copies, reader);
			sources = list_append_unique_oid(sources, ((const QdbDatabaseCopy *) llast(copies))->source);
		}
	}
	qdb_wal_reader_free(reader);
	qdb_raise_read_error(path);
	foreach(cell, copies)
	{
		const QdbDatabaseCopy *copy = lfirst(cell);

		if (copy->stage == QDB_COPY_OUTDATED)
			return copy->lsn;
	}
	return InvalidXLogRecPtr;
}

/* ---- replay ---- */

/*
 * The restartpoint is missing if an earlier release has replayed the copy, or if invalid pages have prevented it.
 * This node is then cloned, and keeps its files until the clone is complete.
 */
static void
refuse_outdated_copy(XLogReaderState *record)
{
	static bool has_looked = false;
	const ControlFileData *control = qdb_control_file();
	QdbWalPath *path;
	XLogRecPtr	outdated;

	if (has_looked || !qdb_may_be_repaired())
		return;
	has_looked = true;
	path = qdb_local_wal_path(qdb_newest_timeline(control->checkPointCopy.ThisTimeLineID));
	if (path == NULL)
		ereport(FATAL, (errcode(ERRCODE_IO_ERROR), errmsg("could not read the timeline history")));
	outdated = qdb_find_outdated_copy(path, record->ReadRecPtr, control->minRecoveryPoint);
	if (outdated != InvalidXLogRecPtr)
		ereport(FATAL, (errcode(ERRCODE_DATA_CORRUPTED), errmsg(QDB_OUTDATED_COPY_WHY, LSN_FORMAT_ARGS(outdated))));
}

/* Where a backup ends is not known yet, and no clone can help a restore.  A standby gets one if it joins. */
static void
note_copy_in_backup(XLogReaderState *record)
{
	const xl_dbase_create_file_copy_rec *logged = (const xl_dbase_create_file_copy_rec *) XLogRecGetData(record);

	if (qdb_control_file()->backupStartPoint == InvalidXLogRecPtr)
		return;
	ereport(WARNING,
			(errmsg("[storage] database %u was copied or moved during this backup, and may lack rows", logged->db_id),
			 errhint("Check its contents, or use another backup. If this server joins a cluster, it is cloned.")));
	if (!qdb_place_file(QDB_DOUBTFUL_COPY_FILE, ""))
		ereport(FATAL, (errcode_for_file_access(), errmsg("could not write file \"%s\"", QDB_DOUBTFUL_COPY_FILE)));
}

static void
redo_database(XLogReaderState *record)
{
	if (is_record(record, RM_DBASE_ID, XLOG_DBASE_CREATE_FILE_COPY) && IsUnderPostmaster && ArchiveRecoveryRequested)
	{
		if (!reachedConsistency && qdb_shared->member)
			refuse_outdated_copy(record);
		else if (!reachedConsistency)
			note_copy_in_backup(record);
		last_copy = record->ReadRecPtr;
	}
	next_database->rm_redo(record);
}

/* With CHECKPOINT_WAIT, a failure of the checkpointer would shut the server down. */
static void
await_restartpoint(void)
{
	int64		next_request_us = 0;

	while (qdb_completed_redo() <= last_copy)
	{
		if (qdb_now_us() >= next_request_us)
		{
			RequestCheckpoint(CHECKPOINT_FAST | CHECKPOINT_FORCE);
			next_request_us = qdb_now_us() + REQUEST_US;
		}
		qdb_nap(POLL_MS, WAIT_EVENT_CHECKPOINT_DONE);
		qdb_process_startup_interrupts();
	}

	/* The checkpointer holds this lock until the control file is on disk. */
	LWLockAcquire(ControlFileLock, LW_SHARED);
	LWLockRelease(ControlFileLock);
	last_copy = InvalidXLogRecPtr;
}

static void
redo_xlog(XLogReaderState *record)
{
	next_xlog->rm_redo(record);
	if (last_copy != InvalidXLogRecPtr && redo_point_of(record) > last_copy && !XLogHaveInvalidPages())
		await_restartpoint();
}

void
qdb_install_database_copies(void)
{
	next_database = qdb_wrap_rmgr(QDB_LAYER_DATABASE_COPY, RM_DBASE_ID, &(RmgrData) {.rm_redo = redo_database});
	next_xlog = qdb_wrap_rmgr(QDB_LAYER_DATABASE_COPY, RM_XLOG_ID, &(RmgrData) {.rm_redo = redo_xlog});
}
