/*-------------------------------------------------------------------------
 *
 * user_code.c
 *		Keep users' functions from profiting from session_replication_role.
 *
 * A peer's rows and commands are applied with that parameter set to "replica", which disables triggers, foreign keys,
 * rules and event triggers.  Only a superuser can set it, but the functions in constraints, domains, indexes, defaults
 * and materialized views inherit it.  So we refuse their statements if the parameter could change the effect.
 *
 * A write to a table without triggers and rules is allowed.  The trigger of pg_repack needs that.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/relation.h"
#include "catalog/dependency.h"
#include "catalog/pg_inherits.h"
#include "commands/extension.h"
#include "commands/trigger.h"
#include "miscadmin.h"
#include "utils/lsyscache.h"
#include "utils/plancache.h"

#include "multimaster/rights.h"
#include "server/hooks.h"

/* A flag of the security context that PostgreSQL does not use.  It passes the flag on, and clears it in an abort. */
#define SECURITY_ON_BEHALF	0x40000000

static ExecutorStart_hook_type next_start = NULL;
static ProcessUtility_hook_type next_utility = NULL;
static const QueryDesc *own_query = NULL;

/* Is this code running after qdb_become_user()? */
bool
qdb_acts_on_behalf(void)
{
	Oid			user;
	int			context;

	GetUserIdAndSecContext(&user, &context);
	return (context & SECURITY_ON_BEHALF) != 0;
}

static bool
is_watched(void)
{
	return qdb_acts_on_behalf() && SessionReplicationRole == SESSION_REPLICATION_ROLE_REPLICA;
}

static bool
has_write_rules(Relation rel)
{
	for (int i = 0; rel->rd_rules != NULL && i < rel->rd_rules->numLocks; i++)
	{
		if (rel->rd_rules->rules[i]->event != CMD_SELECT)
			return true;
	}
	return false;
}

/* No user can write our own tables.  The script of an extension may fill the tables of extensions. */
static bool
is_exempt(Relation rel)
{
	return strcmp(get_namespace_name(RelationGetNamespace(rel)), "quantadb_mm") == 0 ||
		(creating_extension && OidIsValid(getExtensionOfObject(RelationRelationId, RelationGetRelid(rel))));
}

/* The plan of an INSERT does not list the partitions. */
static void
check_target(Oid relid)
{
	ListCell   *cell;

	foreach(cell, find_all_inheritors(relid, RowExclusiveLock, NULL))
	{
		Relation	rel = relation_open(lfirst_oid(cell), NoLock);

		if ((rel->trigdesc != NULL || has_write_rules(rel)) && !is_exempt(rel))
		{
			/* The plan lacks the rules, and references.c changes the parameter without discarding plans. */
			if (has_write_rules(rel))
				ResetPlanCache();
			ereport(ERROR,
					(errcode(ERRCODE_INSUFFICIENT_PRIVILEGE),
					 errmsg("cannot write to relation \"%s\" while a change of another region is applied",
							RelationGetRelationName(rel)),
					 errdetail("Its triggers, foreign keys and rules would not take effect."),
					 errhint("Remove the write from the function that a constraint, index, default or view calls.")));
		}
		relation_close(rel, NoLock);
	}
}

static void
executor_start(QueryDesc *query, int eflags)
{
	ListCell   *cell;

	if (query != own_query && (eflags & EXEC_FLAG_EXPLAIN_ONLY) == 0 && is_watched())
	{
		/* Unlike the list of result relations, this finds the views through which the statement writes. */
		foreach(cell, query->plannedstmt->rtable)
		{
			const RangeTblEntry *entry = lfirst(cell);

			if (OidIsValid(entry->relid) && entry->rellockmode == RowExclusiveLock)
				check_target(entry->relid);
		}
	}
	next_start(query, eflags);
}

/* These write without the executor, or skip the event triggers.  Our own DDL runs as a superuser. */
static bool
skips_triggers(Node *statement)
{
	return IsA(statement, TruncateStmt) || (IsA(statement, CopyStmt) && ((CopyStmt *) statement)->is_from) ||
		(GetCommandLogLevel(statement) == LOGSTMT_DDL && !superuser());
}

/* The statements of a function can set the command tag.  A peer's command and its subcommands cannot. */
static void
process_utility(PlannedStmt *plan, const char *source, bool read_only_tree, ProcessUtilityContext context,
				ParamListInfo params, QueryEnvironment *environment, DestReceiver *dest, QueryCompletion *completion)
{
	if (plan->canSetTag && !creating_extension && is_watched() && skips_triggers(plan->utilityStmt))
		ereport(ERROR,
				(errcode(ERRCODE_INSUFFICIENT_PRIVILEGE),
				 errmsg("cannot run %s in a function while a change of another region is applied",
						CreateCommandName(plan->utilityStmt)),
				 errdetail("Triggers and event triggers would not fire."),
				 errhint("Remove the command from the function that a constraint, index, default or view calls.")));
	next_utility(plan, source, read_only_tree, context, params, environment, dest, completion);
}

/* Returns the flag for the security context of code that we run as another role.  Other sessions get no hooks. */
int
qdb_watch_user_code(void)
{
	if (next_start == NULL && SessionReplicationRole == SESSION_REPLICATION_ROLE_REPLICA)
	{
		qdb_wrap_executor_start(QDB_LAYER_PEER_SUBSCRIPTIONS, executor_start, &next_start);
		qdb_wrap_utility(QDB_LAYER_PEER_SUBSCRIPTIONS, process_utility, &next_utility);
	}
	return SECURITY_ON_BEHALF;
}

/* ExecutorStart() for our own statement on a user's table.  The functions that it calls are not exempt. */
void
qdb_start_own_query(QueryDesc *query)
{
	own_query = query;
	PG_TRY();
	{
		ExecutorStart(query, 0);
	}
	PG_FINALLY();
	{
		own_query = NULL;
	}
	PG_END_TRY();
}
