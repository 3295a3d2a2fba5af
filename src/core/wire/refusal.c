/*-------------------------------------------------------------------------
 *
 * refusal.c
 *		Make refusals, and understand those of 0.5.0.
 *
 *-------------------------------------------------------------------------
 */
#include "core/wire/refusal.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

static const struct
{
	const char *words;
	bool		at_start;
	QdbRefusalCode code;
}			old_texts[] = {
	{"has been removed; re-clone this node", false, QDB_REFUSED_WAL_REMOVED},
	{"is damaged on the sender", false, QDB_REFUSED_WAL_DAMAGED},
	{"could not read", true, QDB_REFUSED_DATA_DAMAGED},
	{"could not open", true, QDB_REFUSED_DATA_DAMAGED},
	{"could not stat", true, QDB_REFUSED_DATA_DAMAGED},
	{"invalid page", true, QDB_REFUSED_DATA_DAMAGED},
	{"the data is damaged", true, QDB_REFUSED_DATA_DAMAGED},
	{"is below the cluster's required value", false, QDB_REFUSED_LOW_LIMIT},
	{"the maximum number of members or tokens has been reached", false, QDB_REFUSED_CLUSTER_FULL},
	{"the token is unknown, already used, or expired", false, QDB_REFUSED_BAD_TOKEN}
};

bool
qdb_set_refusal(QdbRefusal *refusal, QdbRefusalCode code, const char *format,...)
{
	va_list		args;

	refusal->code = code;
	va_start(args, format);
	vsnprintf(refusal->text, sizeof(refusal->text), format, args);
	va_end(args);
	return false;
}

QdbRefusalCode
qdb_refusal_code(uint8_t code, const char *text)
{
	for (size_t i = 0; code == QDB_REFUSED_NO_CODE && i < sizeof(old_texts) / sizeof(old_texts[0]); i++)
	{
		const char *found = strstr(text, old_texts[i].words);

		if (old_texts[i].at_start ? found == text : found != NULL)
			return old_texts[i].code;
	}
	return code;
}
