/*-------------------------------------------------------------------------
 *
 * report.c
 *		quantadb report: one archive for a bug report.
 *
 * The members redact their own parts.  Errors of libpq can quote a connection string, so they are printed but not
 * stored.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres_fe.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "pgtar.h"

#include "bin/report/internal.h"

#define TOP_DIRECTORY	"quantadb-report"
#define SAFE_IN_NAMES	"abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-."

/* The members, a server that is none, the data directory, and the summary. */
#define MAX_FILES		(QDB_MAX_MEMBERS + 3)

static struct
{
	char	   *name;
	char	   *text;
}			files[MAX_FILES];
static int	nfiles = 0;

static QdbReportText summary;
static bool is_complete = true;

static QdbReportText
new_text(void)
{
	return (QdbReportText) {qdb_cli_allocated(calloc(1, QDB_REPORT_BYTES)), QDB_REPORT_BYTES};
}

static void
add_file(const char *name, const char *text)
{
	if (nfiles == MAX_FILES)
		abort();
	files[nfiles].name = qdb_format(TOP_DIRECTORY "/%s.txt", name);
	files[nfiles++].text = qdb_format("%.*s", QDB_REPORT_BYTES, text);
}

static void
add_summary(const char *subject, const char *outcome)
{
	qdb_report_line(&summary, "%s: %s", subject, outcome);
	qdb_cli_say("%s: %s", subject, outcome);
}

/* "report" and "missing" can be empty.  A name that had to be changed gets a number, which keeps it unique. */
static void
add_member(const char *node, const char *report, const char *missing)
{
	char		name[QDB_NAME_SIZE];

	strlcpy(name, node, sizeof(name));
	for (char *at = name; *at != '\0'; at++)
		*at = strchr(SAFE_IN_NAMES, *at) != NULL ? *at : '_';
	if (report[0] != '\0')
		add_file(strcmp(name, node) == 0 ? qdb_format("node-%s", name) : qdb_format("node%d-%s", nfiles, name), report);
	is_complete &= missing[0] == '\0';
	add_summary(node, missing[0] == '\0' ? "included" :
				qdb_format("%s, because %s", report[0] != '\0' ? "incomplete" : "missing", missing));
}

static bool
ask_members(int64_t timeout_ms)
{
	PGresult   *parts = qdb_cli_query(2 * timeout_ms + QDB_CLI_QUERY_MS,
									  "SELECT node, report, missing FROM quantadb_report($1::interval) ORDER BY node",
									  qdb_format("%lld ms", (long long) timeout_ms), QDB_CLI_END);

	for (int i = 0; parts != NULL && i < Min(PQntuples(parts), QDB_MAX_MEMBERS + 1); i++)
		add_member(PQgetvalue(parts, i, 0), PQgetvalue(parts, i, 1), PQgetvalue(parts, i, 2));
	PQclear(parts);
	return parts != NULL;
}

/* Prints why it has failed. */
static QdbExit
ask_cluster(int64_t timeout_ms)
{
	PGresult   *rights = qdb_cli_query(QDB_CLI_QUERY_MS, "SELECT pg_has_role('quantadb_admin', 'USAGE')", QDB_CLI_END);
	bool		is_admin;

	if (rights == NULL)
		return qdb_cli_report_failure();
	is_admin = strcmp(PQgetvalue(rights, 0, 0), "t") == 0;
	PQclear(rights);
	if (!is_admin)
	{
		qdb_cli_error("permission denied to make a report");
		qdb_cli_hint("Connect as a member of the role quantadb_admin.");
		return QDB_EXIT_FAILED;
	}
	return ask_members(timeout_ms) ? QDB_EXIT_OK : qdb_cli_report_failure();
}

static bool
write_entries(FILE *archive)
{
	static const char zeros[2 * TAR_BLOCK_SIZE];

	for (int i = 0; i < nfiles; i++)
	{
		char		header[TAR_BLOCK_SIZE];
		size_t		length = strlen(files[i].text);

		if (tarCreateHeader(header, files[i].name, NULL, length, S_IRUSR | S_IWUSR, 0, 0, time(NULL)) != TAR_OK)
			abort();
		fwrite(header, 1, sizeof(header), archive);
		fwrite(files[i].text, 1, length, archive);
		fwrite(zeros, 1, tarPaddingBytesRequired(length), archive);
	}
	fwrite(zeros, 1, sizeof(zeros), archive);
	return !ferror(archive);
}

static bool
refuse_path(const char *path)
{
	qdb_cli_error("could not write file \"%s\": %s", path, strerror(errno));
	qdb_cli_hint("Specify a new file in a directory that you can write to, or \"-\" for standard output.");
	return false;
}

static int
create_file(const char *path)
{
	return open(path, O_WRONLY | O_CREAT | O_EXCL, S_IRUSR | S_IWUSR);
}

/* The file is removed again, so that an interrupted command leaves none. */
static bool
can_create(const char *path)
{
	int			fd = create_file(path);

	return (fd >= 0 && close(fd) == 0 && unlink(path) == 0) || refuse_path(path);
}

/* Returns the descriptor for the archive.  The messages go to standard error from here on. */
static int
take_standard_output(void)
{
	int			fd = dup(STDOUT_FILENO);

	return fd >= 0 && dup2(STDERR_FILENO, STDOUT_FILENO) >= 0 ? fd : -1;
}

/* Writes to "output", or to a new file if that is -1. */
static bool
write_archive(const char *path, int output)
{
	int			fd = output >= 0 ? output : create_file(path);
	FILE	   *archive = fd >= 0 ? fdopen(fd, "w") : NULL;

	if (archive != NULL && write_entries(archive) && fclose(archive) == 0)
		return true;
	(void) refuse_path(path);
	if (fd >= 0 && output < 0)
		(void) unlink(path);
	return false;
}

static const char *
default_path(void)
{
	static char path[64];
	time_t		now = time(NULL);

	strftime(path, sizeof(path), TOP_DIRECTORY "-%Y%m%d-%H%M%S.tar", gmtime(&now));
	return path;
}

static QdbExit
run_report(int count, char **arguments)
{
	const char *path = count > 0 ? arguments[0] : default_path();
	const char *directory = qdb_cli_option("pgdata");
	int64_t		timeout_ms = qdb_cli_duration("timeout", 10000);
	QdbReportText local = new_text();
	char		now[QDB_TIME_TEXT_SIZE];
	int			output = -1;
	QdbExit		status;

	if (strcmp(path, "-") == 0 ? (output = take_standard_output()) < 0 && !refuse_path(path) : !can_create(path))
		return QDB_EXIT_FAILED;
	summary = new_text();
	qdb_report_line(&summary, "Written by quantadb %s at %s.", QDB_VERSION,
					qdb_write_utc(time(NULL) * INT64_C(1000000), now));
	if (directory != NULL && !qdb_report_from_files(&local, directory))
		return QDB_EXIT_UNKNOWN;
	qdb_cli_accept_any_host();
	status = ask_cluster(timeout_ms);
	if (status == QDB_EXIT_UNKNOWN && directory == NULL)
		qdb_cli_hint("List several members with --host, or name the data directory of a stopped server with --pgdata.");
	if (status != QDB_EXIT_OK && directory == NULL)
		return status;
	if (status != QDB_EXIT_OK)
		add_member("running members", "", "none could be asked");
	if (directory != NULL)
	{
		add_file("data-directory", local.data);
		add_summary("data directory", "included");
	}
	add_file("summary", summary.data);
	if (!write_archive(path, output))
		return QDB_EXIT_FAILED;
	qdb_cli_say("Wrote %s. It has the names of hosts, nodes and files; read it before you send it.",
				output >= 0 ? "the archive" : path);
	if (!is_complete)
		qdb_cli_say("For a member that is not included, run \"quantadb report --pgdata=DIRECTORY\" on its machine.");
	return is_complete ? QDB_EXIT_OK : QDB_EXIT_DEGRADED;
}

static const QdbCliOption options[] = {
	{"pgdata", 'D', "DIRECTORY", "also read this data directory, whose server can be down"},
	{"timeout", 0, "SECONDS", "how long to wait for the other members (default: 10)"},
	{NULL}
};

const QdbCliCommand qdb_cli_report = {
	.name = "report",
	.arguments = "[FILE]",
	.max_arguments = 1,
	.help = "write an archive for a bug report, without secrets or rows",
	.options = options,
	.run = run_report
};
