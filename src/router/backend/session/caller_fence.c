/*-------------------------------------------------------------------------
 *
 * caller_fence.c
 *		Refuse PREPARE TRANSACTION and ROLLBACK PREPARED from the deposed primary of a calling cluster (I19).
 *
 * A session records its caller's epoch in Raft before its first such command.  That entry precedes the
 * election of any primary that has the prepared transaction, so the refusal survives our own failover.
 *
 * From before its check to the end of its transaction, a command holds a lock that names its epoch.
 * A session of a later epoch waits for these locks after that epoch is recorded.  So an older command
 * either sees the later epoch, or has finished before the later epoch acts.
 *
 *-------------------------------------------------------------------------
 */
#include "router/backend/session/session.h"

#include "access/xlog.h"
#include "common/hashfn.h"
#include "miscadmin.h"
#include "storage/lock.h"

#include "core/link/link_commands.h"

#define RECORD_TIMEOUT_MS	15000

/* PostgreSQL's advisory lock functions use 1 and 2 in this field of a lock tag, and Citus other small numbers. */
#define LOCK_CLASS			0x5144

static bool locked = false;

static bool
has_caller(void)
{
	return qdb_route_hello->caller.cluster_id[0] != '\0';
}

static LOCKTAG
own_lock(void)
{
	const char *id = qdb_route_hello->caller.cluster_id;
	LOCKTAG		tag;

	SET_LOCKTAG_ADVISORY(tag, InvalidOid, hash_bytes((const unsigned char *) id, strlen(id)),
						 (uint32) qdb_route_hello->caller.epoch, LOCK_CLASS);
	return tag;
}

static uint64
recorded_epoch(void)
{
	uint64		epoch;

	LWLockAcquire(qdb_shared->state_lock, LW_SHARED);
	epoch = qdb_recorded_caller_epoch(&qdb_shared->state.callers, qdb_route_hello->caller.cluster_id);
	LWLockRelease(qdb_shared->state_lock);
	return epoch;
}

/* Returns when the epoch may have been recorded.  Raises an error if it cannot be, or after the deadline. */
static void
propose_epoch(int64 deadline_us)
{
	QdbCmdCallerEpoch args = {.epoch = qdb_route_hello->caller.epoch};
	QdbCommand	command;
	QdbRequest	request = {0};
	int64		left_ms = (deadline_us - qdb_now_us()) / 1000;

	/* On 25006 from such a node, the link moves the session. */
	if (!qdb_serves_route() || RecoveryInProgress() || left_ms <= 0)
		ereport(ERROR, (errcode(ERRCODE_READ_ONLY_SQL_TRANSACTION),
						errmsg("could not record the epoch of the calling cluster"),
						errdetail("This node is not the primary, or could not reach the Raft leader."),
						errhint("Retry the transaction.")));
	strlcpy(args.cluster_id, qdb_route_hello->caller.cluster_id, sizeof(args.cluster_id));
	command = qdb_pack_caller_epoch(&args);
	if (!qdb_set_request_command(&request, QDB_REQ_PROPOSE, &command))
		elog(ERROR, "could not encode the epoch of the calling cluster");
	if (!qdb_request(&request, (int) left_ms) || request.ok)
		return;
	if (request.result == QDB_TOO_MANY)
		ereport(ERROR, (errcode(ERRCODE_CONFIGURATION_LIMIT_EXCEEDED),
						errmsg("the limit of %d clusters that use two-phase commit through a link has been reached", QDB_MAX_CALLERS),
						errhint("Find clusters that no longer exist in quantadb_link_callers, and remove them with quantadb_forget_link_caller().")));
	pg_usleep(10000);
	CHECK_FOR_INTERRUPTS();
}

/* Once is enough, because no older command is admitted afterward. */
static void
wait_for_older_commands(void)
{
	static bool done = false;
	LOCKTAG		own = own_lock();
	const LockData *locks;

	if (done)
		return;
	locks = GetLockStatusData();
	for (int i = 0; i < locks->nelements; i++)
	{
		const LOCKTAG *tag = &locks->locks[i].locktag;

		if (tag->locktag_type == LOCKTAG_ADVISORY && tag->locktag_field4 == LOCK_CLASS &&
			tag->locktag_field2 == own.locktag_field2 && tag->locktag_field3 < own.locktag_field3)
		{
			(void) LockAcquire(tag, ExclusiveLock, false, false);
			(void) LockRelease(tag, ExclusiveLock, false);
		}
	}
	done = true;
}

static void
admit_caller(const char *action)
{
	uint64		epoch = qdb_route_hello->caller.epoch;
	int64		deadline_us = qdb_now_us() + RECORD_TIMEOUT_MS * INT64CONST(1000);
	uint64		recorded;
	QdbCallerVerdict verdict;

	while ((verdict = qdb_judge_caller(recorded = recorded_epoch(), epoch)) == QDB_CALLER_UNRECORDED)
		propose_epoch(deadline_us);

	/* The member may be the primary by now, and a pool would keep this session. */
	if (verdict == QDB_CALLER_NOT_PRIMARY)
		ereport(FATAL, (errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
						errmsg("cannot %s: the connection was not opened by the primary of the calling cluster", action),
						errhint("Reconnect through the link of that cluster's primary.")));
	if (verdict == QDB_CALLER_DEPOSED)
		ereport(ERROR, (errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
						errmsg("cannot %s: the calling cluster has a newer primary", action),
						errdetail("The connection was opened in epoch " UINT64_FORMAT " of cluster %s, which has reached epoch " UINT64_FORMAT ".",
								  epoch, qdb_route_hello->caller.cluster_id, recorded),
						errhint("Reconnect through the link of that cluster's primary.")));
	wait_for_older_commands();
}

/* A session-level lock, because a prepared transaction would keep any other. */
void
qdb_fence_caller(const char *action)
{
	LOCKTAG		tag;

	if (!has_caller())
		return;
	tag = own_lock();
	if (!locked)
		(void) LockAcquire(&tag, ShareLock, true, false);
	locked = true;
	admit_caller(action);
}

/* Called at the end of a transaction, which for PREPARE TRANSACTION is after the quorum wait. */
void
qdb_release_caller(void)
{
	LOCKTAG		tag;

	if (!locked)
		return;
	locked = false;
	tag = own_lock();
	(void) LockRelease(&tag, ShareLock, true);
}

void
qdb_check_caller(const char *action)
{
	if (has_caller())
		admit_caller(action);
}
