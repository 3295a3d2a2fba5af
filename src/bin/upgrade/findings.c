/*-------------------------------------------------------------------------
 *
 * findings.c
 *		Show what needs attention after an upgrade, and refuse one that changes a collation.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres_fe.h"

#include <glob.h>

#include "bin/upgrade/internal.h"

#define SHOWN_LINES		20
#define MARKER			"version now: "

/* A statement that prints the version of a collation if it has changed.  The arguments are SQL expressions. */
#define COMPARISON(name, function, source, condition, recorded) \
	"SELECT " name ", " recorded ", format('SELECT ''" MARKER "'' || coalesce(v, ''none'') FROM (SELECT " function "(oid) FROM " source \
	" WHERE %s) AS c (v) WHERE v IS DISTINCT FROM %s', " condition ", " QDB_ENCODED(recorded) ")"

#define DEFAULT_COLLATION \
	COMPARISON("'the default collation'", "pg_database_collation_actual_version", "pg_database", "'datname = current_database()'", "datcollversion") \
	" FROM pg_database WHERE datname = current_database() AND datcollversion IS NOT NULL"

/* initdb creates most collations again with the new version, so the server itself would not notice. */
#define USED_COLLATIONS \
	COMPARISON("format('collation \"%s\"', collname)", "pg_collation_actual_version", "pg_collation", \
			   "format('oid = to_regcollation(%s)', " QDB_ENCODED("oid::regcollation::text") ")", "collversion") \
	" FROM pg_collation WHERE collversion IS NOT NULL" \
	" AND oid IN (SELECT refobjid FROM pg_depend WHERE refclassid = 'pg_collation'::regclass" \
	"  UNION SELECT attcollation FROM pg_attribute WHERE attrelid >= 16384)"

static QdbNames findings;

/* A message of the server can separate the status from its step. */
static bool
has_status(const char *line, const char *status)
{
	const char *space = strrchr(line, ' ');

	return strcmp(space != NULL ? space + 1 : line, status) == 0;
}

/* The server repeats its warnings for each connection.  A report is named by its path in the scratch directory. */
static void
add_warning(const char *line)
{
	const char *text = line[0] == ' ' && strstr(line, QDB_SCRATCH) != NULL ? qdb_format("pg_upgrade:     %s", strrchr(line, '/') + 1) :
	qdb_format("pg_upgrade: %s", line);

	for (size_t i = 0; i < findings.count; i++)
	{
		if (strcmp(findings.items[i], text) == 0)
			return;
	}
	qdb_add_name(&findings, text);
}

static void
keep_report(const char *path)
{
	const char *kept = qdb_format(QDB_KEPT_OUTPUT "%s", strrchr(path, '/'));
	char	   *rest;

	qdb_make_directory(QDB_KEPT_OUTPUT);
	if (rename(path, kept) != 0)
		qdb_fail_on_file("rename", path);
	qdb_add_name(&findings, qdb_format("Report \"%s/%s\":", qdb_local.directory, kept));
	rest = qdb_read_whole_file(kept, NULL);
	for (int i = 0; rest != NULL && *rest != '\0' && i <= SHOWN_LINES; i++)
		qdb_add_name(&findings, i < SHOWN_LINES ? qdb_format("    %s", strsep(&rest, "\n")) : "    ...");
}

static void
keep_reports(const char *pattern)
{
	glob_t		found;

	if (glob(pattern, 0, NULL, &found) != 0)
		return;
	for (size_t i = 0; i < found.gl_pathc; i++)
		keep_report(found.gl_pathv[i]);
	globfree(&found);
}

/* Each step of pg_upgrade ends its line with a status.  The explanation lasts until the next step or heading. */
void
qdb_keep_findings(void)
{
	char	   *rest = qdb_last_output();
	const char *line;
	bool		inside = false;

	findings.count = 0;
	while (rest != NULL && *rest != '\0')
	{
		line = strsep(&rest, "\n");
		if (has_status(line, "warning") || has_status(line, "notice") || strncmp(line, "WARNING", 7) == 0)
			inside = true;
		else if (has_status(line, "ok") || (rest != NULL && strncmp(rest, "---", 3) == 0))
			inside = false;
		if (inside && line[0] != '\0')
			add_warning(line);
	}
	keep_reports(QDB_SCRATCH_NEW "/pg_upgrade_output.d/*/*.txt");
	keep_reports(QDB_SCRATCH "/*.sql");
}

/* Returns whether a collation of this database has changed. */
static bool
show_collations(const char *database)
{
	PGconn	   *connection = qdb_open_database(database);
	PGresult   *collations = qdb_query_database(connection, DEFAULT_COLLATION " UNION ALL " USED_COLLATIONS, NULL);
	bool		changed = false;

	for (int i = 0; i < PQntuples(collations); i++)
	{
		const char *version;

		if (!qdb_run_in_new_cluster(PQdb(connection), qdb_format("%s\n", PQgetvalue(collations, i, 2))))
			qdb_fail_with_output("Install the locale or the library for the new version.",
								 qdb_format("PostgreSQL %d cannot use %s of database \"%s\"", qdb_local.target, PQgetvalue(collations, i, 0), database));
		version = strstr(qdb_last_output(), "= \"" MARKER);
		if (version == NULL)
			continue;
		version += strlen("= \"" MARKER);
		qdb_cli_say("Warning: %s of database \"%s\" has version %s, but PostgreSQL %d provides version %.*s.", PQgetvalue(collations, i, 0),
					database, PQgetvalue(collations, i, 1), qdb_local.target, (int) strcspn(version, "\""), version);
		changed = true;
	}
	PQclear(collations);
	PQfinish(connection);
	return changed;
}

/* A database that was created after the copy is not in it. */
static bool
is_converted(const char *oid)
{
	glob_t		found;

	if (qdb_exists(qdb_format(QDB_SCRATCH_NEW "/base/%s", oid)))
		return true;
	if (glob(qdb_format(QDB_SCRATCH_NEW "/pg_tblspc/*/PG_%d_*/%s", qdb_local.target, oid), 0, NULL, &found) != 0)
		return false;
	globfree(&found);
	return true;
}

void
qdb_show_findings(void)
{
	PGresult   *databases = qdb_require_result(qdb_cli_query(QDB_CLI_QUERY_MS, "SELECT datname, oid FROM pg_database WHERE datallowconn ORDER BY 1",
															 QDB_CLI_END));
	bool		changed = false;

	for (size_t i = 0; i < findings.count; i++)
		qdb_cli_say("%s", findings.items[i]);
	for (int i = 0; i < PQntuples(databases); i++)
	{
		if (is_converted(PQgetvalue(databases, i, 1)))
			changed |= show_collations(PQgetvalue(databases, i, 0));
	}
	PQclear(databases);

	/* Both versions of an image share their libraries, so the fix works now. */
	if (changed && qdb_is_in_image())
		qdb_upgrade_fail("Build the image on the previous image's release of the operating system."
						 " Or rebuild the indexes and refresh the versions of the collations,"
						 " which the container's log names.",
						 "the version of a collation in use differs in this image");
	if (changed)
		qdb_upgrade_fail("Indexes would return wrong results. If the running server reports the same difference, rebuild them"
						 " and refresh the versions now. Otherwise install a build that uses the same ICU and C library,"
						 " or see \"Collations\" under \"Major upgrades\" in the manual.",
						 "the version of a collation in use differs under PostgreSQL %d", qdb_local.target);
}
