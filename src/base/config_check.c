/*-------------------------------------------------------------------------
 *
 * config_check.c
 *		Slips in postgresql.conf, in settings of this library.
 *
 * PostgreSQL does not start with a wrong value of a setting of its own.  Of a library it drops the
 * value with a warning, and the server would run under another name, or as one
 * that may become primary.  So the values are kept before the settings are defined,
 * and tried again after that.
 *
 * An unknown name stays a warning: a server has to start with the file of a newer version.
 *
 * Process: postmaster, before it has any child.
 *
 *-------------------------------------------------------------------------
 */
#include "base/base.h"

#include "utils/guc.h"
#include "utils/guc_tables.h"
#include "utils/memutils.h"

#include "base/config_check.h"
#include "server/settings.h"

#define PREFIX	"quantadb."

typedef struct Typed
{
	char	   *name;
	char	   *value;
	char	   *file;			/* NULL: it is from the command line */
	int			line;
} Typed;

static List *typed = NIL;

static void
keep(const struct config_generic *setting)
{
	const char *value;
	Typed	   *one;

	if ((setting->flags & GUC_CUSTOM_PLACEHOLDER) == 0 || pg_strncasecmp(setting->name, PREFIX, strlen(PREFIX)) != 0)
		return;
	value = GetConfigOption(setting->name, true, false);
	if (value == NULL)
		return;
	one = palloc0(sizeof(Typed));
	one->name = pstrdup(setting->name);
	one->value = pstrdup(value);
	one->file = setting->sourcefile != NULL ? pstrdup(setting->sourcefile) : NULL;
	one->line = setting->sourceline;
	typed = lappend(typed, one);
}

void
qdb_keep_typed_settings(void)
{
	MemoryContext old_context = MemoryContextSwitchTo(TopMemoryContext);
	int			n;
	struct config_generic **settings = qdb_list_settings(&n);

	for (int i = 0; i < n; i++)
		keep(settings[i]);
	MemoryContextSwitchTo(old_context);
}

static void
say_where(void *arg)
{
	const Typed *one = arg;

	if (one->file != NULL)
		errcontext("line %d of configuration file \"%s\"", one->line, one->file);
}

static void
check(const Typed *one)
{
	const char *name = one->name + strlen(PREFIX);

	if (GetConfigOptionFlags(one->name, true) & GUC_CUSTOM_PLACEHOLDER)
		ereport(WARNING,
				(errcode(ERRCODE_UNDEFINED_OBJECT),
				 errmsg("[cluster] ignoring unrecognized parameter \"%s\"", one->name),
				 errhint("If this is a cluster setting, change it on a member with SELECT quantadb_set('%s', '%s').",
						 name, one->value)));
	else
		(void) set_config_option(one->name, one->value, PGC_POSTMASTER, PGC_S_FILE, GUC_ACTION_SET, false, FATAL, false);
}

void
qdb_check_typed_settings(void)
{
	ListCell   *cell;

	foreach(cell, typed)
	{
		ErrorContextCallback where = {.previous = error_context_stack,.callback = say_where,.arg = lfirst(cell)};

		error_context_stack = &where;
		check(lfirst(cell));
		error_context_stack = where.previous;
	}
}
