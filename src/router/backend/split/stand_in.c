/*-------------------------------------------------------------------------
 *
 * stand_in.c
 *		Hold on the primary what a session's transaction holds on a replica.
 *
 * The stand-in is a transaction of the resting backend, with ACCESS SHARE locks and, during a request, a snapshot.
 * For a block it is the very transaction in which that block can continue.
 *
 * All of this runs between requests, where an error would end the process.  So it waits for a lock only while no
 * command can be queued for it, and only if the holder is about to release it.  A block that continues without one of
 * its locks waits for that in the client's next statement.
 *
 *-------------------------------------------------------------------------
 */
#include "router/backend/split/guard.h"

#include "access/xact.h"
#include "access/xlog.h"
#include "catalog/pg_class.h"
#include "miscadmin.h"
#include "parser/parser.h"
#include "server/client.h"
#include "server/process.h"
#include "storage/lmgr.h"
#include "storage/proc.h"
#include "tcop/utility.h"
#include "utils/backend_status.h"
#include "utils/memutils.h"
#include "utils/snapmgr.h"
#include "utils/timeout.h"

#include "base/router/pool.h"

#define CHANGED "Another transaction has locked a table exclusively after this one had read it on a replica."
#define UNREPEATABLE "The part of the transaction that ran on a replica cannot be replayed."
#define INVALID "A setting that the transaction had changed on a replica, such as its role, is no longer valid."

/* A deadline that has always passed. */
#define NO_WAIT		PG_INT64_MIN

/* For what the stand-in takes locks. */
typedef enum Locker
{
	RUNNING_REQUEST,
	HELD_RESPONSE,
	RELAYED_RESPONSE
} Locker;

bool		qdb_router_follows = false;

static bool is_open = false;
static bool is_block = false;
static QdbAccess block_access;
static Snapshot snapshot = InvalidSnapshot; /* while a request is running */
static int64 running_since_us = 0;
static List *request_locks = NIL;	/* that were taken for it */
static bool times_idleness = false;

/* After the stand-in has given way to the client's request. */
static bool has_session_locks = false;
static List *missing = NIL;
static QdbCommitEnd missing_since;
static bool has_queried_on_replica = false;

/* ---- locks ---- */

static Oid
nth_relation(QdbBytes relations, uint32 n)
{
	Oid			relation;

	memcpy(&relation, relations.data + n * sizeof(Oid), sizeof(Oid));
	return relation;
}

static bool
is_vacuum(VirtualTransactionId holder)
{
	for (int i = 0; i < MaxBackends; i++)
	{
		VirtualTransactionId transaction;

		GET_VXID_FROM_PGPROC(transaction, ProcGlobal->allProcs[i]);
		if (VirtualTransactionIdEquals(transaction, holder))
			return (ProcGlobal->allProcs[i].statusFlags & PROC_IN_VACUUM) != 0;
	}
	return false;
}

/* VACUUM truncates without an announcement.  It gives way within 20 ms, but only to those in the lock's queue. */
static void
queue_behind_vacuum(Oid relation)
{
	int			timeout = LockTimeout;

	LockTimeout = 0;
	LockRelationOid(relation, AccessShareLock);
	LockTimeout = timeout;
}

/* Commands wait for an exposed session, so none is queued for a lock.  Otherwise a block has its locks already. */
static int64
deadline_for_locks(void)
{
	return qdb_is_exposed() ? qdb_now_us() + QDB_RECALL_US : NO_WAIT;
}

/*
 * A replica can show a commit before its backend here has released its locks.  That backend is then still committing,
 * or has left its transaction and no longer counts as a holder.  So we look for those two states in that order.
 */
static bool
take_lock(Oid relation, QdbCommitEnd since, int64 deadline_us)
{
	LOCKTAG		tag;

	SET_LOCKTAG_RELATION(tag, MyDatabaseId, relation);
	while (!qdb_try_relation_lock(&tag, AccessShareLock))
	{
		bool		may_be_committing;
		bool		is_held_by_vacuum;
		int			count;
		VirtualTransactionId *holders;

		if (qdb_now_us() >= deadline_us)
			return false;
		may_be_committing = qdb_hides_commit_before(since.lsn);
		holders = GetLockConflicts(&tag, AccessShareLock, &count);
		is_held_by_vacuum = count == 1 && is_vacuum(holders[0]);
		pfree(holders);
		if (is_held_by_vacuum)
		{
			queue_behind_vacuum(relation);
			break;
		}
		if ((count > 0 && !may_be_committing) || qdb_has_kept_cancel())
			return qdb_try_relation_lock(&tag, AccessShareLock);
		qdb_nap_between_requests();
	}
	return true;
}

/* The caller has just locked the relation, and keeps that lock only if the result is true. */
static bool
is_unchanged(Oid relation, QdbCommitEnd since)
{
	if (since.timeline == GetWALInsertionTimeLine() && !qdb_was_changed_since(relation, since.lsn))
		return true;
	UnlockRelationOid(relation, AccessShareLock);
	return false;
}

/* is_unchanged() reads pg_class, and must not wait behind a command such as VACUUM FULL. */
static bool
lock_catalog(void)
{
	LOCKTAG		table;
	LOCKTAG		index;

	SET_LOCKTAG_RELATION(table, MyDatabaseId, RelationRelationId);
	SET_LOCKTAG_RELATION(index, MyDatabaseId, ClassOidIndexId);
	if (!qdb_try_relation_lock(&table, AccessShareLock))
		return false;
	if (qdb_try_relation_lock(&index, AccessShareLock))
		return true;
	UnlockRelationOid(RelationRelationId, AccessShareLock);
	return false;
}

/*
 * Returns false if a lock is missing.  A response that the client has needs each lock that it can get.  Any other
 * request then takes none: it would have waited for the missing one first, and could deadlock with its holder.
 */
static bool
lock_relations(QdbBytes relations, QdbCommitEnd since, int64 deadline_us, Locker locker)
{
	List	   *taken = NIL;
	bool		has_all = true;
	MemoryContext context;

	if (!lock_catalog())
		return false;
	for (uint32 i = 0; i < relations.length / sizeof(Oid) && (has_all || locker == RELAYED_RESPONSE); i++)
	{
		Oid			relation = nth_relation(relations, i);

		if (qdb_holds_lock(relation, AccessShareLock, false))
			continue;
		if (take_lock(relation, since, deadline_us) && is_unchanged(relation, since))
			taken = lappend_oid(taken, relation);
		else
			has_all = false;
	}
	for (int i = 0; i < list_length(taken) && !has_all && locker != RELAYED_RESPONSE; i++)
		UnlockRelationOid(list_nth_oid(taken, i), AccessShareLock);
	context = MemoryContextSwitchTo(TopMemoryContext);
	if (has_all && locker == RUNNING_REQUEST)
		request_locks = list_concat(request_locks, taken);
	MemoryContextSwitchTo(context);
	list_free(taken);
	UnlockRelationOid(ClassOidIndexId, AccessShareLock);
	UnlockRelationOid(RelationRelationId, AccessShareLock);
	return has_all;
}

/* A query holds some locks only for a moment, such as those on TOAST tables. */
static void
release_request_locks(QdbBytes kept)
{
	for (uint32 i = 0; i < kept.length / sizeof(Oid); i++)
		request_locks = list_delete_oid(request_locks, nth_relation(kept, i));
	for (; request_locks != NIL; request_locks = list_delete_last(request_locks))
		UnlockRelationOid(llast_oid(request_locks), AccessShareLock);
}

/* A command may be waiting for these locks, and must not get between the query and its repetition here. */
static void
keep_locks(List *relations)
{
	ListCell   *cell;

	foreach(cell, relations)
	{
		LockRelId	id = {.relId = lfirst_oid(cell),.dbId = MyDatabaseId};

		if (qdb_holds_lock(id.relId, AccessShareLock, false))
			LockRelationIdForSession(&id, AccessShareLock);
	}
}

void
qdb_release_kept_locks(void)
{
	if (has_session_locks)
		LockReleaseSession(DEFAULT_LOCKMETHOD);
	has_session_locks = false;
}

static void
on_transaction(XactEvent event, void *arg)
{
	qdb_release_kept_locks();
	list_free(missing);
	list_free(request_locks);
	missing = request_locks = NIL;
	has_queried_on_replica = false;
}

/* ---- the transaction ---- */

static void
open_transaction(void)
{
	static bool has_callback = false;

	if (!has_callback)
		RegisterXactCallback(on_transaction, NULL);
	if (!is_open)
		StartTransactionCommand();
	has_callback = is_open = true;
}

/*
 * The command passes through all hooks, so the block counts in a drain and is recorded for a replay.  It must not wait
 * like a new transaction if the drain is waiting for it.
 */
static void
begin_block(const QdbReading *reading)
{
	static const char *const commands[] = {
		[QDB_ACCESS_DEFAULT] = "BEGIN ISOLATION LEVEL READ COMMITTED",
		[QDB_ACCESS_READ_ONLY] = "BEGIN ISOLATION LEVEL READ COMMITTED READ ONLY",
		[QDB_ACCESS_READ_WRITE] = "BEGIN ISOLATION LEVEL READ COMMITTED READ WRITE"
	};
	const char *text = commands[reading->access];
	uint32		holdoff = qdb_router_follows ? 1 : 0;
	PlannedStmt *pstmt;

	open_transaction();
	qdb_set_transaction_start(reading->start);
	pstmt = makeNode(PlannedStmt);
	pstmt->commandType = CMD_UTILITY;
	pstmt->canSetTag = true;
	pstmt->utilityStmt = linitial_node(RawStmt, raw_parser(text, RAW_PARSE_DEFAULT))->stmt;
	InterruptHoldoffCount += holdoff;
	ProcessUtility(pstmt, text, false, PROCESS_UTILITY_TOPLEVEL, NULL, NULL, None_Receiver, NULL);
	InterruptHoldoffCount -= holdoff;
	CommitTransactionCommand();
	qdb_forget_tag();
	is_block = true;
	block_access = reading->access;
}

/* Later queries may not be reported, so the text of this one must not pass for that of the last. */
static void
end_request(void)
{
	if (snapshot == InvalidSnapshot)
		return;
	pgstat_report_activity(STATE_RUNNING, "");
	UnregisterSnapshotFromOwner(snapshot, TopTransactionResourceOwner);
	snapshot = InvalidSnapshot;
	running_since_us = 0;
}

/* An abort would count as a rollback in the statistics. */
static void
end_transaction(void)
{
	end_request();
	if (!is_open)
		return;
	if (is_block)
		(void) EndTransactionBlock(false);
	CommitTransactionCommand();
	is_open = is_block = false;
	qdb_report_transcript('I');
	qdb_become_idle();
	pgstat_report_activity(STATE_IDLE, NULL);
}

static bool
stands_for(const QdbReading *reading)
{
	return is_block && reading->start == GetCurrentTransactionStartTimestamp() && reading->access == block_access;
}

/* "reading" is that of a response which the client has. */
static bool
follow_block(const QdbReading *reading)
{
	if (is_block && !stands_for(reading))
		end_transaction();
	if (!is_block)
		begin_block(reading);
	return lock_relations(reading->relations, reading->position, deadline_for_locks(), RELAYED_RESPONSE);
}

/* With the snapshot of a query, SET TRANSACTION would fail if the replica declines the request. */
static void
follow_request(const QdbStandIn *stand_in)
{
	const QdbReaderProgress *progress = &stand_in->progress;

	open_transaction();
	(void) lock_relations(progress->relations, progress->position, deadline_for_locks(), RUNNING_REQUEST);
	if (snapshot != InvalidSnapshot)
		return;
	snapshot = RegisterSnapshotOnOwner(GetCatalogSnapshot(RelationRelationId), TopTransactionResourceOwner);
	running_since_us = qdb_now_us() - stand_in->running_us;
	SetCurrentStatementStartTimestamp();
	pgstat_report_activity(STATE_RUNNING, progress->query.length > 0 ?
						   pnstrdup((const char *) progress->query.data, progress->query.length) : NULL);
}

/* PostgreSQL has stopped this timer at the first TURN note, and does not know that we start it. */
static void
time_idleness(bool wanted)
{
	if (wanted && !times_idleness && IdleInTransactionSessionTimeout > 0)
		enable_timeout_after(IDLE_IN_TRANSACTION_SESSION_TIMEOUT, IdleInTransactionSessionTimeout);
	else if (!wanted && times_idleness)
		disable_timeout(IDLE_IN_TRANSACTION_SESSION_TIMEOUT, false);
	times_idleness = wanted;
}

void
qdb_stand_in(const QdbStandIn *stand_in)
{
	if (stand_in->status == 'T')
		(void) follow_block(&stand_in->reading);
	else if (is_block || !stand_in->is_running)
		end_transaction();
	if (stand_in->is_running)
		follow_request(stand_in);
	else if (is_block)
	{
		release_request_locks(stand_in->reading.relations);
		end_request();
		pgstat_report_activity(STATE_IDLEINTRANSACTION, NULL);
	}
	time_idleness(is_block && stand_in->is_alone);
}

/*
 * Returns true if the request could have had the same response here, without a wait.  Otherwise the request comes
 * here next, so the stand-in keeps all that it had.
 */
bool
qdb_admit_response(const QdbStandIn *check)
{
	const QdbReading *reading = &check->reading;
	bool		begins = check->status == 'T' && !is_block;

	if (check->status == 'T' && is_block && !stands_for(reading))
		return false;
	if (begins)
		begin_block(reading);
	open_transaction();
	if (!lock_relations(reading->relations, reading->position, NO_WAIT, HELD_RESPONSE) ||
		(begins && qdb_drain_blocks()))
		return false;
	qdb_stand_in(check);
	return true;
}

/* A drain asks this backend.  If replay is turned off, there is nothing to forbid, but it must be told all the same. */
void
qdb_forbid_stand_in_replay(void)
{
	if (!is_block)
		return;
	qdb_forbid_replay(UNREPEATABLE);
	qdb_become_busy();
}

int64
qdb_request_runs_since(void)
{
	return running_since_us;
}

/* ---- when the backend gets its turn ---- */

static void
note_missing_locks(const QdbReading *reading)
{
	MemoryContext context = MemoryContextSwitchTo(TopMemoryContext);

	for (uint32 i = 0; i < reading->relations.length / sizeof(Oid); i++)
	{
		if (!qdb_holds_lock(nth_relation(reading->relations, i), AccessShareLock, false))
			missing = lappend_oid(missing, nth_relation(reading->relations, i));
	}
	missing_since = reading->position;
	MemoryContextSwitchTo(context);
}

static void
continue_block(const QdbReading *reading)
{
	if (!follow_block(reading))
		note_missing_locks(reading);

	/* The request starts again here. */
	if (running_since_us != 0)
		qdb_extend_transaction_timeout(qdb_now_us() - running_since_us);
	end_request();
	has_queried_on_replica = reading->has_queried;
	qdb_restore_portal(reading->portal);
	if (!qdb_restore_locals(reading->locals))
	{
		qdb_forbid_replay(INVALID);
		qdb_publish_reason(QDB_REASON_LOST, INVALID);
		qdb_transaction_lost = true;
	}
	else if (reading->has_queried)
		(void) GetTransactionSnapshot();	/* SET TRANSACTION checks whether there has been one */
}

bool
qdb_has_queried_on_replica(void)
{
	return has_queried_on_replica;
}

/* "status" is the client's.  Afterward, any open transaction belongs to the client. */
void
qdb_give_way(char status, const QdbReading *reading)
{
	bool		keeps = status == 'I' && snapshot != InvalidSnapshot;

	time_idleness(false);
	if (status == 'T')
		continue_block(reading);
	else
	{
		if (keeps)
			keep_locks(qdb_list_locked_relations());
		end_transaction();
		has_session_locks = keeps;
	}
	if (status == 'E')
	{
		begin_block(reading);
		AbortCurrentTransaction();
	}
	is_open = is_block = false;
}

/* The locks belong to the whole block, even if it has begun a subtransaction since. */
void
qdb_take_missing_locks(void)
{
	while (missing != NIL && !qdb_in_router_work)
	{
		ResourceOwner owner = CurrentResourceOwner;
		Oid			relation = llast_oid(missing);
		bool		unchanged;

		CurrentResourceOwner = TopTransactionResourceOwner;
		LockRelationOid(relation, AccessShareLock);
		unchanged = is_unchanged(relation, missing_since);
		CurrentResourceOwner = owner;
		if (!unchanged)
		{
			qdb_forbid_replay(CHANGED);
			ereport(ERROR,
					(errcode(ERRCODE_T_R_SERIALIZATION_FAILURE),
					 errmsg("could not continue the transaction on the primary"), errdetail(CHANGED),
					 errhint(QDB_LOST_HINT)));
		}
		missing = list_delete_last(missing);
	}
}
