/*-------------------------------------------------------------------------
 *
 * prepared.c
 *		Keep recovery from losing a prepared transaction.
 *
 * Recovery takes a prepared transaction from its state file in pg_twophase if it was prepared before
 * the starting checkpoint, and from WAL otherwise.  It drops a transaction that pg_xact shows as finished.
 * PostgreSQL lets these sources disagree in four ways (postgres.md 86 to 89), which the hooks here prevent:
 *
 * 1. A clone, a rewind or a crash during a checkpoint leaves files that are newer than the starting
 *	  checkpoint.  They are removed before the first record is replayed.
 * 2. A restartpoint writes files without advancing the minimum recovery point.  That point is advanced
 *	  when the checkpoint record is replayed.
 * 3. Replay of COMMIT PREPARED or ROLLBACK PREPARED forgets the transaction without advancing the minimum
 *	  recovery point.  That point is advanced first, unless recovery would replay the PREPARE again.
 * 4. A rollback is written to pg_xact without advancing the minimum recovery point.  It gets an LSN
 *	  there, as a commit does.
 *
 * During recovery, XLogFlush() advances the minimum recovery point.  A node neither trims its WAL nor
 * accepts queries before replay has passed that point.
 *
 * The hooks run on every server that loads the library, because a copy replays WAL before it is a member.
 *
 * Process: startup.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/clog.h"
#include "access/transam.h"
#include "access/twophase.h"
#include "access/xact.h"
#include "access/xlog.h"
#include "access/xlog_internal.h"
#include "catalog/pg_control.h"
#include "storage/fd.h"
#include "storage/lwlock.h"

#include "base/datadir/control_file.h"
#include "base/datadir/listing.h"
#include "failover/failover.h"
#include "server/hooks.h"

#define STATE_DIR			"pg_twophase"
#define FULL_XID_DIGITS		16

/* The callbacks that the hooks wrap. */
static const RmgrData *server_xlog;
static const RmgrData *server_xact;

/*
 * The next transaction ID of the latest checkpoint that recovery has seen.  A transaction with this ID or
 * a later one was prepared after every checkpoint from which recovery can restart.
 */
static TransactionId checkpoint_next_xid = InvalidTransactionId;

/*
 * The next transaction ID of the starting checkpoint.  The startup process has stored that checkpoint in
 * pg_control, also if it came from backup_label.  The counter in shared memory may have advanced since.
 */
static FullTransactionId
starting_next_xid(void)
{
	ControlFileData control;
	bool		crc_ok;

	LWLockAcquire(ControlFileLock, LW_SHARED);
	crc_ok = qdb_read_control(&control);
	LWLockRelease(ControlFileLock);
	if (!crc_ok)
		ereport(FATAL,
				(errcode(ERRCODE_DATA_CORRUPTED),
				 errmsg("[failover] incorrect checksum in control file")));
	return control.checkPointCopy.nextXid;
}

/* Before PostgreSQL 17 the names have 8 digits, and the server removes these files correctly. */
static void
remove_future_files(FullTransactionId next_xid)
{
	QdbListing	dir = {STATE_DIR};

	while (qdb_next_name(&dir))
	{
		const char *name = dir.name;

		if (strlen(name) != FULL_XID_DIGITS || strspn(name, "0123456789ABCDEF") != FULL_XID_DIGITS ||
			strtou64(name, NULL, 16) < U64FromFullTransactionId(next_xid))
			continue;
		(void) durable_unlink(dir.path, FATAL);
		ereport(LOG,
				(errmsg("[failover] removed future two-phase state file \"%s\"", dir.path),
				 errdetail("The prepared transaction will be recovered from WAL.")));
	}
}

static void
begin_redo(void)
{
	FullTransactionId next_xid = starting_next_xid();

	remove_future_files(next_xid);
	checkpoint_next_xid = XidFromFullTransactionId(next_xid);
	if (server_xact->rm_startup != NULL)
		server_xact->rm_startup();
}

/* A witness replays checkpoints, but has no state files. */
static void
redo_xlog(XLogReaderState *record)
{
	uint8		info = XLogRecGetInfo(record) & ~XLR_INFO_MASK;

	if ((info == XLOG_CHECKPOINT_ONLINE || info == XLOG_CHECKPOINT_SHUTDOWN) &&
		max_prepared_xacts > 0 && !qdb_is_witness())
	{
		CheckPoint	checkpoint;

		memcpy(&checkpoint, XLogRecGetData(record), sizeof(checkpoint));
		checkpoint_next_xid = XidFromFullTransactionId(checkpoint.nextXid);
		XLogFlush(record->EndRecPtr);
	}
	server_xlog->rm_redo(record);
}

/* Only a transaction that spans a checkpoint costs a write of pg_control. */
static void
before_finish_prepared(TransactionId xid, XLogRecPtr lsn)
{
	if (TransactionIdPrecedes(xid, checkpoint_next_xid))
		XLogFlush(lsn);
}

/*
 * The server sets the same status next, without an LSN.  Ordinary rollbacks need one too: if a failover
 * discards the record, the new primary can give the same ID to a transaction that it prepares.
 */
static void
before_abort(TransactionId xid, const xl_xact_parsed_abort *aborted, XLogRecPtr lsn)
{
	TransactionIdSetTreeStatus(xid, aborted->nsubxacts, aborted->subxacts, TRANSACTION_STATUS_ABORTED, lsn);
}

static void
redo_xact(XLogReaderState *record)
{
	uint8		info = XLogRecGetInfo(record);
	xl_xact_parsed_commit committed;
	xl_xact_parsed_abort aborted;

	switch (info & XLOG_XACT_OPMASK)
	{
		case XLOG_XACT_COMMIT_PREPARED:
			ParseCommitRecord(info, (xl_xact_commit *) XLogRecGetData(record), &committed);
			before_finish_prepared(committed.twophase_xid, record->EndRecPtr);
			break;
		case XLOG_XACT_ABORT_PREPARED:
			ParseAbortRecord(info, (xl_xact_abort *) XLogRecGetData(record), &aborted);
			before_finish_prepared(aborted.twophase_xid, record->EndRecPtr);
			before_abort(aborted.twophase_xid, &aborted, record->EndRecPtr);
			break;
		case XLOG_XACT_ABORT:
			ParseAbortRecord(info, (xl_xact_abort *) XLogRecGetData(record), &aborted);
			before_abort(XLogRecGetXid(record), &aborted, record->EndRecPtr);
			break;
		default:
			break;
	}
	server_xact->rm_redo(record);
}

void
qdb_install_prepared(void)
{
	server_xlog = qdb_wrap_rmgr(QDB_LAYER_RECOVERY, RM_XLOG_ID, &(RmgrData) {.rm_redo = redo_xlog});
	server_xact = qdb_wrap_rmgr(QDB_LAYER_RECOVERY, RM_XACT_ID,
								&(RmgrData) {.rm_redo = redo_xact,.rm_startup = begin_redo});
}
