/*-------------------------------------------------------------------------
 *
 * shared_table.c
 *		Cache of the definitions of shared tables.
 *
 * Sharing a table, ending that, and changing its columns all invalidate its
 * relation cache entry.  Everything else that an entry depends on invalidates all
 * entries: a schema, quantadb_mm.tables, and the cluster's history.  An
 * invalidation only marks our entry, which may be in use; the next lookup
 * rebuilds it.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/genam.h"
#include "access/table.h"
#include "access/xact.h"
#include "catalog/namespace.h"
#include "catalog/pg_type.h"
#include "commands/extension.h"
#include "storage/lmgr.h"
#include "utils/array.h"
#include "utils/builtins.h"
#include "utils/hsearch.h"
#include "utils/inval.h"
#include "utils/lsyscache.h"
#include "utils/memutils.h"
#include "utils/syscache.h"

#include "base/base.h"
#include "multimaster/engine.h"
#include "multimaster/peers.h"
#include "server/executor.h"

#define EXTENSION	"quantadb_multimaster"
#define NO_CLUSTER	"none"
#define KEYLESS		"home key {}"

PG_FUNCTION_INFO_V1(qdb_sql_reload_shared_tables);

/* The result columns of definition_query. */
enum
{
	DEF_ID = 1, DEF_NAME, DEF_SHARING, DEF_REGION, DEF_REGION_COLUMN, DEF_COUNTERS, DEF_ADDED, DEF_DROPPED,
	DEF_WRITER, DEF_FIRST_WRITER, DEF_AWAITED_PEER, DEF_LOCAL_REFERENCES, DEF_DELETE_WINS
};

static QdbStatement definition_query = {
	"SELECT t.id, t.name, t.sharing, l.region, t.region_column, pg_catalog.jsonb_object(t.counters, t.counters), "
	"t.added, t.dropped, quantadb_mm.writer(t), coalesce(t.first_writer, t.writer, l.region), "
	"quantadb_mm.awaited_peer(t), quantadb_mm.local_references(t), t.delete_wins "
	"FROM quantadb_mm.tables t, quantadb_mm.local l WHERE t.relation::pg_catalog.oid OPERATOR(pg_catalog.=) $1",
	1, (const Oid[]) {OIDOID}
};

/* The result columns of rules_query. */
enum
{
	RULE_PARENT_CHECKS = 1, RULE_FENCED, RULE_SAME_START, RULE_HOME, RULE_TERM, RULE_MAY_WRITE, RULE_COPY_DUE,
	RULE_COPIED, RULE_SHARED_REFERENCES
};

static QdbStatement rules_query = {"SELECT * FROM quantadb_mm.write_rules($1)", 1, (const Oid[]) {OIDOID}};
static QdbStatement name_query = {
	"SELECT relation FROM quantadb_mm.tables WHERE name OPERATOR(pg_catalog.=) $1",
	1, (const Oid[]) {TEXTOID}
};

static HTAB *tables = NULL;
static Oid	definitions_table = InvalidOid;
static uint64 invalidations = 0;	/* of all entries */

Oid
qdb_internal_relation(const char *name)
{
	Oid			relid = get_relname_relid(name, get_namespace_oid(QDB_MM_SCHEMA, false));

	if (!OidIsValid(relid))
		elog(ERROR, "relation \"%s.%s\" does not exist", QDB_MM_SCHEMA, name);
	return relid;
}

/* pg_extension names a version already before its script has run. */
static bool
has_function(const char *name, Oid argument)
{
	Oid			schema = get_namespace_oid(QDB_MM_SCHEMA, true);

	return OidIsValid(schema) &&
		SearchSysCacheExists3(PROCNAMEARGSNSP, CStringGetDatum(name), PointerGetDatum(buildoidvector(&argument, 1)),
							  ObjectIdGetDatum(schema));
}

/* Version 0.5.0 has added this function. */
static bool
has_supported_version(void)
{
	return has_function("is_own", XIDOID);
}

/* False until the extension has been updated from version 0.5.0. */
bool
qdb_has_migrations(void)
{
	return has_function("check_arrived", TEXTOID);
}

/* In a database without the extension, any role with CREATE could make a schema and functions with our names. */
bool
qdb_has_multimaster(void)
{
	return has_supported_version() && OidIsValid(get_extension_oid(EXTENSION, true));
}

/*
 * Until an older extension is updated, its shared tables are not written, and no message is sent or applied.  The
 * peers' changes wait in their slots.  Only the scripts of the update are exempt.
 */
void
qdb_require_supported_version(void)
{
	if (!has_supported_version() &&
		!(creating_extension && CurrentExtensionObject == get_extension_oid(EXTENSION, true)))
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("extension \"%s\" is older than version 0.5.0 in this database", EXTENSION),
				 errdetail("Shared tables are read-only, and the changes of peers are not applied."),
				 errhint("Run ALTER EXTENSION %s UPDATE.", EXTENSION)));
}

/*
 * Changes whenever acknowledged commits may have been lost.  quantadb_recover() gives the cluster a
 * new ID, and a forced switchover that discards WAL appends its epoch.
 */
const char *
qdb_cluster_history(void)
{
	uint64		forced_epoch;

	if (qdb_shared == NULL || !qdb_shared->member)
		return NO_CLUSTER;
	LWLockAcquire(qdb_shared->state_lock, LW_SHARED);
	forced_epoch = qdb_shared->state.forced_epoch;
	LWLockRelease(qdb_shared->state_lock);
	if (forced_epoch == 0)
		return qdb_shared->identity.cluster_id;
	return psprintf("%s/" UINT64_FORMAT, qdb_shared->identity.cluster_id, forced_epoch);
}

static void
invalidate(Datum unused, Oid relid)
{
	HASH_SEQ_STATUS scan;
	QdbSharedTable *table;

	if (OidIsValid(relid) && relid != definitions_table)
	{
		if ((table = hash_search(tables, &relid, HASH_FIND, NULL)) != NULL)
			table->valid = false;
		return;
	}
	invalidations++;
	hash_seq_init(&scan, tables);
	while ((table = hash_seq_search(&scan)) != NULL)
		table->valid = false;
}

/* Our statements name the table's schema. */
static void
invalidate_schema(Datum unused, QdbCacheId cache, uint32 hash)
{
	invalidate(unused, InvalidOid);
}

/* The history changes only while this node accepts no writes, so once per transaction is enough. */
static void
follow_history(void)
{
	static TimestampTz checked = 0;
	static char known[2 * QDB_NAME_SIZE] = "";
	const char *history;

	if (checked == GetCurrentTransactionStartTimestamp())
		return;
	checked = GetCurrentTransactionStartTimestamp();
	history = qdb_cluster_history();
	if (strcmp(history, known) != 0)
		invalidate((Datum) 0, InvalidOid);
	strlcpy(known, history, sizeof(known));
}

/* quantadb_mm.reload(): all processes read the definitions again after this transaction. */
Datum
qdb_sql_reload_shared_tables(PG_FUNCTION_ARGS)
{
	CacheInvalidateRelcacheByRelid(qdb_internal_relation("tables"));
	CommandCounterIncrement();
	PG_RETURN_VOID();
}

static void
create_cache(void)
{
	HASHCTL		options = {.keysize = sizeof(Oid),.entrysize = sizeof(QdbSharedTable)};

	tables = hash_create("quantadb shared tables", 16, &options, HASH_ELEM | HASH_BLOBS);
	CacheRegisterRelcacheCallback(invalidate, (Datum) 0);
	CacheRegisterSyscacheCallback(NAMESPACEOID, invalidate_schema, (Datum) 0);
}

static void
clear_entry(QdbSharedTable *table)
{
	if (table->context != NULL)
		MemoryContextDelete(table->context);
	*table = (QdbSharedTable) {.relid = table->relid};
}

static Datum
result_datum(int column)
{
	bool		isnull;
	Datum		value = SPI_getbinval(SPI_tuptable->vals[0], SPI_tuptable->tupdesc, column, &isnull);

	if (isnull)
		elog(ERROR, "unexpected null value in quantadb_mm.tables");
	return value;
}

static char *
result_text(int column)
{
	return SPI_getvalue(SPI_tuptable->vals[0], SPI_tuptable->tupdesc, column);
}

/* jsonb orders the keys of an object by length, and then by their bytes. */
static int
compare_columns(const void *a, const void *b)
{
	const char *left = ((const QdbSharedColumn *) a)->name;
	const char *right = ((const QdbSharedColumn *) b)->name;

	return strlen(left) != strlen(right) ? (int) strlen(left) - (int) strlen(right) : strcmp(left, right);
}

static void
read_columns(QdbSharedTable *table, Relation rel, Relation key_index, const char *region_column, Jsonb *counters)
{
	TupleDesc	desc = CreateTupleDescCopy(RelationGetDescr(rel));

	table->columns = palloc0(desc->natts * sizeof(QdbSharedColumn));
	for (int i = 0; i < desc->natts; i++)
	{
		Form_pg_attribute attribute = TupleDescAttr(desc, i);

		if (!attribute->attisdropped && !TupleDescAttr(RelationGetDescr(rel), i)->attgenerated)
			table->columns[table->ncolumns++] = (QdbSharedColumn) {
				.name = NameStr(attribute->attname),.attnum = attribute->attnum,.attribute = attribute
			};
	}
	qsort(table->columns, table->ncolumns, sizeof(QdbSharedColumn), compare_columns);

	table->region_column = -1;
	for (int i = 0; i < table->ncolumns; i++)
	{
		QdbSharedColumn *column = &table->columns[i];
		Oid			type = column->attribute->atttypid;
		Oid			function;
		bool		varlena;

		getTypeOutputInfo(type, &function, &varlena);
		fmgr_info(function, &column->output);
		getTypeInputInfo(type, &function, &column->input_param);
		fmgr_info(function, &column->input);
		table->settings |= qdb_settings_of_type(type);
		column->key = table->keyless;
		for (int k = 0; !table->keyless && k < IndexRelationGetNumberOfKeyAttributes(key_index); k++)
			column->key |= key_index->rd_index->indkey.values[k] == column->attnum;
		if (region_column != NULL && strcmp(column->name, region_column) == 0)
			table->region_column = i;
		column->counter = getKeyJsonValueFromContainer(&counters->root, column->name, strlen(column->name), NULL) != NULL;
		if (!column->counter)
			continue;
		if (table->ncounters == QDB_MAX_COUNTERS || type != INT8OID)
			elog(ERROR, "column \"%s\" of shared table \"%s\" cannot be a counter", column->name, table->name);
		table->counters[table->ncounters++] = i;
	}
}

static List *
oid_list(ArrayType *array)
{
	List	   *list = NIL;

	for (int i = 0; i < ArrayGetNItems(ARR_NDIM(array), ARR_DIMS(array)); i++)
		list = lappend_oid(list, ((Oid *) ARR_DATA_PTR(array))[i]);
	return list;
}

/* Fill the entry from the result of definition_query. */
static void
read_definition(QdbSharedTable *table, Relation rel)
{
	MemoryContext caller;
	Relation	key_index = NULL;

	table->keyless = strncmp(result_text(DEF_SHARING), KEYLESS, strlen(KEYLESS)) == 0;
	list_free(RelationGetIndexList(rel));	/* sets rd_pkindex */
	if (!table->keyless && !OidIsValid(rel->rd_pkindex))
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("shared table \"%s\" has no primary key", RelationGetRelationName(rel))));
	if (!table->keyless)
		key_index = index_open(rel->rd_pkindex, AccessShareLock);

	table->context = AllocSetContextCreate(CacheMemoryContext, "quantadb shared table", ALLOCSET_SMALL_SIZES);
	caller = MemoryContextSwitchTo(table->context);
	table->owner = rel->rd_rel->relowner;
	table->id = DatumGetInt32(result_datum(DEF_ID));
	table->name = result_text(DEF_NAME);
	table->sharing = result_text(DEF_SHARING);
	table->delete_wins = DatumGetBool(result_datum(DEF_DELETE_WINS));
	table->region = result_text(DEF_REGION);
	table->added = DatumGetJsonbPCopy(result_datum(DEF_ADDED));
	table->dropped = DatumGetJsonbPCopy(result_datum(DEF_DROPPED));
	table->writer = result_text(DEF_WRITER);
	table->first_writer = result_text(DEF_FIRST_WRITER);
	table->awaited_peer = result_text(DEF_AWAITED_PEER);
	table->local_references = oid_list(DatumGetArrayTypeP(result_datum(DEF_LOCAL_REFERENCES)));
	if (table->region[0] == '\0' || Max(strlen(table->region), Max(strlen(table->writer), strlen(table->first_writer))) >= QDB_NAME_SIZE)
		elog(ERROR, "invalid name of the local region: \"%s\"", table->region);
	read_columns(table, rel, key_index, result_text(DEF_REGION_COLUMN), DatumGetJsonbP(result_datum(DEF_COUNTERS)));
	qdb_build_row_statements(table, rel, key_index);
	MemoryContextSwitchTo(caller);
	if (key_index != NULL)
		index_close(key_index, AccessShareLock);

	table->versions_table = qdb_internal_relation("versions");
	table->changes_table = qdb_internal_relation("changes");
}

/* Add what concerns home tables, and the foreign keys to them. */
static void
read_rules(QdbSharedTable *table)
{
	Datum		argument = ObjectIdGetDatum(table->relid);
	QdbHome    *home = &table->home;
	MemoryContext caller;

	if (qdb_run_internal(&rules_query, &argument, NULL) != 1)
		elog(ERROR, "could not read the definition of shared table \"%s\"", table->name);
	caller = MemoryContextSwitchTo(table->context);
	table->parent_checks = oid_list(DatumGetArrayTypeP(result_datum(RULE_PARENT_CHECKS)));
	table->fenced = DatumGetBool(result_datum(RULE_FENCED));
	table->same_start = DatumGetBool(result_datum(RULE_SAME_START));
	if (qdb_is_home_sharing(table->sharing))
	{
		home->region = TextDatumGetCString(result_datum(RULE_HOME));
		home->term = TextDatumGetCString(result_datum(RULE_TERM));
		home->may_write = DatumGetBool(result_datum(RULE_MAY_WRITE));
		home->copy_due = DatumGetBool(result_datum(RULE_COPY_DUE));
		home->copied = result_text(RULE_COPIED) != NULL ? PG_DETOAST_DATUM_COPY(result_datum(RULE_COPIED)) : NULL;
		home->shared_references = oid_list(DatumGetArrayTypeP(result_datum(RULE_SHARED_REFERENCES)));
		home->homes_table = qdb_internal_relation("homes");
	}
	MemoryContextSwitchTo(caller);
}

/* Returns NULL if the table is not shared.  The caller holds a lock on it. */
QdbSharedTable *
qdb_shared_table(Oid relid)
{
	Datum		argument = ObjectIdGetDatum(relid);
	QdbSharedTable *table;
	bool		found;
	uint64		before;
	Relation	rel;

	if (tables == NULL)
		create_cache();
	follow_history();
	table = hash_search(tables, &relid, HASH_ENTER, &found);
	if (!found)
		*table = (QdbSharedTable) {.relid = relid};
	if (table->valid)
		return table;
	definitions_table = qdb_internal_relation("tables");
	LockRelationOid(definitions_table, AccessShareLock);	/* waits for an update of the extension */
	qdb_require_supported_version();

	/* An invalidation that arrives meanwhile may be newer than what the query has seen. */
	do
	{
		clear_entry(table);
		before = invalidations;
		if (qdb_run_internal(&definition_query, &argument, NULL) == 0)
			return NULL;
		rel = table_open(relid, NoLock);
		read_definition(table, rel);
		table_close(rel, NoLock);
		read_rules(table);
	} while (invalidations != before);
	table->valid = true;
	return table;
}

static Oid
find_cached(const char *name)
{
	HASH_SEQ_STATUS scan;
	const QdbSharedTable *table;

	if (tables == NULL)
		return InvalidOid;
	hash_seq_init(&scan, tables);
	while ((table = hash_seq_search(&scan)) != NULL)
	{
		if (table->valid && strcmp(table->name, name) == 0)
		{
			hash_seq_term(&scan);
			return table->relid;
		}
	}
	return InvalidOid;
}

/* Find and lock the table that is shared under this name; NULL if there is none. */
QdbSharedTable *
qdb_shared_table_named(const char *name)
{
	Oid			relid = find_cached(name);
	Oid			previous = InvalidOid;

	for (;;)
	{
		Datum		argument;

		if (OidIsValid(relid))
		{
			QdbSharedTable *table;

			LockRelationOid(relid, RowExclusiveLock);
			table = qdb_shared_table(relid);
			if (table != NULL && strcmp(table->name, name) == 0)
				return table;
			if (relid == previous)
				elog(ERROR, "could not read the definition of shared table \"%s\"", name);
			previous = relid;
		}

		/*
		 * A peer can answer quantadb_share() before its commit is visible
		 * here.  The lock waits for that.  Keeping it would deadlock with a
		 * transaction that alters one table and then shares another.
		 */
		LockRelationOid(qdb_internal_relation("tables"), RowShareLock);
		UnlockRelationOid(qdb_internal_relation("tables"), RowShareLock);
		argument = CStringGetTextDatum(name);
		if (qdb_run_internal(&name_query, &argument, NULL) == 0)
			return NULL;
		relid = DatumGetObjectId(result_datum(1));
	}
}

/* For SQL functions: connect to SPI, find the table, and become its owner. */
QdbSharedTable *
qdb_open_shared_table(text *name, QdbSavedUser *saved)
{
	QdbSharedTable *table;

	SPI_connect();
	if ((table = qdb_shared_table_named(text_to_cstring(name))) == NULL)
		ereport(ERROR,
				(errcode(ERRCODE_UNDEFINED_TABLE),
				 errmsg("table \"%s\" is not shared", text_to_cstring(name))));
	qdb_become_owner(table, saved);
	return table;
}

void
qdb_close_shared_table(const QdbSavedUser *saved)
{
	qdb_restore_user(saved);
	SPI_finish();
}
