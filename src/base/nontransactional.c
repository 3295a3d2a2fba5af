/*-------------------------------------------------------------------------
 *
 * nontransactional.c
 *		Handle function calls that ROLLBACK cannot undo.
 *
 * Cluster changes are committed through Raft, outside the session's
 * transaction.  Like ALTER SYSTEM, these calls are therefore refused after
 * BEGIN.  Otherwise a user who tries a call and rolls back, or whose client
 * opens transactions implicitly, would change the cluster unintentionally.
 *
 * Functions and multi-statement query strings (psql -c) have no BEGIN, and
 * scripts use them to set up clusters.  The call is allowed there, and if a
 * later statement fails, the rollback emits a WARNING.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/xact.h"
#include "nodes/parsenodes.h"

#include "base/nontransactional.h"
#include "server/hooks.h"

static bool begun = false;		/* this transaction ran BEGIN */
static const char *done = NULL; /* last cluster change made in this
								 * transaction */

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
qdb_note_begin(const Node *parsetree)
{
	TransactionStmtKind kind;

	if (!IsA(parsetree, TransactionStmt))
		return;
	kind = ((const TransactionStmt *) parsetree)->kind;
	begun = begun || kind == TRANS_STMT_BEGIN || kind == TRANS_STMT_START;
	qdb_add_transaction_callback(QDB_LAYER_NONTRANSACTIONAL, on_end);
}

/*
 * A transaction that is older than the client's current message was started by
 * an earlier one, with BEGIN or COMMIT AND CHAIN.
 */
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
	qdb_add_transaction_callback(QDB_LAYER_NONTRANSACTIONAL, on_end);
}
