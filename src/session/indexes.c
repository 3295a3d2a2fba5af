/*-------------------------------------------------------------------------
 *
 * indexes.c
 *		Keep a query on a standby from using an index that lacks rows of its snapshot.
 *
 * The primary builds an index without the row versions that its own snapshots no longer need, and stops maintaining one
 * when its own transactions no longer use it.  It knows nothing of those on a standby (postgres.md 147).  So an index
 * fits a snapshot there only if the snapshot sees its current rows in pg_index and pg_class, and if it is still valid
 * after the snapshot was taken.  That holds for any access method.
 *
 * The planner does not know with which snapshots a plan will run, so it may use any index.  ExecutorStart checks all
 * that the planner has seen, because a unique one can remove a join without being scanned.  If one does not fit, the
 * query is planned again for this execution, with those that do.  A cached plan therefore stays right for other
 * snapshots, and unlike indcheckxmin, the rule does not depend on the oldest transaction of the primary.
 *
 * The executor has no way back to the query of a plan, so each plan carries a copy of it.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/htup_details.h"
#include "access/toast_internals.h"
#include "access/transam.h"
#include "catalog/pg_index.h"
#include "catalog/pg_namespace.h"
#include "storage/sinval.h"
#include "utils/inval.h"
#include "utils/lsyscache.h"
#include "utils/memutils.h"
#include "utils/snapmgr.h"
#include "utils/syscache.h"

#include "session/hooks.h"
#include "server/executor.h"
#include "server/hooks.h"
#include "server/planner.h"

/* What a plan carries is a list of nodes, so that the plan cache copies it. */
typedef enum OriginItem
{
	ORIGIN_QUERY,
	ORIGIN_OPTIONS,				/* of the planner */
	ORIGIN_INDEXES,

	/*
	 * Until the next invalidation, the indexes fit each snapshot with at
	 * least this xmin, if that is valid.
	 */
	ORIGIN_CHECKED_XMIN,
	ORIGIN_CHECKED_INVALIDATIONS
} OriginItem;

/* One call of the planner. */
typedef struct Planning
{
	MemoryContext context;
	Snapshot	snapshot;		/* if set, indexes that do not fit it are
								 * hidden */
	List	   *indexes;		/* otherwise all are listed here */
} Planning;

static planner_hook_type next_planner;
static Planning *planning = NULL;

/* A transaction, and a snapshot that it has exported, can outlast a promotion. */
static bool
began_on_standby(Snapshot snapshot)
{
	return TransactionStartedDuringRecovery() || (snapshot != InvalidSnapshot && snapshot->takenDuringRecovery);
}

/* ---- single indexes ---- */

/* Freezing does not invalidate a cached row, so an xmin that seems to lie in the future is a very old one. */
static bool
sees_row(Snapshot snapshot, HeapTuple row, bool *is_recent)
{
	TransactionId xid = HeapTupleHeaderGetXmin(row->t_data);

	if (TransactionIdPrecedes(xid, snapshot->xmin))
		return true;
	*is_recent = true;
	return !XidInMVCCSnapshot(xid, snapshot) || TransactionIdIsCurrentTransactionId(xid) ||
		TransactionIdFollowsOrEquals(xid, ReadNextTransactionId());
}

/* A plain REINDEX changes only pg_class.  Sets *is_recent if another snapshot with the same xmin could differ. */
static bool
fits_snapshot(Oid index, Snapshot snapshot, bool *is_recent)
{
	HeapTuple	row = SearchSysCache1(INDEXRELID, ObjectIdGetDatum(index));
	bool		fits;

	if (!HeapTupleIsValid(row))
		return false;
	fits = ((Form_pg_index) GETSTRUCT(row))->indisvalid && sees_row(snapshot, row, is_recent);
	ReleaseSysCache(row);
	row = SearchSysCache1(RELOID, ObjectIdGetDatum(index));
	if (!HeapTupleIsValid(row))
		return false;
	fits = fits && sees_row(snapshot, row, is_recent);
	ReleaseSysCache(row);
	return fits;
}

/* ---- the planner ---- */

static void
see_relation(RelOptInfo *relation)
{
	ListCell   *cell;

	if (planning == NULL)
		return;
	foreach(cell, relation->indexlist)
	{
		const IndexOptInfo *index = lfirst(cell);
		bool		is_recent = false;

		if (index->hypothetical)
			continue;
		if (planning->snapshot == InvalidSnapshot)
		{
			MemoryContext context = MemoryContextSwitchTo(planning->context);

			planning->indexes = lappend_oid(planning->indexes, index->indexoid);
			MemoryContextSwitchTo(context);
		}
		else if (!fits_snapshot(index->indexoid, planning->snapshot, &is_recent))
			relation->indexlist = foreach_delete_current(relation->indexlist, cell);
	}
}

/* The planner can call functions, which plan queries of their own. */
static PlannedStmt *
run_planner(Planning *own, QDB_PLANNER_PARAMS)
{
	Planning   *outer = planning;
	PlannedStmt *plan;

	planning = own;
	PG_TRY();
	{
		plan = next_planner(QDB_PLANNER_ARGS);
	}
	PG_FINALLY();
	{
		planning = outer;
	}
	PG_END_TRY();
	return plan;
}

/* Only copyObject() looks at values_lists of a table's entry, so EXPLAIN and parallel workers do not see it. */
static RangeTblEntry *
find_carrier(const PlannedStmt *plan)
{
	ListCell   *cell;

	foreach(cell, plan->rtable)
	{
		RangeTblEntry *entry = lfirst(cell);

		if (entry->rtekind == RTE_RELATION)
			return entry;
	}
	return NULL;
}

static pg_noinline PlannedStmt *
plan_on_standby(QDB_PLANNER_PARAMS)
{
	Planning	own = {.context = CurrentMemoryContext};
	Query	   *copy;
	PlannedStmt *plan;
	RangeTblEntry *carrier;

	/*
	 * A transaction that has already locked a table could otherwise open an
	 * index that is gone.
	 */
	AcceptInvalidationMessages();
	copy = copyObjectImpl(query);
	plan = run_planner(&own, QDB_PLANNER_ARGS);
	if (own.indexes != NIL && (carrier = find_carrier(plan)) != NULL)
		carrier->values_lists = list_make5(copy, makeInteger(options), own.indexes, makeInteger(InvalidTransactionId),
										   makeInteger(0));
	return plan;
}

static PlannedStmt *
plan_query(QDB_PLANNER_PARAMS)
{
	if (began_on_standby(ActiveSnapshotSet() ? GetActiveSnapshot() : InvalidSnapshot))
		return plan_on_standby(QDB_PLANNER_ARGS);
	return next_planner(QDB_PLANNER_ARGS);
}

void
qdb_watch_indexes(void)
{
	qdb_wrap_planner(QDB_LAYER_INDEXES, plan_query, &next_planner);
	qdb_watch_planned_relations(see_relation);
}

/* ---- the executor ---- */

bool
qdb_must_check_indexes(const QueryDesc *query)
{
	const RangeTblEntry *carrier;

	return query->snapshot != InvalidSnapshot && query->snapshot->snapshot_type == SNAPSHOT_MVCC &&
		began_on_standby(query->snapshot) && (carrier = find_carrier(query->plannedstmt)) != NULL &&
		carrier->values_lists != NIL;
}

/* Replay announces that an index is invalid before it shows a row that the index lacks. */
bool
qdb_indexes_fit(const QueryDesc *query)
{
	List	   *origin = find_carrier(query->plannedstmt)->values_lists;
	int		   *checked_xmin = &intVal(list_nth(origin, ORIGIN_CHECKED_XMIN));
	int		   *checked_invalidations = &intVal(list_nth(origin, ORIGIN_CHECKED_INVALIDATIONS));
	int			invalidations;
	bool		is_recent = false;
	ListCell   *cell;

	AcceptInvalidationMessages();
	invalidations = (int) SharedInvalidMessageCounter;
	if (*checked_invalidations == invalidations && TransactionIdIsValid((TransactionId) *checked_xmin) &&
		TransactionIdFollowsOrEquals(query->snapshot->xmin, (TransactionId) *checked_xmin))
		return true;
	foreach(cell, (List *) list_nth(origin, ORIGIN_INDEXES))
	{
		if (!fits_snapshot(lfirst_oid(cell), query->snapshot, &is_recent))
			return false;
	}
	*checked_xmin = (int) (is_recent ? InvalidTransactionId : query->snapshot->xmin);
	*checked_invalidations = invalidations;
	return true;
}

/* The caller of ExecutorStart keeps the old plan, but reads the result through the QueryDesc. */
MemoryContext
qdb_plan_for_snapshot(QueryDesc *query, int eflags)
{
	List	   *origin = find_carrier(query->plannedstmt)->values_lists;
	int			options = intVal(list_nth(origin, ORIGIN_OPTIONS));
	Planning	own = {.snapshot = query->snapshot};
	MemoryContext outer;

	/* A cursor has already been allowed to scroll, if its old plan could. */
	if ((eflags & EXEC_FLAG_BACKWARD) != 0)
		options |= CURSOR_OPT_SCROLL;
	own.context = AllocSetContextCreate(CurrentMemoryContext, "quantadb plan for a snapshot", ALLOCSET_DEFAULT_SIZES);
	outer = MemoryContextSwitchTo(own.context);
	PushActiveSnapshot(query->snapshot);
	query->plannedstmt = run_planner(&own, QDB_PLANNER_ARGS_OF(copyObjectImpl(list_nth(origin, ORIGIN_QUERY)),
															   query->sourceText, options, query->params));
	PopActiveSnapshot();
	MemoryContextSwitchTo(outer);
	return own.context;
}

/* ---- TOAST ---- */

static bool
has_newer_index(const char *toast_name, Snapshot snapshot)
{
	Oid			toast = get_relname_relid(toast_name, PG_TOAST_NAMESPACE);
	bool		is_recent = false;

	return OidIsValid(toast) && !fits_snapshot(toast_get_valid_index(toast, AccessShareLock), snapshot, &is_recent);
}

/*
 * Called in PG_CATCH.  A value that is stored out of line can be fetched only through the index of its TOAST table.
 * PostgreSQL reports a value that a newer index lacks as corruption, and holds no buffer lock when it does.
 */
void
qdb_explain_missing_value(Snapshot snapshot, MemoryContext context)
{
	static const char prefix[] = "missing chunk number ";
	MemoryContext error_context;
	ErrorData  *error;

	if (geterrcode() != ERRCODE_DATA_CORRUPTED || snapshot == InvalidSnapshot ||
		snapshot->snapshot_type != SNAPSHOT_MVCC || !began_on_standby(snapshot))
		return;
	error_context = MemoryContextSwitchTo(context);
	error = CopyErrorData();
	if (error->message == NULL || strncmp(error->message, prefix, strlen(prefix)) != 0)
	{
		FreeErrorData(error);
		MemoryContextSwitchTo(error_context);
		return;
	}
	FlushErrorState();
	if (has_newer_index(strrchr(error->message, ' ') + 1, snapshot))
		ereport(ERROR,
				(errcode(ERRCODE_T_R_SERIALIZATION_FAILURE),
				 errmsg("could not fetch a value because its TOAST table has been reindexed"),
				 errdetail("The new index lacks a row version that the snapshot of this query shows."),
				 errhint("Retry the transaction.")));
	ReThrowError(error);
}
