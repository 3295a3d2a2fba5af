/*-------------------------------------------------------------------------
 *
 * plans.c
 *		Keep one session's settings and data from reaching another through a cached plan or a compiled function.
 *
 * PostgreSQL assumes that a backend has one session, whose own past may show in its plans.  A shared backend forgets
 * all plans at the next switch if they may depend on more than their text and the catalogs:
 *
 * - The planner has called an IMMUTABLE function, which may have read a setting nevertheless.
 * - It has inlined a function, and the next session has another role or search path.
 * - A statement was analyzed or planned under a setting that the next session may not have, such as TimeZone.
 * - A statement of a function has a literal such as 'now', or one that a domain has checked.
 * - Any catalog has changed.  PostgreSQL invalidates only the plans that cannot be executed any more.
 *
 * A session that changes such a setting during its lease stops using the plans of others at once.
 *
 * A function resolves its types, and the privileges on schemas, only once.  So it is compiled again whenever it is used
 * with another search path or by another role, which together are its scope.
 *
 *-------------------------------------------------------------------------
 */
#include "router/backend/share/share.h"

#include "access/transam.h"
#include "catalog/namespace.h"
#include "catalog/pg_proc.h"
#include "common/hashfn.h"
#include "miscadmin.h"
#include "nodes/nodeFuncs.h"
#include "storage/sinval.h"
#include "tcop/tcopprot.h"
#include "tcop/utility.h"
#include "utils/fmgroids.h"
#include "utils/hsearch.h"
#include "utils/inval.h"
#include "utils/lsyscache.h"
#include "utils/syscache.h"

#include "base/statement/functions.h"
#include "server/executor.h"
#include "server/hooks.h"
#include "server/session/compiled.h"
#include "server/session/placeholders.h"

typedef struct FunctionUse
{
	Oid			function;
	uint64		scope;
	uint64		lease;
	bool		has_several_scopes; /* in that lease */
	bool		has_body;		/* in SQL or PL/pgSQL */
	bool		mentions_clock;
	bool		has_dynamic_records;	/* its plans have the types of the first call */
} FunctionUse;

/* What the start of a query has found in its expressions. */
typedef struct Start
{
	bool		configures;
	bool		calls;
} Start;

static planner_hook_type next_planner;
static ExecutorStart_hook_type next_start;
static needs_fmgr_hook_type next_needs_call;
static fmgr_hook_type next_call;

static bool has_private_plans = true;	/* those of a login trigger */
static bool has_foreign_plans = false;	/* some may be left from another session */
static bool has_inlined = false;
static uint64 ninvalidations = 0;	/* at the last switch */
static HTAB *uses = NULL;

/* These three describe the current lease. */
static bool has_set_scope = false;
static bool has_called = false;
static uint64 last_scope = 0;	/* in which the running function was found */

static bool is_planning = false;
static Start *start = NULL;

static void
forget_domains(void)
{
	CallSyscacheCallbacks(CONSTROID, 0);
}

static void
forget_plans(void)
{
	ResetPlanCache();
	(void) qdb_forget_compiled(InvalidOid);
	forget_domains();
	has_inlined = false;
}

/* The plans of others are not for this session, whose settings may be the usual ones again by the end of its lease. */
static void
keep_plans_apart(void)
{
	if (has_foreign_plans)
		forget_plans();
	has_foreign_plans = false;
	has_private_plans = true;
}

static bool
are_plans_apart(void)
{
	return has_private_plans && !has_foreign_plans;
}

static uint64
current_scope(void)
{
	Oid			path[64];
	int			n = fetch_search_path_array(path, lengthof(path));

	if (n > lengthof(path))
		keep_plans_apart();
	return hash_bytes_extended((const uint8 *) path, Min(n, lengthof(path)) * sizeof(Oid), GetUserId());
}

/* ---- settings ---- */

static bool
shapes_plans(const struct config_generic *setting)
{
	return (setting->flags & GUC_CUSTOM_PLACEHOLDER) == 0 && qdb_effect_on_plans(setting->name) == QDB_AFFECTS_ANY_PLAN;
}

static bool
sets_scope(const struct config_generic *setting)
{
	return (setting->flags & GUC_CUSTOM_PLACEHOLDER) == 0 && qdb_effect_on_plans(setting->name) == QDB_AFFECTS_NAMES;
}

void
qdb_check_settings(void)
{
	if (!are_plans_apart() && qdb_may_have_changed_settings() && qdb_any_changed_setting(shapes_plans))
		keep_plans_apart();
}

/* A function that has been found in the earlier scope may be running, or about to be called. */
void
qdb_check_change(void)
{
	qdb_check_settings();
	if (are_plans_apart() || !qdb_any_changed_setting(sets_scope))
		return;
	has_set_scope = true;
	if (has_inlined || (has_called && current_scope() != last_scope))
		keep_plans_apart();
}

/* No hook follows set_config() before the end of its query, so a function beside it cannot be checked in time. */
static void
start_query(QueryDesc *query, int eflags)
{
	Start	   *outer = start;
	Start		found = {0};

	start = &found;
	PG_TRY();
	{
		next_start(query, eflags);
	}
	PG_FINALLY();
	{
		start = outer;
	}
	PG_END_TRY();
	if (found.configures && found.calls)
		keep_plans_apart();
}

/* ---- analysis and planning ---- */

static PlannedStmt *
plan_query(QDB_PLANNER_PARAMS)
{
	bool		outer = is_planning;
	PlannedStmt *volatile plan;

	is_planning = true;
	PG_TRY();
	{
		plan = next_planner(QDB_PLANNER_ARGS);
	}
	PG_FINALLY();
	{
		is_planning = outer;
	}
	PG_END_TRY();
	qdb_check_settings();
	return plan;
}

/* The input function of an array, a row or a range checks the constraints of the domains in it. */
static bool
has_checked_literal(Node *node, void *context)
{
	if (node == NULL)
		return false;
	if (IsA(node, Const) && ((Const *) node)->consttype >= FirstNormalObjectId && !((Const *) node)->constisnull)
	{
		Oid			type = ((Const *) node)->consttype;
		char		kind = get_typtype(type_is_array(type) ? get_element_type(type) : type);

		return kind != TYPTYPE_BASE && kind != TYPTYPE_ENUM;
	}
	if (IsA(node, Query) && ((Query *) node)->utilityStmt != NULL && IsA(((Query *) node)->utilityStmt, CallStmt))
		node = (Node *) ((CallStmt *) ((Query *) node)->utilityStmt)->funcexpr;
	if (IsA(node, Query))
		return query_tree_walker((Query *) node, has_checked_literal, context, 0);
	return expression_tree_walker(node, has_checked_literal, context);
}

/* Only the statements of functions have these hooks. */
void
qdb_check_analysis(const ParseState *pstate, Query *query)
{
	qdb_check_settings();
	if (!has_private_plans && pstate->p_sourcetext != debug_query_string &&
		(pstate->p_pre_columnref_hook != NULL || pstate->p_post_columnref_hook != NULL) &&
		(qdb_mentions_clock(pstate->p_sourcetext) || has_checked_literal((Node *) query, NULL)))
		has_private_plans = true;
}

/* ---- functions ---- */

static FunctionUse *
find_use(Oid function)
{
	HASHCTL		control = {.keysize = sizeof(Oid),.entrysize = sizeof(FunctionUse)};
	FunctionUse first = {.function = function,.scope = last_scope,.lease = qdb_lease};
	FunctionUse *use;

	if (uses == NULL)
		uses = hash_create("quantadb uses of functions", 32, &control, HASH_ELEM | HASH_BLOBS);
	if ((use = hash_search(uses, &function, HASH_FIND, NULL)) != NULL)
		return use;
	if (qdb_classify_function(function).language == QDB_LANGUAGE_TRANSPARENT)
	{
		char	   *source = qdb_function_symbol(function);

		first.has_body = true;
		first.mentions_clock = qdb_mentions_clock(source);
		first.has_dynamic_records = qdb_has_dynamic_records(source);
		pfree(source);
	}
	use = hash_search(uses, &function, HASH_ENTER, NULL);
	*use = first;
	return use;
}

/* Within a lease, one compilation is enough: a direct connection also keeps the first. */
static const FunctionUse *
check_use(Oid function)
{
	FunctionUse *use;
	bool		is_foreign;

	last_scope = current_scope();
	use = find_use(function);
	if (use->lease != qdb_lease)
	{
		/* A direct connection would compile it now, and its first lock on a catalog would read these. */
		AcceptInvalidationMessages();
		is_foreign = use->scope != last_scope || use->has_several_scopes || use->has_dynamic_records;
		use->has_several_scopes = false;
	}
	else
	{
		is_foreign = use->scope != last_scope && !use->has_several_scopes;
		use->has_several_scopes |= is_foreign;
	}
	use->scope = last_scope;
	use->lease = qdb_lease;
	has_called |= use->has_body;
	if (ninvalidations != SharedInvalidMessageCounter || (is_foreign && !qdb_forget_compiled(function)))
		keep_plans_apart();
	return use;
}

/* The planner asks this before it inlines a function. */
static bool
needs_call(Oid function)
{
	const FunctionUse *use = function < FirstNormalObjectId ? NULL : check_use(function);

	if (use != NULL && use->has_body)
	{
		qdb_check_settings();
		has_inlined |= is_planning;
		has_private_plans |= is_planning && use->mentions_clock;
		if (start != NULL)
			start->calls = true;
	}
	return next_needs_call && next_needs_call(function);
}

/* A function with SECURITY DEFINER or a SET clause gets here without needs_call, and after those have been applied. */
static void
on_call(FmgrHookEventType event, FmgrInfo *function, Datum *private)
{
	if (event == FHET_START && function->fn_oid >= FirstNormalObjectId)
	{
		if (check_use(function->fn_oid)->has_body && !are_plans_apart() && qdb_any_changed_setting(shapes_plans))
			keep_plans_apart();
	}
	else if (event == FHET_END)
		last_scope = current_scope();
	if (next_call)
		next_call(event, function, private);
}

/* Called before a function is executed.  One in C has settings of its own, if any, which count as other settings. */
void
qdb_check_execution(Oid function)
{
	QdbFunction class;

	if (function == F_SET_CONFIG && start != NULL)
		start->configures = true;
	else if (function == F_SET_CONFIG)
		keep_plans_apart();
	if (function < FirstNormalObjectId || has_private_plans || !is_planning)
		return;
	class = qdb_classify_function(function);
	has_private_plans = class.volatility == PROVOLATILE_IMMUTABLE && class.language != QDB_LANGUAGE_C;
}

/* ---- catalogs ---- */

/* The session's own changes count as invalidations only after its commit. */
void
qdb_check_command(Node *command)
{
	if (GetCommandLogLevel(command) == LOGSTMT_DDL)
		keep_plans_apart();
}

/* ---- the switch ---- */

/* The constraints of a domain are simplified without the planner's hook, so they may contain any function. */
void
qdb_forget_private_plans(QdbPlanEffect of_settings)
{
	if (ninvalidations != SharedInvalidMessageCounter)
	{
		hash_destroy(uses);
		uses = NULL;
		has_private_plans = true;
	}
	if (has_private_plans || of_settings == QDB_AFFECTS_ANY_PLAN ||
		(has_inlined && (has_set_scope || of_settings == QDB_AFFECTS_NAMES)))
		forget_plans();
	else if (has_called)
		forget_domains();
	ninvalidations = SharedInvalidMessageCounter;
	has_private_plans = has_set_scope = has_called = false;
	has_foreign_plans = true;
}

void
qdb_watch_plans(void)
{
	qdb_wrap_planner(QDB_LAYER_SHARED_BACKEND, plan_query, &next_planner);
	qdb_wrap_executor_start(QDB_LAYER_SHARED_BACKEND, start_query, &next_start);
	qdb_wrap_function_lookup(QDB_LAYER_SHARED_BACKEND, needs_call, &next_needs_call);
	qdb_wrap_function_call(QDB_LAYER_SHARED_BACKEND, on_call, &next_call);
}
