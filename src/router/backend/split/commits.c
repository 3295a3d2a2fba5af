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
 * A replica can answer before it has replayed a lock.  So each transaction logs its ACCESS EXCLUSIVE locks before it
 * commits or is prepared.  A lock that it has released before, as VACUUM does, has protected no change.
 *
 *-------------------------------------------------------------------------
 */
#include "router/backend/split/split.h"

#include "access/twophase.h"
#include "access/xact.h"
#include "access/xlog.h"
#include "catalog/pg_class.h"
#include "miscadmin.h"
#include "storage/proc.h"
#include "storage/spin.h"
#include "utils/lsyscache.h"
#include "utils/syscache.h"

#include "base/epoch_record.h"
#include "base/router/pool.h"
#include "core/router/lock_log.h"

typedef struct Commits
{
	slock_t		mutex;			/* protects locks */
	QdbLockLog	locks;
	pg_atomic_uint64 unconfirmed;	/* the end of the latest commit that became visible without a quorum */

	/* Indexed like PGPROCs.  The commit record ends after this position; 0 if there is none. */
	pg_atomic_uint64 committing[FLEXIBLE_ARRAY_MEMBER];
} Commits;

static Commits *commits = NULL;
static pg_atomic_uint64 *own_commit = NULL; /* while it is set */

/* No transaction may overflow the log.  The server's lock table can exceed its nominal size, but not by this much. */
static Size
count_logged_locks(void)
{
	return add_size(4096, mul_size(max_locks_per_xact, 4 * ((Size) MaxBackends + max_prepared_xacts)));
}

void
qdb_commits_shmem(bool starts)
{
	Size		size = offsetof(Commits, committing) + MaxBackends * sizeof(pg_atomic_uint64);
	bool		is_new;
	QdbLoggedLock *ring;

	ring = qdb_use_shmem("quantadb exclusive locks", mul_size(count_logged_locks(), sizeof(*ring)), starts, &is_new);
	commits = qdb_use_shmem("quantadb commits in progress", size, starts, &is_new);
	if (!is_new)
		return;
	SpinLockInit(&commits->mutex);
	commits->locks = (QdbLockLog) {.size = count_logged_locks(),.ring = ring};
	pg_atomic_init_u64(&commits->unconfirmed, 0);
	for (int i = 0; i < MaxBackends; i++)
		pg_atomic_init_u64(&commits->committing[i], 0);
}

/* The log omits what no block has read as a table on a replica, and what has been dropped. */
static bool
is_worth_logging(Oid relation)
{
	char		kind = get_rel_relkind(relation);

	return kind != '\0' && kind != RELKIND_INDEX && kind != RELKIND_TOASTVALUE &&
		get_rel_persistence(relation) != RELPERSISTENCE_TEMP;
}

static void
log_exclusive_locks(void)
{
	XLogRecPtr	lsn = XactLastRecEnd;
	ListCell   *cell;

	foreach(cell, qdb_list_locked_relations())
	{
		if (!qdb_holds_lock(lfirst_oid(cell), AccessExclusiveLock, false) || !is_worth_logging(lfirst_oid(cell)))
			continue;
		SpinLockAcquire(&commits->mutex);
		qdb_log_lock(&commits->locks, (QdbLoggedLock) {MyDatabaseId, lfirst_oid(cell), lsn});
		SpinLockRelease(&commits->mutex);
	}
}

/*
 * Sessions wait for this commit while they hold locks, so this follows the steps that can wait for tables or other
 * servers.  Reading the insert position would take a contended spinlock, and any earlier position is safe.
 */
static void
announce_commit(void)
{
	XLogRecPtr	confirmed = pg_atomic_read_u64(&qdb_shared->quorum.lsn);

	own_commit = &commits->committing[MyProc - ProcGlobal->allProcs];
	pg_atomic_write_u64(own_commit, Max(XactLastRecEnd, confirmed) + 1);
}

/* The transaction is already visible.  The exchange is a barrier, so the slot is cleared after it. */
static void
withdraw_commit(bool committed)
{
	if (own_commit == NULL)
		return;
	if (committed && XactLastCommitEnd > pg_atomic_read_u64(&qdb_shared->quorum.lsn))
	{
		uint64		known = 0;

		while (!pg_atomic_compare_exchange_u64(&commits->unconfirmed, &known, Max(known, XactLastCommitEnd)))
			continue;
	}
	pg_atomic_write_u64(own_commit, 0);
	own_commit = NULL;
}

void
qdb_watch_commits(void)
{
	qdb_log_exclusive_locks = log_exclusive_locks;
	qdb_announce_commit = announce_commit;
	qdb_withdraw_commit = withdraw_commit;
}

/*
 * A backend that is committing without a transaction ID has just become visible, or runs COMMIT PREPARED.  The end of
 * its record is not known yet, so the end of the WAL stands in.  The WAL writer might leave that unflushed.
 */
XLogRecPtr
qdb_last_unconfirmed_commit(void)
{
	XLogRecPtr	end;

	for (int i = 0; i < MaxBackends; i++)
	{
		if (pg_atomic_read_u64(&commits->committing[i]) != 0 && !TransactionIdIsValid(ProcGlobal->allProcs[i].xid))
		{
			end = qdb_insert_end();
			XLogFlush(end);
			return end;
		}
	}
	pg_read_barrier();
	end = pg_atomic_read_u64(&commits->unconfirmed);
	pg_read_barrier();
	return end;
}

/*
 * A transaction of another database counts too, because it can have changed a shared catalog.  One that waits for a
 * lock does not: PostgreSQL takes none from the insertion of a commit record until that commit is visible.  The caller
 * may hold that lock, and the deadlock detector does not know of the caller's wait.
 */
bool
qdb_hides_commit_before(XLogRecPtr position)
{
	for (int i = 0; i < MaxBackends; i++)
	{
		XLogRecPtr	lsn = pg_atomic_read_u64(&commits->committing[i]);

		if (lsn != InvalidXLogRecPtr && lsn < position && ProcGlobal->allProcs[i].waitLock == NULL)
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
	return changed || !SearchSysCacheExists1(RELOID, ObjectIdGetDatum(relation));
}
