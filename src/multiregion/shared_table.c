/*-------------------------------------------------------------------------
 *
 * shared_table.c
 *		Cache of the definitions of shared tables.
 *
 * Sharing a table, ending that, and changing its columns all invalidate its
 * relation cache entry.  An invalidation only marks our entry, which may be in
 * use; the next lookup rebuilds it.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/genam.h"
#include "access/table.h"
#include "catalog/namespace.h"
#include "catalog/pg_type.h"
#include "storage/lmgr.h"
#include "utils/builtins.h"
#include "utils/hsearch.h"
#include "utils/inval.h"
#include "utils/lsyscache.h"
#include "utils/memutils.h"

#include "multiregion/engine.h"

/* The result columns of definition_query. */
enum
{
	DEF_ID = 1, DEF_NAME, DEF_SHARING, DEF_REGION, DEF_REGION_COLUMN, DEF_COUNTERS, DEF_ADDED, DEF_DROPPED
};

static QdbStatement definition_query = {
	"SELECT t.id, t.name, t.sharing, l.region, t.region_column, pg_catalog.jsonb_object(t.counters, t.counters), t.added, t.dropped "
	"FROM quantadb_mm.tables t, quantadb_mm.local l WHERE t.relation::pg_catalog.oid OPERATOR(pg_catalog.=) $1",
	1, (const Oid[]) {OIDOID}
};
static QdbStatement name_query = {
	"SELECT relation FROM quantadb_mm.tables WHERE name OPERATOR(pg_catalog.=) $1",
	1, (const Oid[]) {TEXTOID}
};

static HTAB *tables = NULL;

Oid
qdb_internal_relation(const char *name)
{
	Oid			relid = get_relname_relid(name, get_namespace_oid(QDB_MM_SCHEMA, false));

	if (!OidIsValid(relid))
		elog(ERROR, "relation \"%s.%s\" does not exist", QDB_MM_SCHEMA, name);
	return relid;
}

static void
invalidate(Datum unused, Oid relid)
{
	HASH_SEQ_STATUS scan;
	QdbSharedTable *table;

	if (OidIsValid(relid))
	{
		if ((table = hash_search(tables, &relid, HASH_FIND, NULL)) != NULL)
			table->valid = false;
		return;
	}
	hash_seq_init(&scan, tables);
	while ((table = hash_seq_search(&scan)) != NULL)
		table->valid = false;
}

static void
create_cache(void)
{
	HASHCTL		options = {.keysize = sizeof(Oid),.entrysize = sizeof(QdbSharedTable)};

	tables = hash_create("quantadb shared tables", 16, &options, HASH_ELEM | HASH_BLOBS);
	CacheRegisterRelcacheCallback(invalidate, (Datum) 0);
}

static void
clear_entry(QdbSharedTable *table)
{
	for (int i = 0; i < QDB_NROW_STATEMENTS; i++)
		if (table->statements[i].plan != NULL)
			SPI_freeplan(table->statements[i].plan);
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
		for (int k = 0; k < IndexRelationGetNumberOfKeyAttributes(key_index); k++)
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

/* Fill the entry from the result of definition_query. */
static void
read_definition(QdbSharedTable *table, Relation rel)
{
	MemoryContext caller;
	Relation	key_index;

	list_free(RelationGetIndexList(rel));	/* sets rd_pkindex */
	if (!OidIsValid(rel->rd_pkindex))
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("shared table \"%s\" has no primary key", RelationGetRelationName(rel))));
	key_index = index_open(rel->rd_pkindex, AccessShareLock);

	table->context = AllocSetContextCreate(CacheMemoryContext, "quantadb shared table", ALLOCSET_SMALL_SIZES);
	caller = MemoryContextSwitchTo(table->context);
	table->owner = rel->rd_rel->relowner;
	table->id = DatumGetInt32(result_datum(DEF_ID));
	table->name = result_text(DEF_NAME);
	table->sharing = result_text(DEF_SHARING);
	table->region = result_text(DEF_REGION);
	table->added = DatumGetJsonbPCopy(result_datum(DEF_ADDED));
	table->dropped = DatumGetJsonbPCopy(result_datum(DEF_DROPPED));
	if (table->region[0] == '\0' || strlen(table->region) >= QDB_NAME_SIZE)
		elog(ERROR, "invalid name of the local region: \"%s\"", table->region);
	read_columns(table, rel, key_index, result_text(DEF_REGION_COLUMN), DatumGetJsonbP(result_datum(DEF_COUNTERS)));
	qdb_build_row_statements(table, rel, key_index);
	MemoryContextSwitchTo(caller);
	index_close(key_index, AccessShareLock);

	table->versions_table = qdb_internal_relation("versions");
	table->versions_index = qdb_internal_relation("versions_pkey");
	table->changes_table = qdb_internal_relation("changes");
}

/* Returns NULL if the table is not shared.  The caller holds a lock on it. */
QdbSharedTable *
qdb_shared_table(Oid relid)
{
	Datum		argument = ObjectIdGetDatum(relid);
	QdbSharedTable *table;
	bool		found;
	Relation	rel;

	if (tables == NULL)
		create_cache();
	table = hash_search(tables, &relid, HASH_ENTER, &found);
	if (!found)
		*table = (QdbSharedTable) {.relid = relid};
	if (table->valid)
		return table;
	clear_entry(table);
	if (qdb_run_internal(&definition_query, &argument, NULL) == 0)
		return NULL;
	rel = table_open(relid, NoLock);
	read_definition(table, rel);
	table_close(rel, NoLock);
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
		 * here.  The lock waits for that.
		 */
		LockRelationOid(qdb_internal_relation("tables"), RowShareLock);
		argument = CStringGetTextDatum(name);
		if (qdb_run_internal(&name_query, &argument, NULL) == 0)
			return NULL;
		relid = DatumGetObjectId(result_datum(1));
	}
}
