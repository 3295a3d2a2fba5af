/*-------------------------------------------------------------------------
 *
 * owner_query.c
 *		Run our own statements on a user's table, as its owner.
 *
 * Such a statement must reach every row, whatever the table's policies and grants are.
 * The owner's code, which runs while it is planned and executed, must gain nothing from
 * that.  SECURITY_NOFORCE_RLS would extend to whatever that code reads, so we exempt
 * only the statement's own references to the table, as a view does.  SPI cannot do that.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/table.h"
#include "access/xact.h"
#include "catalog/pg_authid.h"
#include "nodes/nodeFuncs.h"
#include "parser/analyze.h"
#include "parser/parser.h"
#include "storage/lmgr.h"
#include "tcop/tcopprot.h"
#include "utils/builtins.h"
#include "utils/guc.h"
#include "utils/snapmgr.h"

#include "multimaster/rights.h"
#include "server/checks.h"
#include "server/executor.h"
#include "server/statement.h"

PG_FUNCTION_INFO_V1(qdb_sql_query_table);

typedef struct Receiver
{
	DestReceiver base;
	QdbTableQuery *query;
	MemoryContext context;
} Receiver;

/* The text has a name, which the table can have lost to a view before we had the lock. */
static bool
confine_to_table(Node *node, void *relid)
{
	ListCell   *cell;

	if (node == NULL)
		return false;
	if (!IsA(node, Query))
		return expression_tree_walker(node, confine_to_table, relid);
	foreach(cell, ((Query *) node)->rtable)
	{
		const RangeTblEntry *entry = lfirst(cell);

		if (entry->rtekind == RTE_RELATION && entry->relid != *(Oid *) relid)
			ereport(ERROR,
					(errcode(ERRCODE_T_R_SERIALIZATION_FAILURE),
					 errmsg("could not use the table with OID %u because it was renamed concurrently", *(Oid *) relid),
					 errhint("Retry the transaction.")));
	}
	qdb_check_relations_as((Query *) node, BOOTSTRAP_SUPERUSERID);
	return query_tree_walker((Query *) node, confine_to_table, relid, 0);
}

/* Without parameters, the plan is a generic one. */
PlannedStmt *
qdb_plan_table_query(const QdbTableQuery *query)
{
	const QdbStatement *statement = query->statement;
	int			level = NewGUCNestLevel();
	Oid			relid = query->relid;
	List	   *list;
	Query	   *tree;

	qdb_use_fixed_settings();
	PushActiveSnapshot(GetTransactionSnapshot());
	list = raw_parser(statement->sql, RAW_PARSE_DEFAULT);
	if (list_length(list) != 1)
		elog(ERROR, "expected one statement");
	tree = parse_analyze_fixedparams(linitial(list), statement->sql, statement->types, statement->nargs, NULL);
	if (tree->commandType == CMD_UTILITY)
		elog(ERROR, "unexpected utility statement");
	(void) confine_to_table((Node *) tree, &relid);
	list = pg_rewrite_query(tree);
	if (list_length(list) != 1 || linitial_node(Query, list)->querySource != QSRC_ORIGINAL)
		elog(ERROR, "a rule applies to \"%s\"", statement->sql);
	list = pg_plan_queries(list, statement->sql, 0, query->parameters);
	PopActiveSnapshot();
	AtEOXact_GUC(false, level);
	return linitial(list);
}

static bool
keep_first_row(TupleTableSlot *slot, DestReceiver *self)
{
	Receiver   *receiver = (Receiver *) self;
	MemoryContext caller = MemoryContextSwitchTo(receiver->context);

	if (receiver->query->result == NULL)
	{
		receiver->query->result = ExecCopySlotHeapTuple(slot);
		receiver->query->descriptor = CreateTupleDescCopy(slot->tts_tupleDescriptor);
	}
	MemoryContextSwitchTo(caller);
	return true;
}

/* The lock keeps VALIDATE CONSTRAINT from overlooking our rows. */
static void
admit_old_rows(EState *estate)
{
	ResultRelInfo *target = linitial(estate->es_opened_result_relations);
	const TupleConstr *constraints = RelationGetDescr(target->ri_RelationDesc)->constr;

	for (int i = 0; constraints != NULL && i < constraints->num_check; i++)
	{
		if (!constraints->check[i].ccvalid)
		{
			LockRelationOid(RelationGetRelid(target->ri_RelationDesc), ShareUpdateExclusiveLock);
			qdb_skip_unvalidated_checks(estate, target);
			return;
		}
	}
}

/* Returns the number of rows processed. */
uint64
qdb_run_table_query(QdbTableQuery *query, PlannedStmt *plan, Snapshot snapshot)
{
	Receiver	receiver = {*None_Receiver, query, CurrentMemoryContext};
	QueryDesc  *run;
	ListCell   *cell;
	uint64		processed;

	receiver.base.receiveSlot = keep_first_row;
	PushCopiedSnapshot(snapshot);
	CommandCounterIncrement();
	UpdateActiveSnapshotCommandId();
	foreach(cell, plan->rtable)
	{
		const RangeTblEntry *entry = lfirst(cell);

		if (entry->rtekind == RTE_RELATION)
			LockRelationOid(entry->relid, entry->rellockmode);
	}
	run = CreateQueryDesc(plan, query->statement->sql, GetActiveSnapshot(), InvalidSnapshot, &receiver.base,
						  query->parameters, NULL, 0);
	qdb_start_own_query(run);
	if (query->copies && run->estate->es_opened_result_relations != NIL)
		admit_old_rows(run->estate);
	qdb_run_executor(run);
	processed = run->estate->es_processed;
	ExecutorFinish(run);
	ExecutorEnd(run);
	FreeQueryDesc(run);
	PopActiveSnapshot();
	CommandCounterIncrement();
	return processed;
}

/* The one value of a query, or NULL. */
char *
qdb_table_value(Oid relid, const char *sql, Snapshot snapshot)
{
	QdbStatement statement = {sql};
	QdbTableQuery query = {relid, &statement};

	snapshot = RegisterSnapshot(snapshot);
	if (qdb_run_table_query(&query, qdb_plan_table_query(&query), snapshot) != 1 || query.result == NULL)
		elog(ERROR, "expected a query that returns one row");
	UnregisterSnapshot(snapshot);
	return SPI_getvalue(query.result, query.descriptor, 1);
}

/*
 * quantadb_mm.query_table(): the one value of a query on any table, which sees all committed rows.
 * Unlike quantadb_mm.query_as_owner(), this does not wait for quantadb_share(), so it can answer a
 * peer for which that function is waiting.
 */
Datum
qdb_sql_query_table(PG_FUNCTION_ARGS)
{
	Relation	rel = table_open(PG_GETARG_OID(0), AccessShareLock);
	QdbSavedUser saved;
	char	   *value;

	qdb_become_user(rel->rd_rel->relowner, &saved);
	value = qdb_table_value(RelationGetRelid(rel), text_to_cstring(PG_GETARG_TEXT_PP(1)), GetLatestSnapshot());
	qdb_restore_user(&saved);
	table_close(rel, NoLock);
	if (value == NULL)
		PG_RETURN_NULL();
	PG_RETURN_TEXT_P(cstring_to_text(value));
}
