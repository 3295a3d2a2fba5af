/*-------------------------------------------------------------------------
 *
 * foreign.c
 *		Find out whether a write can reach a foreign table.
 *
 * The answers for partitioned tables are cached, because a write of one row must not visit every partition.  Whatever
 * adds or removes a partition invalidates its parent.  The invalidations of other tables, which every VACUUM sends,
 * leave the cache alone.
 *
 *-------------------------------------------------------------------------
 */
#include "router/backend/receipt/foreign.h"

#include "access/genam.h"
#include "access/table.h"
#include "catalog/pg_class.h"
#include "catalog/pg_foreign_table.h"
#include "catalog/pg_inherits.h"
#include "miscadmin.h"
#include "utils/hsearch.h"
#include "utils/inval.h"
#include "utils/lsyscache.h"
#include "utils/syscache.h"

#include "server/executor.h"

typedef struct Parent
{
	Oid			table;
	bool		is_known;		/* false during the search, and after an error in it */
	bool		has_foreign;
} Parent;

static bool foreign_tables_known = false;
static bool foreign_tables = false;

static HTAB *parents = NULL;
static bool parents_are_stale = false;

static void
forget_foreign_tables(Datum arg, QdbCacheId cache, uint32 hash)
{
	foreign_tables_known = false;
}

/* A search may be using the entries, so the next one removes them. */
static void
forget_parents(Datum arg, Oid table)
{
	if (parents != NULL && (!OidIsValid(table) || hash_search(parents, &table, HASH_FIND, NULL) != NULL))
		parents_are_stale = true;
}

/* Most databases have none, and then partitions need no check. */
static bool
has_foreign_tables(void)
{
	/* A statement whose table is locked already would learn of a new partition only while it routes a row. */
	AcceptInvalidationMessages();
	while (!foreign_tables_known)
	{
		Relation	catalog = table_open(ForeignTableRelationId, AccessShareLock);
		SysScanDesc scan;

		/*
		 * An invalidation during the scan causes another scan.  After an
		 * error, "true" is the safe answer.
		 */
		foreign_tables_known = foreign_tables = true;
		scan = systable_beginscan(catalog, InvalidOid, false, NULL, 0, NULL);
		foreign_tables = HeapTupleIsValid(systable_getnext(scan));
		systable_endscan(scan);
		table_close(catalog, AccessShareLock);
	}
	return foreign_tables;
}

/* A partition that is being detached counts, because older snapshots still include it. */
static bool
search_partitions(Oid table)
{
	char		kind = get_rel_relkind(table);
	Parent	   *parent;
	bool		found;
	List	   *partitions;

	if (kind != RELKIND_PARTITIONED_TABLE)
		return kind == RELKIND_FOREIGN_TABLE;
	parent = hash_search(parents, &table, HASH_ENTER, &found);
	if (found && parent->is_known)
		return parent->has_foreign;
	*parent = (Parent) {.table = table};
	check_stack_depth();
	partitions = find_inheritance_children_extended(table, false, NoLock, NULL, NULL);
	for (int i = 0; i < list_length(partitions) && !parent->has_foreign; i++)
		parent->has_foreign = search_partitions(list_nth_oid(partitions, i));
	list_free(partitions);
	parent->is_known = true;
	return parent->has_foreign;
}

bool
qdb_routes_to_foreign_table(Oid table)
{
	HASHCTL		control = {.keysize = sizeof(Oid),.entrysize = sizeof(Parent)};
	char		kind = get_rel_relkind(table);

	if (kind != RELKIND_PARTITIONED_TABLE || !has_foreign_tables())
		return kind == RELKIND_FOREIGN_TABLE;
	if (parents_are_stale)
	{
		hash_destroy(parents);
		parents = NULL;
		parents_are_stale = false;
	}
	if (parents == NULL)
		parents = hash_create("quantadb partitioned tables", 16, &control, HASH_ELEM | HASH_BLOBS);
	return search_partitions(table);
}

bool
qdb_includes_foreign_table(Oid table)
{
	ListCell   *cell;

	if (!has_foreign_tables())
		return false;
	foreach(cell, find_all_inheritors(table, NoLock, NULL))
	{
		if (get_rel_relkind(lfirst_oid(cell)) == RELKIND_FOREIGN_TABLE)
			return true;
	}
	return false;
}

void
qdb_watch_foreign_tables(void)
{
	CacheRegisterSyscacheCallback(FOREIGNTABLEREL, forget_foreign_tables, (Datum) 0);
	CacheRegisterRelcacheCallback(forget_parents, (Datum) 0);
}
