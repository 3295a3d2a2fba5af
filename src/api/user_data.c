/*-------------------------------------------------------------------------
 *
 * user_data.c
 *		Tell a blank server from one whose data a join must not replace without consent.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "executor/spi.h"
#include "utils/guc.h"

#include "api/user_data.h"

/*
 * Only the catalogs of the current database can be read, so that must be the one which users have most likely worked
 * in.  In a template, a file with a number that initdb does not give counts, even if it is a rewritten catalog.  So
 * does a page in the file 2995, which is pg_largeobject_metadata.
 */
static const char query[] =
"SELECT WHERE current_database() <> 'postgres'"
" UNION ALL SELECT FROM pg_database WHERE datname NOT IN ('postgres', 'template0', 'template1')"
" UNION ALL SELECT FROM pg_tablespace WHERE oid >= 16384"
" UNION ALL SELECT FROM pg_authid WHERE oid >= 16384 AND rolname <> 'quantadb_admin'"
" UNION ALL SELECT FROM pg_extension WHERE oid >= 16384 AND extname <> 'quantadb'"
" UNION ALL SELECT FROM pg_namespace WHERE oid >= 16384 AND nspname !~ '^pg_'"
" UNION ALL SELECT FROM pg_largeobject_metadata"
" UNION ALL SELECT FROM pg_publication"
" UNION ALL SELECT FROM pg_subscription"
" UNION ALL SELECT FROM pg_foreign_data_wrapper"
" UNION ALL SELECT FROM pg_event_trigger"
" UNION ALL SELECT FROM pg_cast WHERE oid >= 16384"
" UNION ALL SELECT FROM pg_language WHERE oid >= 16384"
" UNION ALL SELECT FROM pg_depend d WHERE d.objid >= 16384 AND d.refclassid = 'pg_namespace'::regclass"
" AND d.classid <> 'pg_extension'::regclass"
" AND NOT EXISTS (SELECT FROM pg_depend e WHERE e.classid = d.classid AND e.objid = d.objid AND e.deptype = 'e')"
" UNION ALL SELECT FROM pg_class c WHERE c.oid >= 16384 AND c.relkind IN ('r', 'm', 'p')"
" AND NOT EXISTS (SELECT FROM pg_depend e WHERE e.classid = c.tableoid AND e.objid = c.oid AND e.deptype = 'e')"
" UNION ALL SELECT FROM pg_database d, pg_ls_dir('base/' || d.oid) f WHERE d.datname IN ('template0', 'template1')"
" AND CASE WHEN f = '2995' THEN (pg_stat_file('base/' || d.oid || '/' || f)).size > 0"
" WHEN f ~ '^[0-9]+$' THEN f::int8 >= 16384 END";

/* The superuser who asks may have a schema in the search path in which others create operators. */
bool
qdb_has_user_tables(void)
{
	bool		found;
	int			nest = NewGUCNestLevel();

	(void) set_config_option("search_path", "pg_catalog, pg_temp", PGC_USERSET, PGC_S_SESSION,
							 GUC_ACTION_SAVE, true, 0, false);
	SPI_connect();
	if (SPI_execute(query, true, 1) != SPI_OK_SELECT)
		elog(ERROR, "could not check for user data");
	found = SPI_processed > 0;
	SPI_finish();
	AtEOXact_GUC(true, nest);
	return found;
}
