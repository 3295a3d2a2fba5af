/*-------------------------------------------------------------------------
 *
 * startup_check.c
 *		Refuse to start if a quantadb.* parameter has an invalid value.
 *
 * PostgreSQL does not start if a built-in parameter has an invalid value.  For
 * a library's parameter it only warns and uses the default, so the server
 * could run under the wrong name or unintentionally become eligible as
 * primary.  The configured values are therefore saved before the parameters
 * are defined, and validated afterward.
 *
 * An unknown name remains a warning, so that a server can start with the
 * configuration file of a newer version.
 *
 * This runs in the postmaster, before it has any children.
 *
 *-------------------------------------------------------------------------
 */
#include "base/base.h"

#include "utils/guc.h"
#include "utils/guc_tables.h"
#include "utils/memutils.h"

#include "server/settings.h"

#define PREFIX	"quantadb."

typedef struct SavedSetting
{
	char	   *name;
	char	   *value;
	char	   *file;			/* NULL if set on the command line */
	int			line;
} SavedSetting;

static List *saved_settings = NIL;

static void
save_setting(const struct config_generic *setting)
{
	const char *value;
	SavedSetting *saved;

	if ((setting->flags & GUC_CUSTOM_PLACEHOLDER) == 0 || pg_strncasecmp(setting->name, PREFIX, strlen(PREFIX)) != 0)
		return;
	value = GetConfigOption(setting->name, true, false);
	if (value == NULL)
		return;
	saved = palloc0(sizeof(SavedSetting));
	saved->name = pstrdup(setting->name);
	saved->value = pstrdup(value);
	saved->file = setting->sourcefile != NULL ? pstrdup(setting->sourcefile) : NULL;
	saved->line = setting->sourceline;
	saved_settings = lappend(saved_settings, saved);
}

void
qdb_keep_typed_settings(void)
{
	MemoryContext old_context = MemoryContextSwitchTo(TopMemoryContext);
	int			n;
	struct config_generic **settings = qdb_list_settings(&n);

	for (int i = 0; i < n; i++)
		save_setting(settings[i]);
	MemoryContextSwitchTo(old_context);
}

static void
setting_error_context(void *arg)
{
	const SavedSetting *saved = arg;

	if (saved->file != NULL)
		errcontext("line %d of configuration file \"%s\"", saved->line, saved->file);
}

static void
check(const SavedSetting *saved)
{
	const char *name = saved->name + strlen(PREFIX);

	if (GetConfigOptionFlags(saved->name, true) & GUC_CUSTOM_PLACEHOLDER)
		ereport(WARNING,
				(errcode(ERRCODE_UNDEFINED_OBJECT),
				 errmsg("[cluster] ignoring unrecognized parameter \"%s\"", saved->name),
				 errhint("If this is a cluster setting, change it on a member with SELECT quantadb_set('%s', '%s').",
						 name, saved->value)));
	else
		(void) set_config_option(saved->name, saved->value, PGC_POSTMASTER, PGC_S_FILE, GUC_ACTION_SET, false, FATAL, false);
}

void
qdb_check_typed_settings(void)
{
	ListCell   *cell;

	foreach(cell, saved_settings)
	{
		ErrorContextCallback where = {.previous = error_context_stack,.callback = setting_error_context,.arg = lfirst(cell)};

		error_context_stack = &where;
		check(lfirst(cell));
		error_context_stack = where.previous;
	}
}
