/*-------------------------------------------------------------------------
 *
 * guard.c
 *		Decide by its name whether a request on a replica may use a setting.
 *
 * It may if the setting has the primary's value, or exists on neither server.  calls.c asks when a query is planned,
 * and a plan can be cached.  So the names are kept, and all plans are dropped if one of the answers changes.
 *
 *-------------------------------------------------------------------------
 */
#include "router/backend/split/guard.h"

#include "fmgr.h"
#include "utils/memutils.h"
#include "utils/plancache.h"

#include "core/router/replica_functions.h"
#include "router/backend/state/defaults.h"
#include "server/session/placeholders.h"

#define MAX_NAMES	1000

bool		qdb_has_checked_catalog = false;

static List *names = NIL;		/* that have been admitted */

/* As of the last renewal. */
static int	nown_settings = 0;	/* custom ones that the primary lacks */
static int	nsettings = 0;		/* all, when those were counted */
static Size libraries_size = 0;
static bool was_superuser = false;

static bool
is_placeholder(const struct config_generic *setting)
{
	return (setting->flags & GUC_CUSTOM_PLACEHOLDER) != 0;
}

/* "setting" is NULL if this server has none of that name.  A primary of release 0.5.0 would not repeat a change. */
static bool
is_as_on_primary(const char *name, struct config_generic *setting)
{
	if (!qdb_knows_custom_names())
		return false;
	if (setting == NULL)
		return qdb_is_custom_name(name) && qdb_primary_lacks_custom(name);
	if (qdb_is_custom_name(name) && !qdb_primary_has_custom(setting))
		return false;
	if (is_placeholder(setting))
		return qdb_is_custom_name(name);
	return qdb_is_primary_setting(setting) || qdb_setting_is_always_equal(setting->name);
}

bool
qdb_may_change_setting(struct config_generic *setting)
{
	return setting != NULL && (is_placeholder(setting) || qdb_setting_may_be_local(setting->name)) &&
		is_as_on_primary(setting->name, setting);
}

/* Returns false if there is no room. */
static bool
keep_name(const char *name)
{
	MemoryContext outer;
	ListCell   *cell;

	foreach(cell, names)
	{
		if (strcmp(lfirst(cell), name) == 0)
			return true;
	}
	if (list_length(names) >= MAX_NAMES)
		return false;
	outer = MemoryContextSwitchTo(TopMemoryContext);
	names = lappend(names, pstrdup(name));
	MemoryContextSwitchTo(outer);
	return true;
}

/* The SET clause of a function can hide this server's own value for now, but the plan outlasts that. */
bool
qdb_admit_setting(const char *name, bool changes)
{
	struct config_generic *setting = qdb_look_up_setting(name);

	if (changes || (setting != NULL && setting->stack != NULL))
		return qdb_may_change_setting(setting) && keep_name(name);
	return is_as_on_primary(name, setting) && keep_name(name);
}

void
qdb_forget_checked_calls(void)
{
	ResetPlanCache();
	qdb_has_checked_catalog = false;
}

/* Returns false if a name is no longer admitted. */
static bool
check_names(void)
{
	bool		are_valid = true;
	ListCell   *cell;

	libraries_size = EstimateLibraryStateSpace();
	foreach(cell, names)
	{
		are_valid &= is_as_on_primary(lfirst(cell), qdb_look_up_setting(lfirst(cell)));
	}
	if (are_valid)
		return true;
	qdb_forget_checked_calls();
	list_free_deep(names);
	names = NIL;
	return false;
}

static int
count_own_settings(void)
{
	int			n;
	struct config_generic **all = qdb_list_settings(&n);
	int			count = 0;

	nsettings = qdb_count_settings();
	for (int i = 0; i < n; i++)
		count += qdb_is_custom_name(all[i]->name) && !qdb_primary_has_custom(all[i]);
	return count;
}

static bool
is_superuser(void)
{
	return strcmp(GetConfigOption("is_superuser", false, false), "on") == 0;
}

void
qdb_renew_guard(void)
{
	(void) check_names();
	nown_settings = count_own_settings();
	was_superuser = is_superuser();
}

bool
qdb_has_changed_superuser(void)
{
	return is_superuser() != was_superuser;
}

bool
qdb_has_loaded_library(void)
{
	return libraries_size != EstimateLibraryStateSpace();
}

/*
 * The primary must define a new setting too, whether it is a placeholder or belongs to a library.  A library can also
 * define a setting that the request has then read with this server's value.
 */
bool
qdb_has_defined_settings(void)
{
	int			nbefore = nown_settings;
	bool		has_loaded = qdb_has_loaded_library();

	if (has_loaded || (qdb_may_have_changed_settings() && nsettings != qdb_count_settings()))
		nown_settings = count_own_settings();
	if (nown_settings == nbefore && !has_loaded)
		return false;
	return !check_names() || nown_settings > nbefore;
}
