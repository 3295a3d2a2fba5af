/*-------------------------------------------------------------------------
 *
 * text_checksum.c
 *		A checksum line for small text files that earlier releases wrote without one.
 *
 *-------------------------------------------------------------------------
 */
#include "core/wire/text_checksum.h"

#include <stdio.h>
#include <string.h>

#include "core/wire/frame.h"

#define LINE_FORMAT		"crc=%08x\n"

void
qdb_append_checksum(char *text, size_t size)
{
	size_t		length = strlen(text);

	snprintf(text + length, size - length, LINE_FORMAT, (unsigned int) qdb_crc32c(0, text, length));
}

bool
qdb_text_is_intact(const char *text)
{
	const char *line = strstr(text, "crc=");
	char		expected[16];

	if (line == NULL)
		return text[0] != '\0' && text[strlen(text) - 1] == '\n';
	snprintf(expected, sizeof(expected), LINE_FORMAT, (unsigned int) qdb_crc32c(0, text, (size_t) (line - text)));
	return strcmp(line, expected) == 0;
}
