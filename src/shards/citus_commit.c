/*-------------------------------------------------------------------------
 *
 * citus_commit.c
 *		Make a transaction of Citus commit in all groups or in none.
 *
 * Citus commits without preparing in two cases that a failover could leave half applied (postgres.md 96).  Its
 * internals are not accessible, so we run statements that change no row, but change its bookkeeping:
 *
 * It overlooks a COPY over a connection that has read the shard or a colocated one.  An empty DELETE uses the
 * same connections, and Citus then prepares on them.
 *
 * It overlooks writes to tables that it does not manage, so with a single worker it commits there first.  An
 * empty INSERT ... SELECT makes it use two-phase commit, and contacts no worker.
 *
 * A worker that commits by itself must also not get ahead of the sequences whose values it stores.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/genam.h"
#include "access/htup_details.h"
#include "access/sysattr.h"
#include "access/table.h"
#include "access/xact.h"
#include "catalog/namespace.h"
#include "catalog/pg_authid.h"
#include "catalog/pg_namespace.h"
#include "catalog/pg_operator.h"
#include "libpq/libpq.h"
#include "miscadmin.h"
#include "storage/itemptr.h"
#include "tcop/pquery.h"
#include "tcop/tcopprot.h"
#include "utils/acl.h"
#include "utils/builtins.h"
#include "utils/guc.h"
#include "utils/lsyscache.h"
#include "utils/memutils.h"
#include "utils/rel.h"
#include "utils/snapmgr.h"

#include "shards/backend.h"
#include "shards/citus.h"
#include "core/router/request.h"
#include "server/client.h"
#include "server/executor.h"
#include "server/statement.h"

/* Columns of pg_dist_partition. */
#define PARTITION_RELATION	1
#define PARTITION_METHOD	2

/* Citus refuses INSERT ... SELECT into a table with this obsolete method. */
#define METHOD_APPEND		'a'

/* Citus has separate connections for each user. */
typedef struct Copy
{
	Oid			table;
	Oid			user;
} Copy;

/* The state of the current transaction. */
static bool has_read = false;
static bool has_written = false;
static bool two_phase = false;
static Oid	written_table = InvalidOid;
static List *copies = NIL;		/* those that Citus may overlook */

static bool running = false;	/* one of our statements */
static Query *own_query = NULL;

/* Returns the table if Citus manages it.  For InvalidOid, returns any such table. */
static Oid
find_citus_table(Oid table)
{
	Relation	catalog = table_open(get_relname_relid("pg_dist_partition", PG_CATALOG_NAMESPACE), AccessShareLock);
	Oid			index = get_relname_relid("pg_dist_partition_logical_relid_index", PG_CATALOG_NAMESPACE);
	Oid			found = InvalidOid;
	ScanKeyData key;
	SysScanDesc scan;
	HeapTuple	tuple;

	ScanKeyInit(&key, PARTITION_RELATION, BTEqualStrategyNumber, F_OIDEQ, ObjectIdGetDatum(table));
	scan = systable_beginscan(catalog, index, OidIsValid(index), NULL, OidIsValid(table) ? 1 : 0, &key);
	while (!OidIsValid(found) && HeapTupleIsValid(tuple = systable_getnext(scan)))
	{
		bool		null;

		if (DatumGetChar(heap_getattr(tuple, PARTITION_METHOD, RelationGetDescr(catalog), &null)) != METHOD_APPEND)
			found = DatumGetObjectId(heap_getattr(tuple, PARTITION_RELATION, RelationGetDescr(catalog), &null));
	}
	systable_endscan(scan);
	table_close(catalog, AccessShareLock);
	return found;
}

static const char *
qualified_name(Oid table)
{
	return quote_qualified_identifier(get_namespace_name(get_rel_namespace(table)), get_rel_name(table));
}

/* The user of this moment need not have access to the table's schema.  These statements call no user's code. */
static Query *
analyze(const char *text)
{
	Oid			user;
	int			security;
	Query	   *query;

	GetUserIdAndSecContext(&user, &security);
	SetUserIdAndSecContext(BOOTSTRAP_SUPERUSERID, security | SECURITY_LOCAL_USERID_CHANGE);
	query = parse_analyze_fixedparams(linitial_node(RawStmt, pg_parse_query(text)), text, NULL, 0, NULL);
	SetUserIdAndSecContext(user, security);
	return query;
}

/* No rule, policy or privilege applies to a statement that changes nothing. */
static void
run_empty(const char *text)
{
	QueryDesc  *query;

	PushActiveSnapshot(GetTransactionSnapshot());
	own_query = analyze(text);
	qdb_waive_privileges(own_query);
	running = true;
	PG_TRY();
	{
		query = CreateQueryDesc(linitial(pg_plan_queries(list_make1(own_query), text, 0, NULL)), text,
								GetActiveSnapshot(), InvalidSnapshot, None_Receiver, NULL, NULL, 0);
		ExecutorStart(query, 0);
		qdb_run_executor(query);
		ExecutorFinish(query);
		ExecutorEnd(query);
	}
	PG_FINALLY();
	{
		running = false;
		own_query = NULL;
	}
	PG_END_TRY();
	FreeQueryDesc(query);
	PopActiveSnapshot();
}

static void
insert_nothing(Oid table)
{
	Relation	relation = table_open(table, RowExclusiveLock);
	StringInfoData columns;
	StringInfoData values;

	initStringInfo(&columns);
	initStringInfo(&values);
	for (int i = 0; i < RelationGetNumberOfAttributes(relation); i++)
	{
		Form_pg_attribute column = TupleDescAttr(RelationGetDescr(relation), i);

		if (column->attisdropped || column->attgenerated != '\0')
			continue;
		appendStringInfo(&columns, "%s%s", columns.len > 0 ? ", " : "(", quote_identifier(NameStr(column->attname)));
		appendStringInfo(&values, "%sNULL", values.len > 0 ? ", " : "");
	}
	table_close(relation, NoLock);
	run_empty(psprintf("INSERT INTO %s %s%s SELECT %s WHERE false", qualified_name(table), columns.data, columns.len > 0 ? ")" : "", values.data));
}

/* A delegated function names no table, but any will do. */
static void
require_two_phase(void)
{
	Oid			table;

	if (two_phase)
		return;
	if (OidIsValid(table = find_citus_table(written_table)) || OidIsValid(table = find_citus_table(InvalidOid)))
		insert_nothing(table);
	two_phase = true;
}

/* With these settings Citus takes no lock that blocks other writers, and opens no connection that it does not need. */
static void
delete_nothing(const Copy *copy)
{
	int			level = NewGUCNestLevel();
	Oid			user;
	int			security;

	(void) set_config_option("citus.all_modifications_commutative", "on", PGC_SUSET, PGC_S_SESSION, GUC_ACTION_SAVE, true, 0, false);
	(void) set_config_option("citus.multi_shard_modify_mode", "sequential", PGC_SUSET, PGC_S_SESSION, GUC_ACTION_SAVE, true, 0, false);
	GetUserIdAndSecContext(&user, &security);
	SetUserIdAndSecContext(copy->user, security | SECURITY_LOCAL_USERID_CHANGE);
	run_empty(psprintf("DELETE FROM %s WHERE ctid OPERATOR(pg_catalog.=) '(0,0)'", qualified_name(copy->table)));
	SetUserIdAndSecContext(user, security);
	AtEOXact_GUC(true, level);
}

/* No row has an item number of 0. */
static bool
is_empty_delete(const Query *query)
{
	const OpExpr *test = query->commandType == CMD_DELETE ? (const OpExpr *) query->jointree->quals : NULL;
	const Var  *column;
	const Const *value;

	if (test != NULL && IsA(test, List) && list_length((const List *) test) == 1)
		test = linitial((const List *) test);
	if (test == NULL || !IsA(test, OpExpr) || test->opno != TIDEqualOperator || query->returningList != NIL || query->cteList != NIL)
		return false;
	column = linitial(test->args);
	value = lsecond(test->args);
	return IsA(column, Var) && column->varattno == SelfItemPointerAttributeNumber && IsA(value, Const) && !value->constisnull &&
		ItemPointerGetOffsetNumberNoCheck((ItemPointer) DatumGetPointer(value->constvalue)) == InvalidOffsetNumber;
}

/* A shard could have statement triggers or not support DELETE, and the user may only have the right to insert. */
Query *
qdb_skip_empty_delete(Query *query)
{
	Oid			shard;

	if (query == own_query || !is_empty_delete(query) || !(running || qdb_is_citus_session()))
		return query;
	shard = ((const RangeTblEntry *) list_nth(query->rtable, query->resultRelation - 1))->relid;
	if (pg_class_aclcheck(shard, GetUserId(), ACL_INSERT) != ACLCHECK_OK &&
		pg_attribute_aclcheck_all(shard, GetUserId(), ACL_INSERT, ACLMASK_ANY) != ACLCHECK_OK)
		return query;
	return analyze("SELECT WHERE false");
}

static void
note_copy(Oid table)
{
	MemoryContext context;
	ListCell   *cell;
	Copy	   *copy;

	foreach(cell, copies)
	{
		copy = lfirst(cell);
		if (copy->table == table && copy->user == GetUserId())
			return;
	}
	context = MemoryContextSwitchTo(TopTransactionContext);
	copy = palloc(sizeof(*copy));
	*copy = (Copy) {table, GetUserId()};
	copies = lappend(copies, copy);
	MemoryContextSwitchTo(context);
}

/* Notes whether the plan reads a table, and returns the first table that it writes to. */
static Oid
note_tables(const PlannedStmt *plan)
{
	Oid			target = InvalidOid;
	ListCell   *cell;

	has_read |= plan->commandType == CMD_SELECT;
	foreach(cell, plan->rtable)
	{
		const RangeTblEntry *entry = lfirst(cell);

		if (entry->rtekind != RTE_RELATION || entry->relkind == RELKIND_VIEW)
			continue;
		if (entry->rellockmode < RowExclusiveLock)
			has_read = true;
		else if (!OidIsValid(target))
			target = entry->relid;
	}
	return target;
}

/* Can another statement follow this one before the commit?  Only the portal of a Query message is hidden. */
static bool
may_be_followed(const PlannedStmt *plan)
{
	bool		syncs;

	if (ActivePortal == NULL || !list_member_ptr(ActivePortal->stmts, plan))
		return false;
	if (list_length(ActivePortal->stmts) > 1)
		return true;
	if (!ActivePortal->visible || whereToSendOutput != DestRemote || pq_is_reading_msg())
		return false;
	if (!qdb_unread_input())
		return true;
	pq_startmsgread();
	syncs = pq_peekbyte() == QDB_MSG_SYNC;
	pq_endmsgread();
	return !syncs;
}

/*
 * Called before the executor starts.  Outside a transaction block, Citus lets a single worker commit at once,
 * even if the statement is one of several, as in an AFTER trigger or a pipeline.
 */
void
qdb_before_citus_plan(const PlannedStmt *plan)
{
	Oid			target;

	if (running)
		return;
	target = note_tables(plan);
	if (!qdb_plan_writes_remotely(plan))
		return;
	if (!OidIsValid(written_table))
		written_table = target;
	has_written = true;
	if (qdb_plan_has_mark(plan, QDB_MARK_IDENTITY))
		qdb_note_nextval();
	if (qdb_plan_has_mark(plan, QDB_MARK_COPIES) && has_read)
		note_copy(target);
	if (!IsTransactionBlock() && !qdb_plan_has_mark(plan, QDB_MARK_DELEGATES) &&
		(TransactionIdIsValid(GetTopTransactionIdIfAny()) || may_be_followed(plan)))
		require_two_phase();
}

/* Citus calls nextval() while the executor starts.  The decision of a two-phase commit follows the sequence's record. */
void
qdb_before_citus_run(const PlannedStmt *plan)
{
	if (!running && !two_phase && !IsTransactionBlock() && qdb_plan_writes_remotely(plan))
		qdb_replicate_sequences();
}

void
qdb_before_citus_copy(const CopyStmt *copy)
{
	Oid			table;

	if (copy->relation == NULL || (copy->is_from && !has_read) || !qdb_database_has_citus())
		return;
	table = RangeVarGetRelid(copy->relation, NoLock, true);
	if (!OidIsValid(table) || !OidIsValid(find_citus_table(table)))
		return;
	if (copy->is_from)
		note_copy(table);
	else
		has_read = true;
}

/* Runs before the callback of Citus.  If a table is gone, the command that dropped it has made Citus prepare. */
void
qdb_before_citus_commit(void)
{
	ListCell   *cell;

	if ((!has_written && copies == NIL) || !qdb_database_has_citus())
		return;
	foreach(cell, copies)
	{
		const Copy *copy = lfirst(cell);

		if (OidIsValid(copy->table) && OidIsValid(find_citus_table(copy->table)))
			delete_nothing(copy);
	}
	if (TransactionIdIsValid(GetTopTransactionIdIfAny()))
		require_two_phase();
	if (!two_phase && copies == NIL)
		qdb_replicate_sequences();
}

void
qdb_after_citus_transaction(void)
{
	has_read = has_written = two_phase = false;
	written_table = InvalidOid;
	copies = NIL;
}
