/*-------------------------------------------------------------------------
 *
 * pending.c
 *		Find the parameters that are configured but not in effect.
 *
 * PostgreSQL's flag misses those that a member has overridden at its start
 * (guard.c), so these are compared with the files.
 *
 * Process: coordinator.
 *
 *-------------------------------------------------------------------------
 */
#include "config/config.h"

#include "access/xlog.h"
#include "lib/stringinfo.h"
#include "server/archive.h"
#include "server/settings.h"

#include "base/settings/limit_change.h"

/* PostgreSQL's flag stays set if a line is added and then removed. */
bool
qdb_awaits_new_value(const struct config_generic *setting)
{
	return (setting->status & GUC_PENDING_RESTART) != 0 && ((setting->status & GUC_IS_IN_FILE) != 0 || setting->reset_source == PGC_S_FILE);
}

static void
list_name(StringInfo names, const char *name)
{
	if (!qdb_config_lists(names->data, name))
		appendStringInfo(names, "%s%s", names->len > 0 ? ", " : "", name);
}

static void
list_limits(StringInfo names, bool attainable)
{
	int32		own[QDB_NLIMITS];
	int32		configured[QDB_NLIMITS];
	int32		recorded[QDB_NLIMITS] = {0};

	qdb_member_limits(own);
	qdb_configured_limits(configured);
	if (attainable && RecoveryInProgress())
		qdb_recorded_limits(recorded);
	for (int i = 0; i < QDB_NLIMITS; i++)
	{
		if (own[i] != Max(configured[i], recorded[i]))
			list_name(names, qdb_limit_names[i]);
	}
}

/* What the files now say about an overridden parameter that they have set at some time, or else NULL. */
static const char *
overridden_value(const char *name)
{
	struct config_generic *setting = qdb_find_setting(name);
	const char *value = qdb_default_text(setting, true);
	ConfigVariable *head = NULL;
	ConfigVariable *tail = NULL;

	if (setting->source != PGC_S_OVERRIDE || setting->sourcefile == NULL ||
		!ParseConfigFile(ConfigFileName, true, NULL, 0, 0, DEBUG1, &head, &tail) ||
		!ParseConfigFile(PG_AUTOCONF_FILENAME, false, NULL, 0, 0, DEBUG1, &head, &tail))
		return NULL;
	for (const ConfigVariable *item = head; item != NULL; item = item->next)
	{
		if (item->name != NULL && pg_strcasecmp(item->name, name) == 0)
			value = item->value;
	}
	return value;
}

/* With "attainable", leaves out what a start would override again. */
static char *
list_pending(bool attainable)
{
	int			n;
	struct config_generic **settings = qdb_list_settings(&n);
	const char *library = overridden_value("archive_library");
	const char *level = attainable ? NULL : overridden_value("wal_level");
	StringInfoData names;
	char		why[QDB_REASON_SIZE];

	initStringInfo(&names);
	for (int i = 0; i < n; i++)
	{
		if (qdb_awaits_new_value(settings[i]))
			list_name(&names, settings[i]->name);
	}
	list_limits(&names, attainable);
	if (library != NULL && strcmp(library, qdb_wrapped_archive_library()) != 0)
		list_name(&names, "archive_library");
	if (level != NULL && pg_strcasecmp(level, "logical") != 0)
		list_name(&names, "wal_level");
	if (names.len == 0 && RecoveryInProgress() && !qdb_effects.limits_demanded(why))
		appendStringInfoString(&names, why);
	return names.data;
}

char *
qdb_pending_parameters(void)
{
	return list_pending(false);
}

bool
qdb_needs_restart(void)
{
	return list_pending(true)[0] != '\0';
}
