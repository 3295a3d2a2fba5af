/*-------------------------------------------------------------------------
 *
 * options.c
 *		The options on the command line.
 *
 *-------------------------------------------------------------------------
 */
#include <getopt.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "bin/cli.h"

#define MAX_OPTIONS		32
#define MAX_SECONDS		86400

/* getopt_long() returns this plus the index for a long option. */
#define FIRST_LONG		256

/* The common options, followed by those of the command. */
static const QdbCliOption *known[MAX_OPTIONS];
static const char *given[MAX_OPTIONS];
static int	nknown = 0;

void
qdb_cli_add_options(const QdbCliOption *options)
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

void
qdb_cli_fail_usage(void)
{
	qdb_cli_hint("Try \"quantadb --help\" or \"quantadb COMMAND --help\".");
	exit(QDB_EXIT_UNKNOWN);
}

/* Returns 0 for an unknown unit. */
static double
seconds_in(const char *unit)
{
	static const struct
	{
		const char *name;
		double		seconds;
	}			units[] = {{"", 1}, {"ms", 0.001}, {"s", 1}, {"min", 60}, {"h", 3600}, {"d", 86400}};

	for (size_t i = 0; i < sizeof(units) / sizeof(units[0]); i++)
	{
		if (strcmp(unit, units[i].name) == 0)
			return units[i].seconds;
	}
	return 0;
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
	seconds *= seconds_in(end + strspn(end, " "));
	if (!(seconds >= 0.1 && seconds <= MAX_SECONDS))
	{
		qdb_cli_error("invalid value for --%s: \"%s\"", name, text);
		qdb_cli_hint("Specify a number of seconds between 0.1 and %d, or a time with one of the units ms, s, min, h and d.", MAX_SECONDS);
		exit(QDB_EXIT_UNKNOWN);
	}
	return (int64_t) (seconds * 1000);
}

int
qdb_cli_parse_options(int argc, char **argv, bool stop_at_argument)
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
			qdb_cli_fail_usage();
		for (int i = 0; i < nknown; i++)
		{
			if (found == FIRST_LONG + i || found == known[i]->letter)
				given[i] = known[i]->argument != NULL ? optarg : "";
		}
	}
	return optind;
}

void
qdb_cli_print_options(void)
{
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
