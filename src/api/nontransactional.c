/*-------------------------------------------------------------------------
 *
 * nontransactional.c
 *		Calls that a ROLLBACK does not take back.
 *
 * The cluster commits what it is told in Raft, outside of the session's transaction.
 * So these calls are refused after BEGIN, as ALTER SYSTEM is: who looks first and then
 * rolls back, or whose client opens transactions by itself, would have changed the
 * cluster unawares.
 *
 * Several statements in one message (psql -c) and functions have no BEGIN, and
 * scripts make clusters so: there the call works, and a WARNING comes with the rollback
 * if a later statement fails.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/xact.h"
#include "nodes/parsenodes.h"

#include "api/hooks.h"
#include "api/sql.h"

static bool begun = false;		/* by BEGIN, in this transaction */
static const char *done = NULL; /* what the cluster did last in this
								 * transaction */

void
qdb_note_begin(const Node *parsetree)
{
	TransactionStmtKind kind;

	if (!IsA(parsetree, TransactionStmt))
		return;
	kind = ((const TransactionStmt *) parsetree)->kind;
	begun = begun || kind == TRANS_STMT_BEGIN || kind == TRANS_STMT_START;
}

/* A transaction that is older than the client's message was begun by an earlier one: BEGIN, or COMMIT AND CHAIN. */
static bool
in_block(void)
{
	return IsTransactionBlock() &&
		(begun || GetCurrentTransactionStartTimestamp() != GetCurrentStatementStartTimestamp());
}

void
qdb_refuse_in_block(const char *function)
{
	if (in_block())
		ereport(ERROR,
				(errcode(ERRCODE_ACTIVE_SQL_TRANSACTION),
				 errmsg("%s cannot run inside a transaction block", function),
				 errdetail("Changes to the cluster cannot be rolled back."),
				 errhint("Call the function without BEGIN, and with autocommit enabled in the client.")));
}

void
qdb_note_done(const char *what)
{
	done = what;
}

static void
on_end(XactEvent event, void *arg)
{
	const char *what = done;

	if (event != XACT_EVENT_COMMIT && event != XACT_EVENT_ABORT && event != XACT_EVENT_PREPARE)
		return;
	begun = false;
	done = NULL;
	if (event == XACT_EVENT_ABORT && what != NULL)
		ereport(WARNING,
				(errcode(ERRCODE_WARNING),
				 errmsg("the rollback does not undo the completed request to %s", what),
				 errhint("The views quantadb_nodes, quantadb_settings and quantadb_journal show the current state.")));
}

void
qdb_watch_lasting_calls(void)
{
	RegisterXactCallback(on_end, NULL);
}
