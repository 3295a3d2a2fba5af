/*-------------------------------------------------------------------------
 *
 * emptied.c
 *		Refuse queries on the tables that a missed migration has emptied.
 *
 * See sql/multimaster/49_missed_migrations.sql.  Emptying a table locks it and
 * discards all plans for it, so it suffices to check a query when it is planned.
 * quantadb_mm.emptied has no page in most databases.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/genam.h"
#include "access/htup_details.h"
#include "access/relation.h"
#include "catalog/namespace.h"
#include "commands/trigger.h"
#include "storage/bufmgr.h"
#include "utils/inval.h"
#include "utils/lsyscache.h"
#include "utils/snapmgr.h"

#include "multimaster/ddl_support.h"
#include "multimaster/rights.h"

PG_FUNCTION_INFO_V1(qdb_sql_forget_plans);

static bool
has_relation(const List *range_table, Oid relid)
{
	ListCell   *cell;

	foreach(cell, range_table)
	{
		if (lfirst_node(RangeTblEntry, cell)->relid == relid)
			return true;
	}
	return false;
}

static void
refuse_listed(Relation emptied, Snapshot snapshot, const List *range_table)
{
	SysScanDesc scan = systable_beginscan(emptied, InvalidOid, false, snapshot, 0, NULL);
	HeapTuple	tuple;

	while ((tuple = systable_getnext(scan)) != NULL)
	{
		bool		isnull;
		Oid			relid = DatumGetObjectId(heap_getattr(tuple, 1, RelationGetDescr(emptied), &isnull));

		if (has_relation(range_table, relid))
			ereport(ERROR,
					(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
					 errmsg("cannot use shared table \"%s\" until its rows have been copied", get_rel_name(relid)),
					 errdetail("This region has missed a migration."),
					 errhint("Use another region meanwhile. See why_not in quantadb_peers.")));
	}
	systable_endscan(scan);
}

/* Our own statements, which fill the table again, run after qdb_become_user(). */
static bool
is_exempt(void)
{
	return SessionReplicationRole == SESSION_REPLICATION_ROLE_REPLICA || qdb_acts_on_behalf();
}

/* The caller has locked the relations.  Its snapshot can be from before the lock, or from before the copy. */
void
qdb_refuse_emptied(const List *range_table)
{
	Oid			schema = range_table != NIL ? get_namespace_oid(QDB_MM_SCHEMA, true) : InvalidOid;
	Oid			relid = OidIsValid(schema) ? get_relname_relid("emptied", schema) : InvalidOid;
	Relation	emptied;

	if (!OidIsValid(relid) || is_exempt() || (emptied = try_relation_open(relid, AccessShareLock)) == NULL)
		return;
	if (emptied->rd_rel->relkind == RELKIND_RELATION && RelationGetNumberOfBlocks(emptied) > 0 && qdb_has_multimaster())
	{
		refuse_listed(emptied, SnapshotSelf, range_table);
		if (ActiveSnapshotSet())
			refuse_listed(emptied, GetActiveSnapshot(), range_table);
	}
	relation_close(emptied, AccessShareLock);
}

/* COPY needs no plan.  It takes at least this lock next. */
void
qdb_refuse_emptied_copy(const CopyStmt *statement)
{
	if (statement->relation != NULL && !statement->is_from && OidIsValid(get_namespace_oid(QDB_MM_SCHEMA, true)))
	{
		RangeTblEntry *entry = makeNode(RangeTblEntry);

		entry->relid = RangeVarGetRelid(statement->relation, AccessShareLock, true);
		qdb_refuse_emptied(list_make1(entry));
	}
}

/* quantadb_mm.forget_plans(relation) */
Datum
qdb_sql_forget_plans(PG_FUNCTION_ARGS)
{
	CacheInvalidateRelcacheByRelid(PG_GETARG_OID(0));
	PG_RETURN_VOID();
}
