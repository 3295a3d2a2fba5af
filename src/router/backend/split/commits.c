/*-------------------------------------------------------------------------
 *
 * commits.c
 *		Publish what a session must know of other transactions when it comes back from a replica.
 *
 * A replica shows a commit as soon as it has replayed the record.  The primary shows it only when its backend has
 * learned of the quorum.  So each backend publishes that it is committing.
 *
 * The primary shows a commit that waits for no quorum before any replica has it.  So the latest one is published too.
 *
 * Locks on a replica delay nothing on the primary.  So each transaction logs its ACCESS EXCLUSIVE locks before it
 * commits or is prepared.  A lock that it has released before, as VACUUM does, has protected no change.
 *
 *-------------------------------------------------------------------------
 */
#include "router/backend/split/split.h"

#include "access/xact.h"
#include "access/xlog.h"
#include "miscadmin.h"
#include "server/hooks.h"
#include "storage/proc.h"
#include "storage/spin.h"

#include "core/router/lock_log.h"

typedef struct Commits
{
	slock_t		mutex;			/* protects locks */
	QdbLockLog	locks;
	pg_atomic_uint64 unconfirmed;	/* the end of the latest commit that became visible without a quorum */

	/* Indexed like PGPROCs.  The commit record begins at or after this position; 0 if there is none. */
	pg_atomic_uint64 committing[FLEXIBLE_ARRAY_MEMBER];
} Commits;

static Commits *commits = NULL;
static pg_atomic_uint64 *own_commit = NULL; /* while it is set */

void
qdb_commits_shmem(bool starts)
{
	Size		size = offsetof(Commits, committing) + MaxBackends * sizeof(pg_atomic_uint64);
	bool		is_new;

	commits = qdb_use_shmem("quantadb commits in progress", size, starts, &is_new);
	if (!is_new)
		return;
	SpinLockInit(&commits->mutex);
	pg_atomic_init_u64(&commits->unconfirmed, 0);
	for (int i = 0; i < MaxBackends; i++)
		pg_atomic_init_u64(&commits->committing[i], 0);
}

static void
log_exclusive_locks(void)
{
	XLogRecPtr	lsn = XactLastRecEnd;
	ListCell   *cell;

	foreach(cell, qdb_list_locked_relations())
	{
		if (!qdb_holds_lock(lfirst_oid(cell), AccessExclusiveLock, false))
			continue;
		SpinLockAcquire(&commits->mutex);
		qdb_log_lock(&commits->locks, (QdbLoggedLock) {MyDatabaseId, lfirst_oid(cell), lsn});
		SpinLockRelease(&commits->mutex);
	}
}

static void
publish_if_unconfirmed(XLogRecPtr end)
{
	uint64		known;

	if (qdb_shared == NULL || !qdb_shared->member || end <= pg_atomic_read_u64(&qdb_shared->quorum.lsn))
		return;
	known = pg_atomic_read_u64(&commits->unconfirmed);
	while (known < end && !pg_atomic_compare_exchange_u64(&commits->unconfirmed, &known, end))
		continue;
}

/* XACT_EVENT_COMMIT comes after the transaction has become visible. */
static void
on_transaction(XactEvent event, void *arg)
{
	if (event != XACT_EVENT_PRE_COMMIT && event != XACT_EVENT_PRE_PREPARE)
	{
		if (own_commit == NULL)
			return;
		if (event == XACT_EVENT_COMMIT)
			publish_if_unconfirmed(XactLastCommitEnd);
		pg_atomic_write_u64(own_commit, 0);
		own_commit = NULL;
	}
	else if (commits != NULL && (MyXactFlags & XACT_FLAGS_ACQUIREDACCESSEXCLUSIVELOCK) != 0 &&
			 TransactionIdIsValid(GetTopTransactionIdIfAny()))
		log_exclusive_locks();
}

/*
 * Sessions wait for this commit while they hold locks, so it is published after the callbacks that can wait for locks
 * or other servers.  A transaction without WAL changes nothing that a replica shows.
 */
static void
before_commit_record(XactEvent event, void *arg)
{
	if (event != XACT_EVENT_PRE_COMMIT || commits == NULL || XactLastRecEnd == InvalidXLogRecPtr ||
		!TransactionIdIsValid(GetTopTransactionIdIfAny()))
		return;
	own_commit = &commits->committing[MyProc - ProcGlobal->allProcs];
	pg_atomic_write_u64(own_commit, GetXLogInsertRecPtr());
}

void
qdb_watch_commits(void)
{
	RegisterXactCallback(on_transaction, NULL);
	qdb_register_last_callback(before_commit_record);
}

XLogRecPtr
qdb_last_unconfirmed_commit(void)
{
	return pg_atomic_read_u64(&commits->unconfirmed);
}

bool
qdb_hides_commit_before(XLogRecPtr position)
{
	for (int i = 0; i < MaxBackends; i++)
	{
		XLogRecPtr	lsn = pg_atomic_read_u64(&commits->committing[i]);

		if (lsn != InvalidXLogRecPtr && lsn < position && ProcGlobal->allProcs[i].databaseId == MyDatabaseId)
			return true;
	}
	return false;
}

/* The caller must have locked the relation. */
bool
qdb_was_changed_since(Oid relation, XLogRecPtr position)
{
	bool		changed;

	SpinLockAcquire(&commits->mutex);
	changed = qdb_was_locked_since(&commits->locks, (QdbLoggedLock) {MyDatabaseId, relation, position});
	SpinLockRelease(&commits->mutex);
	return changed;
}
