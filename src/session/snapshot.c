/*-------------------------------------------------------------------------
 *
 * snapshot.c
 *		Snapshots that several queries share on a replica.
 *
 * PostgreSQL takes the snapshot of a REPEATABLE READ transaction before its first statement can wait for replay.  As
 * long as no query has used it, the wait drops it, and the statement takes another (postgres.md 141).  The transaction
 * therefore has the snapshot of its first query, as on the primary, with or without BEGIN.
 *
 * At READ COMMITTED, the queries of a stable function share the snapshot of its caller.  If the first one waits and
 * renews that snapshot, the others must get the same replacement.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/xact.h"
#include "utils/memutils.h"
#include "utils/snapmgr.h"

#include "session/hooks.h"
#include "base/base.h"

static bool is_used = false;
static bool is_imported = false;
static bool is_strict = false;

/* A procedure or DO block that had waited for replay has ended the previous transaction. */
static bool began_in_command = false;

/* The latest replacement.  Its original is older and still in use, so it protects the rows of both. */
static SnapshotData renewal;
static uint32 renewal_mark = 0;
static int	renewal_consistency;

void
qdb_forget_snapshot(bool command_has_waited)
{
	is_used = is_imported = is_strict = false;
	began_in_command = command_has_waited;
}

void
qdb_use_snapshot(void)
{
	is_used = true;
}

void
qdb_note_imported_snapshot(void)
{
	is_used = is_imported = true;
}

bool
qdb_has_strict_snapshot(void)
{
	return is_strict;
}

/* Called once a snapshot has passed all steps of strict.c. */
void
qdb_note_strict_snapshot(void)
{
	is_strict = IsolationUsesXactSnapshot();
}

/* This stays true after a promotion.  A standby has no serializable transactions. */
bool
qdb_has_replica_snapshot(void)
{
	return XactIsoLevel == XACT_REPEATABLE_READ && FirstSnapshotSet && !IsInParallelMode() &&
		GetTransactionSnapshot()->takenDuringRecovery;
}

/* A strict read accepts the snapshot that its client has chosen, and those that follow the wait of its command. */
bool
qdb_snapshot_needs_no_answer(bool in_command)
{
	return IsolationUsesXactSnapshot() && (is_imported || (began_in_command && in_command));
}

/*
 * The first query can itself raise quantadb.min_lsn.  Later ones then need to know a replay position that precedes
 * the snapshot closely, so a session read replaces the snapshot even if it has nothing to wait for.
 */
bool
qdb_wants_new_snapshot(void)
{
	return qdb_read_consistency == QDB_READ_SESSION && !is_used && qdb_has_replica_snapshot() &&
		qdb_check_gate() == QDB_GATE_STANDBY;
}

/*
 * Called before a wait, after the statement has given back its own references.  If this returns true, the
 * transaction has no snapshot any more.
 */
bool
qdb_drop_unused_snapshot(void)
{
	InvalidateCatalogSnapshot();
	if (is_used || ActiveSnapshotSet() || !qdb_has_replica_snapshot() ||
		GetTransactionSnapshot()->regd_count != 1 || !ThereAreNoPriorRegisteredSnapshots())
		return false;
	AtEOXact_Snapshot(false, true);
	is_strict = false;
	return true;
}

/*
 * Would a new snapshot show the same as that of the transaction?  Below an unchanged xmax, transactions can only
 * leave the set of those that are running, so it is enough to count them.
 */
bool
qdb_snapshot_is_latest(void)
{
	Snapshot	own;
	Snapshot	latest;

	if (IsInParallelMode())
		return false;
	own = GetTransactionSnapshot();
	latest = GetLatestSnapshot();
	return own->takenDuringRecovery == latest->takenDuringRecovery && own->xmax == latest->xmax &&
		own->xcnt == latest->xcnt && own->subxcnt == latest->subxcnt;
}

/*
 * Identifies a snapshot that is about to be renewed, or returns 0.  Its address could be reused.  The field is 0 in
 * each new MVCC snapshot, and only dirty snapshots need it.
 */
uint32
qdb_mark_snapshot(Snapshot snapshot)
{
	static uint32 last_mark = 0;

	if (snapshot == InvalidSnapshot || snapshot->snapshot_type != SNAPSHOT_MVCC || IsolationUsesXactSnapshot())
		return 0;
	while (snapshot->speculativeToken == 0)
		snapshot->speculativeToken = ++last_mark;
	return snapshot->speculativeToken;
}

static TransactionId *
keep_ids(TransactionId **kept, const TransactionId *ids, int count)
{
	size_t		size = count * sizeof(TransactionId);

	if (ids == NULL)
		return NULL;
	*kept = *kept == NULL ? MemoryContextAlloc(TopMemoryContext, size) : repalloc(*kept, size);
	return memcpy(*kept, ids, size);
}

void
qdb_keep_renewal(uint32 mark, Snapshot renewed)
{
	static TransactionId *ids = NULL;
	static TransactionId *subids = NULL;

	if (mark == 0)
		return;
	renewal_mark = 0;
	renewal = *renewed;
	renewal.copied = false;
	renewal.xip = keep_ids(&ids, renewed->xip, renewed->xcnt);
	renewal.subxip = keep_ids(&subids, renewed->subxip, renewed->subxcnt);
	renewal_mark = mark;
	renewal_consistency = qdb_read_consistency;
}

/* If an earlier query has renewed this snapshot, replaces it in the same way and returns true. */
bool
qdb_reuse_renewal(Snapshot *registered)
{
	if (renewal_mark == 0 || *registered == InvalidSnapshot || (*registered)->snapshot_type != SNAPSHOT_MVCC ||
		(*registered)->speculativeToken != renewal_mark || qdb_read_consistency != renewal_consistency)
		return false;
	UnregisterSnapshot(*registered);
	*registered = RegisterSnapshot(&renewal);
	return true;
}
