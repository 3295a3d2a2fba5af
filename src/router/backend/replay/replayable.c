/*-------------------------------------------------------------------------
 *
 * replayable.c
 *		Decide whether an open transaction can be replayed on another server.
 *
 * A replay is exact if it is known to have re-created all state of the transaction.  So we allow only what
 * leaves no state, or state that a replay compares: responses and settings (transcript.c), rows, locks and
 * notifications (changes.c), and generated values (values.c).  Anything that is not allowed here ends the transcript.
 *
 * A plain read, command or function takes no lock that is stronger than ACCESS SHARE and changes nothing
 * outside its session, apart from the queries that it executes.  window.c does not delay these.
 *
 *-------------------------------------------------------------------------
 */
#include "router/backend/replay/replay.h"

#include "access/transam.h"
#include "access/xact.h"
#include "catalog/pg_class.h"
#include "catalog/pg_proc.h"
#include "catalog/pg_trigger.h"
#include "nodes/nodeFuncs.h"
#include "tcop/pquery.h"
#include "tcop/utility.h"
#include "utils/fmgroids.h"
#include "utils/lsyscache.h"
#include "utils/memutils.h"

#include "base/statement/functions.h"
#include "base/statement/traits.h"
#include "server/executor.h"

/* The transaction has an advisory lock or a lock from LOCK TABLE. */
static bool has_explicit_lock = false;

/* The text must last, and only the first reason of a transaction counts. */
static void
forbid_by_name(const char *what, const char *name)
{
	static char why[2 * NAMEDATALEN];

	if (qdb_transaction_is_replayable() || qdb_is_replaying())
		snprintf(why, sizeof(why), "The transaction has %s \"%s\".", what, name != NULL ? name : "");
	qdb_forbid_replay(why);
}

/* The lock mode also reveals FOR UPDATE and data-modifying WITH clauses, even in the plans of Citus. */
bool
qdb_is_plain_read(const PlannedStmt *plan)
{
	ListCell   *cell;

	foreach(cell, plan->rtable)
	{
		const RangeTblEntry *entry = lfirst(cell);

		if (entry->rtekind == RTE_RELATION && entry->rellockmode > AccessShareLock)
			return false;
	}
	return plan->commandType == CMD_SELECT;
}

/* The hooks see all that a transparent function does, and one that is not volatile promises to do nothing. */
static bool
is_transparent_or_stable(Oid function)
{
	QdbFunction class = qdb_classify_function(function);

	return class.language == QDB_LANGUAGE_TRANSPARENT || class.volatility != PROVOLATILE_VOLATILE;
}

/* These only copy shared memory.  Monitoring calls them during a failover, and should neither wait for a replay nor prevent it. */
static bool
reports_cluster_state(Oid function)
{
	static const char *const symbols[] = {
		"qdb_sql_status", "qdb_sql_nodes", "qdb_sql_regions", "qdb_sql_replication",
		"qdb_sql_router", "qdb_sql_router_counters"
	};
	char	   *library;
	char	   *symbol;

	if (function < FirstNormalObjectId)
		return false;
	fmgr_symbol(function, &library, &symbol);
	for (int i = 0; library != NULL && i < lengthof(symbols); i++)
	{
		if (strcmp(symbol, symbols[i]) == 0)
			return true;
	}
	return false;
}

/* This is asked for every operator of a query, so built-in functions that have passed are remembered. */
bool
qdb_is_plain_function(Oid function)
{
	static Oid	passed[61];
	Oid		   *slot = &passed[function % lengthof(passed)];

	if (*slot == function)
		return true;
	if (!is_transparent_or_stable(function) && function != F_PG_SLEEP &&
		!qdb_ask_distributed(is_harmless_function, function) && !reports_cluster_state(function))
		return false;
	if (function < FirstGenbkiObjectId)
		*slot = function;
	return true;
}

/* ---- queries ---- */

/* Called before the executor starts, at any depth.  postgres_fdw keeps a remote snapshot at every isolation level. */
void
qdb_check_query_replay(const PlannedStmt *plan)
{
	ListCell   *cell;

	if (!qdb_transaction_is_replayable())
		return;
	foreach(cell, plan->rtable)
	{
		const RangeTblEntry *entry = lfirst(cell);

		if (entry->rtekind == RTE_RELATION && entry->relkind == RELKIND_FOREIGN_TABLE)
			forbid_by_name("used the foreign table", get_rel_name(entry->relid));
	}
	if (!qdb_is_plain_read(plan))
		qdb_replay->will_write();
	if (ActivePortal == NULL || !list_member_ptr(ActivePortal->stmts, plan))
		qdb_digest_table_locks(plan);
}

/* The nodes of an extension can write and lock without the executor. */
static bool
has_custom_node(PlanState *plan, void *unused)
{
	return IsA(plan, CustomScanState) || planstate_tree_walker(plan, has_custom_node, NULL);
}

/*
 * The object access hook is not called for trigger functions.  The condition of a deferred trigger decides
 * what will happen at commit, and leaves no trace before.
 */
void
qdb_check_triggers_replay(const TriggerDesc *triggers)
{
	for (int i = 0; triggers != NULL && i < triggers->numtriggers; i++)
	{
		const Trigger *trigger = &triggers->triggers[i];

		if (trigger->tgdeferrable && trigger->tgqual != NULL)
			forbid_by_name("met the conditional deferrable trigger", trigger->tgname);
		else if (trigger->tgfoid >= FirstGenbkiObjectId &&
				 qdb_classify_function(trigger->tgfoid).language != QDB_LANGUAGE_TRANSPARENT)
			forbid_by_name("met a trigger that is not in PL/pgSQL,", trigger->tgname);
	}
}

/* Called after the executor has started. */
void
qdb_check_started_query_replay(const QueryDesc *query, bool writes)
{
	ListCell   *cell;

	if (writes && has_custom_node(query->planstate, NULL))
		qdb_forbid_replay("The transaction has written or locked through the plan node of an extension.");
	foreach(cell, query->estate->es_opened_result_relations)
	{
		qdb_check_triggers_replay(((ResultRelInfo *) lfirst(cell))->ri_TrigDesc);
	}
}

/* ---- commands and functions ---- */

/* An error in a subtransaction would release the lock without a trace in the WAL; see transcript.c. */
static void
take_explicit_lock(void)
{
	qdb_replay->will_write();
	has_explicit_lock = true;
	if (IsSubTransaction())
		qdb_forbid_replay("The transaction has taken an advisory lock or a table lock in a subtransaction.");
}

/* Could the transaction have ended, and released a lock that its client relies on, without an abort record? */
bool
qdb_has_unlogged_lock(void)
{
	return has_explicit_lock && !TransactionIdIsValid(GetTopTransactionIdIfAny());
}

void
qdb_reset_replayable(void)
{
	has_explicit_lock = false;
}

/*
 * A function can build a command such as PREPARE from data that the client has not seen, so it may only call
 * further code.
 */
static bool
is_replayable_command(const Node *node, bool top_level)
{
	QdbTraits	traits = qdb_statement_traits(node);

	return (traits & QDB_REPLAYABLE) != 0 && (top_level || (traits & QDB_RUNS_CODE) != 0);
}

/* Called before a utility command is executed.  Plain reads do not wait for a replay, so they would overtake ACCESS EXCLUSIVE. */
void
qdb_check_utility_replay(const Node *node, bool top_level)
{
	if (!qdb_transaction_is_replayable() && !qdb_is_replaying())
		return;
	if (IsA(node, LockStmt) && top_level && ((const LockStmt *) node)->mode < AccessExclusiveLock &&
		!qdb_ask_distributed(is_in_database))
		take_explicit_lock();
	else if (IsA(node, NotifyStmt))
		qdb_digest_notification(((const NotifyStmt *) node)->conditionname, ((const NotifyStmt *) node)->payload);
	else if (IsA(node, VariableSetStmt) && !top_level)
		qdb_note_hidden_setting();
	else if (is_replayable_command(node, top_level))
		return;
	else if (IsA(node, TransactionStmt))
		qdb_forbid_replay(QDB_SPANS_COMMIT);
	else
		forbid_by_name(top_level ? "run the command" : "run, within a function or rule, the command",
					   CreateCommandName(unconstify(Node *, node)));
}

/* Called before a function is executed.  A replay restores the values of currval() that the transaction has drawn. */
void
qdb_check_function_replay(Oid function)
{
	qdb_check_current_value(function);
	if (!qdb_transaction_is_replayable() || function == F_CURRVAL || function == F_LASTVAL ||
		(function != F_STATEMENT_TIMESTAMP && qdb_is_plain_function(function)))
		return;
	if (qdb_is_transaction_lock(function))
		take_explicit_lock();
	if (!qdb_expect_call(function))
		forbid_by_name("called the volatile function", get_func_name(function));
}

/* ---- cursors ---- */

static bool
belongs_to(MemoryContext context, Portal portal)
{
	return portal != NULL && (context == portal->portalContext || context == portal->holdContext);
}

/*
 * Is there a cursor or a portal, other than the running one, from which the client might fetch rows?  The
 * extended query protocol leaves the unnamed portal behind after its last row, but it cannot be rewound.
 *
 * PostgreSQL lists portals only in pg_cursors, which needs catalog access, so we look for their memory.
 */
bool
qdb_has_open_cursor(void)
{
	static MemoryContext portals = NULL;
	Portal		finished;

	for (MemoryContext child = TopMemoryContext->firstchild; portals == NULL; child = child->nextchild)
	{
		if (child == NULL)
			elog(ERROR, "could not find the memory context of portals");
		if (strcmp(child->name, "TopPortalContext") == 0)
			portals = child;
	}
	if (portals->firstchild == NULL)
		return false;
	finished = GetPortalByName("");
	if (finished != NULL && finished->status == PORTAL_READY && !finished->atEnd)
		finished = NULL;
	for (MemoryContext child = portals->firstchild; child != NULL; child = child->nextchild)
	{
		if (!belongs_to(child, ActivePortal) && !belongs_to(child, finished))
			return true;
	}
	return false;
}
