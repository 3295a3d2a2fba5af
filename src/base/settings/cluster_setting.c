/*-------------------------------------------------------------------------
 *
 * cluster_setting.c
 *		Parse cluster settings as users enter them in SQL or over HTTP.
 *
 * Every member parses the value when it applies the command, so the replicated
 * state accepts only the syntax that all versions of this library understand.
 * Anything else that PostgreSQL's parsers accept is converted to that syntax
 * before it is proposed.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include <math.h>

#include "utils/builtins.h"
#include "utils/formatting.h"
#include "utils/guc.h"

#include "base/settings/settings.h"
#include "core/state/input.h"

/*
 * Formats a size as digits and a unit.  The replicated state accepts at most
 * 32 bits for the number.
 */
static void
format_size(double bytes, char *text)
{
	static const char *const units[] = {"B", "kB", "MB", "GB", "TB"};
	int			unit = 0;

	for (; bytes > PG_UINT32_MAX && unit < lengthof(units) - 1; unit++)
		bytes = rint(bytes / 1024);
	snprintf(text, QDB_VALUE_SIZE, "%.0f%s", bytes, units[unit]);
}

/* Replaces semicolons and line breaks between URLs with spaces. */
static void
normalize_url_list(char *text)
{
	for (char *p = text; *p != '\0'; p++)
	{
		const char *next = p + 1 + strspn(p + 1, " \t\r\n,;");

		if (strchr("\t\r\n", *p) != NULL ||
			(*p == ';' && (*next == '\0' || pg_strncasecmp(next, "http", 4) == 0)))
			*p = ' ';
	}
}

/* Converts the input to the syntax of the replicated state.  Returns false if it is invalid. */
static bool
normalize_value(QdbSettingKind kind, const char *typed, char *text)
{
	int			ms;
	double		bytes;
	bool		flag;

	if (kind == QDB_SETTING_TIME && parse_int(typed, &ms, GUC_UNIT_MS, NULL))
		snprintf(text, QDB_VALUE_SIZE, "%dms", ms);
	else if (kind == QDB_SETTING_SIZE && parse_real(typed, &bytes, GUC_UNIT_BYTE, NULL) && bytes >= 0)
		format_size(bytes, text);
	else if (kind == QDB_SETTING_SWITCH && parse_bool(typed, &flag))
		strlcpy(text, flag ? "on" : "off", QDB_VALUE_SIZE);
	else if (kind == QDB_SETTING_DURABILITY)
		strlcpy(text, asc_tolower(typed, strlen(typed)), QDB_VALUE_SIZE);
	else
		return false;
	return true;
}

/* Normalizes a name, and strips the "quantadb." prefix used in postgresql.conf. */
static char *
read_name(const char *typed)
{
	char		word[QDB_VALUE_SIZE];
	const char *trimmed = qdb_read_word(typed, word, sizeof(word)) ? word : typed;
	char	   *name = asc_tolower(trimmed, strlen(trimmed));

	return strncmp(name, "quantadb.", 9) == 0 ? name + 9 : name;
}

/* White space is significant in the webhook secret, and trimmed from other values. */
static bool
read_value(const char *name, const char *typed, char *value)
{
	if (strcmp(name, "webhook_secret") == 0)
		return strlcpy(value, typed, QDB_VALUE_SIZE) < QDB_VALUE_SIZE;
	if (!qdb_read_word(typed, value, QDB_VALUE_SIZE))
		return false;
	if (strcmp(name, "webhooks") == 0)
		normalize_url_list(value);
	return true;
}

/* Returns the hint for a rejected setting. */
static const char *
hint_for(const char *name)
{
	const QdbSettingInfo *info = qdb_find_cluster_setting(name);

	if (info != NULL && info->kind == QDB_SETTING_TIME)
		return "Valid units for this setting are \"us\", \"ms\", \"s\", \"min\", \"h\", and \"d\". Units are case-sensitive.";
	if (info != NULL && info->kind == QDB_SETTING_SIZE)
		return "Valid units for this setting are \"B\", \"kB\", \"MB\", \"GB\", and \"TB\". Units are case-sensitive.";
	if (strlen(name) < QDB_NAME_SIZE && GetConfigOption(psprintf("quantadb.%s", name), true, false) != NULL)
		return psprintf("quantadb.%s is a per-server parameter. Change it in postgresql.conf or with ALTER SYSTEM.", name);
	return QDB_SETTINGS_HINT;
}

bool
qdb_read_cluster_setting(const char *name, const char *value, QdbCommand *command,
						 char *why, size_t size, const char **hint)
{
	const QdbSettingInfo *info;
	char		typed[QDB_VALUE_SIZE];
	char		unused[QDB_REASON_SIZE];

	*command = (QdbCommand)
	{
		.type = QDB_CMD_SETTING
	};
	*hint = QDB_SETTINGS_HINT;
	name = read_name(name);
	strlcpy(command->node, name, sizeof(command->node));
	if (!read_value(name, value, typed))
	{
		snprintf(why, size, "the value is longer than %d bytes", QDB_VALUE_SIZE - 1);
		return false;
	}
	strlcpy(command->value, typed, sizeof(command->value));
	if (qdb_check_setting(name, typed, why, size))
		return true;
	info = qdb_find_cluster_setting(name);
	if (info != NULL && normalize_value(info->kind, typed, command->value) &&
		qdb_check_setting(name, command->value, unused, sizeof(unused)))
		return true;
	*hint = hint_for(name);
	return false;
}
