/*-------------------------------------------------------------------------
 *
 * replayable.c
 *		Decide whether an open transaction can be replayed on another server.
 *
 * Equal responses prove that a replay is exact only if the transaction has no state that the responses do
 * not show.  Rows that it has written or locked are such state, and so is a snapshot that it keeps.  So we
 * allow only what is known to leave none: plain reads, each with its own snapshot, whose results the
 * client has received completely.  Anything that is not allowed here ends the replay's transcript.
 *
 *-------------------------------------------------------------------------
 */
#include "router/backend/internal.h"

#include "access/htup_details.h"
#include "access/transam.h"
#include "access/xact.h"
#include "catalog/pg_class.h"
#include "catalog/pg_language.h"
#include "catalog/pg_proc.h"
#include "tcop/pquery.h"
#include "utils/fmgroids.h"
#include "utils/lsyscache.h"
#include "utils/memutils.h"
#include "utils/snapmgr.h"
#include "utils/syscache.h"

/*
 * The lock mode also reveals FOR UPDATE and data-modifying WITH clauses, even in the plans of Citus.
 * postgres_fdw keeps a remote snapshot for the whole transaction, at every isolation level.
 */
static bool
is_plain_read(const PlannedStmt *plan)
{
	ListCell   *cell;

	foreach(cell, plan->rtable)
	{
		const RangeTblEntry *entry = lfirst(cell);

		if (entry->rtekind == RTE_RELATION && (entry->rellockmode > AccessShareLock || entry->relkind == RELKIND_FOREIGN_TABLE))
			return false;
	}
	return plan->commandType == CMD_SELECT;
}

/* Called before the executor starts, at any nesting depth. */
void
qdb_check_query_replay(const PlannedStmt *plan)
{
	if (qdb_transaction_is_replayable() && !is_plain_read(plan))
		qdb_forbid_replay();
}

/* The queries that these commands execute are checked separately. */
static bool
is_replayable_command(const Node *node)
{
	switch (nodeTag(node))
	{
		case T_TransactionStmt:
			{
				TransactionStmtKind kind = ((const TransactionStmt *) node)->kind;

				return kind == TRANS_STMT_BEGIN || kind == TRANS_STMT_START || kind == TRANS_STMT_SAVEPOINT ||
					kind == TRANS_STMT_RELEASE || kind == TRANS_STMT_ROLLBACK_TO;
			}
		case T_CopyStmt:
			return !((const CopyStmt *) node)->is_from;
		case T_ClosePortalStmt:
		case T_ConstraintsSetStmt:
		case T_DeallocateStmt:
		case T_DeclareCursorStmt:
		case T_ExecuteStmt:
		case T_ExplainStmt:
		case T_FetchStmt:
		case T_PrepareStmt:
		case T_VariableSetStmt:
		case T_VariableShowStmt:
			return true;
		default:
			return false;
	}
}

/*
 * Called before a utility command is executed.  A function can build a command such as SET from data that
 * the client has not seen, so only the client's own commands are allowed.
 */
void
qdb_check_utility_replay(const Node *node, bool top_level)
{
	if (!top_level || !is_replayable_command(node))
		qdb_forbid_replay();
}

/* Everything that a function in SQL or PL/pgSQL does passes through the checks in this file. */
static bool
is_replayable_function(Oid function)
{
	HeapTuple	tuple = SearchSysCache1(PROCOID, ObjectIdGetDatum(function));
	Form_pg_proc proc;
	bool		replayable;

	if (!HeapTupleIsValid(tuple))
		return false;
	proc = (Form_pg_proc) GETSTRUCT(tuple);
	replayable = proc->provolatile != PROVOLATILE_VOLATILE || proc->prolang == SQLlanguageId ||
		strcmp(get_language_name(proc->prolang, false), "plpgsql") == 0;
	ReleaseSysCache(tuple);
	return replayable || function == F_PG_SLEEP || qdb_is_harmless_citus_function(function);
}

/*
 * Called before a function is executed.  That includes every operator of a query, so built-in functions
 * that have passed are remembered.
 */
void
qdb_check_function_replay(Oid function)
{
	static Oid	passed[61];
	Oid		   *slot = &passed[function % lengthof(passed)];

	if (!qdb_transaction_is_replayable() || *slot == function)
		return;
	if (!is_replayable_function(function))
		qdb_forbid_replay();
	else if (function < FirstGenbkiObjectId)
		*slot = function;
}

/* Does the transaction have an ID, or a snapshot that its later statements will use? */
bool
qdb_transaction_has_hidden_state(void)
{
	return TransactionIdIsValid(GetTopTransactionIdIfAny()) || (IsolationUsesXactSnapshot() && FirstSnapshotSet);
}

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
