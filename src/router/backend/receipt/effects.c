/*-------------------------------------------------------------------------
 *
 * effects.c
 *		Detect external effects, which a rollback does not undo, before they happen.
 *
 * If the server is lost afterward, the transaction must be neither resent nor reported as rolled back.
 * A note could be lost together with the server, so the backend also writes a receipt with the outcome
 * "unknown", and continues only when a quorum has it.  The receipt of a later commit supersedes it.
 * A replica cannot write a receipt, and with durability "async" one can be lost.  The backend then waits
 * until the router has confirmed the note.
 *
 *-------------------------------------------------------------------------
 */
#include "router/backend/receipt/receipt.h"

#include "catalog/namespace.h"
#include "catalog/pg_class.h"
#include "catalog/pg_proc.h"
#include "catalog/pg_type.h"
#include "commands/defrem.h"
#include "commands/proclang.h"
#include "fmgr.h"
#include "foreign/foreign.h"
#include "miscadmin.h"
#include "utils/fmgroids.h"

#include "base/statement/functions.h"
#include "base/statement/traits.h"
#include "core/router/libraries.h"
#include "router/backend/receipt/foreign.h"
#include "server/executor.h"
#include "server/hooks.h"

static needs_fmgr_hook_type next_needs_call;
static fmgr_hook_type next_call;
static void (*await_router) (void);

static bool recorded = false;	/* in the current transaction */

static bool
has_durable_receipts(void)
{
	bool		async;

	LWLockAcquire(qdb_shared->state_lock, LW_SHARED);
	async = qdb_is_async(&qdb_shared->state);
	LWLockRelease(qdb_shared->state_lock);
	return qdb_route_hello->epoch != 0 && !async;
}

void
qdb_record_effect(void)
{
	if (recorded || !qdb_is_serving())
		return;
	qdb_check_lost_transaction();
	qdb_forbid_replay("The transaction may have had external effects.");
	qdb_become_busy();
	if (qdb_route_hello->epoch != 0)
		qdb_flush_to_quorum(qdb_route_hello->epoch, qdb_write_receipt_for_effect());
	recorded = true;
	qdb_set_pin(QDB_PIN_EXTERNAL_EFFECT, true);
	qdb_forbid_resend_now();
	if (!has_durable_receipts())
		await_router();
}

/* Must not raise an error. */
void
qdb_reset_effects(void)
{
	recorded = false;
	qdb_set_pin(QDB_PIN_EXTERNAL_EFFECT, false);
}

/* ---- functions ---- */

static bool
builtin_has_effects(Oid function)
{
	return qdb_is_slot_function(function) || qdb_emits_message(function) || function == F_LO_EXPORT ||
		function == F_PG_REPLICATION_ORIGIN_ADVANCE || qdb_is_signal_function(function);
}

static bool
is_safe_library(const char *path)
{
	return qdb_library_is_listed(path, qdb_router_safe_libraries) || qdb_library_is_listed(path, "quantadb");
}

/*
 * A volatile function in C or an untrusted language can do anything.  The actions of other functions
 * are visible to our hooks.
 */
static bool
is_opaque_function(Oid function, bool triggers_only)
{
	QdbFunction class;

	if (function < FirstNormalObjectId)
		return false;
	class = qdb_classify_function(function);
	if (class.volatility != PROVOLATILE_VOLATILE ||
		(triggers_only && class.result_type != TRIGGEROID && class.result_type != EVENT_TRIGGEROID))
		return false;
	return class.language == QDB_LANGUAGE_UNTRUSTED ||
		(class.language == QDB_LANGUAGE_C && !is_safe_library(qdb_function_library(function)));
}

/* Citus reopens its connections as needed, so a session that has called it can still move. */
static void
record_opaque_call(Oid function)
{
	qdb_record_effect();
	if (qdb_is_serving() && !qdb_ask_distributed(is_own_function, function))
		qdb_pin_function_library(function);
}

/* Called before a function is executed. */
void
qdb_check_function_effects(Oid function)
{
	if (builtin_has_effects(function))
		qdb_record_effect();
	else if (is_opaque_function(function, false) && !qdb_ask_distributed(is_query_function, function))
		record_opaque_call(function);
}

/* The object access hook is not called for trigger functions, nor for those of types and indexes. */
static bool
needs_call(Oid function)
{
	qdb_check_function_library(function);
	return (next_needs_call && next_needs_call(function)) || is_opaque_function(function, true);
}

/* A function with SECURITY DEFINER or a SET clause gets here without needs_call. */
static void
on_call(FmgrHookEventType event, FmgrInfo *function, Datum *private)
{
	if (event == FHET_START)
	{
		qdb_track_set_clause(function->fn_oid);
		qdb_check_function_library(function->fn_oid);
		if (is_opaque_function(function->fn_oid, true))
			record_opaque_call(function->fn_oid);
	}
	if (next_call)
		next_call(event, function, private);
}

/* ---- foreign tables ---- */

static bool
names_foreign_table(const RangeVar *name, bool (*reaches) (Oid table))
{
	Oid			relation = RangeVarGetRelid(name, NoLock, true);

	return OidIsValid(relation) && reaches(relation);
}

/* file_fdw runs the command in this option for each scan. */
static bool
runs_program(Oid relation)
{
	ListCell   *cell;

	foreach(cell, GetForeignTable(relation)->options)
	{
		if (strcmp(lfirst_node(DefElem, cell)->defname, "program") == 0)
			return true;
	}
	return false;
}

/* Called before the executor starts.  The plan lists the children by inheritance that it writes. */
void
qdb_check_query_effects(const PlannedStmt *plan)
{
	ListCell   *cell;

	if (recorded)
		return;
	foreach(cell, plan->rtable)
	{
		const RangeTblEntry *entry = lfirst(cell);

		if (entry->rtekind != RTE_RELATION ||
			(entry->relkind != RELKIND_FOREIGN_TABLE && entry->relkind != RELKIND_PARTITIONED_TABLE))
			continue;
		if (qdb_writes_relation(plan, foreach_current_index(cell) + 1) ? qdb_routes_to_foreign_table(entry->relid) :
			entry->relkind == RELKIND_FOREIGN_TABLE && runs_program(entry->relid))
			qdb_record_effect();
	}
}

/* ---- utility commands ---- */

static bool
writes_foreign_table(const Node *node)
{
	ListCell   *cell;

	if (IsA(node, CopyStmt))
		return ((const CopyStmt *) node)->is_from &&
			names_foreign_table(((const CopyStmt *) node)->relation, qdb_routes_to_foreign_table);
	if (!IsA(node, TruncateStmt))
		return false;
	foreach(cell, ((const TruncateStmt *) node)->relations)
	{
		if (names_foreign_table(lfirst(cell), qdb_includes_foreign_table))
			return true;
	}
	return false;
}

/* PostgreSQL refuses a block in a language that does not exist. */
static bool
is_opaque_block(const DoStmt *block)
{
	const char *name = qdb_block_language(block);
	Oid			language = name != NULL ? get_language_oid(name, true) : InvalidOid;

	return OidIsValid(language) && qdb_classify_language(language) == QDB_LANGUAGE_UNTRUSTED;
}

/* Called before a utility command is executed. */
void
qdb_check_utility_effects(const Node *node)
{
	if (IsA(node, DoStmt) && is_opaque_block((const DoStmt *) node))
		record_opaque_call(InvalidOid);
	else if ((qdb_statement_traits(node) & QDB_NO_EFFECTS) == 0 || writes_foreign_table(node))
		qdb_record_effect();
}

void
qdb_watch_effects(void (*confirm) (void))
{
	await_router = confirm;
	qdb_wrap_function_lookup(QDB_LAYER_ROUTED_SESSION, needs_call, &next_needs_call);
	qdb_wrap_function_call(QDB_LAYER_ROUTED_SESSION, on_call, &next_call);
	qdb_watch_foreign_tables();
}
