/*-------------------------------------------------------------------------
 *
 * citus.c
 *		Recognize Citus by its catalogs and by the name of its connections.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "catalog/pg_namespace.h"
#include "utils/guc.h"
#include "utils/lsyscache.h"

#include "base/citus.h"

#define SESSION_PREFIX	"citus_internal"

bool
qdb_is_citus_session(void)
{
	return application_name != NULL && strncmp(application_name, SESSION_PREFIX, strlen(SESSION_PREFIX)) == 0;
}

/* Unlike pg_extension, pg_class has a catalog cache in all supported versions. */
bool
qdb_database_has_citus(void)
{
	return OidIsValid(get_relname_relid("pg_dist_transaction", PG_CATALOG_NAMESPACE));
}

/* Citus reads this view only to recover transactions, and trusts that it is complete. */
bool
qdb_citus_lists_prepared(const PlannedStmt *plan)
{
	return qdb_is_citus_session() &&
		list_member_oid(plan->relationOids, get_relname_relid("pg_prepared_xacts", PG_CATALOG_NAMESPACE));
}
