/*-------------------------------------------------------------------------
 *
 * snapshot.c
 *		The snapshot of a REPEATABLE READ transaction on a replica.
 *
 * PostgreSQL takes that snapshot before the first statement can wait for replay.  As long as no query has used it,
 * the wait drops it, and the statement takes another (postgres.md 141).  The transaction therefore has the snapshot
 * of its first query, as on the primary, with or without BEGIN.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/xact.h"
#include "utils/snapmgr.h"

#include "session/hooks.h"
#include "base/base.h"

static bool is_used = false;
static bool is_imported = false;
static bool is_strict = false;

/* A procedure or DO block that had waited for replay has ended the previous transaction. */
static bool began_in_command = false;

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
