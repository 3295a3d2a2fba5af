/*-------------------------------------------------------------------------
 *
 * guard.c
 *		Let current_setting() on a replica show only settings that have the primary's value.
 *
 * The name can be computed, and the call can be anywhere, so no check of a plan would do.  Instead, each other setting
 * gets a show hook that declines the request.  A setting that only the primary has gets a placeholder for that purpose.
 * This begins with the first request that needs it, so it affects no other session.
 *
 *-------------------------------------------------------------------------
 */
#include "router/backend/split/guard.h"

#include "fmgr.h"
#include "tcop/tcopprot.h"

#include "base/router_pool.h"
#include "core/router/replica_functions.h"
#include "router/backend/state/defaults.h"

static bool is_guarding = false;
static bool is_complete = false;
static Size libraries_size = 0;
static bool was_superuser = false;

/* Between requests, PostgreSQL calls this for a ParameterStatus message, which the router does not relay. */
static const char *
refuse_to_show(void)
{
	if (debug_query_string != NULL && !qdb_in_router_work)
		qdb_decline("a setting that can differ between servers in", debug_query_string);
	return "";
}

bool
qdb_is_guarded(struct config_generic *setting)
{
	return *qdb_show_hook_of(setting) == refuse_to_show;
}

static bool
is_placeholder(const struct config_generic *setting)
{
	return (setting->flags & GUC_CUSTOM_PLACEHOLDER) != 0;
}

static bool
has_primary_value(struct config_generic *setting)
{
	if (qdb_is_custom_name(setting->name) && !qdb_primary_has_custom(setting))
		return false;
	if (is_placeholder(setting))
		return qdb_is_custom_name(setting->name);
	return qdb_is_primary_setting(setting) || qdb_setting_is_always_equal(setting->name);
}

static bool
is_superuser(void)
{
	return strcmp(GetConfigOption("is_superuser", false, false), "on") == 0;
}

/* Only a placeholder is known to have had no hook, so any other setting stays guarded. */
static void
place_guards(void)
{
	int			n;
	struct config_generic **all;

	is_complete = qdb_create_custom_names();
	all = qdb_list_settings(&n);
	for (int i = 0; i < n; i++)
	{
		if (is_placeholder(all[i]))
			*qdb_show_hook_of(all[i]) = has_primary_value(all[i]) ? NULL : refuse_to_show;
		else if (!qdb_is_guarded(all[i]) && !has_primary_value(all[i]))
			*qdb_show_hook_of(all[i]) = refuse_to_show;
	}
	libraries_size = EstimateLibraryStateSpace();
}

bool
qdb_begin_guarding(void)
{
	if (!is_guarding)
	{
		is_guarding = true;
		qdb_renew_guards();
	}
	return is_complete;
}

void
qdb_renew_guards(void)
{
	if (!is_guarding)
		return;
	place_guards();
	was_superuser = is_superuser();
}

bool
qdb_has_changed_superuser(void)
{
	return is_superuser() != was_superuser;
}

static bool
has_new_placeholder(void)
{
	int			n;
	struct config_generic **all = qdb_list_settings(&n);

	for (int i = 0; i < n; i++)
	{
		if (is_placeholder(all[i]) && !qdb_is_guarded(all[i]) && !has_primary_value(all[i]))
			return true;
	}
	return false;
}

/*
 * The primary must define such a setting too, even if only the SET clause of a function has named it.  The request may
 * also have read it before it had its guard.
 */
bool
qdb_has_defined_settings(void)
{
	bool		has_new_library = is_guarding && libraries_size != EstimateLibraryStateSpace();

	if (!has_new_library && (!qdb_may_have_changed_settings() || !has_new_placeholder()))
		return false;
	if (is_guarding)
		place_guards();
	else
		(void) qdb_begin_guarding();
	return true;
}
