/*-------------------------------------------------------------------------
 *
 * hooks.c
 *		Executor, utility and transaction hooks of a routed session.
 *
 * A backend installs these hooks only after a router's client has logged in, so they add no overhead
 * to other sessions.
 *
 *-------------------------------------------------------------------------
 */
#include "router/backend/login/login.h"

#include <signal.h>

#include "access/xact.h"
#include "access/xlog.h"
#include "catalog/pg_class.h"
#include "catalog/pg_proc.h"
#include "catalog/pg_type.h"
#include "executor/spi.h"
#include "miscadmin.h"
#include "replication/walsender.h"
#include "server/executor.h"
#include "server/hooks.h"
#include "server/signals.h"
#include "storage/ipc.h"
#include "tcop/pquery.h"
#include "utils/builtins.h"
#include "utils/fmgroids.h"
#include "utils/guc.h"
#include "utils/snapmgr.h"

#include "base/feature.h"
#include "base/router/pool.h"
#include "base/statement/functions.h"

static ClientAuthentication_hook_type next_authentication;
static post_parse_analyze_hook_type next_analyze;
static ExecutorStart_hook_type next_start;
static ExecutorRun_hook_type next_run;
static ExecutorFinish_hook_type next_finish;
static ProcessUtility_hook_type next_utility;
static object_access_hook_type next_access;

/* A commit does not end the client's request if more statements follow, or if it happens inside a command. */
static bool continues = false;
static int	depth = 0;

/* With NOTIFY, PostgreSQL would assign a transaction ID only after the receipt has to be written. */
static bool notifies = false;

/* This transaction calls pg_cancel_backend() or pg_terminate_backend(). */
static bool signals = false;

/* A query that has not ended yet calls set_config(). */
static bool configures = false;

/* The commit in progress has its receipt. */
static bool has_receipt = false;

static struct sigaction next_quit;

static void
check_canceled(void)
{
	qdb_check_occupied();
	qdb_check_kept_cancel();
	qdb_prepare_to_read();
}

static void
post_analyze(QDB_POST_ANALYZE_PARAMS)
{
	const Oid  *types = NULL;
	int			ntypes = qdb_resolved_parameters(pstate, &types);

	if (next_analyze)
		next_analyze(pstate, query, jstate);

	/* A Parse message executes nothing, but must not succeed in a lost transaction either. */
	if (query->utilityStmt == NULL || !IsA(query->utilityStmt, TransactionStmt))
	{
		check_canceled();
		qdb_check_lost_transaction();
	}
	if (qdb_router_shares)
		qdb_check_analysis(pstate, query);
	qdb_supply_for_query(query);
	qdb_take_signature(pstate->p_sourcetext, query, types, ntypes);
}

static void
executor_start(QueryDesc *query, int eflags)
{
	check_canceled();
	qdb_check_lost_transaction();
	if (qdb_is_reader)
		qdb_check_reader_query(query->plannedstmt);
	qdb_become_busy();
	qdb_forbid_resend_now();
	qdb_pin_starting_query(query);
	qdb_tell_replay(before_executor_start, query->plannedstmt);
	if ((eflags & EXEC_FLAG_EXPLAIN_ONLY) == 0)
		qdb_check_query_effects(query->plannedstmt);
	next_start(query, eflags);
	if ((eflags & EXEC_FLAG_EXPLAIN_ONLY) == 0)
		qdb_tell_distributed(after_executor_start, query->plannedstmt);
	if (qdb_is_reader)
		qdb_check_reader_workers(query->plannedstmt);
	qdb_tell_replay(after_executor_start, query);
	if (signals)
		qdb_redirect_signals(query->planstate);
	qdb_report_seen();
}

static bool
changes_rows(const QueryDesc *query)
{
	return (query->estate->es_opened_result_relations != NIL || query->estate->es_rowmarks != NULL) && qdb_transaction_is_replayable();
}

static void
run_observed(QDB_EXECUTOR_RUN_PARAMS)
{
	int			outer = qdb_replay->before_run(query->estate);

	PG_TRY();
	{
		next_run(QDB_EXECUTOR_RUN_ARGS);
	}
	PG_FINALLY();
	{
		qdb_replay->after_run(query->estate, outer);
	}
	PG_END_TRY();
}

/* Data-modifying WITH clauses are completed here. */
static void
executor_finish(QueryDesc *query)
{
	int			outer;

	if (query->estate->es_auxmodifytables == NIL || !changes_rows(query))
	{
		next_finish(query);
		return;
	}
	outer = qdb_replay->before_run(query->estate);
	PG_TRY();
	{
		next_finish(query);
	}
	PG_FINALLY();
	{
		qdb_replay->after_run(query->estate, outer);
	}
	PG_END_TRY();
}

/* The portal of a Query message is the only unnamed portal that is hidden from pg_cursors. */
static void
executor_run(QDB_EXECUTOR_RUN_PARAMS)
{
	if (changes_rows(query))
		run_observed(QDB_EXECUTOR_RUN_ARGS);
	else
		next_run(QDB_EXECUTOR_RUN_ARGS);
	qdb_pin_query(query);
	if (configures && qdb_router_shares)
		qdb_check_change();
	configures = false;
	if (ActivePortal != NULL && !ActivePortal->visible && ActivePortal->name[0] == '\0' &&
		list_member_ptr(ActivePortal->stmts, query->plannedstmt))
	{
		if (query->plannedstmt->canSetTag)
			qdb_expect_tag(ActivePortal->commandTag, query->estate->es_processed);
		else if (PortalGetPrimaryStmt(ActivePortal) == NULL)
			qdb_expect_tag(ActivePortal->commandTag, 0);
	}
}

static void
check_may_write(void)
{
	if (qdb_route_hello->epoch == 0)
		ereport(ERROR, (errcode(ERRCODE_READ_ONLY_SQL_TRANSACTION),
						errmsg("cannot write in a session that requested a replica"),
						errhint("Connect without quantadb.route=replica.")));
}

/* COMMIT PREPARED and ROLLBACK PREPARED finish a transaction other than their own. */
static void
write_receipt_for_prepared(const TransactionStmt *command)
{
	static SPIPlanPtr lookup = NULL;
	bool		commits = command->kind == TRANS_STMT_COMMIT_PREPARED;
	Oid			type = TEXTOID;
	Datum		gid = CStringGetTextDatum(command->gid);
	bool		null;

	check_may_write();
	qdb_expect_tag(commits ? CMDTAG_COMMIT_PREPARED : CMDTAG_ROLLBACK_PREPARED, 0);
	PushActiveSnapshot(GetTransactionSnapshot());
	SPI_connect();
	if (lookup == NULL)
	{
		SPIPlanPtr	plan = SPI_prepare("SELECT transaction FROM pg_catalog.pg_prepared_xact() WHERE gid OPERATOR(pg_catalog.=) $1",
									   1, &type);

		if (SPI_keepplan(plan) == 0)
			lookup = plan;
	}
	if (SPI_execute_plan(lookup, &gid, NULL, true, 1) != SPI_OK_SELECT)
		elog(ERROR, "could not look up prepared transaction");
	if (SPI_processed == 1)
		qdb_write_receipt(DatumGetTransactionId(SPI_getbinval(SPI_tuptable->vals[0], SPI_tuptable->tupdesc, 1, &null)),
						  commits ? QDB_INTENT_COMMIT : QDB_INTENT_ABORT, false);
	SPI_finish();
	PopActiveSnapshot();
}

/* The modes of a lost transaction are unknown, and AND CHAIN would silently use the defaults. */
static void
check_chain(void)
{
	if (qdb_transaction_lost)
		ereport(FATAL, (errcode(ERRCODE_CONNECTION_FAILURE),
						errmsg("cannot use AND CHAIN in a transaction that began on another server"),
						errdetail("The transaction was rolled back when the session moved, and its isolation level and access mode are unknown."),
						errhint("Reconnect and retry the transaction.")));
}

static void
before_utility(const Node *node, bool top_level)
{
	const TransactionStmt *command = IsA(node, TransactionStmt) ? (const TransactionStmt *) node : NULL;
	int			kind = command != NULL ? (int) command->kind : -1;

	qdb_check_occupied();
	if (kind == TRANS_STMT_BEGIN || kind == TRANS_STMT_START)
		qdb_replay_begin_block();
	qdb_tell_replay(before_utility, node, top_level);

	/*
	 * COMMIT of a lost transaction fails in the pre-commit callback rather
	 * than here, so that the error also ends the transaction block.
	 */
	if (kind == TRANS_STMT_COMMIT || kind == TRANS_STMT_PREPARE || kind == TRANS_STMT_ROLLBACK)
	{
		if (kind != TRANS_STMT_ROLLBACK && !IsAbortedTransactionBlockState())
			return;
		if (command->chain)
			check_chain();
		qdb_transaction_lost = false;
		return;
	}
	if (command == NULL)
		check_canceled();
	qdb_check_lost_transaction();
	qdb_become_busy();
	qdb_forbid_resend_now();
	qdb_check_utility_effects(node);
	qdb_tell_distributed(before_utility, node);
	qdb_report_seen();
	if (kind == TRANS_STMT_ROLLBACK_PREPARED)
		qdb_fence_caller("roll back a prepared transaction");
	if (kind == TRANS_STMT_COMMIT_PREPARED || kind == TRANS_STMT_ROLLBACK_PREPARED)
		write_receipt_for_prepared(command);
}

/* The statements of a Query message commit together at its end, unless one of them is a COMMIT. */
static bool
commits_early(const PlannedStmt *pstmt, const char *text)
{
	const TransactionStmt *command = (const TransactionStmt *) pstmt->utilityStmt;

	if (!IsA(command, TransactionStmt) || (command->kind != TRANS_STMT_COMMIT && command->kind != TRANS_STMT_PREPARE))
		return false;
	if (command->chain)
		return true;
	return pstmt->stmt_len > 0 && qdb_has_statement(text + Max(pstmt->stmt_location, 0) + pstmt->stmt_len);
}

static void
run_utility(PlannedStmt *pstmt, const char *text, bool read_only_tree, ProcessUtilityContext context,
			ParamListInfo params, QueryEnvironment *environment, DestReceiver *dest, QueryCompletion *completion)
{
	depth++;
	PG_TRY();
	{
		next_utility(pstmt, text, read_only_tree, context, params, environment, dest, completion);
	}
	PG_FINALLY();
	{
		depth--;
	}
	PG_END_TRY();
}

static void
process_utility(PlannedStmt *pstmt, const char *text, bool read_only_tree, ProcessUtilityContext context,
				ParamListInfo params, QueryEnvironment *environment, DestReceiver *dest, QueryCompletion *completion)
{
	bool		top_level = context == PROCESS_UTILITY_TOPLEVEL;
	bool		early = top_level && commits_early(pstmt, text);
	CommandTag	tag = CreateCommandTag(pstmt->utilityStmt);
	NodeTag		kind = nodeTag(pstmt->utilityStmt);

	if (qdb_is_reader)
		pstmt = qdb_check_reader_utility(pstmt, top_level);
	notifies |= kind == T_NotifyStmt;
	before_utility(pstmt->utilityStmt, top_level);
	qdb_supply_before_utility(pstmt->utilityStmt);
	qdb_track_before_utility(tag);
	if (qdb_router_shares)
		qdb_check_command(pstmt->utilityStmt);
	run_utility(pstmt, text, read_only_tree, context, params, environment, dest, completion);
	qdb_supply_after_utility(kind, pstmt);
	qdb_track_utility(tag, pstmt, text);
	if (kind == T_VariableSetStmt && qdb_router_shares)
		qdb_check_change();
	if (qdb_session_splits)
		qdb_split_after_utility(kind);
	if (!top_level || depth > 0)
		return;
	continues = early && !IsAbortedTransactionBlockState();
	if (completion != NULL && completion->commandTag != CMDTAG_UNKNOWN)
		qdb_expect_tag(completion->commandTag, completion->nprocessed);
	else
		qdb_expect_tag(tag, 0);
}

/* A function in the language "internal" is a built-in one under another name.  Only volatile ones leave state. */
static Oid
resolve_alias(Oid function)
{
	Oid			builtin = InvalidOid;
	QdbFunction class;

	if (function < FirstNormalObjectId)
		return function;
	class = qdb_classify_function(function);
	if (class.language == QDB_LANGUAGE_INTERNAL && class.volatility == PROVOLATILE_VOLATILE)
		builtin = fmgr_internal_function(qdb_function_symbol(function));
	return OidIsValid(builtin) ? builtin : function;
}

static void
object_access(ObjectAccessType access, Oid class_id, Oid object_id, int sub_id, void *arg)
{
	if (next_access)
		next_access(access, class_id, object_id, sub_id, arg);
	if (access == OAT_POST_CREATE && class_id == RelationRelationId && sub_id == 0)
	{
		/* EXPLAIN ANALYZE can create and fill a table without a command of its own. */
		qdb_forbid_replay("The transaction has created a table.");
		qdb_pin_new_relation(object_id);
	}
	if (access != OAT_FUNCTION_EXECUTE)
		return;
	/* The planner and FunctionCall messages also execute functions. */
	if (!qdb_in_router_work)
		qdb_check_occupied();
	qdb_prepare_to_read();
	qdb_check_lost_transaction();
	if (qdb_is_reader)
		qdb_check_reader_function(object_id);
	if (qdb_router_shares)
		qdb_check_execution(object_id);
	object_id = resolve_alias(object_id);
	notifies |= object_id == F_PG_NOTIFY;
	configures |= object_id == F_SET_CONFIG;
	signals |= qdb_is_signal_function(object_id);
	qdb_tell_replay(before_function, object_id);
	qdb_check_function_effects(object_id);
	qdb_track_function(object_id);
	qdb_supply_for_function(object_id);
}

/* Called before and after the callback of Citus, which assigns a transaction ID if it commits in two phases. */
static void
write_commit_receipt(XactEvent event, void *arg)
{
	TransactionId xid;

	if ((event != XACT_EVENT_PRE_COMMIT && event != XACT_EVENT_PRE_PREPARE) || has_receipt || proc_exit_inprogress)
		return;
	xid = notifies && !RecoveryInProgress() ? GetTopTransactionId() : GetTopTransactionIdIfAny();
	if (!TransactionIdIsValid(xid) || !qdb_is_serving())
		return;
	check_may_write();
	qdb_give_up_run();
	qdb_write_receipt(xid, event == XACT_EVENT_PRE_COMMIT ? QDB_INTENT_COMMIT : QDB_INTENT_PREPARE, continues || depth > 0);
	has_receipt = true;
}

static void
on_transaction(XactEvent event, void *arg)
{
	/*
	 * An exiting backend drops its temporary tables in a transaction that is
	 * not the client's.
	 */
	if (proc_exit_inprogress)
		return;
	if (event == XACT_EVENT_PRE_COMMIT || event == XACT_EVENT_PRE_PREPARE)
	{
		qdb_check_lost_transaction();
		qdb_forbid_replay(QDB_SPANS_COMMIT);
		if (event == XACT_EVENT_PRE_PREPARE)
			qdb_fence_caller("prepare a transaction");
		else
			qdb_tell_distributed(before_commit);
		if (qdb_track_before_commit() && qdb_router_shares)
			qdb_check_settings();
		write_commit_receipt(event, NULL);
	}
	else
	{
		qdb_track_after_transaction(event != XACT_EVENT_ABORT);
		qdb_reset_effects();
		qdb_tell_replay(after_transaction);
		qdb_tell_distributed(after_transaction);
		qdb_release_caller();
		continues = notifies = signals = has_receipt = false;
	}
}

/*
 * The router treats the warning from quickdie() as proof that another session caused the crash
 * restart.  Suppress it in a parallel query, because the process that crashed may be one of our
 * workers.
 */
static void
quit(int signal_number, siginfo_t * info, void *context)
{
	if (qdb_postpone_quit())
		return;
	client_min_messages = IsInParallelMode() ? ERROR : WARNING;
	qdb_pass_signal(&next_quit, signal_number, info, context);
}

static void
install_session_hooks(void)
{
	struct sigaction on_quit = {.sa_sigaction = quit,.sa_flags = SA_SIGINFO};

	qdb_wrap_executor_start(QDB_LAYER_ROUTED_SESSION, executor_start, &next_start);
	qdb_wrap_executor_run(QDB_LAYER_ROUTED_SESSION, executor_run, &next_run);
	qdb_wrap_utility(QDB_LAYER_ROUTED_SESSION, process_utility, &next_utility);
	qdb_wrap_object_access(QDB_LAYER_ROUTED_SESSION, object_access, &next_access);
	next_finish = ExecutorFinish_hook ? ExecutorFinish_hook : standard_ExecutorFinish;
	ExecutorFinish_hook = executor_finish;
	RegisterXactCallback(on_transaction, NULL);
	qdb_register_last_callback(write_commit_receipt);
	qdb_watch_changes();
	qdb_watch_effects(qdb_await_router);
	qdb_tell_distributed(after_login);
	qdb_watch_seed();
	qdb_wrap_analysis(QDB_LAYER_ROUTED_SESSION, post_analyze, &next_analyze);
	if (qdb_route_hello->epoch == 0)
		qdb_read_elsewhere = qdb_leave_stalled_replica;
	if (qdb_route_hello->resumes)
		qdb_save_server_defaults();
	sigaction(SIGQUIT, NULL, &next_quit);
	sigaction(SIGQUIT, &on_quit, NULL);
	if (!qdb_router_shares)
		return;
	qdb_watch_fitness();
	qdb_watch_plans();
	if (!qdb_route_hello->resumes)
		qdb_begin_greeting();
}

static void
authenticated(Port *port, int status)
{
	if (qdb_route_hello != NULL)
		qdb_admit_router(port);
	if (next_authentication)
		next_authentication(port, status);
	if (qdb_route_hello == NULL || status != STATUS_OK)
		return;
	if (qdb_login_repeats)
	{
		qdb_send_ticket(port);
		return;
	}
	qdb_finish_login(port);
	if (!am_walsender)
		install_session_hooks();
}

void
qdb_install_routed(void)
{
	qdb_ask_features(qdb_distribution, distributed);
	qdb_wrap_login(QDB_LAYER_ROUTER, authenticated, &next_authentication);
	qdb_watch_output();
	qdb_install_carry_barrier();
	qdb_watch_commits();
	qdb_announce_commands();
}

void
qdb_routed_shmem(bool starts)
{
	qdb_registry_shmem(starts);
	qdb_carry_shmem(starts);
	qdb_window_shmem(starts);
	qdb_queue_shmem(starts);
	qdb_reasons_shmem(starts);
	qdb_vacancy_shmem(starts);
	qdb_commits_shmem(starts);
	qdb_exposure_shmem(starts);
	qdb_announcements_shmem(starts);
}
