/*-------------------------------------------------------------------------
 *
 * hooks.c
 *		Install the hooks of all backends, and give each read a snapshot that it may use.
 *
 * On a server that is no member the hooks only refuse writes while it joins, and in
 * sessions that have asked for a replica, and reads whose consistency is unknown.
 * The rule of indexes.c applies to any standby.  The hooks for queries are here, and the others in
 * transaction.c and utility.c.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/parallel.h"
#include "access/xact.h"
#include "access/xlog.h"
#include "commands/trigger.h"
#include "miscadmin.h"
#include "storage/proc.h"
#include "tcop/pquery.h"
#include "utils/memutils.h"
#include "utils/portal.h"
#include "utils/snapmgr.h"

#include "session/api.h"
#include "session/hooks.h"
#include "base/datadir/datadir.h"
#include "base/feature.h"
#include "base/router/pool.h"
#include "base/status.h"
#include "server/executor.h"
#include "server/handlers.h"
#include "server/hooks.h"

static const QdbSessionCallbacks *callbacks = NULL; /* unless a feature has them */

static post_parse_analyze_hook_type prev_analyze = NULL;
static ExecutorStart_hook_type prev_executor_start = NULL;
static ExecutorRun_hook_type prev_executor_run = NULL;

/* How many queries are starting or running inside of each other, and whether one of them is strict. */
static int	depth = 0;
static bool in_strict_query = false;

/* What enter_query() has changed. */
typedef struct Nesting
{
	bool		was_strict;
	bool		pushed;
} Nesting;

static void
refuse_old_snapshot(void)
{
	if (qdb_read_consistency == QDB_READ_STRICT)
		ereport(qdb_refusal_level(),
				(errcode(ERRCODE_T_R_SERIALIZATION_FAILURE),
				 errmsg("the snapshot of this transaction was not taken for strict reads"),
				 errhint("Set quantadb.read_consistency before the first query of the transaction.")));
	ereport(qdb_refusal_level(),
			(errcode(ERRCODE_T_R_SERIALIZATION_FAILURE),
			 errmsg("the snapshot of this transaction is older than \"%s\"", "quantadb.min_lsn"),
			 errhint("Retry the transaction. This node has now replayed WAL up to that position.")));
}

/*
 * Returns the primary's answer if it asks.  A transaction that has kept its only snapshot may have missed what it
 * waited for.
 */
static XLogRecPtr
wait_for_rows(XLogRecPtr wanted, bool asks, TransactionId xmin)
{
	XLogRecPtr	quorum;

	qdb_wait_for_session(wanted, xmin);
	quorum = asks ? qdb_take_answer(xmin) : InvalidXLogRecPtr;
	qdb_note_replay();
	if ((asks || wanted != InvalidXLogRecPtr) && IsolationUsesXactSnapshot() && FirstSnapshotSet &&
		!qdb_snapshot_has_all_replay())
		refuse_old_snapshot();
	return quorum;
}

/*
 * A query of the client, not one inside of a function or a command: its snapshot is of
 * use to nobody else, and PortalStart takes what is on top of the stack off it.
 */
static bool
has_own_snapshot(const QueryDesc *query)
{
	return ActivePortal != NULL && ActivePortal->status == PORTAL_DEFINED &&
		ActivePortal->strategy == PORTAL_ONE_SELECT && query->sourceText == ActivePortal->sourceText &&
		query->snapshot != InvalidSnapshot && query->snapshot == GetActiveSnapshot();
}

/* Before a wait for replay, which waits for snapshots itself.  Returns what its xmin was. */
static TransactionId
give_snapshot_back(QueryDesc *query)
{
	TransactionId xmin = MyProc->xmin;

	PopActiveSnapshot();
	UnregisterSnapshot(query->snapshot);
	query->snapshot = InvalidSnapshot;
	(void) qdb_drop_unused_snapshot();
	return xmin;
}

static void
renew_snapshot(QueryDesc *query, bool given_back)
{
	if (given_back)
	{
		PushActiveSnapshot(GetTransactionSnapshot());
		query->snapshot = RegisterSnapshot(GetActiveSnapshot());
		return;
	}
	if (query->snapshot == InvalidSnapshot || IsolationUsesXactSnapshot())
		return;
	if (IsInParallelMode())
		refuse_old_snapshot();
	UnregisterSnapshot(query->snapshot);
	query->snapshot = RegisterSnapshot(GetTransactionSnapshot());
}

static bool
needs_no_answer(void)
{
	return qdb_snapshot_needs_no_answer(qdb_enclosing_command == QDB_IN_CODE_COMMAND);
}

bool
qdb_read_must_ask(void)
{
	return qdb_read_consistency == QDB_READ_STRICT && !in_strict_query && !qdb_has_strict_snapshot() &&
		!needs_no_answer();
}

/* The rules of a replica also apply to a transaction that took its only snapshot before a promotion. */
static QdbGate
gate_of_snapshot(QdbGate gate)
{
	return qdb_read_consistency != QDB_READ_EVENTUAL && qdb_has_replica_snapshot() ? QDB_GATE_STANDBY : gate;
}

/* Does a read that begins now have to go through the steps of strict.c? */
static bool
is_strict_on_standby(QdbGate gate)
{
	if (gate != QDB_GATE_STANDBY || qdb_read_consistency != QDB_READ_STRICT || qdb_has_strict_snapshot())
		return false;
	if (IsolationUsesXactSnapshot() && in_strict_query && !needs_no_answer())
		refuse_old_snapshot();
	return true;
}

/* The last checks of a read.  It may have waited for so long that its replica has been promoted. */
static void
finish_read(QdbGate gate, bool strict, XLogRecPtr quorum)
{
	if (strict)
	{
		qdb_finish_strict_read(quorum);
		qdb_note_strict_snapshot();
	}
	if (gate == QDB_GATE_STANDBY && qdb_read_consistency != QDB_READ_EVENTUAL)
		gate = qdb_wait_for_promotion(qdb_check_gate());
	qdb_check_snapshot(gate);
	qdb_use_snapshot();
}

/*
 * What a query may show.  Queries inside of functions show no less than the
 * one around them.  If that is strict, they only have to show nothing that can be taken back.
 */
static void
check_read(QdbGate gate, QueryDesc *query, int eflags)
{
	QdbGate		origin = gate_of_snapshot(gate);
	bool		strict = is_strict_on_standby(origin);
	XLogRecPtr	wanted = qdb_session_lsn(origin);
	bool		is_renewed = wanted == InvalidXLogRecPtr && qdb_reuse_renewal(&query->snapshot);
	bool		asks = strict && !is_renewed && qdb_read_must_ask();
	XLogRecPtr	quorum = InvalidXLogRecPtr;

	if (callbacks != NULL)
		callbacks->before_read(gate, query->plannedstmt);
	qdb_check_lag(gate, query->plannedstmt);
	if (asks || wanted != InvalidXLogRecPtr || qdb_wants_new_snapshot())
	{
		uint32		mark = qdb_mark_snapshot(query->snapshot);
		bool		given_back = has_own_snapshot(query);
		TransactionId xmin = given_back ? give_snapshot_back(query) : InvalidTransactionId;

		quorum = wait_for_rows(wanted, asks, xmin);
		if (gate == QDB_GATE_STANDBY)
			qdb_check_plan(query, eflags);
		renew_snapshot(query, given_back);
		qdb_keep_renewal(mark, query->snapshot);
	}
	else if (gate == QDB_GATE_STANDBY)
		qdb_check_plan(query, eflags);
	finish_read(gate, strict, quorum);
}

/* Stable functions and parallel workers read with the active snapshot, which may be the one from before a wait. */
static inline Nesting
enter_query(Snapshot snapshot)
{
	Nesting		nesting = {.was_strict = in_strict_query};

	nesting.pushed = qdb_watches_catalog && snapshot != InvalidSnapshot && ActiveSnapshotSet() &&
		snapshot != GetActiveSnapshot();
	if (nesting.pushed)
		PushActiveSnapshot(snapshot);
	depth++;
	in_strict_query |= qdb_read_consistency == QDB_READ_STRICT;
	return nesting;
}

/* After an error, the abort pops the snapshot. */
static void
leave_query(Nesting nesting, bool failed)
{
	depth--;
	in_strict_query = nesting.was_strict;
	if (nesting.pushed && !failed)
		PopActiveSnapshot();
}

/* The pruning of partitions can already call functions. */
static void
start_query(QueryDesc *query, int eflags, bool plans_again)
{
	const Nesting nesting = enter_query(query->snapshot);

	PG_TRY();
	{
		MemoryContext plan_context = plans_again ? qdb_plan_for_snapshot(query, eflags) : NULL;

		prev_executor_start(query, eflags);
		if (plan_context != NULL)
			MemoryContextSetParent(plan_context, query->estate->es_query_cxt);
	}
	PG_CATCH();
	{
		leave_query(nesting, true);
		PG_RE_THROW();
	}
	PG_END_TRY();
	leave_query(nesting, false);
}

/* The executor locks the indexes of a cached plan only now, and can wait there until a REINDEX has been replayed. */
static bool
start_if_indexes_fit(QueryDesc *query, int eflags)
{
	if (!qdb_indexes_fit(query))
		return false;
	start_query(query, eflags, false);
	if (qdb_indexes_fit(query))
		return true;

	/* ExecutorFinish would also run the writes of a WITH clause. */
	query->estate->es_finished = true;
	if ((query->estate->es_top_eflags & (EXEC_FLAG_SKIP_TRIGGERS | EXEC_FLAG_EXPLAIN_ONLY)) == 0)
		AfterTriggerEndQuery(query->estate);
	standard_ExecutorEnd(query);
	return false;
}

/* The cursor of a stable function has a portal too, but the snapshot of the query around it. */
static bool
is_outermost(const QueryDesc *query)
{
	bool		outermost;

	if (!has_own_snapshot(query))
		return false;
	PopActiveSnapshot();
	outermost = !ActiveSnapshotSet();
	PushActiveSnapshot(query->snapshot);
	return outermost;
}

/* If it can, the query takes a snapshot that the new index fits, because it might otherwise scan a whole table. */
static void
start_with_other_indexes(QdbGate gate, QueryDesc *query, int eflags)
{
	if (!IsolationUsesXactSnapshot() && is_outermost(query))
	{
		(void) give_snapshot_back(query);
		renew_snapshot(query, true);
		if (gate != QDB_GATE_INERT)
			finish_read(gate, is_strict_on_standby(gate), InvalidXLogRecPtr);
	}
	start_query(query, eflags, true);
}

/* A prepared query can be described without being executed.  The fence has its own errors for writes. */
static void
post_analyze(QDB_POST_ANALYZE_PARAMS)
{
	const Oid  *types;

	if (prev_analyze != NULL)
		prev_analyze(pstate, query, jstate);
	if (qdb_read_consistency == QDB_READ_STRICT && query->commandType == CMD_SELECT && !query->hasModifyingCTE &&
		query->rowMarks == NIL && qdb_resolved_parameters(pstate, &types) >= 0 && qdb_check_gate() != QDB_GATE_CLOSED)
		qdb_check_strict_catalog();
}

static void
executor_start(QueryDesc *query, int eflags)
{
	/* An eventual read in a session of the primary waits for nothing, so its nesting does not matter either. */
	bool		plain = qdb_read_consistency == QDB_READ_EVENTUAL && !qdb_watches_catalog;
	QdbGate		gate = plain ? qdb_check_gate() : qdb_wait_for_promotion(qdb_check_gate());

	if (qdb_shared != NULL && !IsParallelWorker())
		qdb_count(&qdb_shared->counters.queries);
	if (!IsParallelWorker() && (eflags & EXEC_FLAG_EXPLAIN_ONLY) == 0)
	{
		qdb_check_query(gate, query->plannedstmt);
		if (plain && gate == QDB_GATE_OPEN && callbacks == NULL)
			finish_read(gate, false, InvalidXLogRecPtr);
		else if (gate != QDB_GATE_INERT)
			check_read(gate, query, eflags);
		else
			qdb_check_read_outside(query->plannedstmt);
		if (gate != QDB_GATE_INERT)
			qdb_check_collations_of_query(query->plannedstmt);
	}
	else if (!IsParallelWorker())
		qdb_check_strict_catalog();
	if (!IsParallelWorker())
		qdb_refuse_doubtful_read(gate, query->plannedstmt);
	qdb_lift_read_only();
	qdb_enforce_route();
	if (qdb_must_check_indexes(query))
	{
		if (!start_if_indexes_fit(query, eflags))
			start_with_other_indexes(gate, query, eflags);
	}
	else if (plain)
		prev_executor_start(query, eflags);
	else
		start_query(query, eflags, false);
	if (qdb_watches_catalog && depth == 0)
		qdb_watch_query(query->estate->es_query_cxt);
}

/* Knows queries of the client from those inside of functions. */
static void
executor_run(QDB_EXECUTOR_RUN_PARAMS)
{
	MemoryContext old_context = CurrentMemoryContext;
	const Nesting nesting = enter_query(query->snapshot);

	PG_TRY();
	{
		prev_executor_run(QDB_EXECUTOR_RUN_ARGS);
	}
	PG_CATCH();
	{
		leave_query(nesting, true);
		qdb_explain_refusal(qdb_check_gate(), old_context);
		qdb_explain_missing_value(query->snapshot, old_context);
		PG_RE_THROW();
	}
	PG_END_TRY();
	leave_query(nesting, false);
	if (qdb_watches_catalog && depth == 0)
		qdb_finish_query();
}

/* Like give_snapshot_back, for a command of the client that has read nothing yet. */
static TransactionId
give_portal_snapshot_back(void)
{
	TransactionId xmin = MyProc->xmin;

	PopActiveSnapshot();
	ActivePortal->portalSnapshot = NULL;
	InvalidateCatalogSnapshot();
	return xmin;
}

static bool
has_own_portal_snapshot(ProcessUtilityContext context)
{
	return context == PROCESS_UTILITY_TOPLEVEL && ActivePortal != NULL &&
		ActivePortal->portalSnapshot != NULL && ActivePortal->portalSnapshot == GetActiveSnapshot();
}

/* A command that runs queries passes its snapshot on to them, so it waits while that can still be replaced. */
void
qdb_wait_before_command(ProcessUtilityContext context)
{
	bool		holds;

	if (!qdb_catalog_must_wait() && !(context == PROCESS_UTILITY_TOPLEVEL && qdb_wants_new_snapshot()))
		return;
	if (!has_own_portal_snapshot(context))
	{
		qdb_wait_for_catalog(InvalidTransactionId);
		return;
	}

	/* A command that returns rows has also registered its snapshot. */
	holds = ActivePortal->holdSnapshot != NULL;
	UnregisterSnapshotFromOwner(ActivePortal->holdSnapshot, ActivePortal->resowner);
	ActivePortal->holdSnapshot = NULL;
	qdb_wait_for_catalog_and_snapshot(give_portal_snapshot_back());
	EnsurePortalSnapshotExists();
	if (holds)
		ActivePortal->holdSnapshot = RegisterSnapshotOnOwner(GetActiveSnapshot(), ActivePortal->resowner);
}

/*
 * COPY of a table reads without ExecutorStart, so its read rules are kept here.  True:
 * a new snapshot was pushed, which the caller pops.
 */
bool
qdb_begin_copy(QdbGate gate, ProcessUtilityContext context)
{
	QdbGate		origin = gate_of_snapshot(gate);
	bool		strict = is_strict_on_standby(origin);
	bool		asks = strict && !needs_no_answer();
	XLogRecPtr	wanted = qdb_session_lsn(origin);
	bool		renewed = asks || wanted != InvalidXLogRecPtr;
	bool		given_back = false;
	XLogRecPtr	quorum = InvalidXLogRecPtr;

	qdb_check_lag(gate, NULL);
	if (renewed)
	{
		TransactionId xmin = InvalidTransactionId;

		given_back = has_own_portal_snapshot(context);
		if (given_back)
		{
			xmin = give_portal_snapshot_back();
			(void) qdb_drop_unused_snapshot();
		}
		quorum = wait_for_rows(wanted, asks, xmin);
		if (given_back)
			EnsurePortalSnapshotExists();
		else
			PushActiveSnapshot(GetTransactionSnapshot());
	}
	finish_read(gate, strict, quorum);
	return renewed && !given_back;
}

/* The same for a function that a FunctionCall message runs, with a snapshot that is only on the stack. */
void
qdb_begin_direct_call(QdbGate gate)
{
	QdbGate		origin = gate_of_snapshot(gate);
	bool		strict = is_strict_on_standby(origin);
	bool		asks = strict && !needs_no_answer();
	XLogRecPtr	wanted = qdb_session_lsn(origin);
	XLogRecPtr	quorum = InvalidXLogRecPtr;

	qdb_check_lag(gate, NULL);
	if (asks || wanted != InvalidXLogRecPtr || qdb_wants_new_snapshot())
	{
		TransactionId xmin = MyProc->xmin;

		PopActiveSnapshot();
		(void) qdb_drop_unused_snapshot();
		quorum = wait_for_rows(wanted, asks, xmin);
		PushActiveSnapshot(GetTransactionSnapshot());
	}
	finish_read(gate, strict, quorum);
}

void
qdb_install_hooks(void)
{
	qdb_ask_features(callbacks, session_callbacks);
	qdb_wrap_analysis(QDB_LAYER_SESSION, post_analyze, &prev_analyze);
	qdb_wrap_executor_start(QDB_LAYER_SESSION, executor_start, &prev_executor_start);
	qdb_wrap_executor_run(QDB_LAYER_SESSION, executor_run, &prev_executor_run);
	qdb_check_catalog_read = qdb_check_strict_catalog;
	qdb_watch_commands();
	qdb_watch_logins();
	qdb_install_locales();
	qdb_watch_objects();
	qdb_watch_handlers();
	qdb_watch_rollbacks();
	qdb_watch_first_snapshot();
	qdb_watch_indexes();
	qdb_watch_transactions(callbacks);
}
