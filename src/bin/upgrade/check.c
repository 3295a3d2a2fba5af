/*-------------------------------------------------------------------------
 *
 * check.c
 *		Inspect the old server and the new installation, and refuse what an
 *		upgrade would damage or lose.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres_fe.h"

#include <sys/stat.h>
#include <unistd.h>

#include "bin/upgrade/internal.h"

#define WITNESS_DATA	QDB_WITNESS_HOME "/pg_replslot"
#define ARCHIVER_POLL_MS	200

typedef struct Refusal
{
	const char *query;			/* returns the names of what is in the way */
	const char *what;
	const char *hint;
} Refusal;

/* Is this the last primary of a frozen cluster?  A mere copy of a slot may be unusable. */
#define IS_SOURCE	"EXISTS (SELECT FROM quantadb_get_upgrade() WHERE is_local AND is_source AND phase = 'frozen')"

static const Refusal cluster_refusals[] = {
	{"SELECT slot_name FROM pg_replication_slots JOIN quantadb_upgrade_slots(false) USING (slot_name)"
		" WHERE wal_status = 'lost' AND (NOT pg_is_in_recovery() OR " IS_SOURCE ")",
	"the invalidated replication slot", "Drop the slot. Its consumer cannot continue anyway."},
	{"SELECT slot_name FROM quantadb_upgrade_slots(false) WHERE slot_name NOT IN (SELECT slot_name FROM pg_replication_slots) AND " IS_SOURCE,
	"the missing replication slot", "The last primary could not restore this slot. See its server log."},
	{"SELECT gid FROM pg_prepared_xacts", "prepared transaction", "Commit the transaction or roll it back."},
	{"SELECT datname FROM pg_database WHERE NOT datallowconn AND datname <> 'template0'", "the closed database",
	"Allow connections to the database, or drop it."},
};

static const Refusal database_refusals[] = {
	{"SELECT extname FROM pg_extension WHERE extname = 'citus'", "extension",
	"Citus needs steps of its own around pg_upgrade. Upgrade this cluster manually."},
	{"SELECT extname FROM pg_extension WHERE extname = 'quantadb_multimaster'", "extension",
	"An upgrade of one region of a multi-master setup has not been tested. Upgrade this cluster manually."},
	{"SELECT srrelid::regclass FROM pg_subscription_rel WHERE srsubstate NOT IN ('i', 'r')", "an unfinished initial copy of table",
	"Wait until the subscription has synchronized the table; see pg_subscription_rel."},
};

static const Refusal live_refusals[] = {
	{"SELECT node FROM quantadb_problems WHERE name = 'damage_unrepaired'", "unrepaired damage on node",
	"All nodes get the primary's catalogs. Repair the damage first; see \"quantadb status\" and \"quantadb verify\"."},
	{"SELECT name FROM quantadb_slots WHERE name NOT IN (SELECT slot_name FROM quantadb_upgrade_slots(false))",
		"a replication slot on this node only, named",
	"Only the slots that the primary copies to all members are kept. Drop the slot, and create it again afterward."},
	{"SELECT node FROM quantadb_differences WHERE setting = 'data_checksums' AND value = 'off'",
		"data checksums on some nodes, but not on node",
	"Run \"quantadb checksums\", or stop one node at a time and run pg_checksums, until all nodes have them."},
};

/* On the host of a witness, make the witness's data directory the working directory. */
static void
enter_witness(void)
{
	if (!qdb_exists(WITNESS_DATA "/quantadb/identity"))
		return;
	if (chdir(WITNESS_DATA) != 0)
		qdb_fail_on_file("access directory", WITNESS_DATA);
	qdb_local.witness_host = qdb_local.directory;
	qdb_local.directory = qdb_format("%s/" WITNESS_DATA, qdb_local.witness_host);
}

void
qdb_find_data_directory(void)
{
	const char *path = qdb_cli_option("pgdata");
	struct stat status;

	if (path == NULL)
	{
		PGresult   *result = qdb_cli_query(QDB_CLI_QUERY_MS, "SHOW data_directory", QDB_CLI_END);

		if (result == NULL)
		{
			QdbExit		code = qdb_cli_report_failure();

			qdb_cli_hint("Connect as a superuser. To continue an upgrade while the server is down, specify --pgdata.");
			exit(code);
		}
		path = PQgetvalue(result, 0, 0);
	}
	if (stat(path, &status) != 0)
		qdb_fail_on_file("access data directory", path);
	if (status.st_uid != geteuid())
		qdb_upgrade_fail("Run this command as the operating system user of the server.", "data directory \"%s\" belongs to another user", path);
	qdb_local.directory = realpath(path, NULL);
	if (qdb_local.directory == NULL || chdir(path) != 0)
		qdb_fail_on_file("access data directory", path);
	enter_witness();
	if (!qdb_exists("quantadb/identity"))
		qdb_upgrade_fail("Run this command on each data node, and on the host of each witness.",
						 "\"%s\" is not the data directory of a cluster member", path);
	umask((status.st_mode & S_IRGRP) != 0 ? 0027 : 0077);
}

/* Called before the working directory changes. */
void
qdb_find_new_programs(void)
{
	const char *path = qdb_cli_option("new-bindir");

	if (path == NULL)
	{
		path = qdb_format("/usr/pgsql-%d/bin", qdb_local.target);
		if (access(path, X_OK) != 0)
			path = qdb_format("/usr/lib/postgresql/%d/bin", qdb_local.target);
	}
	qdb_local.new_bindir = realpath(path, NULL);
	if (qdb_local.new_bindir == NULL || access(qdb_format("%s/pg_upgrade", path), X_OK) != 0)
		qdb_upgrade_fail("Install the new version, or specify the directory of its programs with --new-bindir.",
						 "could not find pg_upgrade in \"%s\"", path);
}

void
qdb_check_new_programs(void)
{
	if (!qdb_run(".", "", qdb_format("%s/postgres", qdb_local.new_bindir), "--version", QDB_CLI_END) ||
		strstr(qdb_last_output(), qdb_format("(PostgreSQL) %d.", qdb_local.target)) == NULL)
		qdb_upgrade_fail(NULL, "\"%s\" does not contain PostgreSQL %d", qdb_local.new_bindir, qdb_local.target);
	if (!qdb_run(".", "", qdb_format("%s/quantadb", qdb_local.new_bindir), "--version", QDB_CLI_END) ||
		strstr(qdb_last_output(), " " QDB_VERSION "\n") == NULL)
		qdb_upgrade_fail("Install the same version of QuantaDB for both versions of PostgreSQL.",
						 "QuantaDB %s is not installed in \"%s\"", QDB_VERSION, qdb_local.new_bindir);
}

static const char *
value(const PGresult *result, const char *column)
{
	return PQgetvalue(result, 0, PQfnumber(result, column));
}

/* The temporary servers have another working directory. */
static const char *
describe_tls_files(void)
{
	PGresult   *files = qdb_require_result(qdb_cli_query(QDB_CLI_QUERY_MS, "SELECT name, setting FROM pg_settings"
														 " WHERE name ~ '^ssl_.*_(file|dir)$' AND setting ~ '^[^/]'", QDB_CLI_END));
	const char *options = "";

	for (int i = 0; i < PQntuples(files); i++)
		options = qdb_format("%s -c %s=%s", options, PQgetvalue(files, i, 0),
							 qdb_quote_for_shell(qdb_format("%s/%s", qdb_local.directory, PQgetvalue(files, i, 1))));
	PQclear(files);
	return options;
}

void
qdb_inspect_server(void)
{
	PGresult   *result = qdb_require_result(qdb_cli_query(QDB_CLI_QUERY_MS,
														  "SELECT current_setting('server_version_num')::int / 10000 AS major, pg_read_file('postmaster.pid') AS lock,"
														  " current_setting('port') AS port, (SELECT setting FROM pg_config WHERE name = 'BINDIR') AS bindir,"
														  " (SELECT rolname FROM pg_roles WHERE oid = 10) AS superuser, system_identifier, catalog_version_no,"
														  " bytes_per_wal_segment, data_page_checksum_version, current_setting('config_file') AS config,"
														  " current_setting('hba_file') AS hba, current_setting('ident_file') AS ident,"
														  " (SELECT string_agg(format(E'%s = ''%s''\\n', name, replace(replace(setting, E'\\\\', E'\\\\\\\\'), '''', '''''')), '')"
														  "  FROM pg_settings WHERE name IN ('shared_preload_libraries', 'dynamic_library_path', 'max_connections',"
														  "  'max_locks_per_transaction', 'max_prepared_transactions', 'max_worker_processes', 'max_wal_senders')"
														  "  OR (name = 'output_plugin_libraries' AND source <> 'default')) AS settings,"
														  " current_setting('max_replication_slots') AS max_slots,"
														  " coalesce((SELECT min(slot_type) FROM pg_replication_slots WHERE slot_type = 'logical'), current_setting('wal_level')) AS wal_level"
														  " FROM pg_control_system(), pg_control_init()", QDB_CLI_END));
	const char *lock = qdb_read_whole_file("postmaster.pid", NULL);

	if (lock == NULL || strcmp(lock, value(result, "lock")) != 0 || !qdb_cli_is_connected_to(value(result, "port")))
		qdb_upgrade_fail("Connect to the PostgreSQL port of this node only, without a router, a pooler or a list of hosts.",
						 "the connection does not lead directly to the server in \"%s\"", qdb_local.directory);
	qdb_local.major = atoi(value(result, "major"));
	qdb_local.old_bindir = value(result, "bindir");
	qdb_local.superuser = value(result, "superuser");
	qdb_local.system_identifier = value(result, "system_identifier");
	qdb_local.segment_size = strtoull(value(result, "bytes_per_wal_segment"), NULL, 10);
	qdb_local.checksums = atoi(value(result, "data_page_checksum_version")) != 0;
	qdb_local.config_file = value(result, "config");
	qdb_local.hba_file = value(result, "hba");
	qdb_local.ident_file = value(result, "ident");
	qdb_local.scratch_settings = value(result, "settings");
	qdb_local.tls_options = describe_tls_files();
	qdb_local.wal_level = value(result, "wal_level");
	qdb_local.max_slots = atoi(value(result, "max_slots"));
	qdb_local.tablespace_version = qdb_format("PG_%d_%s", qdb_local.major, value(result, "catalog_version_no"));
	if (qdb_local.major > qdb_local.target)
		qdb_upgrade_fail(NULL, "this node already runs PostgreSQL %d", qdb_local.major);
	qdb_check_new_programs();

	/* A login trigger that writes would refuse connections in recovery. */
	if (qdb_local.major >= 17)
	{
		setenv("PGOPTIONS", qdb_format("%s -c event_triggers=off", getenv("PGOPTIONS")), 1);
		qdb_cli_disconnect();
	}
}

static void
refuse_if_found(const Refusal *refusal, PGresult *found)
{
	if (PQntuples(found) > 0)
		qdb_upgrade_fail(refusal->hint, "cannot upgrade a cluster that has %s \"%s\"", refusal->what, PQgetvalue(found, 0, 0));
	PQclear(found);
}

static void
refuse_any(const Refusal *refusals, size_t count)
{
	for (size_t i = 0; i < count; i++)
		refuse_if_found(&refusals[i], qdb_require_result(qdb_cli_query(QDB_CLI_QUERY_MS, refusals[i].query, QDB_CLI_END)));
}

void
qdb_inspect_cluster(void)
{
	refuse_any(live_refusals, lengthof(live_refusals));
}

/* Returns "" if no segment waits. */
static char *
find_unarchived(const char *aggregate)
{
	const char *sql = qdb_format("SELECT %s(left(name, 24) COLLATE \"C\") FROM pg_ls_archive_statusdir()"
								 " WHERE name ~ '^[0-9A-F]{24}[.]ready$' AND NOT pg_is_in_recovery()"
								 " AND current_setting('archive_command') NOT IN ('', '(disabled)')", aggregate);
	PGresult   *result = qdb_require_result(qdb_cli_query(QDB_CLI_QUERY_MS, sql, QDB_CLI_END));
	char	   *segment = qdb_format("%s", PQgetvalue(result, 0, 0));

	PQclear(result);
	return segment;
}

void
qdb_await_archiver(int64_t patience_ms)
{
	const char *last = find_unarchived("max");
	const char *first;
	int64_t		began = qdb_cli_now_ms();

	while ((first = find_unarchived("min"))[0] != '\0' && strcmp(first, last) <= 0)
	{
		qdb_check_interrupt();
		if (qdb_cli_now_ms() - began > patience_ms)
			qdb_upgrade_fail("The new version cannot archive the old WAL. See pg_stat_archiver and the server log.",
							 "cannot upgrade the cluster because WAL segment %s has not been archived", first);
		qdb_cli_sleep(ARCHIVER_POLL_MS);
	}
}

PGresult *
qdb_query_database(PGconn *connection, const char *sql, const char *parameter)
{
	PGresult   *result = PQstatus(connection) == CONNECTION_OK ?
	PQexecParams(connection, sql, parameter != NULL, NULL, &parameter, NULL, NULL, 0) : NULL;

	if (PQresultStatus(result) != PGRES_TUPLES_OK)
		qdb_upgrade_fail(NULL, "could not inspect database \"%s\": %.*s", PQdb(connection),
						 (int) strcspn(PQerrorMessage(connection), "\n"), PQerrorMessage(connection));
	return result;
}

PGconn *
qdb_open_database(const char *name)
{
	PGconn	   *connection = qdb_cli_allocated(qdb_cli_connect_to_database(name));

	PQclear(qdb_query_database(connection, "SELECT pg_catalog.set_config('search_path', '', false)", NULL));
	return connection;
}

/* Sequences are not listed, because pg_upgrade reads them.  The two numbers are pg_largeobject and its index. */
static void
list_tables(const char *database, QdbNames *tables)
{
	PGconn	   *connection = qdb_open_database(database);
	PGresult   *result;

	for (size_t i = 0; i < lengthof(database_refusals); i++)
		refuse_if_found(&database_refusals[i], qdb_query_database(connection, database_refusals[i].query, NULL));
	result = qdb_query_database(connection,
								"SELECT pg_relation_filepath(oid) FROM pg_class WHERE relkind IN ('r', 'm', 't', 'i')"
								" AND relpersistence = 'p' AND (oid >= 16384 OR oid IN (2613, 2683))", NULL);
	for (int i = 0; i < PQntuples(result); i++)
	{
		if (!PQgetisnull(result, i, 0))
			qdb_add_name(tables, PQgetvalue(result, i, 0));
	}
	PQclear(result);
	PQfinish(connection);
}

QdbNames
qdb_inspect_databases(void)
{
	QdbNames	tables = {0};
	PGresult   *databases;

	refuse_any(cluster_refusals, lengthof(cluster_refusals));
	databases = qdb_require_result(qdb_cli_query(QDB_CLI_QUERY_MS, "SELECT datname FROM pg_database WHERE datallowconn", QDB_CLI_END));
	for (int i = 0; i < PQntuples(databases); i++)
		list_tables(PQgetvalue(databases, i, 0), &tables);
	PQclear(databases);
	qdb_sort_names(&tables);
	return tables;
}
