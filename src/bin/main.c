/*-------------------------------------------------------------------------
 *
 * main.c
 *		The program quantadb: its commands and help.
 *
 * To add a command, define a QdbCliCommand, list it below, and describe it in
 * quantadb.1 and docs/reference/cli.md.  Shell completion reads the output of --help.
 *
 *-------------------------------------------------------------------------
 */
#include <locale.h>
#include <stdio.h>
#include <string.h>

#include "bin/cli.h"

static const QdbCliCommand *const commands[] = {
	&qdb_cli_status,
	&qdb_cli_history,
	&qdb_cli_dashboard,
	&qdb_cli_prometheus,
	&qdb_cli_switchover,
	&qdb_cli_drain,
	&qdb_cli_undrain,
	&qdb_cli_reclone,
	&qdb_cli_verify,
	&qdb_cli_checksums,
	&qdb_cli_pause,
	&qdb_cli_resume,
	&qdb_cli_config,
	&qdb_cli_restart,
	&qdb_cli_upgrade,
	&qdb_cli_migrate,
	&qdb_cli_report,
	NULL
};

static const QdbCliOption common_options[] = {
	{"host", 'h', "HOST", "host or socket directory of a member, or a list of them"},
	{"port", 'p', "PORT", "PostgreSQL port"},
	{"username", 'U', "NAME", "database user"},
	{"dbname", 'd', "DBNAME", "database that has the extension, or a connection string"},
	{"no-password", 'w', NULL, "never prompt for a password"},
	{"version", 'V', NULL, "show the version"},
	{"help", '?', NULL, "show this help"},
	{NULL}
};

static void
print_help(const QdbCliCommand *command)
{
	if (command != NULL)
		printf("quantadb %s: %s\n\nUsage:\n  quantadb %s [OPTION]...%s%s\n", command->name, command->help, command->name,
			   command->arguments != NULL ? " " : "", command->arguments != NULL ? command->arguments : "");
	else
	{
		printf("quantadb shows and operates a QuantaDB cluster.\n\n"
			   "Usage:\n  quantadb COMMAND [OPTION]... [ARGUMENT]...\n\nCommands:\n");
		for (int i = 0; commands[i] != NULL; i++)
			printf("  %-12s %s\n", commands[i]->name, commands[i]->help);
	}
	qdb_cli_print_options();
}

static const QdbCliCommand *
find_command(const char *name)
{
	for (int i = 0; commands[i] != NULL; i++)
	{
		if (strcmp(commands[i]->name, name) == 0)
			return commands[i];
	}
	qdb_cli_error("unrecognized command \"%s\"", name);
	qdb_cli_fail_usage();
}

static QdbExit
run_command(const QdbCliCommand *command, int count, char **arguments)
{
	if (command == NULL)
		qdb_cli_error("no command specified");
	else if (count < command->min_arguments)
		qdb_cli_error("too few arguments: expected \"quantadb %s %s\"", command->name, command->arguments);
	else if (count > command->max_arguments)
		qdb_cli_error("too many arguments (first is \"%s\")", arguments[command->max_arguments]);
	else
		return command->run(count, arguments);
	qdb_cli_fail_usage();
}

int
main(int argc, char **argv)
{
	const QdbCliCommand *command = NULL;
	QdbExit		status = QDB_EXIT_OK;
	int			first;
	bool		help;

	setlocale(LC_CTYPE, "");
	qdb_cli_add_options(common_options);
	first = qdb_cli_parse_options(argc, argv, true);
	help = first < argc && strcmp(argv[first], "help") == 0;
	if (help)
	{
		argc -= first;
		argv += first;
		first = qdb_cli_parse_options(argc, argv, true);
	}
	if (first < argc)
	{
		command = find_command(argv[first]);
		qdb_cli_add_options(command->options);
		argc -= first;
		argv += first;
		first = qdb_cli_parse_options(argc, argv, false);
	}
	if (help || qdb_cli_option("help") != NULL)
		print_help(command);
	else if (qdb_cli_option("version") != NULL)
		printf("quantadb (QuantaDB) %s\n", QDB_VERSION);
	else
		status = run_command(command, argc - first, argv + first);
	if (fflush(stdout) != 0 || ferror(stdout))
	{
		qdb_cli_error("could not write to standard output");
		return QDB_EXIT_UNKNOWN;
	}
	return status;
}
