/*-------------------------------------------------------------------------
 *
 * shard_transfer.c
 *		Make a shard move or split of Citus wait for the transactions that have written to the shard.
 *
 * Citus blocks writes to a moving shard with locks on the nodes that coordinate transactions.  A failover
 * of such a node releases the locks of its transactions, although their parts on the shard's node may be
 * prepared, and yet commit.  The move would go ahead without them, and then drop the shard.
 *
 * So the shard's own node waits for them.  Citus asks it for its WAL position last of all in a move by
 * logical replication, and tells it to copy the table in a move that blocks writes.  The wait happens while
 * these statements are planned, before they take their snapshot.
 *
 *-------------------------------------------------------------------------
 */
#include "router/backend/distributed.h"

#include "access/xact.h"
#include "access/xlog.h"
#include "catalog/pg_type.h"
#include "executor/spi.h"
#include "miscadmin.h"
#include "optimizer/optimizer.h"
#include "storage/lock.h"
#include "utils/fmgroids.h"
#include "utils/lsyscache.h"

#include "shards/citus.h"
#include "shards/backend.h"

/* No deadlock detector sees this wait. */
#define TIMEOUT_S		300

#define MOVING_SHARDS	"SELECT prrelid FROM pg_catalog.pg_publication_rel JOIN pg_catalog.pg_publication p " \
	"ON p.oid OPERATOR(pg_catalog.=) prpubid WHERE pubname OPERATOR(pg_catalog.~) '^citus_shard_(move|split)_publication_'"

#define SHARD_WITH_ID	"SELECT pg_catalog.shard_name(logicalrelid, shardid)::pg_catalog.regclass FROM pg_catalog.pg_dist_shard " \
	"WHERE shardid OPERATOR(pg_catalog.=) $1"

static bool has_imported_snapshot = false;	/* in the current transaction */

static bool
contains(const VirtualTransactionId *list, int n, VirtualTransactionId transaction)
{
	for (int i = 0; i < n; i++)
	{
		if (VirtualTransactionIdEquals(list[i], transaction))
			return true;
	}
	return false;
}

/* Includes prepared transactions.  VACUUM also conflicts with ShareLock, but is left out. */
static void
wait_for_writers(Oid shard)
{
	int64		deadline_us = qdb_now_us() + TIMEOUT_S * INT64CONST(1000000);
	VirtualTransactionId *holders;
	VirtualTransactionId *maintainers;
	int			nholders;
	int			nmaintainers;
	LOCKTAG		tag;

	SET_LOCKTAG_RELATION(tag, MyDatabaseId, shard);
	holders = GetLockConflicts(&tag, ShareLock, &nholders);
	maintainers = GetLockConflicts(&tag, ShareUpdateExclusiveLock, &nmaintainers);
	for (int i = 0; i < nholders; i++)
	{
		while (!contains(maintainers, nmaintainers, holders[i]) && !VirtualXactLock(holders[i], false))
		{
			if (qdb_now_us() > deadline_us)
				ereport(ERROR,
						(errcode(ERRCODE_LOCK_NOT_AVAILABLE),
						 errmsg("cannot transfer shard \"%s\" because a transaction that wrote to it has not ended", get_rel_name(shard)),
						 errhint("Look for it in pg_prepared_xacts and pg_stat_activity of the shard's group.")));
			qdb_wait_briefly();
		}
	}
}

static void
wait_for_moving_shards(void)
{
	SPI_connect();
	if (SPI_execute(MOVING_SHARDS, true, 0) != SPI_OK_SELECT)
		elog(ERROR, "could not list the shards that are being moved");
	for (uint64 i = 0; i < SPI_processed; i++)
	{
		bool		null;

		wait_for_writers(DatumGetObjectId(SPI_getbinval(SPI_tuptable->vals[i], SPI_tuptable->tupdesc, 1, &null)));
	}
	SPI_finish();
}

static Oid
shard_with_id(Datum id)
{
	Oid			type = INT8OID;
	Oid			shard = InvalidOid;
	bool		null;

	SPI_connect();
	if (SPI_execute_with_args(SHARD_WITH_ID, 1, &type, &id, NULL, true, 1) != SPI_OK_SELECT)
		elog(ERROR, "could not look up shard " INT64_FORMAT, DatumGetInt64(id));
	if (SPI_processed == 1)
		shard = DatumGetObjectId(SPI_getbinval(SPI_tuptable->vals[0], SPI_tuptable->tupdesc, 1, &null));
	SPI_finish();
	return shard;
}

/* Returns the shard if this call copies one, for a move or for a split. */
static Oid
copied_shard(const FuncExpr *call)
{
	const char *name = call->args != NIL ? get_func_name(call->funcid) : NULL;
	const Const *shard;

	if (name == NULL || (strcmp(name, "worker_copy_table_to_node") != 0 && strcmp(name, "worker_split_copy") != 0))
		return InvalidOid;
	shard = (const Const *) eval_const_expressions(NULL, linitial(call->args));
	if (!IsA(shard, Const) || shard->constisnull)
		return InvalidOid;
	if (shard->consttype == REGCLASSOID)
		return DatumGetObjectId(shard->constvalue);
	return shard->consttype == INT8OID ? shard_with_id(shard->constvalue) : InvalidOid;
}

/*
 * A move by logical replication copies with the snapshot of its slot.  Otherwise the transaction's own
 * snapshot predates our wait.  No writes follow that wait, so a new snapshot is as consistent.
 */
static void
before_copy(Oid shard)
{
	if (has_imported_snapshot)
		return;
	wait_for_writers(shard);
	if (XactIsoLevel == XACT_REPEATABLE_READ)
		XactIsoLevel = XACT_READ_COMMITTED;
}

void
qdb_note_snapshot_import(bool imported)
{
	has_imported_snapshot = imported;
}

void
qdb_check_shard_transfer(const Query *query)
{
	const FuncExpr *call;
	Oid			shard;

	if (list_length(query->targetList) != 1 || !qdb_is_citus_session() || RecoveryInProgress())
		return;
	if (query->hasAggs)
		qdb_check_split_target();
	if (query->rtable != NIL)
		return;
	call = (const FuncExpr *) linitial_node(TargetEntry, query->targetList)->expr;
	if (!IsA(call, FuncExpr))
		return;
	if (call->funcid == F_PG_CURRENT_WAL_LSN)
	{
		qdb_check_split_source();
		wait_for_moving_shards();
	}
	else if (OidIsValid(shard = copied_shard(call)))
		before_copy(shard);
}
