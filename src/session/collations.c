/*-------------------------------------------------------------------------
 *
 * collations.c
 *		Refuse to use a table that was sorted with another version of a collation (I40).
 *
 * With another C library or ICU than the one that built an index, a search can miss rows, and an insert can miss a
 * duplicate.  The same holds for the bounds of range partitions.  PostgreSQL only warns.  Members can have different
 * libraries, so the same table may be usable on one of them and not on the next.
 *
 * A session checks each table once, and again when its definition or a recorded version changes.  REINDEX and the
 * commands that refresh a version run no query, so they work.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/genam.h"
#include "access/htup_details.h"
#include "access/table.h"
#include "access/transam.h"
#include "catalog/namespace.h"
#include "catalog/pg_class.h"
#include "catalog/pg_collation.h"
#include "catalog/pg_database.h"
#include "catalog/pg_index.h"
#include "catalog/pg_inherits.h"
#include "catalog/pg_partitioned_table.h"
#include "miscadmin.h"
#include "replication/logicalworker.h"
#include "utils/builtins.h"
#include "utils/fmgroids.h"
#include "utils/hsearch.h"
#include "utils/inval.h"
#include "utils/lsyscache.h"
#include "utils/syscache.h"

#include "session/hooks.h"
#include "base/base.h"
#include "server/executor.h"
#include "server/handlers.h"

/* Stands for all tables of the database. */
#define ALL_TABLES		InvalidOid

/* The OIDs of those that have passed the check.  NULL before the first one. */
static HTAB *sound_tables = NULL;
static HTAB *sound_collations = NULL;

/* Some of sound_tables, by OID modulo the size.  A search of the hash table takes 170 instructions. */
static Oid	recent_tables[16];

/* A check does not count if this changes meanwhile. */
static uint64 invalidations = 0;

static void
clear_set(HTAB *set)
{
	HASH_SEQ_STATUS status;
	const Oid  *oid;

	hash_seq_init(&status, set);
	while ((oid = hash_seq_search(&status)) != NULL)
		(void) hash_search(set, oid, HASH_REMOVE, NULL);
}

static void
forget_table(Datum arg, Oid table)
{
	invalidations++;
	memset(recent_tables, 0, sizeof(recent_tables));
	if (OidIsValid(table))
		(void) hash_search(sound_tables, &table, HASH_REMOVE, NULL);
	else
		clear_set(sound_tables);
}

static void
forget_all(Datum arg, QdbCacheId cache, uint32 hash)
{
	forget_table(arg, InvalidOid);
	clear_set(sound_collations);
}

static void
create_sets(void)
{
	HASHCTL		control = {.keysize = sizeof(Oid),.entrysize = sizeof(Oid)};

	sound_collations = hash_create("quantadb checked collations", 8, &control, HASH_ELEM | HASH_BLOBS);
	sound_tables = hash_create("quantadb checked tables", 32, &control, HASH_ELEM | HASH_BLOBS);
	CacheRegisterRelcacheCallback(forget_table, (Datum) 0);
	CacheRegisterSyscacheCallback(COLLOID, forget_all, (Datum) 0);
	CacheRegisterSyscacheCallback(DATABASEOID, forget_all, (Datum) 0);
}

/* Returns NULL if none is recorded, as for "C". */
static char *
recorded_version(Oid collation)
{
	bool		is_default = collation == DEFAULT_COLLATION_OID;
	QdbCacheId	cache = is_default ? DATABASEOID : COLLOID;
	AttrNumber	column = is_default ? Anum_pg_database_datcollversion : Anum_pg_collation_collversion;
	HeapTuple	row = SearchSysCache1(cache, ObjectIdGetDatum(is_default ? MyDatabaseId : collation));
	char	   *version;
	Datum		value;
	bool		null;

	if (!HeapTupleIsValid(row))
		return NULL;
	value = SysCacheGetAttr(cache, row, column, &null);
	version = null ? NULL : TextDatumGetCString(value);
	ReleaseSysCache(row);
	return version;
}

static const char *
own_version(Oid collation)
{
	LOCAL_FCINFO(call, 1);
	bool		is_default = collation == DEFAULT_COLLATION_OID;
	Datum		version;

	InitFunctionCallInfoData(*call, NULL, 1, InvalidOid, NULL, NULL);
	call->args[0].value = ObjectIdGetDatum(is_default ? MyDatabaseId : collation);
	call->args[0].isnull = false;
	version = is_default ? pg_database_collation_actual_version(call) : pg_collation_actual_version(call);
	return call->isnull ? "none" : TextDatumGetCString(version);
}

static void
refuse_table(Oid table, Oid collation, const char *recorded, const char *own)
{
	ereport(qdb_refusal_level(),
			(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
			 errmsg("cannot use table \"%s\" because the version of collation \"%s\" differs on this node",
					get_rel_name(table), get_collation_name(collation)),
			 errdetail("The table's indexes or partitions were sorted with version %s, "
					   "but this node provides version %s.", recorded, own),
			 errhint("Use a node with that version. Or run REINDEX on the primary, and then %s.",
					 collation == DEFAULT_COLLATION_OID ? "ALTER DATABASE ... REFRESH COLLATION VERSION" :
					 "ALTER COLLATION ... REFRESH VERSION")));
}

/* The row is one of pg_index or pg_partitioned_table, and the column lists collations. */
static void
check_key(Oid table, QdbCacheId cache, HeapTuple row, AttrNumber column)
{
	bool		null;
	const oidvector *key = (const oidvector *) DatumGetPointer(SysCacheGetAttr(cache, row, column, &null));

	for (int i = 0; i < key->dim1; i++)
	{
		Oid			collation = key->values[i];
		uint64		before = invalidations;
		const char *recorded;

		if (!OidIsValid(collation) || hash_search(sound_collations, &collation, HASH_FIND, NULL) != NULL)
			continue;
		recorded = recorded_version(collation);
		if (recorded == NULL || strcmp(recorded, own_version(collation)) == 0)
		{
			if (invalidations == before)
				(void) hash_search(sound_collations, &collation, HASH_ENTER, NULL);
		}
		else if (qdb_is_user_data(table))
			refuse_table(table, collation, recorded, own_version(collation));
	}
}

static void
check_bounds(Oid table)
{
	HeapTuple	row = SearchSysCacheCopy1(PARTRELID, ObjectIdGetDatum(table));

	if (HeapTupleIsValid(row) && ((Form_pg_partitioned_table) GETSTRUCT(row))->partstrat == PARTITION_STRATEGY_RANGE)
		check_key(table, PARTRELID, row, Anum_pg_partitioned_table_partcollation);
}

/* Reads the catalog, because the table need not be locked. */
static void
check_indexes(Oid table)
{
	Relation	catalog = table_open(IndexRelationId, AccessShareLock);
	ScanKeyData key;
	SysScanDesc scan;
	HeapTuple	row;

	ScanKeyInit(&key, Anum_pg_index_indrelid, BTEqualStrategyNumber, F_OIDEQ, ObjectIdGetDatum(table));
	scan = systable_beginscan(catalog, IndexIndrelidIndexId, table != ALL_TABLES, NULL, table != ALL_TABLES, &key);
	while (HeapTupleIsValid(row = systable_getnext(scan)))
		check_key(((Form_pg_index) GETSTRUCT(row))->indrelid, INDEXRELID, row, Anum_pg_index_indcollation);
	systable_endscan(scan);
	table_close(catalog, AccessShareLock);
}

/* A plan does not name the partitions that it has pruned, or to which it routes rows. */
static pg_noinline void
check_table(Oid table)
{
	uint64		before = invalidations;
	ListCell   *cell;

	if (sound_tables == NULL)
		create_sets();
	if (hash_search(sound_tables, &table, HASH_FIND, NULL) != NULL)
	{
		recent_tables[table % lengthof(recent_tables)] = table;
		return;
	}
	if (get_rel_relkind(table) != RELKIND_PARTITIONED_TABLE)
		check_indexes(table);
	else
	{
		foreach(cell, find_all_inheritors(table, NoLock, NULL))
		{
			check_bounds(lfirst_oid(cell));
			check_indexes(lfirst_oid(cell));
		}
	}
	if (invalidations == before)
		(void) hash_search(sound_tables, &table, HASH_ENTER, NULL);
}

void
qdb_check_collations_of_query(const PlannedStmt *plan)
{
	ListCell   *cell;

	if (!qdb_check_collations)
		return;
	foreach(cell, plan->rtable)
	{
		const RangeTblEntry *entry = lfirst(cell);

		if (entry->rtekind == RTE_RELATION && entry->relid >= FirstNormalObjectId &&
			recent_tables[entry->relid % lengthof(recent_tables)] != entry->relid)
			check_table(entry->relid);
	}
}

void
qdb_check_collations_of_copy(const CopyStmt *copy)
{
	Oid			table = qdb_check_collations ? RangeVarGetRelid(copy->relation, NoLock, true) : InvalidOid;

	if (OidIsValid(table))
		check_table(table);
}

/* Before a commit.  No hook shows which tables the worker of a subscription has changed. */
void
qdb_check_collations_of_apply(void)
{
	if (qdb_check_collations && IsLogicalWorker() && TransactionIdIsValid(GetTopTransactionIdIfAny()))
		check_table(ALL_TABLES);
}
