/*-------------------------------------------------------------------------
 *
 * monitoring.c
 *		quantadb dashboard and quantadb prometheus: give a browser or Prometheus a token for the status pages.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres_fe.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "bin/cli.h"

#define SCHEME \
	"CASE WHEN current_setting('quantadb.development_plaintext')::bool THEN 'http' ELSE 'https' END"
#define ADDRESS \
	"CASE WHEN host LIKE '%:%' THEN '[' || host || ']' ELSE host END || ':' || http_port"

/* A browser does not send the fragment of a URL, so no proxy logs the token. */
static const char urls_query[] =
"WITH t AS MATERIALIZED (SELECT quantadb_api_token('monitor'::text, '8 hours'::interval) AS token)"
" SELECT name AS \"NODE\", " SCHEME " || '://' || " ADDRESS " || '/#token=' || token AS \"URL\""
" FROM quantadb_nodes, t ORDER BY name";

/*
 * Returns the name and the contents of each file.  The token is sent only to a server that the cluster's CA has
 * certified.  An external CA's certificate need not name the member's host, but Prometheus demands that.
 */
static const char files_query[] =
"WITH s AS (SELECT " SCHEME " AS scheme,"
"  coalesce(nullif(current_setting('quantadb.tls_ca_file'), ''), 'quantadb/keys/ca.crt') AS ca_file)"
" SELECT 'prometheus.yml', pg_catalog.format("
"  'rule_files: [alerts.yml]\n"
"scrape_configs:\n"
"  - job_name: quantadb\n"
"    scheme: %s\n"
"    authorization: {credentials_file: token}\n"
"%s"
"    static_configs:\n"
"      - targets: %s\n', scheme, CASE WHEN scheme = 'https' THEN '    tls_config: {ca_file: ca.crt}\n' END,"
"  (SELECT json_agg(" ADDRESS " ORDER BY name) FROM quantadb_nodes)) FROM s"
" UNION ALL SELECT 'ca.crt', pg_read_file(ca_file) FROM s WHERE scheme = 'https'"
" UNION ALL SELECT 'alerts.yml', pg_read_file(setting || '/quantadb/monitoring/alerts.yml')"
"  FROM pg_config WHERE name = 'SHAREDIR'"
" UNION ALL SELECT 'token', quantadb_api_token('monitor'::text, '10 years'::interval)";

static QdbExit
run_dashboard(int count, char **arguments)
{
	PGresult   *urls = qdb_cli_query(QDB_CLI_REQUEST_MS, urls_query, QDB_CLI_END);

	if (urls == NULL)
	{
		QdbExit		status = qdb_cli_report_failure();

		qdb_cli_hint("On a member itself, or through an SSH tunnel, http://localhost:8432/ needs no token.");
		return status;
	}
	qdb_cli_print_table(urls);
	PQclear(urls);
	return QDB_EXIT_OK;
}

static bool
write_file(const char *path, const char *text)
{
	int			fd = open(path, O_WRONLY | O_CREAT | O_EXCL, S_IRUSR | S_IWUSR);
	FILE	   *file = fd >= 0 ? fdopen(fd, "w") : NULL;

	if (file != NULL && fputs(text, file) != EOF && fclose(file) == 0)
		return true;
	qdb_cli_error("could not write file \"%s\": %s", path, strerror(errno));
	return false;
}

static QdbExit
run_prometheus(int count, char **arguments)
{
	const char *directory = arguments[0];
	PGresult   *files;
	bool		ok = true;

	if (mkdir(directory, S_IRWXU) != 0)
	{
		qdb_cli_error("could not create directory \"%s\": %s", directory, strerror(errno));
		qdb_cli_hint("Specify a directory that does not exist yet.");
		return QDB_EXIT_UNKNOWN;
	}
	files = qdb_cli_query(QDB_CLI_REQUEST_MS, files_query, QDB_CLI_END);
	if (files == NULL)
	{
		(void) rmdir(directory);
		return qdb_cli_report_failure();
	}
	for (int i = 0; ok && i < PQntuples(files); i++)
	{
		char	   *path = qdb_format("%s/%s", directory, PQgetvalue(files, i, 0));

		ok = write_file(path, PQgetvalue(files, i, 1));
		free(path);
	}
	PQclear(files);
	if (!ok)
		return QDB_EXIT_FAILED;
	qdb_cli_say("Wrote %s/prometheus.yml, with a read-only token that is valid for 10 years.", directory);
	return QDB_EXIT_OK;
}

const QdbCliCommand qdb_cli_dashboard = {
	.name = "dashboard",
	.help = "print the dashboard's URLs, with a read-only token for 8 hours",
	.run = run_dashboard
};

const QdbCliCommand qdb_cli_prometheus = {
	.name = "prometheus",
	.arguments = "DIRECTORY",
	.min_arguments = 1,
	.max_arguments = 1,
	.help = "write a configuration for Prometheus, with a read-only token",
	.run = run_prometheus
};
