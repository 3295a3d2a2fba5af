/*-------------------------------------------------------------------------
 *
 * doubt.c
 *		A node that knows that its rows may be wrong or outdated shows none (I40).
 *
 * That is a member that a comparison has marked, and a primary that may have been replaced.  Both still answer
 * queries on the catalogs and the status views, which an operator needs in order to repair the cluster.
 *
 * The check follows the snapshot, and costs no round trip.  Unlike a strict read, it can therefore miss a successor
 * that commits before this node's last confirmation by a majority has expired.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/transam.h"
#include "catalog/dependency.h"
#include "catalog/pg_class.h"
#include "catalog/pg_largeobject.h"
#include "catalog/pg_namespace.h"
#include "commands/extension.h"
#include "miscadmin.h"
#include "utils/lsyscache.h"

#include "session/hooks.h"
#include "base/datadir/marked.h"
#include "base/status.h"
#include "core/election/quorum.h"
#include "core/upgrade/upgrade.h"
#include "server/handlers.h"

/*
 * An extension's view is no data, because a plan also names the tables behind it.  Citus keeps its catalogs in
 * pg_catalog, and the status views of multi-master replication read that extension's tables.
 */
bool
qdb_is_user_data(Oid relation)
{
	Oid			extension;

	if (relation < FirstNormalObjectId)
		return relation == LargeObjectRelationId;
	extension = getExtensionOfObject(RelationRelationId, relation);
	return !OidIsValid(extension) ||
		(get_rel_relkind(relation) != RELKIND_VIEW && get_rel_namespace(relation) != PG_CATALOG_NAMESPACE &&
		 extension != get_extension_oid("quantadb_multimaster", true));
}

bool
qdb_reads_user_data(const PlannedStmt *plan)
{
	ListCell   *cell;

	if (plan == NULL)
		return true;
	foreach(cell, plan->relationOids)
	{
		if (qdb_is_user_data(lfirst_oid(cell)))
			return true;
	}
	return false;
}

/*
 * A primary that hands over asks no member to follow it, so heartbeats have to show that no election has begun.  One
 * follows its RELEASE at once, except in a major upgrade (I22).
 */
static bool
still_holds_seat(void)
{
	const QdbState *state = &qdb_shared->state;
	uint64		ids[QDB_MAX_MEMBERS + 1] = {qdb_shared->identity.member};
	size_t		n = 1;
	int64		now = qdb_now_us();
	uint64		epoch;
	bool		released;
	bool		holds;

	SpinLockAcquire(&qdb_shared->mutex);
	epoch = qdb_shared->seat.open_epoch;
	released = qdb_shared->seat.releasing_epoch == epoch;
	holds = qdb_shared->seat.handing_over && qdb_shared->promise.making == epoch;
	SpinLockRelease(&qdb_shared->mutex);
	if (!holds)
		return false;
	LWLockAcquire(qdb_shared->state_lock, LW_SHARED);
	for (int i = 0; i < QDB_MAX_MEMBERS; i++)
	{
		const QdbPeerStatus *peer = &qdb_shared->peers[i];

		if (peer->member != 0 && peer->promised <= epoch &&
			now - peer->heard_us < state->settings.failover_ms * INT64CONST(1000))
			ids[n++] = peer->member;
	}
	holds = (!released || qdb_upgrade_pauses(state)) && qdb_is_majority(state, ids, n);
	LWLockRelease(qdb_shared->state_lock);
	return holds;
}

static bool
has_no_successor(void)
{
	return qdb_may_write() ? !qdb_fence_is_overdue() : still_holds_seat();
}

/* Whoever asks for a replica accepts old rows, unless a limit or a position says how old. */
static bool
accepts_old_rows(void)
{
	return qdb_read_if_fenced || MyBackendType != B_BACKEND ||
		(qdb_route == QDB_ROUTE_REPLICA && qdb_read_consistency != QDB_READ_STRICT &&
		 qdb_requested_lsn() == InvalidXLogRecPtr && qdb_max_lag_bytes < 0 && qdb_max_lag_us < 0);
}

/*
 * The route auto has its own rules (reads.c).  The SQLSTATE is that of a refused write, on which drivers and the
 * router look for the primary.
 */
static void
refuse_if_replaceable(const PlannedStmt *plan)
{
	if (has_no_successor() || qdb_route == QDB_ROUTE_AUTO || accepts_old_rows() || !qdb_reads_user_data(plan) ||
		qdb_outwait_fence(qdb_now_us(), has_no_successor))
		return;
	ereport(qdb_refusal_level(),
			(errcode(ERRCODE_READ_ONLY_SQL_TRANSACTION),
			 errmsg("cannot read: this node may no longer be the primary"),
			 qdb_shared->seat.handing_over ? errdetail("It is stepping down.") :
			 errdetail("It cannot reach a majority of voters, so its rows may be outdated."),
			 errhint("Connect to the primary, or set quantadb.read_if_fenced to read this node's rows.")));
}

/* After the snapshot.  An UPDATE or DELETE is a read too, because it has no commit to wait for if it finds no row. */
void
qdb_refuse_doubtful_read(QdbGate gate, const PlannedStmt *plan)
{
	if (qdb_is_marked() && qdb_reads_user_data(plan))
		qdb_refuse_if_marked(false);
	if ((gate == QDB_GATE_OPEN || gate == QDB_GATE_FENCED) &&
		(plan == NULL || plan->commandType != CMD_INSERT || plan->hasReturning))
		refuse_if_replaceable(plan);
}
