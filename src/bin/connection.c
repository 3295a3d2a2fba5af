/*-------------------------------------------------------------------------
 *
 * connection.c
 *		The connection to a member, and statements with a time limit.
 *
 * Servers restart during the operations that this program requests, so the
 * connection is opened on demand, and closed after any failure.
 *
 * Other roles may be able to create objects in the extension's schema, which is often "public", and those could match
 * better than PostgreSQL's own.  So that schema is not in the search path.  It is put in front of the names that belong
 * to the extension, and a name that the installed version lacks is not found at all.
 *
 *-------------------------------------------------------------------------
 */
#include <errno.h>
#include <poll.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "bin/cli.h"

#define MAX_PARAMETERS	8
#define MAX_KEYWORDS	128

/* A standby refuses every query if the default isolation level is serializable. */
#define READ_COMMITTED	"SET default_transaction_isolation = 'read committed'"

#define NAME_CHARACTERS	"abcdefghijklmnopqrstuvwxyz0123456789_"

/* One row for each function and view. */
static const char *const extension_query =
"SELECT extversion, extnamespace::regnamespace, coalesce(proname, relname) FROM pg_extension e"
" JOIN pg_depend ON refclassid = e.tableoid AND refobjid = e.oid AND deptype = 'e'"
" LEFT JOIN pg_proc p ON classid = 'pg_proc'::regclass AND objid = p.oid"
" LEFT JOIN pg_class c ON classid = 'pg_class'::regclass AND objid = c.oid"
" WHERE extname = $1 AND coalesce(proname, relname) IS NOT NULL";

enum
{
	EXTENSION_VERSION, EXTENSION_SCHEMA, EXTENSION_OBJECT
};

static PGconn *connection = NULL;
static PGresult *extension = NULL;
static char *password = NULL;
static bool any_host = false;
static const char *extension_name = "quantadb";
static const char *session_attributes = NULL;

static struct
{
	char	   *message;
	const char *hint;
	bool		refused;		/* the server rejected the statement */
	bool		sent;
	bool		conflict;		/* with recovery */
}			failure;

int64_t
qdb_cli_now_ms(void)
{
	struct timespec now;

	clock_gettime(CLOCK_MONOTONIC, &now);
	return (int64_t) now.tv_sec * 1000 + now.tv_nsec / 1000000;
}

void
qdb_cli_sleep(int64_t ms)
{
	(void) poll(NULL, 0, (int) ms);
}

static void
fail(const char *message, const char *hint)
{
	size_t		length;

	free(failure.message);
	failure.message = qdb_cli_allocated(strdup(message));
	length = strlen(failure.message);
	if (length > 0 && failure.message[length - 1] == '\n')
		failure.message[length - 1] = '\0';
	failure.hint = hint;
	failure.refused = false;
	failure.sent = false;
	/* libpq has no SQLSTATE for a failed login. */
	failure.conflict = strstr(failure.message, "conflict with recovery") != NULL;
	qdb_cli_disconnect();
}

bool
qdb_cli_outcome_unknown(void)
{
	return failure.sent && !failure.refused;
}

bool
qdb_cli_was_refused(void)
{
	return failure.refused;
}

bool
qdb_cli_met_conflict(void)
{
	return failure.conflict;
}

bool
qdb_cli_is_connected_to(const char *port)
{
	PQconninfoOption *options = PQconninfo(connection);
	bool		direct = options != NULL && strcmp(PQport(connection), port) == 0;

	for (const PQconninfoOption *option = options; direct && option->keyword != NULL; option++)
		direct = strncmp(option->keyword, "host", 4) != 0 || option->val == NULL || strchr(option->val, ',') == NULL;
	PQconninfoFree(options);
	return direct;
}

void
qdb_cli_disconnect(void)
{
	PQfinish(connection);
	connection = NULL;
}

/* The server converts the names that it lists, but not the name in a connection request. */
static unsigned char *
stored_name(const char *name)
{
	PGresult   *result = qdb_cli_query(QDB_CLI_QUERY_MS, "SELECT convert_to($1, getdatabaseencoding()) || decode('00', 'hex')", name, QDB_CLI_END);
	unsigned char *bytes;
	size_t		length;

	if (result == NULL)
		return NULL;
	bytes = qdb_cli_allocated(PQunescapeBytea((const unsigned char *) PQgetvalue(result, 0, 0), &length));
	PQclear(result);
	return bytes;
}

PGconn *
qdb_cli_connect_to_database(const char *name)
{
	PQconninfoOption *options = PQconninfo(connection);
	unsigned char *stored = stored_name(name);
	const char *keywords[MAX_KEYWORDS + 1] = {0};
	const char *values[MAX_KEYWORDS + 1] = {0};
	PGconn	   *opened = NULL;

	/* If the query has failed, the connection attempt shows why. */
	if (stored != NULL)
		name = (const char *) stored;
	for (int i = 0; options != NULL && options[i].keyword != NULL && i < MAX_KEYWORDS; i++)
	{
		keywords[i] = options[i].keyword;
		values[i] = strcmp(keywords[i], "dbname") == 0 ? name : options[i].val;
	}
	if (options != NULL)
		opened = PQconnectdbParams(keywords, values, 0);
	/* If this fails, so does the caller's first query. */
	if (PQstatus(opened) == CONNECTION_OK)
		PQclear(PQexec(opened, READ_COMMITTED));
	PQconninfoFree(options);
	PQfreemem(stored);
	return opened;
}

QdbExit
qdb_cli_report_failure(void)
{
	const char *message = failure.message;

	if (strncmp(message, "ERROR:  ", 8) == 0)
		message += 8;
	qdb_cli_error("%s", message);
	if (failure.hint != NULL)
		qdb_cli_hint("%s", failure.hint);
	return failure.refused ? QDB_EXIT_FAILED : QDB_EXIT_UNKNOWN;
}

/* A lost connection, a shutdown or a timeout says nothing about the request. */
static bool
is_refusal(const PGresult *result)
{
	const char *sqlstate = PQresultErrorField(result, PG_DIAG_SQLSTATE);

	return sqlstate != NULL && strncmp(sqlstate, "08", 2) != 0 && strncmp(sqlstate, "57", 2) != 0 &&
		strncmp(sqlstate, "40", 2) != 0;
}

static bool
is_conflict(const PGresult *result)
{
	const char *sqlstate = PQresultErrorField(result, PG_DIAG_SQLSTATE);

	return sqlstate != NULL && (strcmp(sqlstate, "40001") == 0 || strcmp(sqlstate, "40P01") == 0);
}

/* Returns false if the time ran out.  libpq reports a broken connection with the next result. */
static bool
await_result(int64_t deadline)
{
	while (PQisBusy(connection))
	{
		struct pollfd input = {.fd = PQsocket(connection),.events = POLLIN};
		int64_t		left = deadline - qdb_cli_now_ms();

		if (left <= 0 || (poll(&input, 1, (int) left) < 0 && errno != EINTR))
			return false;
		if (!PQconsumeInput(connection))
			break;
	}
	return true;
}

static PGresult *
execute(int64_t timeout_ms, const char *sql, int count, const char *const *parameters)
{
	int64_t		deadline = qdb_cli_now_ms() + timeout_ms;
	PGresult   *result = NULL;
	bool		refused;

	if (!PQsendQueryParams(connection, sql, count, NULL, parameters, NULL, NULL, 0))
	{
		fail(PQerrorMessage(connection), NULL);
		return NULL;
	}
	if (!await_result(deadline))
	{
		fail("timed out waiting for the server", NULL);
		failure.sent = true;
		return NULL;
	}
	result = PQgetResult(connection);
	if (PQresultStatus(result) == PGRES_TUPLES_OK || PQresultStatus(result) == PGRES_COMMAND_OK)
	{
		/* The answer stands even if the server closes the connection after it. */
		PGresult   *extra = NULL;

		if (!await_result(deadline) || (extra = PQgetResult(connection)) != NULL)
			qdb_cli_disconnect();
		PQclear(extra);
		return result;
	}
	refused = is_refusal(result);
	fail(PQerrorMessage(connection), NULL);
	failure.sent = true;
	failure.refused = refused;
	failure.conflict |= is_conflict(result);
	PQclear(result);
	return NULL;
}

static PGconn *
try_connection(void)
{
	/* A connection string in dbname overrides the keywords before it. */
	const char *keywords[] = {"host", "port", "user", "password", "fallback_application_name", "client_encoding",
	"connect_timeout", "target_session_attrs", "dbname", NULL};
	const char *values[] = {qdb_cli_option("host"), qdb_cli_option("port"), qdb_cli_option("username"), password, "quantadb",
		getenv("PGCLIENTENCODING") == NULL ? "auto" : NULL,
	getenv("PGCONNECT_TIMEOUT") == NULL ? "10" : NULL, session_attributes, qdb_cli_option("dbname"), NULL};
	bool		use_default = getenv("PGDATABASE") == NULL;
	PGconn	   *opened;

	/* As a keyword, the default would override a service file. */
	if (use_default)
		setenv("PGDATABASE", "postgres", 1);
	opened = PQconnectdbParams(keywords, values, 1);
	if (use_default)
		unsetenv("PGDATABASE");
	return qdb_cli_allocated(opened);
}

void
qdb_cli_accept_any_host(void)
{
	any_host = true;
}

void
qdb_cli_require_primary(void)
{
	session_attributes = "primary";
}

void
qdb_cli_use_extension(const char *name)
{
	extension_name = name;
}

/* What follows the first n entries of a list, or NULL if it has no more. */
static const char *
skip_entries(const char *list, int n)
{
	for (; list != NULL && n > 0; n--)
	{
		list = strchr(list, ',');
		if (list != NULL)
			list++;
	}
	return list;
}

/* An empty entry stands for a default, and a single port for that of all hosts. */
static bool
entry_matches(const char *list, int n, const char *value)
{
	const char *entry = skip_entries(list, n);
	size_t		length = entry != NULL ? strcspn(entry, ",") : 0;

	return length == 0 || (length == strlen(value) && strncmp(entry, value, length) == 0);
}

static const char *
option_value(const PQconninfoOption *options, const char *keyword)
{
	while (options->keyword != NULL && strcmp(options->keyword, keyword) != 0)
		options++;
	return options->keyword != NULL && options->val != NULL && options->val[0] != '\0' ? options->val : NULL;
}

/* Connects to the hosts after the one at which libpq gave up.  Returns NULL if there are none. */
static PGconn *
try_later_hosts(PGconn *failed)
{
	PQconninfoOption *options = qdb_cli_allocated(PQconninfo(failed));
	const char *hosts = option_value(options, option_value(options, "host") != NULL ? "host" : "hostaddr");
	const char *ports = option_value(options, "port");
	const char *keywords[MAX_KEYWORDS + 1] = {0};
	const char *values[MAX_KEYWORDS + 1] = {0};
	PGconn	   *opened = NULL;
	int			n = 0;

	while (skip_entries(hosts, n) != NULL &&
		   !(entry_matches(hosts, n, PQhost(failed)) && entry_matches(ports, n, PQport(failed))))
		n++;
	for (int i = 0; i < MAX_KEYWORDS && options[i].keyword != NULL; i++)
	{
		const char *rest = skip_entries(options[i].val, n + 1);
		bool		is_list = strncmp(options[i].keyword, "host", 4) == 0 || strcmp(options[i].keyword, "port") == 0;

		keywords[i] = options[i].keyword;
		values[i] = is_list && rest != NULL ? rest : options[i].val;
	}
	if (skip_entries(hosts, n + 1) != NULL)
		opened = qdb_cli_allocated(PQconnectdbParams(keywords, values, 0));
	PQconninfoFree(options);
	return opened;
}

/*
 * libpq stops at the first server that answers, even if that one has no free connection slot.  It does not tell the
 * SQLSTATE, so every rejection is treated alike.  If no host works, the first failure is reported.
 */
static void
pass_over_rejections(void)
{
	PGconn	   *later = try_later_hosts(connection);

	while (later != NULL && PQstatus(later) != CONNECTION_OK)
	{
		PGconn	   *failed = later;

		later = try_later_hosts(failed);
		PQfinish(failed);
	}
	if (later == NULL)
		return;
	PQfinish(connection);
	connection = later;
}

static bool
set_parameter(const char *statement)
{
	PGresult   *result = execute(QDB_CLI_QUERY_MS, statement, 0, NULL);

	if (result == NULL)
		failure.sent = failure.refused = false;
	else if (connection == NULL)
		fail("server closed the connection unexpectedly", NULL);
	PQclear(result);
	return connection != NULL;
}

static void
fail_for_extension(const char *problem, const char *before_name, const char *after_name)
{
	static char hint[256];
	char		message[256];

	snprintf(message, sizeof(message), "extension \"%s\" %s in this database", extension_name, problem);
	snprintf(hint, sizeof(hint), "%s %s%s.", before_name, extension_name, after_name);
	fail(message, hint);
}

static bool
read_extension(void)
{
	PGresult   *result = execute(QDB_CLI_QUERY_MS, extension_query, 1, &extension_name);
	const char *version = PQntuples(result) > 0 ? PQgetvalue(result, 0, EXTENSION_VERSION) : "";

	if (result == NULL)
		failure.sent = failure.refused = false;
	else if (PQntuples(result) == 0)
		fail_for_extension("is not installed",
						   "Specify a database that has the extension with --dbname, or run CREATE EXTENSION", "");
	else if (strverscmp(version, "0.5.0") < 0)
		fail_for_extension("is older than version 0.5.0",
						   "When all members run release 0.5.0 or a later one, run ALTER EXTENSION", " UPDATE");
	else if (connection == NULL)
		fail("server closed the connection unexpectedly", NULL);
	PQclear(extension);
	extension = result;
	return connection != NULL;
}

static bool
open_connection(void)
{
	connection = try_connection();
	if (PQstatus(connection) != CONNECTION_OK && PQconnectionNeedsPassword(connection) && password == NULL &&
		qdb_cli_option("no-password") == NULL && isatty(STDIN_FILENO))
	{
		const char *typed = getpass("Password: ");

		password = qdb_cli_allocated(strdup(typed != NULL ? typed : ""));
		PQfinish(connection);
		connection = try_connection();
	}
	if (PQstatus(connection) != CONNECTION_OK && any_host && PQhost(connection) != NULL)
		pass_over_rejections();
	if (PQstatus(connection) != CONNECTION_OK)
	{
		fail(PQerrorMessage(connection), NULL);
		return false;
	}
	return set_parameter(READ_COMMITTED) && set_parameter("SET search_path = pg_catalog, pg_temp") && read_extension();
}

bool
qdb_cli_read_extension(void)
{
	return connection != NULL ? read_extension() : open_connection();
}

static bool
belongs_to_extension(const char *name, size_t length)
{
	for (int row = 0; row < PQntuples(extension); row++)
	{
		const char *object = PQgetvalue(extension, row, EXTENSION_OBJECT);

		if (strlen(object) == length && strncmp(object, name, length) == 0)
			return true;
	}
	return false;
}

char *
qdb_cli_qualify(const char *sql)
{
	char	   *text;
	size_t		size;
	FILE	   *out = qdb_cli_allocated(open_memstream(&text, &size));
	bool		in_literal = false;

	while (*sql != '\0')
	{
		size_t		length = strspn(sql, NAME_CHARACTERS);

		if (length == 0)
		{
			in_literal ^= *sql == '\'';
			length = 1;
		}
		else if (!in_literal && belongs_to_extension(sql, length))
			fprintf(out, "%s.", PQgetvalue(extension, 0, EXTENSION_SCHEMA));
		fwrite(sql, 1, length, out);
		sql += length;
	}
	return qdb_cli_allocated(fclose(out) == 0 ? text : NULL);
}

PGresult *
qdb_cli_query(int64_t timeout_ms, const char *sql,...)
{
	const char *parameters[MAX_PARAMETERS];
	const char *parameter;
	int			count = 0;
	va_list		arguments;
	char	   *qualified;
	PGresult   *result;

	va_start(arguments, sql);
	while ((parameter = va_arg(arguments, const char *)) != NULL)
	{
		if (count == MAX_PARAMETERS)
			abort();
		parameters[count++] = parameter;
	}
	va_end(arguments);
	if (connection == NULL && !open_connection())
		return NULL;
	qualified = qdb_cli_qualify(sql);
	result = execute(timeout_ms, qualified, count, parameters);
	free(qualified);
	return result;
}

QdbExit
qdb_cli_request(const char *sql, const char *done)
{
	PGresult   *result = qdb_cli_query(QDB_CLI_REQUEST_MS, sql, QDB_CLI_END);

	if (result == NULL)
		return qdb_cli_report_failure();
	PQclear(result);
	qdb_cli_say("%s", done);
	return QDB_EXIT_OK;
}
