/*-------------------------------------------------------------------------
 *
 * main.c
 *		The program quantadb: its commands, options and help.
 *
 * To add a command, define a QdbCliCommand, list it below, and describe it in
 * quantadb.1 and docs/cli.md.  Shell completion reads the output of --help.
 *
 *-------------------------------------------------------------------------
 */
#include <getopt.h>
#include <locale.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "bin/cli.h"

#define MAX_OPTIONS		32
#define MAX_SECONDS		86400

/* getopt_long() returns this plus the index for a long option. */
#define FIRST_LONG		256

static const QdbCliCommand *const commands[] = {
	&qdb_cli_status,
	&qdb_cli_switchover,
	&qdb_cli_reclone,
	&qdb_cli_pause,
	&qdb_cli_resume,
	&qdb_cli_config,
	&qdb_cli_restart,
	&qdb_cli_upgrade,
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

/* The common options, followed by those of the command. */
static const QdbCliOption *known[MAX_OPTIONS];
static const char *given[MAX_OPTIONS];
static int	nknown = 0;

static void
add_options(const QdbCliOption *options)
{
	for (; options != NULL && options->name != NULL; options++)
	{
		if (nknown == MAX_OPTIONS)
			abort();
		known[nknown++] = options;
	}
}

const char *
qdb_cli_option(const char *name)
{
	for (int i = 0; i < nknown; i++)
	{
		if (strcmp(known[i]->name, name) == 0)
			return given[i];
	}
	abort();
}

static _Noreturn void
exit_with_usage_hint(void)
{
	qdb_cli_hint("Try \"quantadb --help\" or \"quantadb COMMAND --help\".");
	exit(QDB_EXIT_UNKNOWN);
}

int64_t
qdb_cli_duration(const char *name, int64_t default_ms)
{
	const char *text = qdb_cli_option(name);
	char	   *end;
	double		seconds;

	if (text == NULL)
		return default_ms;
	seconds = strtod(text, &end);
	if (*end != '\0' || !(seconds >= 0.1 && seconds <= MAX_SECONDS))
	{
		qdb_cli_error("invalid value for --%s: \"%s\"", name, text);
		qdb_cli_hint("Specify a number of seconds between 0.1 and %d.", MAX_SECONDS);
		exit(QDB_EXIT_UNKNOWN);
	}
	return (int64_t) (seconds * 1000);
}

/* Returns the index of the first argument that is not an option. */
static int
parse_options(int argc, char **argv, bool stop_at_argument)
{
	struct option longs[MAX_OPTIONS + 1] = {0};
	char		letters[2 * MAX_OPTIONS + 2] = {0};
	int			length = 0;
	int			found;

	if (stop_at_argument)
		letters[length++] = '+';
	for (int i = 0; i < nknown; i++)
	{
		longs[i].name = known[i]->name;
		longs[i].has_arg = known[i]->argument != NULL ? required_argument : no_argument;
		longs[i].val = FIRST_LONG + i;
		if (known[i]->letter == 0)
			continue;
		letters[length++] = known[i]->letter;
		if (known[i]->argument != NULL)
			letters[length++] = ':';
	}

	/* getopt_long() begins its messages with argv[0]. */
	argv[0] = "quantadb";
	optind = 0;
	while ((found = getopt_long(argc, argv, letters, longs, NULL)) != -1)
	{
		/* It returns the same character for an error. */
		if (found == '?' && strcmp(argv[optind - 1], "-?") != 0)
			exit_with_usage_hint();
		for (int i = 0; i < nknown; i++)
		{
			if (found == FIRST_LONG + i || found == known[i]->letter)
				given[i] = known[i]->argument != NULL ? optarg : "";
		}
	}
	return optind;
}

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
	printf("\nOptions:\n");
	for (int i = 0; i < nknown; i++)
	{
		const QdbCliOption *option = known[i];
		char		name[64];

		snprintf(name, sizeof(name), "--%s%s%s", option->name, option->argument != NULL ? "=" : "",
				 option->argument != NULL ? option->argument : "");
		if (option->letter != 0)
			printf("  -%c, %-19s %s\n", option->letter, name, option->help);
		else
			printf("      %-19s %s\n", name, option->help);
	}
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
	exit_with_usage_hint();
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
	exit_with_usage_hint();
}

int
main(int argc, char **argv)
{
	const QdbCliCommand *command = NULL;
	QdbExit		status = QDB_EXIT_OK;
	int			first;
	bool		help;

	setlocale(LC_CTYPE, "");
	add_options(common_options);
	first = parse_options(argc, argv, true);
	help = first < argc && strcmp(argv[first], "help") == 0;
	if (help)
	{
		argc -= first;
		argv += first;
		first = parse_options(argc, argv, true);
	}
	if (first < argc)
	{
		command = find_command(argv[first]);
		add_options(command->options);
		argc -= first;
		argv += first;
		first = parse_options(argc, argv, false);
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
