/*-------------------------------------------------------------------------
 *
 * table_copy.c
 *		Stop the other regions' writes to a table before it is copied into a new one.
 *
 * A migration can rebuild a table with CREATE TABLE, INSERT ... SELECT and DROP TABLE
 * in one transaction.  The drop is refused if a write has arrived that the copy could
 * lack, which is certain for a busy table.  So the writes stop when the INSERT has been
 * planned, which is before it takes the snapshot for its rows.
 *
 * That does not help if the transaction has read the table earlier.  A lock would show
 * this, but the INSERT has its own by then, so we keep a list from CREATE TABLE on.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/relation.h"
#include "access/xact.h"
#include "miscadmin.h"
#include "parser/parsetree.h"
#include "storage/lock.h"
#include "utils/lsyscache.h"
#include "utils/memutils.h"
#include "utils/rel.h"

#include "multimaster/ddl_support.h"
#include "server/hooks.h"

static ExecutorStart_hook_type next_start = NULL;

/* The last transaction that has created a table, and the relations that it may have read, in its memory context. */
static FullTransactionId watched = {0};
static List *used = NIL;

static bool
is_watched(void)
{
	return FullTransactionIdIsValid(watched) && IsTransactionState() &&
		FullTransactionIdEquals(watched, GetTopFullTransactionIdIfAny());
}

static void
note_use(Oid relid)
{
	MemoryContext caller = MemoryContextSwitchTo(TopTransactionContext);

	used = list_append_unique_oid(used, relid);
	MemoryContextSwitchTo(caller);
}

static void
note_locked_relations(void)
{
	const LockData *locks = GetLockStatusData();

	for (int i = 0; i < locks->nelements; i++)
	{
		const LockInstanceData *lock = &locks->locks[i];

		if (lock->pid == MyProcPid && lock->locktag.locktag_type == LOCKTAG_RELATION)
			note_use(lock->locktag.locktag_field2);
	}
}

static void
executor_start(QueryDesc *query, int eflags)
{
	ListCell   *cell;

	foreach(cell, is_watched() ? query->plannedstmt->relationOids : NIL)
	{
		note_use(lfirst_oid(cell));
	}
	next_start(query, eflags);
}

/* The transaction is about to create a table, and can have further commands. */
void
qdb_expect_copy(void)
{
	if (is_watched())
		return;
	if (next_start == NULL)
		qdb_wrap_executor_start(QDB_LAYER_SHARED_DDL, executor_start, &next_start);
	used = NIL;
	note_locked_relations();
	watched = GetTopFullTransactionId();
}

/* COPY reads a table without the executor. */
void
qdb_note_utility(NodeTag kind)
{
	if (kind == T_CopyStmt && is_watched())
		note_locked_relations();
}

/* The schema of a permanent table that this transaction has created, or InvalidOid. */
static Oid
schema_of_new_table(Oid relid)
{
	Relation	rel = relation_open(relid, NoLock);
	Oid			schema = rel->rd_createSubid != InvalidSubTransactionId && RelationIsPermanent(rel) ?
		RelationGetNamespace(rel) : InvalidOid;

	relation_close(rel, NoLock);
	return schema;
}

/* The caller must not have taken the snapshot with which it will run the plan. */
void
qdb_stop_sources(const Query *query, const PlannedStmt *plan)
{
	List	   *sources = NIL;
	Oid			target;
	Oid			schema;
	ListCell   *cell;

	if (query->commandType != CMD_INSERT || !is_watched() || IsolationUsesXactSnapshot() || IsInParallelMode())
		return;
	target = rt_fetch(query->resultRelation, query->rtable)->relid;
	schema = schema_of_new_table(target);
	foreach(cell, plan->relationOids)
	{
		Oid			relid = lfirst_oid(cell);

		if (relid != target && get_rel_namespace(relid) == schema && get_rel_relkind(relid) == RELKIND_RELATION &&
			!list_member_oid(used, relid))
			sources = list_append_unique_oid(sources, relid);
	}
	if (sources != NIL)
		qdb_prepare_copy(sources);
}
