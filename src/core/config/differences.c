/*-------------------------------------------------------------------------
 *
 * differences.c
 *		Parse and compare the text form of members' configurations.
 *
 */
#include "core/config/differences.h"

#include <stdio.h>
#include <string.h>

bool
qdb_config_next(const char **cursor, QdbConfigItem *item)
{
	const char *line = *cursor;
	size_t		name_length = strcspn(line, "\t\n");
	const char *flag = line + name_length;
	size_t		value_length;

	if (name_length >= sizeof(item->name) || flag[0] != '\t' || flag[1] == '\0' || flag[2] != '\t')
		return false;
	value_length = strcspn(flag + 3, "\n");
	if (value_length >= sizeof(item->value) || flag[3 + value_length] != '\n')
		return false;
	memcpy(item->name, line, name_length);
	item->name[name_length] = '\0';
	item->pending_restart = flag[1] == 'R';
	memcpy(item->value, flag + 3, value_length);
	item->value[value_length] = '\0';
	*cursor = flag + 3 + value_length + 1;
	return true;
}

bool
qdb_config_find(const char *config, const char *name, QdbConfigItem *item)
{
	size_t		length = strlen(name);

	for (const char *at = strstr(config, name); at != NULL && length > 0; at = strstr(at + 1, name))
	{
		if ((at == config || at[-1] == '\n') && at[length] == '\t')
			return qdb_config_next(&at, item);
	}
	return false;
}

bool
qdb_config_lists(const char *list, const char *name)
{
	for (list += strspn(list, ", "); *list != '\0'; list += strspn(list, ", "))
	{
		size_t		length = strcspn(list, ", ");
		bool		prefix = list[length - 1] == '*';
		size_t		i = 0;

		/* Setting names are ASCII and case-insensitive. */
		while (i < length - prefix && name[i] != '\0' && (name[i] | 0x20) == (list[i] | 0x20))
			i++;
		if (i == length - prefix && (prefix || name[i] == '\0'))
			return true;
		list += length;
	}
	return false;
}

bool
qdb_config_differs(const QdbConfigItem *item, const char *other)
{
	QdbConfigItem theirs;

	return item->name[0] != '#' && qdb_config_find(other, item->name, &theirs) &&
		(strcmp(item->value, theirs.value) != 0 || item->pending_restart != theirs.pending_restart);
}

int
qdb_config_differences(const char *config, const char *other, char *names, size_t size)
{
	QdbConfigItem item;
	size_t		used = 0;
	int			count = 0;
	int			unnamed = 0;

	names[0] = '\0';
	while (qdb_config_next(&config, &item))
	{
		if (!qdb_config_differs(&item, other))
			continue;
		count++;
		if (unnamed > 0 || used + strlen(item.name) + sizeof(",  and 99999 more") > size)
			unnamed++;
		else
			used += (size_t) snprintf(names + used, size - used, "%s%s", used > 0 ? ", " : "", item.name);
	}
	if (unnamed > 0)
		snprintf(names + used, size - used, " and %d more", unnamed);
	return count;
}

bool
qdb_config_is(const char *config, const char *name, const char *value)
{
	QdbConfigItem item;

	return qdb_config_find(config, name, &item) && strcmp(item.value, value) == 0;
}

bool
qdb_config_stops_archiving(const char *primary, const char *target)
{
	QdbConfigItem command;

	if (!qdb_config_is(primary, "archive_mode", "on"))
		return false;
	return qdb_config_is(target, "archive_mode", "off") ||
		(qdb_config_is(target, "archive_command", "") && qdb_config_find(primary, "archive_command", &command) &&
		 command.value[0] != '\0');
}

static bool
ends_with(const char *text, const char *end)
{
	return strlen(text) >= strlen(end) && strcmp(text + strlen(text) - strlen(end), end) == 0;
}

static bool
has_rule(const char *config, const char *rule)
{
	QdbConfigItem item;

	while (qdb_config_next(&config, &item))
	{
		if (strcmp(item.name, QDB_CONFIG_RULE) == 0 && strcmp(item.value, rule) == 0)
			return true;
	}
	return false;
}

/* Shared rules replace a member's host rules as it starts.  That moment is tolerated only for the rules of initdb. */
bool
qdb_config_find_extra_trust(const char *config, const char *primary, QdbConfigItem *rule)
{
	bool		shared = qdb_config_is(primary, QDB_CONFIG_SHARED_RULES, "on");
	QdbConfigItem file;

	/* The primary sends only the digest of its rules if one is very long, or if there are very many. */
	if (qdb_config_find(config, "pg_hba.conf", &file) && qdb_config_is(primary, file.name, file.value))
		return false;
	while (qdb_config_next(&config, rule))
	{
		bool		loopback = ends_with(rule->value, " 127.0.0.1/32 trust") || ends_with(rule->value, " ::1/128 trust");

		if (strcmp(rule->name, QDB_CONFIG_RULE) == 0 && ends_with(rule->value, " trust") && !(shared && loopback) &&
			!has_rule(primary, rule->value))
			return true;
	}
	return false;
}
