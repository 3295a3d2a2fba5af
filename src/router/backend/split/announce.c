/*-------------------------------------------------------------------------
 *
 * announce.c
 *		Make a command on the primary see the transactions on replicas before it waits for their locks.
 *
 * This works like PostgreSQL's fast path for weak locks: a read does not notify the primary, and the rare command that
 * conflicts with it has all such locks moved to the lock table first.  No hook sees a request for a lock, so a command
 * announces itself for as long as it runs, whatever its tables are.
 *
 *-------------------------------------------------------------------------
 */
#include "router/backend/split/split.h"

#include "access/xlog.h"
#include "catalog/namespace.h"
#include "miscadmin.h"
#include "postmaster/bgworker.h"
#include "replication/logicalworker.h"
#include "server/hooks.h"
#include "storage/ipc.h"
#include "storage/lmgr.h"
#include "utils/lsyscache.h"

#include "base/statement/traits.h"

/* Databases that share a partition only cause each other needless checks. */
#define PARTITIONS		64
#define MAX_NAP_MS		8

typedef struct Announcements
{
	pg_atomic_uint32 commands[PARTITIONS];
	pg_atomic_uint32 workers[PARTITIONS];
	pg_atomic_uint64 locks_end; /* of the WAL of all commands that are no longer announced */
} Announcements;

static Announcements *announcements = NULL;
static ProcessUtility_hook_type next_utility;
static bool is_announced = false;
static bool is_counted_worker = false;

void
qdb_announcements_shmem(bool starts)
{
	bool		is_new;

	announcements = qdb_use_shmem("quantadb announced commands", sizeof(Announcements), starts, &is_new);
	if (!is_new)
		return;
	for (int i = 0; i < PARTITIONS; i++)
	{
		pg_atomic_init_u32(&announcements->commands[i], 0);
		pg_atomic_init_u32(&announcements->workers[i], 0);
	}
	pg_atomic_init_u64(&announcements->locks_end, 0);
}

QdbChecks
qdb_announced_checks(void)
{
	if (pg_atomic_read_u32(&announcements->commands[MyDatabaseId % PARTITIONS]) > 0)
		return QDB_CHECKS_ALL;
	if (pg_atomic_read_u32(&announcements->workers[MyDatabaseId % PARTITIONS]) > 0)
		return QDB_CHECKS_BLOCKS;
	return QDB_CHECKS_NONE;
}

XLogRecPtr
qdb_end_of_announced_locks(void)
{
	pg_read_barrier();
	return pg_atomic_read_u64(&announcements->locks_end);
}

/* ---- which commands ---- */

/* Raises no error, because that is left to the command. */
static bool
is_temporary(const RangeVar *name)
{
	if (name->schemaname != NULL)
		return strncmp(name->schemaname, "pg_temp", strlen("pg_temp")) == 0;
	return isTempNamespace(get_rel_namespace(RelnameGetRelid(name->relname)));
}

static bool
truncates_shared_table(const TruncateStmt *command)
{
	ListCell   *cell;

	foreach(cell, command->relations)
	{
		if (!is_temporary(lfirst(cell)))
			return true;
	}
	return false;
}

static bool
drops_shared_object(const DropStmt *command)
{
	ListCell   *cell;

	if (command->removeType != OBJECT_TABLE)
		return true;
	foreach(cell, command->objects)
	{
		if (list_length(lfirst(cell)) > 2 || !is_temporary(makeRangeVarFromNameList(lfirst(cell))))
			return true;
	}
	return false;
}

static bool
names_full(const VacuumStmt *command)
{
	ListCell   *cell;

	foreach(cell, command->options)
	{
		if (strcmp(lfirst_node(DefElem, cell)->defname, "full") == 0)
			return true;
	}
	return false;
}

/* The exceptions are commands that applications run all day, or that take long.  A needless announcement is safe. */
static bool
may_wait_for_readers(const Node *node)
{
	switch (nodeTag(node))
	{
		case T_TransactionStmt:
		case T_CopyStmt:
		case T_NotifyStmt:
		case T_CheckPointStmt:
		case T_CreateTableAsStmt:
		case T_IndexStmt:
			return false;
		case T_CreateStmt:
			return ((const CreateStmt *) node)->partbound != NULL;
		case T_LockStmt:
			return ((const LockStmt *) node)->mode == AccessExclusiveLock;
		case T_RefreshMatViewStmt:
			return !((const RefreshMatViewStmt *) node)->concurrent;
		case T_VacuumStmt:
			return names_full((const VacuumStmt *) node);
		case T_AlterTableStmt:
			return !is_temporary(((const AlterTableStmt *) node)->relation);
		case T_TruncateStmt:
			return truncates_shared_table((const TruncateStmt *) node);
		case T_DropStmt:
			return drops_shared_object((const DropStmt *) node);
		default:
			return (qdb_statement_traits(node) & (QDB_PLAIN | QDB_RUNS_CODE)) == 0;
	}
}

/* ---- announcing ---- */

/* From now on, replicas hold the command's locks against the reads of any session that gets this position. */
static void
withdraw(void)
{
	uint64		known = 0;

	if (!is_announced)
		return;
	while (!pg_atomic_compare_exchange_u64(&announcements->locks_end, &known, Max(known, XactLastRecEnd)))
		continue;
	(void) pg_atomic_fetch_sub_u32(&announcements->commands[MyDatabaseId % PARTITIONS], 1);
	is_announced = false;
}

static void
leave(int code, Datum arg)
{
	withdraw();
	if (is_counted_worker)
		(void) pg_atomic_fetch_sub_u32(&announcements->workers[MyDatabaseId % PARTITIONS], 1);
}

/* The wait is for routers and not for a lock, so NOWAIT and lock_timeout do not end it. */
static void
announce(void)
{
	static bool has_callback = false;

	if (!has_callback)
		on_shmem_exit(leave, 0);
	has_callback = is_announced = true;
	(void) pg_atomic_fetch_add_u32(&announcements->commands[MyDatabaseId % PARTITIONS], 1);
	for (long nap_ms = 1; qdb_recall_sessions(MyDatabaseId) > 0; nap_ms = Min(2 * nap_ms, MAX_NAP_MS))
		qdb_wait_at_most(nap_ms);
}

static void
process_utility(PlannedStmt *pstmt, const char *text, bool read_only_tree, ProcessUtilityContext context,
				ParamListInfo params, QueryEnvironment *environment, DestReceiver *dest, QueryCompletion *completion)
{
	if (is_announced || context == PROCESS_UTILITY_SUBCOMMAND || announcements == NULL ||
		!may_wait_for_readers(pstmt->utilityStmt) || RecoveryInProgress())
	{
		next_utility(pstmt, text, read_only_tree, context, params, environment, dest, completion);
		return;
	}
	PG_TRY();
	{
		qdb_make_room_for(pstmt->utilityStmt);
		announce();
		next_utility(pstmt, text, read_only_tree, context, params, environment, dest, completion);
	}
	PG_FINALLY();
	{
		withdraw();
	}
	PG_END_TRY();
}

void
qdb_lock_exclusively(Oid relation)
{
	if (is_announced || announcements == NULL || RecoveryInProgress())
	{
		LockRelationOid(relation, AccessExclusiveLock);
		return;
	}
	PG_TRY();
	{
		announce();
		LockRelationOid(relation, AccessExclusiveLock);
	}
	PG_FINALLY();
	{
		withdraw();
	}
	PG_END_TRY();
}

/* An apply worker truncates tables without a command, and the worker of another extension can do anything. */
static bool
may_lock_unannounced(const BackgroundWorker *worker)
{
	return IsLogicalWorker() ||
		(strcmp(worker->bgw_library_name, "postgres") != 0 && strcmp(worker->bgw_library_name, "quantadb") != 0);
}

/* A worker commits once while it connects to its database, before it does any work. */
static void
on_transaction(XactEvent event, void *arg)
{
	if (MyBgworkerEntry == NULL)
		qdb_remove_transaction_callback(QDB_LAYER_RECALL);
	if (event != XACT_EVENT_PRE_COMMIT || MyBgworkerEntry == NULL || is_counted_worker || announcements == NULL ||
		!OidIsValid(MyDatabaseId) || proc_exit_inprogress || !may_lock_unannounced(MyBgworkerEntry))
		return;
	is_counted_worker = true;
	(void) pg_atomic_fetch_add_u32(&announcements->workers[MyDatabaseId % PARTITIONS], 1);
	announce();
	withdraw();
}

void
qdb_announce_commands(void)
{
	qdb_wrap_utility(QDB_LAYER_RECALL, process_utility, &next_utility);
	qdb_add_transaction_callback(QDB_LAYER_RECALL, on_transaction);
}
