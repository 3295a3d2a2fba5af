/*-------------------------------------------------------------------------
 *
 * utility.c
 *		The hook for utility commands: the fence, and the waits of commands that read.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/xact.h"
#include "miscadmin.h"
#include "utils/guc.h"
#include "utils/plancache.h"
#include "utils/snapmgr.h"

#include "session/hooks.h"
#include "base/nontransactional.h"
#include "base/router/pool.h"
#include "base/statement/traits.h"
#include "base/status.h"
#include "server/hooks.h"

static ProcessUtility_hook_type prev_process_utility = NULL;

/* Both wait for a quorum inside of the command, which is a transaction of its own. */
static bool
ends_prepared(Node *parsetree)
{
	return IsA(parsetree, TransactionStmt) &&
		(((TransactionStmt *) parsetree)->kind == TRANS_STMT_COMMIT_PREPARED ||
		 ((TransactionStmt *) parsetree)->kind == TRANS_STMT_ROLLBACK_PREPARED);
}

static bool
begins_transaction(Node *parsetree)
{
	return IsA(parsetree, TransactionStmt) &&
		(((TransactionStmt *) parsetree)->kind == TRANS_STMT_BEGIN ||
		 ((TransactionStmt *) parsetree)->kind == TRANS_STMT_START);
}

/* PostgreSQL checks membership in the role only once, so a later query would not notice a REVOKE. */
static bool
assumes_role(const Node *parsetree)
{
	const VariableSetStmt *set = (const VariableSetStmt *) parsetree;

	return IsA(parsetree, VariableSetStmt) && set->kind == VAR_SET_VALUE &&
		(pg_strcasecmp(set->name, "role") == 0 || pg_strcasecmp(set->name, "session_authorization") == 0) &&
		strcmp(ExtractSetVariableArgs(unconstify(VariableSetStmt *, set)), "none") != 0;
}

/* FETCH waits only if it looks up a name, because its cursor has a snapshot already. */
static bool
waits_first(const Node *parsetree, QdbTraits traits)
{
	return ((traits & QDB_NO_REPLICA_READS) == 0 && !IsA(parsetree, FetchStmt)) || assumes_role(parsetree);
}

static QdbEnclosingCommand
classify_command(QdbTraits traits)
{
	if ((traits & QDB_RUNS_CODE) != 0)
		return QDB_IN_CODE_COMMAND;
	return (traits & QDB_WRAPS_QUERY) != 0 ? QDB_IN_QUERY_COMMAND : QDB_IN_NO_COMMAND;
}

/* COPY TO uses no index, so that a table with other collations can still be dumped. */
static void
check_table_copy(QdbGate gate, const CopyStmt *copy)
{
	if (copy->is_from)
		qdb_check_collations_of_copy(copy);
	else
		qdb_refuse_doubtful_read(gate, NULL);
}

static void
process_utility(PlannedStmt *pstmt, const char *queryString, bool readOnlyTree,
				ProcessUtilityContext context, ParamListInfo params,
				QueryEnvironment *queryEnv, DestReceiver *dest, QueryCompletion *qc)
{
	Node	   *parsetree = pstmt->utilityStmt;
	const QdbTraits traits = qdb_statement_traits(parsetree);
	const bool	writes = (traits & QDB_NO_WRITES) == 0;
	QdbGate		gate = qdb_check_gate();
	bool		renewed = false;
	bool		imports = qdb_imports_snapshot(parsetree);
	bool		copies = writes && gate != QDB_GATE_INERT && qdb_copies_sequences(parsetree);
	MemoryContext old_context = CurrentMemoryContext;
	QdbEnclosingCommand outer_command = qdb_enclosing_command;

	if (IsA(parsetree, CopyStmt))
		gate = qdb_wait_for_promotion(gate);
	qdb_check_utility(gate, parsetree, writes);
	if (qdb_forced_read_only && gate == QDB_GATE_FENCED && begins_transaction(parsetree))
		qdb_wait_out_recent_fence();
	qdb_lift_read_only();
	qdb_enforce_route();
	qdb_note_access_choice(parsetree);
	qdb_note_begin(parsetree);
	if (qdb_watches_catalog && waits_first(parsetree, traits))
		qdb_wait_before_command(context);
	if (gate == QDB_GATE_INERT && IsA(parsetree, CopyStmt))
		qdb_check_read_outside(NULL);
	else if (IsA(parsetree, CopyStmt) && ((CopyStmt *) parsetree)->query != NULL)
		qdb_check_lag(gate, NULL);
	else if (IsA(parsetree, CopyStmt))
		renewed = qdb_begin_copy(gate, context);
	if (gate != QDB_GATE_INERT && IsA(parsetree, CopyStmt) && ((CopyStmt *) parsetree)->query == NULL)
		check_table_copy(gate, (CopyStmt *) parsetree);

	/* An expression can read without the executor. */
	if ((traits & QDB_RUNS_CODE) != 0)
		qdb_use_snapshot();
	qdb_enclosing_command = Max(outer_command, classify_command(traits));
	PG_TRY();
	{
		/*
		 * The end of the transaction releases: what is remembered until then
		 * does not make an error of what has been done.
		 */
		if (gate != QDB_GATE_INERT && ends_prepared(parsetree))
		{
			CHECK_FOR_INTERRUPTS();
			qdb_hold_signals();
			if (context == PROCESS_UTILITY_TOPLEVEL && !IsTransactionBlock())
				qdb_announce_commit();
		}
		prev_process_utility(pstmt, queryString, readOnlyTree, context, params, queryEnv, dest, qc);
	}
	PG_CATCH();
	{
		qdb_enclosing_command = outer_command;
		qdb_explain_refusal(gate, old_context);
		qdb_explain_missing_value(ActiveSnapshotSet() ? GetActiveSnapshot() : InvalidSnapshot, old_context);
		PG_RE_THROW();
	}
	PG_END_TRY();
	qdb_enclosing_command = outer_command;
	if (renewed)
		PopActiveSnapshot();
	if (copies)
		qdb_reset_copied_sequences(parsetree);
	if (imports)
		qdb_note_imported_snapshot();

	/*
	 * A plan that was made after the promotion cannot be checked against a
	 * snapshot from before it.
	 */
	if (imports && GetTransactionSnapshot()->takenDuringRecovery && !TransactionStartedDuringRecovery())
		ResetPlanCache();
	if (gate == QDB_GATE_STANDBY && IsolationUsesXactSnapshot())
		qdb_note_replay();
	if (qdb_watches_catalog && context == PROCESS_UTILITY_TOPLEVEL)
		qdb_finish_command();
}

void
qdb_watch_commands(void)
{
	qdb_wrap_utility(QDB_LAYER_SESSION, process_utility, &prev_process_utility);
}
