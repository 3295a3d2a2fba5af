/*-------------------------------------------------------------------------
 *
 * extension.c
 *		Keep the owner of the extension's schema from replacing the extension.
 *
 * The program quantadb, scripts and the other groups of a sharded database call our functions as a superuser, and SQL
 * can only do that by name.  PostgreSQL lets the owner of a schema rename or drop it with all that it contains, and the
 * owner of a database owns its schema "public".  That role could then create its own functions with our names.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/genam.h"
#include "access/htup_details.h"
#include "access/table.h"
#include "catalog/pg_extension.h"
#include "catalog/pg_namespace.h"
#include "miscadmin.h"
#include "utils/acl.h"
#include "utils/fmgroids.h"
#include "utils/lsyscache.h"
#include "utils/snapmgr.h"

#include "session/extension.h"

/* Returns a copy of the row, or NULL. */
static HeapTuple
find_row(Oid catalog, Oid index, Snapshot snapshot, ScanKey key)
{
	Relation	relation = table_open(catalog, AccessShareLock);
	SysScanDesc scan = systable_beginscan(relation, index, true, snapshot, 1, key);
	HeapTuple	row = heap_copytuple(systable_getnext(scan));

	systable_endscan(scan);
	table_close(relation, AccessShareLock);
	return row;
}

/* NULL if the extension is not installed, or the current role has its owner's privileges. */
static Form_pg_extension
extension_of_another_role(void)
{
	ScanKeyData key;
	HeapTuple	row;

	ScanKeyInit(&key, Anum_pg_extension_extname, BTEqualStrategyNumber, F_NAMEEQ, CStringGetDatum("quantadb"));
	row = find_row(ExtensionRelationId, ExtensionNameIndexId, NULL, &key);
	if (row == NULL || has_privs_of_role(GetUserId(), ((Form_pg_extension) GETSTRUCT(row))->extowner))
		return NULL;
	return (Form_pg_extension) GETSTRUCT(row);
}

/* The caches do not show the change of the current command yet. */
static bool
is_renamed(Oid schema)
{
	const char *before = get_namespace_name(schema);
	ScanKeyData key;
	HeapTuple	row;

	ScanKeyInit(&key, Anum_pg_namespace_oid, BTEqualStrategyNumber, F_OIDEQ, ObjectIdGetDatum(schema));
	row = find_row(NamespaceRelationId, NamespaceOidIndexId, SnapshotSelf, &key);
	return row == NULL || before == NULL || strcmp(NameStr(((Form_pg_namespace) GETSTRUCT(row))->nspname), before) != 0;
}

void
qdb_guard_extension(ObjectAccessType access, Oid class_id, Oid object_id)
{
	bool		drops = access == OAT_DROP && class_id == ExtensionRelationId;
	bool		alters = access == OAT_POST_ALTER && class_id == NamespaceRelationId;
	Form_pg_extension extension = drops || alters ? extension_of_another_role() : NULL;

	if (extension == NULL)
		return;
	if (drops ? object_id == extension->oid : object_id == extension->extnamespace && is_renamed(object_id))
		ereport(ERROR,
				(errcode(ERRCODE_INSUFFICIENT_PRIVILEGE),
				 errmsg("must be owner of extension \"quantadb\" to rename or drop its schema"),
				 errdetail("Superusers call the extension's functions by their names."),
				 errhint("Run the command as a superuser, or install the extension in a schema of its own.")));
}
