/*-------------------------------------------------------------------------
 *
 * reader.c
 *		Let the backend on a replica do only what is known to mean the same as on the primary.
 *
 * Anything else raises an error before it is done.  The router discards a response that has an error or lacks the
 * READING note, and sends the request to the primary.  No function can catch such an error, because the backend
 * exits instead of starting a subtransaction.
 *
 *-------------------------------------------------------------------------
 */
#include "router/backend/split/guard.h"

#include "access/genam.h"
#include "access/htup_details.h"
#include "access/table.h"
#include "access/twophase.h"
#include "access/xact.h"
#include "access/xlog.h"
#include "access/xlogrecovery.h"
#include "catalog/pg_class.h"
#include "catalog/pg_proc.h"
#include "catalog/pg_subscription.h"
#include "miscadmin.h"
#include "postmaster/interrupt.h"
#include "server/settings.h"
#include "server/statement.h"
#include "storage/ipc.h"
#include "storage/proc.h"
#include "tcop/pquery.h"
#include "tcop/tcopprot.h"
#include "tcop/utility.h"
#include "utils/guc.h"
#include "utils/lsyscache.h"
#include "utils/snapmgr.h"
#include "utils/timeout.h"

#include "base/router/pool.h"
#include "base/statement/functions.h"
#include "base/statement/traits.h"
#include "base/wal/holdup.h"
#include "core/router/replica_functions.h"
#include "core/router/split.h"
#include "core/router/standing.h"

#define MAX_RELATIONS	10000
#define LINK_CHECK_MS	1000
#define LOCK_WAIT_MS	1

/* Shorter waits for replay are not reported. */
#define NOTABLE_WAIT_US	INT64CONST(2000)

bool		qdb_is_reader = false;

static bool calls_user_code = false;	/* in this request */
static bool has_checked_server = false; /* likewise */
static bool has_run_command = false;	/* likewise */
static bool has_ended_block = false;	/* likewise */
static int64 credited_wait_us = 0;	/* likewise */
static QdbAccess named_access = QDB_ACCESS_DEFAULT;
static volatile sig_atomic_t misses_reload = false;

void
qdb_exit_reader(void)
{
	qdb_discard_output();
	proc_exit(0);
}

/* If replay waits for this backend, the delay ends with it. */
void
qdb_give_up_reading(void)
{
	QdbNote		note = {.kind = QDB_NOTE_LEAVE};

	if (!RecoveryInProgress() || !qdb_holds_up_replay())
	{
		qdb_put_note(NULL, &note);
		(void) pq_flush();
	}
	qdb_exit_reader();
}

/* A session can ask for a position that no server has, which is no reason for others to avoid this one. */
static bool
has_own_position(void)
{
	return qdb_read_consistency == QDB_READ_SESSION && qdb_min_lsn != NULL && qdb_min_lsn[0] != '\0' &&
		strcmp(qdb_min_lsn, "none") != 0;
}

/* Nor is a short timeout of the session.  The caller then raises an error, which leaves the request to the primary. */
static void
leave_stalled_read(void)
{
	if (has_own_position())
		qdb_exit_reader();
	if (qdb_read_timeout_ms > 0 && qdb_read_timeout_ms * INT64CONST(1000) <= QDB_PATIENCE_US && !qdb_replay_is_stale())
		return;
	qdb_give_up_reading();
}

/* lock_timeout comes first, unless a function has changed it. */
static void
leave_lock_wait(void)
{
	qdb_decline("a wait for a lock in", debug_query_string);
}

/* SAVEPOINT is declined earlier, so this is the beginning of a block with an exception handler. */
static void
on_subtransaction(SubXactEvent event, SubTransactionId id, SubTransactionId parent, void *arg)
{
	if (event == SUBXACT_EVENT_START_SUB)
		qdb_exit_reader();
}

static void
on_transaction(XactEvent event, void *arg)
{
	named_access = QDB_ACCESS_DEFAULT;
	if (event == XACT_EVENT_PRE_COMMIT)
		qdb_check_committed_settings();
}

/* A reload would replace the primary's defaults with those of this server, possibly in the middle of a request. */
static void
postpone_reload(SIGNAL_ARGS)
{
	misses_reload = true;
}

void
qdb_become_reader(void)
{
	qdb_is_reader = qdb_is_impatient = true;
	pqsignal(SIGHUP, postpone_reload);
	if (ConfigReloadPending)
		misses_reload = true;
	ConfigReloadPending = false;
	qdb_set_up_yielding(qdb_exit_reader);
	qdb_watch_progress();
	qdb_watch_calls();
	qdb_read_elsewhere = leave_stalled_read;
	qdb_wait_elsewhere = leave_lock_wait;
	RegisterSubXactCallback(on_subtransaction, NULL);
	RegisterXactCallback(on_transaction, NULL);
}

/*
 * Called in a transaction, after the session's settings have been applied.  The client would get the error of
 * statement_timeout, so a wait for replay must fail well before that.  A query must not outlive its link, which the
 * router closes when the session has ended on the primary.  Only the primary knows whether a lock is still held, and
 * gives the read a place in its queue.
 */
void
qdb_choose_read_level(void)
{
	int			patience_ms = StatementTimeout / 4 + 1;

	if (StatementTimeout > 0 && (qdb_read_timeout_ms == 0 || qdb_read_timeout_ms > patience_ms))
		SetConfigOption("quantadb.read_timeout", psprintf("%d", patience_ms), PGC_USERSET, PGC_S_SESSION);
	if (client_connection_check_interval == 0 || client_connection_check_interval > LINK_CHECK_MS)
		SetConfigOption("client_connection_check_interval", CppAsString2(LINK_CHECK_MS), PGC_USERSET, PGC_S_SESSION);
	SetConfigOption("lock_timeout", CppAsString2(LOCK_WAIT_MS), PGC_USERSET, PGC_S_SESSION);
	if (qdb_read_consistency != QDB_READ_SESSION)
		SetConfigOption("quantadb.read_consistency", "strict", PGC_USERSET, PGC_S_SESSION);
	qdb_renew_guard();
}

/* Called before a request does any work that the primary would have to repeat.  A strict read is never stale. */
static void
check_server(void)
{
	if (has_checked_server)
		return;
	has_checked_server = true;
	if (misses_reload)
		qdb_exit_reader();
	if (qdb_read_consistency == QDB_READ_SESSION && qdb_replay_is_stale())
		qdb_give_up_reading();
	qdb_yield_while_running();
}

/* ---- queries ---- */

static bool
expects_long_response(const PlannedStmt *plan)
{
	return plan->planTree->plan_rows * plan->planTree->plan_width > QDB_HELD_BYTES && ActivePortal != NULL &&
		list_member_ptr(ActivePortal->stmts, plan);
}

/* A replica has only every 32nd value of a sequence.  PostgreSQL itself refuses unlogged and temporary tables. */
static bool
is_replicated(char kind)
{
	return kind == RELKIND_RELATION || kind == RELKIND_PARTITIONED_TABLE || kind == RELKIND_VIEW ||
		kind == RELKIND_MATVIEW;
}

/* An apply worker commits a prepared transaction without passing a hook, so commits.c cannot announce that. */
static bool
has_two_phase_subscription(void)
{
	Relation	catalog = table_open(SubscriptionRelationId, AccessShareLock);
	SysScanDesc scan = systable_beginscan(catalog, InvalidOid, false, NULL, 0, NULL);
	HeapTuple	tuple;
	bool		found = false;

	while (HeapTupleIsValid(tuple = systable_getnext(scan)))
	{
		Form_pg_subscription form = (Form_pg_subscription) GETSTRUCT(tuple);

		found |= form->subdbid == MyDatabaseId && form->subtwophasestate != LOGICALREP_TWOPHASE_STATE_DISABLED;
	}
	systable_endscan(scan);
	table_close(catalog, AccessShareLock);
	return found;
}

/* Called before the executor starts, at any depth. */
void
qdb_check_reader_query(const PlannedStmt *plan)
{
	ListCell   *cell;

	check_server();

	/* The stand-in would keep the block's locks and its transaction_timeout until the request ends. */
	if (has_ended_block)
		qdb_decline("a query after the end of a block in", debug_query_string);
	qdb_note_progress(plan);
	if (!qdb_is_plain_read(plan) || plan->hasModifyingCTE || plan->rowMarks != NIL)
		qdb_decline("a write or row lock in", debug_query_string);
	if (qdb_selects_column(plan, MinCommandIdAttributeNumber) || qdb_selects_column(plan, MaxCommandIdAttributeNumber))
		qdb_decline("a command ID, which is not replicated, in", debug_query_string);
	if (expects_long_response(plan))
		qdb_decline("the estimated size of the result of", debug_query_string);
	if (qdb_ask_distributed(is_in_database))
		qdb_decline("the extension", "citus");
	if (max_prepared_xacts > 0 && has_two_phase_subscription())
		qdb_decline("a subscription with the option", "two_phase");
	foreach(cell, plan->rtable)
	{
		const RangeTblEntry *entry = lfirst(cell);

		if (entry->rtekind == RTE_RELATION && !is_replicated(entry->relkind))
			qdb_decline("the relation", get_rel_name(entry->relid));
	}
}

/* The primary would not have waited for replay, so that time does not count toward statement_timeout. */
static void
extend_timeout(void)
{
	int64		wait_us = qdb_replay_wait_us - credited_wait_us;

	if (wait_us < NOTABLE_WAIT_US || !get_timeout_active(STATEMENT_TIMEOUT))
		return;
	enable_timeout_at(STATEMENT_TIMEOUT, get_timeout_finish_time(STATEMENT_TIMEOUT) + wait_us);
	credited_wait_us = qdb_replay_wait_us;
}

/*
 * Called after the executor has started.  Parallel workers lack our hooks, and would not check what a function does.
 * Input functions and jsonb_populate_record() look for the constraints of a domain when they are called, so a plan
 * does not show those.  Preparing a constraint passes its functions through our hook.
 */
void
qdb_check_reader_workers(const PlannedStmt *plan)
{
	extend_timeout();
	if (qdb_has_loaded_library() && qdb_has_defined_settings())
		qdb_decline("the settings of a new library in", debug_query_string);
	if (!plan->parallelModeNeeded)
		return;
	(void) qdb_load_all_domains(true);
	if (calls_user_code)
		qdb_decline("a function in the parallel query", debug_query_string);
}

/* ---- functions ---- */

/* A superuser can declare a built-in function again, under another name and with any volatility. */
static bool
is_allowed_builtin(Oid function, char volatility)
{
	char	   *symbol;
	Oid			builtin;
	bool		allowed;

	if (function < FirstNormalObjectId && volatility == PROVOLATILE_IMMUTABLE)
		return true;
	if (qdb_function_names_setting(function))
	{
		qdb_check_stored_calls();
		calls_user_code = true; /* parallel workers load this server's configuration */
		return true;
	}
	symbol = qdb_function_symbol(function);
	builtin = function < FirstNormalObjectId ? function : fmgr_internal_function(symbol);
	allowed = OidIsValid(builtin) &&
		qdb_builtin_runs_on_replica(symbol, builtin == function ? volatility : func_volatile(builtin));
	pfree(symbol);
	return allowed;
}

/* The parts of an aggregate pass through our hooks. */
static bool
is_allowed_function(Oid function)
{
	QdbFunction class = qdb_classify_function(function);

	if (class.kind == PROKIND_AGGREGATE)
		return true;
	if (class.language == QDB_LANGUAGE_INTERNAL)
		return is_allowed_builtin(function, class.volatility);
	if (class.language == QDB_LANGUAGE_C)
		return qdb_library_runs_on_replica(qdb_function_library(function), class.volatility);
	calls_user_code |= function >= FirstNormalObjectId;
	return class.language == QDB_LANGUAGE_TRANSPARENT;
}

/* Called before a function is executed, also by the planner. */
void
qdb_check_reader_function(Oid function)
{
	check_server();
	if (!is_allowed_function(function))
		qdb_decline("the function", get_func_name(function));
	qdb_check_set_clauses(function);
}

/* ---- transaction blocks ---- */

/* A standby refuses READ WRITE, which some drivers always send.  So the access mode is only noted for the primary. */
static PlannedStmt *
take_access_mode(const PlannedStmt *original)
{
	PlannedStmt *pstmt = copyObjectImpl(original);
	TransactionStmt *command = (TransactionStmt *) pstmt->utilityStmt;
	ListCell   *cell;

	foreach(cell, command->options)
	{
		const DefElem *option = lfirst(cell);

		if (strcmp(option->defname, "transaction_isolation") == 0)
			continue;
		if (strcmp(option->defname, "transaction_read_only") != 0 || FirstSnapshotSet)
			qdb_decline("the option", option->defname);
		named_access = intVal(&castNode(A_Const, option->arg)->val) ? QDB_ACCESS_READ_ONLY : QDB_ACCESS_READ_WRITE;
		command->options = foreach_delete_current(command->options, cell);
	}
	return pstmt;
}

PlannedStmt *
qdb_check_reader_utility(PlannedStmt *pstmt, bool top_level)
{
	Node	   *node = pstmt->utilityStmt;
	const TransactionStmt *command = IsA(node, TransactionStmt) ? (const TransactionStmt *) node : NULL;

	has_run_command = true;
	if ((!top_level || (qdb_statement_traits(node) & QDB_ON_REPLICA) == 0) && !qdb_is_allowed_set(node))
		qdb_decline("the command", CreateCommandName(node));
	if (command == NULL)
		return pstmt;
	has_ended_block |= command->kind == TRANS_STMT_COMMIT || command->kind == TRANS_STMT_ROLLBACK;
	return command->options != NIL ? take_access_mode(pstmt) : pstmt;
}

/* Returns false if the primary could not continue the block.  No snapshot can go there. */
static bool
describe_block(QdbReading *reading)
{
	StringInfoData relations;
	ListCell   *cell;

	if (XactIsoLevel != XACT_READ_COMMITTED || qdb_has_open_cursor() || !qdb_pack_locals(&reading->locals) ||
		!qdb_pack_portal(&reading->portal))
		return false;
	initStringInfo(&relations);
	foreach(cell, qdb_list_locked_relations())
	{
		Oid			relation = lfirst_oid(cell);

		if (qdb_holds_lock(relation, RowShareLock, true))
			return false;
		if (qdb_holds_lock(relation, AccessShareLock, false))
			appendBinaryStringInfo(&relations, (char *) &relation, sizeof(relation));
	}
	reading->access = named_access;
	reading->has_queried = FirstSnapshotSet;
	reading->relations.data = (const uint8 *) relations.data;
	reading->relations.length = relations.len;
	return relations.len <= MAX_RELATIONS * sizeof(Oid);
}

static void
report_wait(void)
{
	char		body[sizeof(QDB_WAIT_PARAMETER) + 32];

	if (qdb_replay_wait_us >= NOTABLE_WAIT_US && !has_own_position())
	{
		int			length;

		length = snprintf(body, sizeof(body), "%s%c" INT64_FORMAT, QDB_WAIT_PARAMETER, '\0', qdb_replay_wait_us);
		pq_putmessage(QDB_MSG_PARAMETER_STATUS, body, length + 1);
	}
	qdb_replay_wait_us = credited_wait_us = 0;
}

/*
 * Called at the end of each request.  One that has only described a statement has passed no hook, but a block can end
 * on any server.  The router cannot order a read on a timeline that it does not know yet.
 */
void
qdb_report_reading(char status, TimeLineID timeline)
{
	QdbNote		note = {.kind = QDB_NOTE_READING};
	QdbReading *reading = &note.reading;

	if (!has_run_command)
		check_server();
	calls_user_code = has_checked_server = has_run_command = has_ended_block = false;
	if (!RecoveryInProgress())
		qdb_give_up_reading();
	report_wait();
	memset(reading, 0, sizeof(*reading));
	reading->relations = qdb_finish_progress(status);
	reading->position.lsn = GetCurrentReplayRecPtr(&reading->position.timeline);
	if (status == 'T')
		qdb_yield_while_idle(reading->position.lsn);
	reading->confirmed = qdb_read_consistency == QDB_READ_STRICT;
	reading->start = GetCurrentTransactionStartTimestamp();
	if (!qdb_has_defined_settings() && reading->position.timeline == timeline &&
		(status != 'T' || describe_block(reading)))
		qdb_put_note(NULL, &note);
}
