/*-------------------------------------------------------------------------
 *
 * replay.h
 *		Version compatibility for reading WAL and for recovery conflicts.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_SERVER_REPLAY_H
#define QDB_SERVER_REPLAY_H

#include "server/server.h"

#include "access/xact.h"
#include "access/xlogreader.h"
#include "postmaster/startup.h"
#include "storage/lock.h"
#include "storage/proc.h"
#include "storage/procarray.h"
#include "storage/procsignal.h"
#include "storage/sinvaladt.h"
#include "storage/standby.h"

static inline XLogRecPtr
qdb_find_next_record(XLogReaderState *reader, XLogRecPtr from)
{
#if PG_VERSION_NUM >= 190000
	char	   *error;

	return XLogFindNextRecord(reader, from, &error);
#else
	return XLogFindNextRecord(reader, from);
#endif
}

/* Returns the number of relations that a record of RM_XACT_ID drops.  The list lies within the record. */
static inline int
qdb_dropped_relations(XLogReaderState *record, const RelFileLocator **locators)
{
	uint8		info = XLogRecGetInfo(record);
	uint8		kind = info & XLOG_XACT_OPMASK;
	xl_xact_parsed_commit commit = {0};
	xl_xact_parsed_abort ended = {0};

	if (kind == XLOG_XACT_COMMIT || kind == XLOG_XACT_COMMIT_PREPARED)
		ParseCommitRecord(info, (xl_xact_commit *) XLogRecGetData(record), &commit);
	else if (kind == XLOG_XACT_ABORT || kind == XLOG_XACT_ABORT_PREPARED)
		ParseAbortRecord(info, (xl_xact_abort *) XLogRecGetData(record), &ended);
	*locators = commit.nrels > 0 ? commit.xlocators : ended.xlocators;
	return commit.nrels + ended.nrels;
}

static inline void
qdb_process_startup_interrupts(void)
{
#if PG_VERSION_NUM >= 180000
	ProcessStartupProcInterrupts();
#else
	HandleStartupProcInterrupts();
#endif
}

/* Cancel a standby query that blocks replay, as for a snapshot conflict. */
static inline void
qdb_cancel_conflicting_query(VirtualTransactionId vxid)
{
#if PG_VERSION_NUM >= 190000
	(void) SignalRecoveryConflictWithVirtualXID(vxid, RECOVERY_CONFLICT_SNAPSHOT);
#else
	(void) CancelVirtualTransaction(vxid, PROCSIG_RECOVERY_CONFLICT_SNAPSHOT);
#endif
}

/* Continue the transaction under a new virtual ID.  To a process that waits for the old one, it has ended. */
static inline void
qdb_renew_virtual_xid(void)
{
	VirtualTransactionId vxid;

	GET_VXID_FROM_PGPROC(vxid, *MyProc);
	vxid.localTransactionId = GetNextLocalTransactionId();
	VirtualXactLockTableCleanup();
	VirtualXactLockTableInsert(vxid);
#if PG_VERSION_NUM >= 170000
	MyProc->vxid.lxid = vxid.localTransactionId;
#else
	MyProc->lxid = vxid.localTransactionId;
#endif
}

/* Only for tables that logical decoding does not use as catalogs. */
static inline void
qdb_end_conflicting_snapshots(TransactionId horizon, RelFileLocator locator)
{
#if PG_VERSION_NUM >= 160000
	ResolveRecoveryConflictWithSnapshot(horizon, false, locator);
#else
	ResolveRecoveryConflictWithSnapshot(horizon, locator);
#endif
}

#endif							/* QDB_SERVER_REPLAY_H */
