/*-------------------------------------------------------------------------
 *
 * roles.c
 *		Keep a role with CREATEROLE from gaining the rights of quantadb_admin and quantadb_peer.
 *
 * The extensions' scripts and qdb_require_admin() find these roles by name, and the scripts accept a role that exists,
 * because another database or a restored dump may have created it.  So only a superuser may give a role such a name.
 *
 * A role can be older than that rule, since the library need not have been loaded.  CREATE EXTENSION therefore refuses
 * one that shows signs of another role's control.  The check is here, because released scripts cannot change.  It needs
 * no mark of its own on the role, which the roles and dumps of earlier releases would lack.
 *
 * On PostgreSQL 15, CREATEROLE can later grant itself any role, including pg_execute_server_program.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/genam.h"
#include "access/htup_details.h"
#include "access/table.h"
#include "catalog/pg_authid.h"
#include "catalog/pg_extension.h"
#include "executor/spi.h"
#include "miscadmin.h"
#include "utils/acl.h"
#include "utils/fmgroids.h"
#include "utils/guc.h"
#include "utils/snapmgr.h"

#include "session/extension.h"

typedef struct ExtensionRole
{
	const char *extension;
	const char *role;
	bool		is_monitor;		/* the script grants it pg_monitor */
} ExtensionRole;

static const ExtensionRole roles[] = {
	{"quantadb", "quantadb_admin", true},
	{"quantadb_multimaster", "quantadb_peer", false},
};

/*
 * Returns a sentence about the control that others have over a role.  The parameters are the role and is_monitor.
 *
 * From PostgreSQL 16 on, the creator of a role has ADMIN without SET and INHERIT, and cannot change that grant.  The
 * other signs can also be the work of a superuser.  They do not count once a script has granted pg_monitor.  A role
 * that gets no pg_monitor may be in use at any time, so its members are not questioned.
 */
static const char control_query[] =
"WITH given AS (SELECT %u::oid AS role, %d = 1 AS is_monitor),"
" others AS (SELECT oid, rolname FROM pg_roles WHERE NOT rolsuper),"
" grants AS (SELECT m.*, o.rolname, to_jsonb(m) @> '{\"set_option\": false, \"inherit_option\": false}' AS is_bare"
"  FROM given, pg_auth_members m JOIN others o ON o.oid = m.member WHERE roleid = role)"
" SELECT format('Role \"%%s\" has ADMIN without SET and INHERIT, as the creator of a role does.', rolname)"
"  FROM grants WHERE admin_option AND is_bare"
" UNION ALL SELECT sign FROM given, LATERAL ("
"  SELECT format('Role \"%%s\" can grant it.', rolname) FROM grants WHERE admin_option AND is_monitor"
"  UNION ALL SELECT format('Role \"%%s\" has granted it.', o.rolname) FROM grants JOIN others o ON o.oid = grantor"
"   WHERE is_monitor"
"  UNION ALL SELECT 'It can log in.' FROM pg_roles WHERE oid = role AND rolcanlogin"
"  UNION ALL SELECT 'It owns objects.' FROM pg_shdepend WHERE refobjid = role AND deptype = 'o') s (sign)"
" WHERE NOT EXISTS (SELECT FROM pg_auth_members WHERE is_monitor AND roleid = 'pg_monitor'::regrole AND member = role"
"  AND grantor NOT IN (SELECT oid FROM others))";

static void
check_existing_role(const ExtensionRole *wanted)
{
	Oid			role = get_role_oid(wanted->role, true);
	int			level;

	if (!OidIsValid(role))
		return;
	level = NewGUCNestLevel();
	(void) set_config_option("search_path", "pg_catalog, pg_temp", PGC_USERSET, PGC_S_SESSION, GUC_ACTION_SAVE,
							 true, 0, false);
	if (SPI_connect() != SPI_OK_CONNECT ||
		SPI_execute(psprintf(control_query, role, wanted->is_monitor), true, 1) != SPI_OK_SELECT)
		elog(ERROR, "could not examine role \"%s\"", wanted->role);
	if (SPI_processed > 0)
		ereport(ERROR,
				(errcode(ERRCODE_INSUFFICIENT_PRIVILEGE),
				 errmsg("cannot use existing role \"%s\", which is not controlled by superusers alone", wanted->role),
				 errdetail_internal("%s", SPI_getvalue(SPI_tuptable->vals[0], SPI_tuptable->tupdesc, 1)),
				 errhint("Drop or rename the role. If it is in use, revoke that membership or attribute instead.")));
	SPI_finish();
	AtEOXact_GUC(true, level);
}

/* Reads the name of a role or an extension, which the caches do not show during the command that sets it. */
static NameData
new_name(Oid class_id, Oid object_id)
{
	bool		is_role = class_id == AuthIdRelationId;
	Relation	catalog = table_open(class_id, AccessShareLock);
	ScanKeyData key;
	SysScanDesc scan;
	HeapTuple	row;
	NameData	name;

	ScanKeyInit(&key, is_role ? Anum_pg_authid_oid : Anum_pg_extension_oid, BTEqualStrategyNumber, F_OIDEQ,
				ObjectIdGetDatum(object_id));
	scan = systable_beginscan(catalog, is_role ? AuthIdOidIndexId : ExtensionOidIndexId, true, SnapshotSelf, 1, &key);
	row = systable_getnext(scan);
	if (!HeapTupleIsValid(row))
		elog(ERROR, "could not find object %u in catalog %u", object_id, class_id);
	name = is_role ? ((Form_pg_authid) GETSTRUCT(row))->rolname : ((Form_pg_extension) GETSTRUCT(row))->extname;
	systable_endscan(scan);
	table_close(catalog, AccessShareLock);
	return name;
}

void
qdb_guard_roles(ObjectAccessType access, Oid class_id, Oid object_id)
{
	bool		creates = access == OAT_POST_CREATE;
	bool		is_extension = creates && class_id == ExtensionRelationId;
	NameData	name;

	if (!is_extension && !((creates || access == OAT_POST_ALTER) && class_id == AuthIdRelationId && !superuser()))
		return;
	name = new_name(class_id, object_id);
	for (int i = 0; i < lengthof(roles); i++)
	{
		if (strcmp(NameStr(name), is_extension ? roles[i].extension : roles[i].role) != 0)
			continue;
		if (is_extension)
			check_existing_role(&roles[i]);
		else if (creates || get_role_oid(roles[i].role, true) != object_id)
			ereport(ERROR,
					(errcode(ERRCODE_RESERVED_NAME),
					 errmsg("role name \"%s\" is reserved", roles[i].role),
					 errdetail("Extension \"%s\" gives its privileges to the role with this name.", roles[i].extension),
					 errhint("Choose another name, or run the command as a superuser.")));
	}
}
