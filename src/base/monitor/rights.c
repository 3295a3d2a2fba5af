/*-------------------------------------------------------------------------
 *
 * rights.c
 *		Check the role of an SQL function's caller.
 *
 * Process: backends.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "catalog/pg_authid.h"
#include "miscadmin.h"
#include "utils/acl.h"

#include "base/monitor/rights.h"

void
qdb_require_superuser(const char *what)
{
	if (!superuser())
		ereport(ERROR,
				(errcode(ERRCODE_INSUFFICIENT_PRIVILEGE),
				 errmsg("must be superuser to %s", what),
				 errdetail("This operation affects all databases of the server."),
				 errhint("Call the function as a superuser.")));
}

static void
require_role(Oid role, const char *name, const char *what)
{
	if (!has_privs_of_role(GetUserId(), role))
		ereport(ERROR,
				(errcode(ERRCODE_INSUFFICIENT_PRIVILEGE),
				 errmsg("must be a member of role \"%s\" to %s", name, what),
				 errdetail("The privilege to execute this function is not enough."),
				 errhint("To delegate the call, wrap it in a SECURITY DEFINER function.")));
}

void
qdb_require_admin(const char *what)
{
	if (!superuser())
		require_role(get_role_oid("quantadb_admin", true), "quantadb_admin", what);
}

void
qdb_require_monitor(const char *what)
{
	require_role(ROLE_PG_MONITOR, "pg_monitor", what);
}
