/*-------------------------------------------------------------------------
 *
 * files.c
 *		Ensure that a table's file matches the access method in pg_class.
 *
 * Tools such as pg_repack rebuild a table using default_table_access_method,
 * and then swap the files in pg_class but not the access methods.  Heap would
 * interpret our pages as its own, and return garbage or crash.  If a
 * transaction has given a table another file or access method, we therefore
 * check the first page of that file, and raise an error if it belongs to the
 * other access method.  The check runs before the next query, and at the
 * latest before commit.  It opens no table in a database that has none of ours.
 * It also stops a library that creates a table with the default access method
 * and fills it with heap's functions, as TimescaleDB's compression does.
 *
 * Extensions that access their own tables with heap functions need heap
 * tables.  Tables created by an extension script therefore use heap unless the
 * script specifies another access method, and only a script can convert them.
 *
 *-------------------------------------------------------------------------
 */
#include "tableam/internal.h"

#include "access/genam.h"
#include "access/htup_details.h"
#include "access/relation.h"
#include "access/table.h"
#include "access/xact.h"
#include "catalog/dependency.h"
#include "catalog/pg_am.h"
#include "catalog/pg_class.h"
#include "catalog/pg_depend.h"
#include "commands/defrem.h"
#include "commands/extension.h"
#include "storage/bufmgr.h"
#include "utils/fmgroids.h"
#include "utils/guc.h"
#include "utils/inval.h"
#include "utils/memutils.h"
#include "utils/snapmgr.h"
#include "utils/syscache.h"

#include "server/hooks.h"
#include "tableam/inspect.h"

static ExecutorStart_hook_type prev_executor_start = NULL;
static ProcessUtility_hook_type prev_process_utility = NULL;

/*
 * Tables whose catalog entries changed in this transaction.  Allocated in
 * transaction memory.
 */
static List *changed = NIL;

/* Those of ours that had no page when they were checked.  The commit checks them again. */
static List *still_empty = NIL;

/* No relation has changed since this database was found to have none of ours. */
static bool lacks_tables = false;

static void on_transaction(XactEvent event, void *arg);

/*
 * Also called for invalidations from other sessions.  Ignore those if this
 * transaction has not written anything.
 */
static void
note_change(Datum arg, Oid relid)
{
	MemoryContext old;

	lacks_tables = false;
	if (!OidIsValid(relid) || !IsTransactionState() || !TransactionIdIsValid(GetTopTransactionIdIfAny()) ||
		(changed != NIL && llast_oid(changed) == relid))
		return;
	qdb_add_transaction_callback(QDB_LAYER_TABLEAM, on_transaction);
	old = MemoryContextSwitchTo(TopTransactionContext);
	changed = lappend_oid(changed, relid);
	MemoryContextSwitchTo(old);
}

static bool
is_our_method(Oid am)
{
	HeapTuple	tuple = SearchSysCache1(AMOID, ObjectIdGetDatum(am));
	bool		ours = false;

	if (HeapTupleIsValid(tuple))
	{
		ours = GetTableAmRoutine(((Form_pg_am) GETSTRUCT(tuple))->amhandler) == qdb_table_routine();
		ReleaseSysCache(tuple);
	}
	return ours;
}

/*
 * Does a table depend on our access method?  Dropped tables count, because a
 * tool drops the other table after it has swapped their files.
 */
static bool
database_has_our_tables(void)
{
	Relation	catalog = table_open(DependRelationId, AccessShareLock);
	ScanKeyData key;
	SysScanDesc scan;
	HeapTuple	tuple;
	bool		found = false;

	ScanKeyInit(&key, Anum_pg_depend_refclassid, BTEqualStrategyNumber, F_OIDEQ,
				ObjectIdGetDatum(AccessMethodRelationId));
	scan = systable_beginscan(catalog, DependReferenceIndexId, true, SnapshotAny, 1, &key);
	while (!found && HeapTupleIsValid(tuple = systable_getnext(scan)))
	{
		Form_pg_depend form = (Form_pg_depend) GETSTRUCT(tuple);

		found = form->classid == RelationRelationId && is_our_method(form->refobjid);
	}
	systable_endscan(scan);
	table_close(catalog, AccessShareLock);
	return found;
}

bool
qdb_database_may_have_tables(void)
{
	if (!qdb_tables_are_used && !lacks_tables)
	{
		qdb_tables_are_used = database_has_our_tables();
		lacks_tables = !qdb_tables_are_used;
	}
	return qdb_tables_are_used;
}

/* Did the table have this file and access method before this transaction? */
static bool
keeps_file(const FormData_pg_class *now)
{
	Relation	catalog = table_open(RelationRelationId, AccessShareLock);
	Snapshot	before = RegisterSnapshot(GetCatalogSnapshot(RelationRelationId));
	ScanKeyData key;
	SysScanDesc scan;
	HeapTuple	tuple;
	bool		keeps = false;

	/* Registering has made a copy, which now sees none of our commands. */
	before->curcid = FirstCommandId;
	ScanKeyInit(&key, Anum_pg_class_oid, BTEqualStrategyNumber, F_OIDEQ, ObjectIdGetDatum(now->oid));
	scan = systable_beginscan(catalog, ClassOidIndexId, true, before, 1, &key);
	tuple = systable_getnext(scan);
	if (HeapTupleIsValid(tuple))
	{
		Form_pg_class old = (Form_pg_class) GETSTRUCT(tuple);

		keeps = old->relfilenode == now->relfilenode && old->reltablespace == now->reltablespace &&
			old->relam == now->relam;
	}
	systable_endscan(scan);
	UnregisterSnapshot(before);
	table_close(catalog, AccessShareLock);
	return keeps;
}

/* Can this transaction have given this table a file of the other access method? */
static bool
needs_check(Oid relid)
{
	HeapTuple	tuple = SearchSysCache1(RELOID, ObjectIdGetDatum(relid));
	Form_pg_class form;
	bool		own;
	bool		needs;

	if (!HeapTupleIsValid(tuple))
		return false;
	form = (Form_pg_class) GETSTRUCT(tuple);
	own = (form->relkind == RELKIND_RELATION || form->relkind == RELKIND_MATVIEW) &&
		form->relfilenode != 0 &&
		TransactionIdIsCurrentTransactionId(HeapTupleHeaderGetXmin(tuple->t_data));
	needs = own && (form->relam == HEAP_TABLE_AM_OID ? database_has_our_tables() : is_our_method(form->relam)) &&
		!keeps_file(form);
	ReleaseSysCache(tuple);
	return needs;
}

/* Heap pages have no special space, while ours always do.  Returns false if the file has no page. */
static bool
check_file(Relation rel)
{
	bool		ours = qdb_is_our_table(rel);
	BlockNumber n = 0;

	if (ours || rel->rd_rel->relam == HEAP_TABLE_AM_OID)
		n = RelationGetNumberOfBlocks(rel);
	for (BlockNumber block = 0; block < n; block++)
	{
		Buffer		buf = ReadBuffer(rel, block);
		Page		page = BufferGetPage(buf);
		bool		empty = PageIsNew(page);
		bool		has_special = ((PageHeader) page)->pd_special != BLCKSZ;

		ReleaseBuffer(buf);
		if (!empty && has_special != ours)
			ereport(ERROR,
					(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
					 errmsg("data file of table \"%s\" does not match the table's access method", RelationGetRelationName(rel)),
					 errdetail("This transaction assigned the table a file in the format of access method %s.", ours ? "heap" : "quantadb"),
					 errhint("When using a tool that rebuilds the table, set default_table_access_method to the table's access method. Alternatively, use VACUUM FULL or CLUSTER.")));
		if (!empty)
			return true;
		CHECK_FOR_INTERRUPTS();
	}
	return false;
}

static void
check_table(Oid relid)
{
	Relation	rel = needs_check(relid) ? RelationIdGetRelation(relid) : NULL;

	if (!RelationIsValid(rel))
		return;
	if (!check_file(rel) && qdb_is_our_table(rel))
	{
		MemoryContext caller = MemoryContextSwitchTo(TopTransactionContext);

		still_empty = lappend_oid(still_empty, relid);
		MemoryContextSwitchTo(caller);
	}
	RelationClose(rel);
}

/* A table stays in the list if its check fails, because a subtransaction can catch the error. */
static void
check_changes(void)
{
	while (changed != NIL)
	{
		int			last = list_length(changed) - 1;

		check_table(llast_oid(changed));
		changed = list_delete_nth_cell(changed, last);
	}
}

static void
on_transaction(XactEvent event, void *arg)
{
	if (event == XACT_EVENT_PRE_COMMIT || event == XACT_EVENT_PRE_PREPARE)
	{
		check_changes();
		changed = still_empty;
		still_empty = NIL;
		check_changes();
	}
	else
		changed = still_empty = NIL;
}

static void
executor_start(QueryDesc *query, int eflags)
{
	if (changed != NIL)
		check_changes();
	prev_executor_start(query, eflags);
}

/* Is quantadb the default table access method? */
static bool
is_default(void)
{
	return is_our_method(get_table_am_oid(default_table_access_method, true));
}

static bool
sets_method(const Node *statement)
{
	ListCell   *cell;

	if (!IsA(statement, AlterTableStmt))
		return false;
	foreach(cell, ((const AlterTableStmt *) statement)->cmds)
	{
		if (lfirst_node(AlterTableCmd, cell)->subtype == AT_SetAccessMethod)
			return true;
	}
	return false;
}

/* Runs after the command, which has checked the privileges and locked the table. */
static void
check_conversion(const RangeVar *name)
{
	Relation	rel;
	Oid			extension;

	CommandCounterIncrement();
	rel = relation_openrv_extended(name, AccessShareLock, true);
	if (rel == NULL)
		return;
	extension = qdb_is_our_table(rel) ? getExtensionOfObject(RelationRelationId, RelationGetRelid(rel)) : InvalidOid;
	if (OidIsValid(extension))
		ereport(ERROR,
				(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
				 errmsg("cannot use access method quantadb for table \"%s\" of extension \"%s\"",
						RelationGetRelationName(rel), get_extension_name(extension)),
				 errdetail("Many extensions write to their own tables in the format of heap.")));
	relation_close(rel, AccessShareLock);
}

static void
run_block(PlannedStmt *pstmt, const char *query, bool read_only, ProcessUtilityContext context,
		  ParamListInfo params, QueryEnvironment *env, DestReceiver *dest, QueryCompletion *qc)
{
	AttrNumber	outer = qdb_column_of_records;

	qdb_column_of_records = qdb_column_of_block((DoStmt *) pstmt->utilityStmt);
	PG_TRY();
	{
		prev_process_utility(pstmt, query, read_only, context, params, env, dest, qc);
	}
	PG_FINALLY();
	{
		qdb_column_of_records = outer;
	}
	PG_END_TRY();
}

static void
process_utility(PlannedStmt *pstmt, const char *query, bool read_only, ProcessUtilityContext context,
				ParamListInfo params, QueryEnvironment *env, DestReceiver *dest, QueryCompletion *qc)
{
	bool		converts = !creating_extension && sets_method(pstmt->utilityStmt);
	int			level = 0;

	if ((IsA(pstmt->utilityStmt, CreateExtensionStmt) || IsA(pstmt->utilityStmt, AlterExtensionStmt)) && is_default())
	{
		level = NewGUCNestLevel();
		(void) set_config_option("default_table_access_method", "heap", PGC_USERSET, PGC_S_SESSION,
								 GUC_ACTION_SAVE, true, 0, false);
	}
	if (IsA(pstmt->utilityStmt, DoStmt) && qdb_database_may_have_tables())
		run_block(pstmt, query, read_only, context, params, env, dest, qc);
	else
		prev_process_utility(pstmt, query, read_only, context, params, env, dest, qc);
	if (level != 0)
		AtEOXact_GUC(true, level);
	if (converts && qdb_tables_are_used)
		check_conversion(((AlterTableStmt *) pstmt->utilityStmt)->relation);
}

void
qdb_watch_files(void)
{
	qdb_wrap_executor_start(QDB_LAYER_TABLEAM, executor_start, &prev_executor_start);
	qdb_wrap_utility(QDB_LAYER_TABLEAM, process_utility, &prev_process_utility);
	CacheRegisterRelcacheCallback(note_change, (Datum) 0);
}
