/*-------------------------------------------------------------------------
 *
 * config.c
 *		quantadb config: show and change the configuration of all members.
 *
 *-------------------------------------------------------------------------
 */
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "bin/cli.h"

/* The server gives up on a change after a minute. */
#define REQUEST_MS		75000

#define HBA				"pg_hba.conf"
#define MAX_PARAMETERS	1000
#define MAX_RULE_BYTES	(64 * 1024)
#define BYTE_ORDER_MARK	"\xEF\xBB\xBF"

/* The shared rules get a row for each line. */
static const char *const show_query =
"SELECT name AS \"NAME\", translate(line, E'\\t', ' ') AS \"VALUE\" FROM quantadb_configuration,"
" regexp_split_to_table(rtrim(value, E'\\n'), E'\\r?\\n') WITH ORDINALITY AS lines (line, n)"
" ORDER BY name = 'pg_hba.conf', name, n";

static const char *const show_json_query =
"SELECT array_to_json(ARRAY(SELECT c FROM quantadb_configuration c ORDER BY name = 'pg_hba.conf', name))";

/* The first parameter names what is changed.  Each row has a node, its status, and the whole result as JSON. */
#define CHANGE_QUERY(call) \
	"WITH c AS MATERIALIZED (SELECT * FROM " call ")," \
	" j AS (SELECT $1::text AS name, ARRAY(SELECT c FROM c ORDER BY node) AS nodes)" \
	" SELECT node, status, row_to_json(j) FROM j LEFT JOIN c ON true ORDER BY node"

#define ALTER_QUERY(value)	CHANGE_QUERY("quantadb_alter_system($1::text, " value "::text)")
#define SHARE_QUERY(rules)	CHANGE_QUERY("quantadb_share_hba(" rules "::text)")

/* DEFAULT resets a parameter, unless it is one of the parameter's values. */
#define DEFAULT_VALUE	"(SELECT 'default' FROM pg_settings WHERE lower(name) = lower($1) AND 'default' = ANY (enumvals))"

static bool json = false;
static bool needs_restart = false;

static QdbExit
show(void)
{
	PGresult   *result = qdb_cli_query(QDB_CLI_QUERY_MS, json ? show_json_query : show_query, QDB_CLI_END);

	if (result == NULL)
		return qdb_cli_report_failure();
	if (json)
		puts(PQgetvalue(result, 0, 0));
	else if (PQntuples(result) == 0)
		qdb_cli_say("Nothing is set for the whole cluster.");
	else
		qdb_cli_print_table(result);
	PQclear(result);
	return QDB_EXIT_OK;
}

/* The result is that of a CHANGE_QUERY. */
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
	if (json)
		puts(PQgetvalue(result, 0, 2));
	for (int row = 0; !json && row < PQntuples(result) && !PQgetisnull(result, row, 0); row++)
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

/*
 * Is it one string as in postgresql.conf?  A value such as "'/a b/copy' '%p'"
 * has single quotes inside too, and is meant as it stands.
 */
static bool
is_quoted(const char *value)
{
	if (*value != '\'')
		return false;
	while ((value = strchr(value + 1, '\'')) != NULL && value[1] == '\'')
		value++;
	return value != NULL && value[1 + strspn(value + 1, " \t")] == '\0';
}

static void
cut_trailing(char *text, const char *characters)
{
	size_t		length = strlen(text);

	while (length > 0 && strchr(characters, text[length - 1]) != NULL)
		text[--length] = '\0';
}

/*
 * Splits NAME=VALUE or NAME = VALUE, and returns the value or NULL.  Other
 * spaces can be meant, as in log_line_prefix, but the end of a line is not.
 */
static char *
split_assignment(char **name)
{
	char	   *value = strchr(*name, '=');

	cut_trailing(*name, "\r\n");
	if (value != NULL)
	{
		bool		spaced = value > *name && strchr(" \t", value[-1]) != NULL;

		*value++ = '\0';
		if (spaced)
			value += strspn(value, " \t");
	}
	*name += strspn(*name, " \t");
	cut_trailing(*name, " \t");
	return value;
}

static QdbExit
alter_one(const char *name, const char *value)
{
	PGresult   *result;

	if (value == NULL)
		result = qdb_cli_query(REQUEST_MS, ALTER_QUERY("NULL"), name, QDB_CLI_END);
	else if (strcasecmp(value, "DEFAULT") == 0)
		result = qdb_cli_query(REQUEST_MS, ALTER_QUERY(DEFAULT_VALUE), name, QDB_CLI_END);
	else
		result = qdb_cli_query(REQUEST_MS, ALTER_QUERY("$2"), name, value, QDB_CLI_END);
	return report_change(name, result);
}

/* With NAME=VALUE, a negative value cannot be mistaken for an option. */
static QdbExit
alter(bool set, int count, char **names)
{
	const char *values[MAX_PARAMETERS];
	QdbExit		status = QDB_EXIT_OK;

	for (int i = 0; i < count; i++)
	{
		if ((strchr(names[i], '=') != NULL) != set)
			return usage_error(set ? "missing \"=\" and value after" : "unexpected value in", names[i]);
		values[i] = split_assignment(&names[i]);
		if (values[i] != NULL && is_quoted(values[i] + strspn(values[i], " \t")))
		{
			qdb_cli_error("the quotes in \"%s=%s\" would become part of the value", names[i], values[i]);
			qdb_cli_hint("Quote the value only for the shell. If the quotes belong to it, use quantadb_alter_system().");
			return QDB_EXIT_UNKNOWN;
		}
	}
	for (int i = 0; i < count && status == QDB_EXIT_OK; i++)
		status = alter_one(names[i], values[i]);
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
	{
		qdb_cli_error("could not read rules from \"%s\": %s", path, problem);
		return NULL;
	}

	/* The server skips it too, but the database's encoding may not have it. */
	return strncmp(rules, BYTE_ORDER_MARK, strlen(BYTE_ORDER_MARK)) == 0 ? rules + strlen(BYTE_ORDER_MARK) : rules;
}

static QdbExit
share_hba(const char *path)
{
	const char *rules;

	if (path == NULL)
		return report_change(HBA, qdb_cli_query(REQUEST_MS, SHARE_QUERY("NULL"), HBA, QDB_CLI_END));
	rules = read_rules(path);
	if (rules == NULL)
		return QDB_EXIT_UNKNOWN;
	return report_change(HBA, qdb_cli_query(REQUEST_MS, SHARE_QUERY("$2"), HBA, rules, QDB_CLI_END));
}

static QdbExit
run_config(int count, char **arguments)
{
	const char *action = count > 0 ? arguments[0] : "show";

	json = qdb_cli_option("json") != NULL;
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
	return report_change(HBA, qdb_cli_query(REQUEST_MS, CHANGE_QUERY("quantadb_unshare_hba()"), HBA, QDB_CLI_END));
}

static const QdbCliOption options[] = {
	{"json", 0, NULL, "print one line of JSON for the list, or for each change"},
	{NULL}
};

const QdbCliCommand qdb_cli_config = {
	.name = "config",
	.arguments = "[show | set NAME=VALUE... | reset NAME... | share-hba [FILE] | unshare-hba]",
	.max_arguments = 1 + MAX_PARAMETERS,
	.help = "show or change the configuration of all members",
	.options = options,
	.run = run_config
};
