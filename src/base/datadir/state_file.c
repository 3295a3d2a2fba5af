/*-------------------------------------------------------------------------
 *
 * state_file.c
 *		Reading of state files that have "key=value" fields.  The simulator also runs this code.
 *
 *-------------------------------------------------------------------------
 */
#include "base/datadir/file.h"

#include "core/wire/text_checksum.h"

#define MAX_STATE_BYTES	512

int
qdb_scan_file(const char *path, bool checked, const char *format,...)
{
	char		text[MAX_STATE_BYTES] = "";
	va_list		arguments;
	int			fields;

	if (qdb_read_file(path, text, sizeof(text) - 1) < 0)
		return -1;
	if (checked && !qdb_text_is_intact(text))
		return 0;
	va_start(arguments, format);
	fields = vsscanf(text, format, arguments);
	va_end(arguments);
	return Max(fields, 0);
}
