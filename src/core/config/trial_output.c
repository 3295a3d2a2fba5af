/*-------------------------------------------------------------------------
 *
 * trial_output.c
 *		Interpret what the server of a trial start has printed.
 *
 *-------------------------------------------------------------------------
 */
#include "core/config/trial_output.h"

#include <stdio.h>
#include <string.h>

/* Returns the length of a prefix such as "FATAL:  ", or 0. */
static size_t
severity_length(const char *line)
{
	size_t		length = strspn(line, "ABCDEFGHIJKLMNOPQRSTUVWXYZ");

	return length > 0 && strncmp(line + length, ":  ", 3) == 0 ? length + 3 : 0;
}

static bool
begins_with(const char *line, const char *prefix)
{
	return strncmp(line, prefix, strlen(prefix)) == 0;
}

static const char *
next_line(const char *line)
{
	line += strcspn(line, "\n");
	return line + (*line == '\n');
}

/* The postmaster prints some errors without a severity, and so does the shell. */
static bool
is_error(const char *line)
{
	if (severity_length(line) == 0)
		return *line != '\n' && *line != '\t';
	return begins_with(line, "LOG:") || begins_with(line, "ERROR:") || begins_with(line, "FATAL:") || begins_with(line, "PANIC:");
}

bool
qdb_find_trial_error(const char *output, char *why, size_t size)
{
	for (const char *line = output; *line != '\0'; line = next_line(line))
	{
		const char *message = line + severity_length(line);
		const char *next = next_line(line);
		const char *detail = next + severity_length(next);

		if (!is_error(line))
			continue;
		if (begins_with(next, "DETAIL:  ") || begins_with(next, "CONTEXT:  "))
			snprintf(why, size, "%.*s (%.*s)", (int) strcspn(message, "\n"), message, (int) strcspn(detail, "\n"), detail);
		else
			snprintf(why, size, "%.*s", (int) strcspn(message, "\n"), message);
		return true;
	}
	return false;
}

bool
qdb_blames_proposal(const char *with, const char *without, bool is_reset)
{
	return without == NULL || (!is_reset && strcmp(with, without) != 0);
}
