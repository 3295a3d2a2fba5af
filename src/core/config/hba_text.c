/*-------------------------------------------------------------------------
 *
 * hba_text.c
 *		Split pg_hba.conf into the member's own part and the shared part.
 *
 *-------------------------------------------------------------------------
 */
#include "core/config/hba_text.h"

#include <string.h>

/* As in PostgreSQL, a backslash at the end continues any line, even a comment. */
static size_t
logical_line_length(const char *text, int *number)
{
	size_t		length = 0;
	bool		continued;

	do
	{
		size_t		start = length;
		size_t		end = length += strcspn(text + length, "\n");

		while (end > start && text[end - 1] == '\r')
			end--;
		continued = end > start && text[end - 1] == '\\';
		length += text[length] == '\n';
		(*number)++;
	} while (continued && text[length] != '\0');
	return length;
}

/* A last line that is continued must not swallow what is appended to it. */
static void
append_line(char **part, const char *line, size_t length)
{
	bool		last = line[length] == '\0';

	while (last && length > 0 && strchr("\\\r\n", line[length - 1]) != NULL)
		length--;
	memcpy(*part, line, length);
	*part += length;
	if (last)
		*(*part)++ = '\n';
	**part = '\0';
}

int
qdb_split_hba(const char *text, char *own, char *shared)
{
	bool		marked = false;
	int			number = 0;

	*own = *shared = '\0';
	while (*text != '\0')
	{
		int			first = number + 1;
		size_t		length = logical_line_length(text, &number);
		const char *word = text + strspn(text, " \t\r\"");

		if (length == strlen(QDB_HBA_MARKER) && strncmp(text, QDB_HBA_MARKER, length) == 0)
			marked = true;
		else if (strncmp(word, "local", 5) == 0)
			append_line(&own, text, length);
		else if (strncmp(word, "host", 4) == 0)
			append_line(&shared, text, length);
		else if (*word == '#' || *word == '\n' || *word == '\0')
			append_line(marked ? &shared : &own, text, length);
		else
			return first;
		text += length;
	}
	return 0;
}

const char *
qdb_skip_byte_order_mark(const char *text)
{
	return strncmp(text, "\xEF\xBB\xBF", 3) == 0 ? text + 3 : text;
}

bool
qdb_has_host_rule(const char *text)
{
	for (int number = 0; *text != '\0'; text += logical_line_length(text, &number))
	{
		if (strncmp(text + strspn(text, " \t\r\""), "host", 4) == 0)
			return true;
	}
	return false;
}
