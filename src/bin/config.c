/*-------------------------------------------------------------------------
 *
 * config.c
 *		quantadb config: show and change the configuration of all members.
 *
 *-------------------------------------------------------------------------
 */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "bin/cli.h"

/* The server gives up on a change after a minute. */
#define REQUEST_MS		75000

#define MAX_PARAMETERS	1000
#define MAX_RULE_BYTES	(64 * 1024)

/* The shared rules get a row for each line. */
static const char *const show_query =
"SELECT name AS \"NAME\", translate(line, E'\\t', ' ') AS \"VALUE\" FROM quantadb_configuration,"
" regexp_split_to_table(rtrim(value, E'\\n'), E'\\r?\\n') WITH ORDINALITY AS lines (line, n)"
" ORDER BY name = 'pg_hba.conf', name, n";

static bool needs_restart = false;

static QdbExit
show(void)
{
	PGresult   *result = qdb_cli_query(QDB_CLI_QUERY_MS, show_query, QDB_CLI_END);

	if (result == NULL)
		return qdb_cli_report_failure();
	if (PQntuples(result) == 0)
		qdb_cli_say("Nothing is set for the whole cluster.");
	else
		qdb_cli_print_table(result);
	PQclear(result);
	return QDB_EXIT_OK;
}

/* The result has a node and its status in each row. */
static QdbExit
report_change(const char *name, PGresult *result)
{
	if (result == NULL)
	{
		QdbExit		status = qdb_cli_report_failure();

		if (qdb_cli_outcome_unknown())
			qdb_cli_hint("Run \"quantadb config\" to see whether %s was changed.", name);
		return status;
	}
	for (int row = 0; row < PQntuples(result); row++)
	{
		qdb_cli_say("%s on %s: %s", name, PQgetvalue(result, row, 0), PQgetvalue(result, row, 1));
		needs_restart |= strcmp(PQgetvalue(result, row, 1), "restart required") == 0;
	}
	PQclear(result);
	return QDB_EXIT_OK;
}

static QdbExit
usage_error(const char *message, const char *argument)
{
	qdb_cli_error("%s \"%s\"", message, argument);
	qdb_cli_hint("Use \"set NAME=VALUE...\", \"reset NAME...\", \"share-hba [FILE]\" or \"unshare-hba\".");
	return QDB_EXIT_UNKNOWN;
}

/* A value such as "'/a b/copy' '%p'" has quotes inside too, and is meant as it stands. */
static bool
is_quoted(const char *value)
{
	return value[0] == '\'' && strchr(value + 1, '\'') == value + strlen(value) - 1;
}

/* With NAME=VALUE, a negative value cannot be mistaken for an option. */
static QdbExit
alter(bool set, int count, char **arguments)
{
	QdbExit		status = QDB_EXIT_OK;

	for (int i = 0; i < count; i++)
	{
		if ((strchr(arguments[i], '=') != NULL) != set)
			return usage_error(set ? "missing \"=\" and value after" : "unexpected value in", arguments[i]);
		if (set && is_quoted(strchr(arguments[i], '=') + 1))
		{
			qdb_cli_error("the quotes in \"%s\" would become part of the value", arguments[i]);
			qdb_cli_hint("Quote the value only for the shell. If the quotes belong to it, use quantadb_alter_system().");
			return QDB_EXIT_UNKNOWN;
		}
	}
	for (int i = 0; i < count && status == QDB_EXIT_OK; i++)
	{
		char	   *value = arguments[i];
		const char *name = strsep(&value, "=");

		status = report_change(name, set ?
							   qdb_cli_query(REQUEST_MS, "SELECT * FROM quantadb_alter_system($1, $2) ORDER BY 1", name, value, QDB_CLI_END) :
							   qdb_cli_query(REQUEST_MS, "SELECT * FROM quantadb_alter_system($1, NULL) ORDER BY 1", name, QDB_CLI_END));
	}
	if (needs_restart)
		qdb_cli_say("Run \"quantadb restart --pending\" to apply the pending changes.");
	return status;
}

/* Returns NULL after printing an error. */
static const char *
read_rules(const char *path)
{
	static char rules[MAX_RULE_BYTES + 1];
	FILE	   *file = strcmp(path, "-") == 0 ? stdin : fopen(path, "r");
	size_t		length = file != NULL ? fread(rules, 1, sizeof(rules), file) : 0;
	const char *problem = NULL;

	if (file == NULL || ferror(file))
		problem = strerror(errno);
	else if (length > MAX_RULE_BYTES)
		problem = "the file is larger than 64 kB";
	else if (length == 0 || memchr(rules, '\0', length) != NULL)
		problem = "the file is empty or contains a zero byte";
	if (file != NULL)
		fclose(file);
	if (problem != NULL)
		qdb_cli_error("could not read rules from \"%s\": %s", path, problem);
	return problem == NULL ? rules : NULL;
}

static QdbExit
share_hba(const char *path)
{
	const char *rules;

	if (path == NULL)
		return report_change("pg_hba.conf", qdb_cli_query(REQUEST_MS, "SELECT * FROM quantadb_share_hba() ORDER BY 1", QDB_CLI_END));
	rules = read_rules(path);
	if (rules == NULL)
		return QDB_EXIT_UNKNOWN;
	return report_change("pg_hba.conf", qdb_cli_query(REQUEST_MS, "SELECT * FROM quantadb_share_hba($1) ORDER BY 1", rules, QDB_CLI_END));
}

static QdbExit
run_config(int count, char **arguments)
{
	const char *action = count > 0 ? arguments[0] : "show";

	if (strcmp(action, "set") == 0 || strcmp(action, "reset") == 0)
		return count > 1 ? alter(strcmp(action, "set") == 0, count - 1, arguments + 1) : usage_error("missing parameter after", action);
	if (strcmp(action, "share-hba") == 0)
		return count <= 2 ? share_hba(count == 2 ? arguments[1] : NULL) : usage_error("unexpected argument", arguments[2]);
	if (strcmp(action, "show") != 0 && strcmp(action, "unshare-hba") != 0)
		return usage_error("unrecognized action", action);
	if (count > 1)
		return usage_error("unexpected argument", arguments[1]);
	if (strcmp(action, "show") == 0)
		return show();
	return report_change("pg_hba.conf", qdb_cli_query(REQUEST_MS, "SELECT * FROM quantadb_unshare_hba() ORDER BY 1", QDB_CLI_END));
}

const QdbCliCommand qdb_cli_config = {
	.name = "config",
	.arguments = "[show | set NAME=VALUE... | reset NAME... | share-hba [FILE] | unshare-hba]",
	.max_arguments = 1 + MAX_PARAMETERS,
	.help = "show or change the configuration of all members",
	.run = run_config
};
