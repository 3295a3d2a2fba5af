/*-------------------------------------------------------------------------
 *
 * hold.c
 *		Hold back the users of unlogged relations while those are sent.
 *
 * Readers wait too, because they set hint bits and prune pages.  If possible, a transaction waits before its first
 * statement, where a router can repeat it on the next primary.  One that reaches such a relation later goes on, and
 * its session waits at the next transaction instead.
 *
 * Process: backends.
 *
 *-------------------------------------------------------------------------
 */
#include "unlogged/unlogged.h"

#include "access/htup_details.h"
#include "access/parallel.h"
#include "access/xact.h"
#include "catalog/namespace.h"
#include "catalog/pg_class.h"
#include "catalog/pg_inherits.h"
#include "miscadmin.h"
#include "utils/lsyscache.h"
#include "utils/syscache.h"

#include "router/backend/routed.h"
#include "server/hooks.h"
#include "server/wait_event.h"
#include "session/hooks.h"

#define POLL_MS		10

static ExecutorStart_hook_type next_start;
static ProcessUtility_hook_type next_utility;

static bool has_begun = false;	/* this transaction has run a statement */
static uint32 used_in = 0;		/* the hold_number under which this session has used such a relation */

static bool
is_unlogged(Oid relation)
{
	HeapTuple	tuple = SearchSysCache1(RELOID, ObjectIdGetDatum(relation));
	bool		result = HeapTupleIsValid(tuple) &&
		((Form_pg_class) GETSTRUCT(tuple))->relpersistence == RELPERSISTENCE_UNLOGGED;

	if (HeapTupleIsValid(tuple))
		ReleaseSysCache(tuple);
	return result;
}

/* An insertion finds its partitions as it goes.  They may all be logged, so it waits only as a last resort. */
static bool
may_route_to_unlogged(Oid relation)
{
	ListCell   *cell;

	if (qdb_unlogged->hold != QDB_HOLD_ALL || get_rel_relkind(relation) != RELKIND_PARTITIONED_TABLE)
		return false;
	foreach(cell, find_all_inheritors(relation, NoLock, NULL))
	{
		if (is_unlogged(lfirst_oid(cell)))
			return true;
	}
	return false;
}

/* A plan also names the sequences that it has yet to lock. */
static bool
uses_unlogged(const List *planned)
{
	ListCell   *cell;

	if (!OidIsValid(MyDatabaseId) || !IsTransactionState())
		return false;
	foreach(cell, planned)
	{
		if (is_unlogged(lfirst_oid(cell)) || may_route_to_unlogged(lfirst_oid(cell)))
			return true;
	}
	foreach(cell, qdb_list_locked_relations())
	{
		if (qdb_holds_lock(lfirst_oid(cell), AccessShareLock, true) && is_unlogged(lfirst_oid(cell)))
			return true;
	}
	return false;
}

static bool
is_held(void)
{
	return qdb_unlogged->hold >= QDB_HOLD_NEW;
}

static bool
is_fenced(void)
{
	return qdb_shared->seat.fenced;
}

/* The drain of routed sessions must not wait for this one. */
static void
wait_while(bool (*lasts) (void))
{
	bool		was_busy = qdb_is_busy();

	qdb_become_idle();
	while (lasts())
	{
		if (qdb_shared->seat.releasing_epoch == qdb_shared->seat.epoch)
			qdb_refuse_write();
		qdb_nap(POLL_MS, qdb_wait_event(QDB_WAIT_UNLOGGED));
	}
	if (was_busy)
		qdb_become_busy();
}

static void
before_statement(const List *planned)
{
	bool		is_first = !has_begun && !qdb_has_queried_on_replica();

	has_begun = true;
	if (!is_held() || IsParallelWorker() || !INTERRUPTS_CAN_BE_PROCESSED())
		return;
	if (uses_unlogged(planned))
		used_in = qdb_unlogged->hold_number;
	else if (!is_first || used_in != qdb_unlogged->hold_number)
		return;
	if (is_first || qdb_unlogged->hold == QDB_HOLD_ALL)
		wait_while(is_held);
}

static void
executor_start(QueryDesc *query, int eflags)
{
	before_statement(query->plannedstmt->relationOids);
	while (query->plannedstmt->parallelModeNeeded && !IsInParallelMode() &&
		   qdb_now_us() < (int64) pg_atomic_read_u64(&qdb_unlogged->slot_wanted_until))
		qdb_nap(POLL_MS, qdb_wait_event(QDB_WAIT_UNLOGGED));
	next_start(query, eflags);
}

/* COPY has no plan, and has not locked its table yet. */
static List *
copied_relations(const Node *statement)
{
	const RangeVar *name = is_held() && IsA(statement, CopyStmt) ? ((const CopyStmt *) statement)->relation : NULL;

	return name != NULL ? list_make1_oid(RangeVarGetRelid(name, NoLock, true)) : NIL;
}

static void
process_utility(PlannedStmt *pstmt, const char *text, bool read_only_tree, ProcessUtilityContext context,
				ParamListInfo params, QueryEnvironment *environment, DestReceiver *dest, QueryCompletion *completion)
{
	if (!IsA(pstmt->utilityStmt, TransactionStmt) && !IsA(pstmt->utilityStmt, VariableSetStmt))
		before_statement(copied_relations(pstmt->utilityStmt));
	next_utility(pstmt, text, read_only_tree, context, params, environment, dest, completion);
}

/* The fence lets a transaction without an ID commit, but the values of its nextval() may be missing in the parcel. */
static void
before_commit(void)
{
	if (qdb_unlogged->hold == QDB_HOLD_NONE || !uses_unlogged(NIL))
		return;
	used_in = qdb_unlogged->hold_number;
	qdb_unlogged->is_touched = true;
	pg_memory_barrier();
	if (is_fenced() && !TransactionIdIsValid(GetTopTransactionIdIfAny()))
		wait_while(is_fenced);
}

static void
on_transaction(XactEvent event, void *arg)
{
	if (event == XACT_EVENT_PRE_COMMIT || event == XACT_EVENT_PRE_PREPARE)
		before_commit();
	else
		has_begun = false;
}

void
qdb_install_unlogged_hold(void)
{
	qdb_wrap_executor_start(QDB_LAYER_UNLOGGED, executor_start, &next_start);
	qdb_wrap_utility(QDB_LAYER_UNLOGGED, process_utility, &next_utility);
	qdb_add_transaction_callback(QDB_LAYER_UNLOGGED, on_transaction);
}
