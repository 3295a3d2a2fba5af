/*-------------------------------------------------------------------------
 *
 * locals.c
 *		Allow SET LOCAL and set_config(..., true) on a replica, and repeat them if the block continues on the primary.
 *
 * Applications pass their user to row security in this way.  A reader has no subtransactions, so between two requests
 * a changed setting has only its current value.  An entry is three strings: name, value, and "context role named", as
 * in state/settings.c.
 *
 *-------------------------------------------------------------------------
 */
#include "router/backend/split/guard.h"

#include "miscadmin.h"
#include "server/session/placeholders.h"
#include "server/session/state.h"

#include "base/router/pool.h"

#define MAX_LOCALS_BYTES	(64 * 1024)

/* BEGIN sets the isolation level like a local setting.  Nothing else can change it here, and reader.c checks it. */
static bool
is_changed(const struct config_generic *setting)
{
	return setting->stack != NULL && strcmp(setting->name, "transaction_isolation") != 0;
}

static bool
is_allowed_change(struct config_generic *setting)
{
	return setting->stack->state == GUC_LOCAL && qdb_may_change_setting(setting);
}

bool
qdb_is_allowed_set(const Node *statement)
{
	const VariableSetStmt *set = (const VariableSetStmt *) statement;

	return IsA(statement, VariableSetStmt) && set->is_local && set->kind != VAR_SET_MULTI &&
		qdb_may_change_setting(qdb_look_up_setting(set->name));
}

/* The abort undoes the change, which could otherwise outlast a request that fails on the primary. */
void
qdb_check_committed_settings(void)
{
	ListCell   *cell;

	if (qdb_in_router_work || !qdb_may_have_changed_settings())
		return;
	foreach(cell, qdb_list_changed_settings())
	{
		struct config_generic *setting = lfirst(cell);

		if (is_changed(setting) && !is_allowed_change(setting))
			qdb_decline("a change of the setting", setting->name);
	}
}

static Oid
named_role(const struct config_generic *setting)
{
	return strcmp(setting->name, "role") == 0 ? qdb_role_of_extra(setting->extra) : InvalidOid;
}

/* The client would miss the ParameterStatus message of a reported setting. */
bool
qdb_pack_locals(QdbBytes *locals)
{
	StringInfoData packed;
	ListCell   *cell;

	if (!qdb_may_have_changed_settings())
		return true;
	initStringInfo(&packed);
	foreach(cell, qdb_list_changed_settings())
	{
		struct config_generic *setting = lfirst(cell);
		const char *value;

		if (!is_changed(setting))
			continue;
		if (!is_allowed_change(setting) || (setting->flags & GUC_REPORT) != 0 || qdb_has_changed_superuser())
			return false;
		value = qdb_setting_text(setting, NULL);
		appendStringInfo(&packed, "%s%c%s%c%d %u %u%c", setting->name, 0, value != NULL ? value : "", 0,
						 setting->scontext, setting->srole, named_role(setting), 0);
	}
	*locals = (QdbBytes) {(const uint8 *) packed.data, packed.len};
	return packed.len <= MAX_LOCALS_BYTES;
}

bool
qdb_restore_locals(QdbBytes locals)
{
	const char *name;

	while ((name = qdb_take_string(&locals)) != NULL)
	{
		const char *value = qdb_take_string(&locals);
		const char *rights = qdb_take_string(&locals);
		int			context;
		Oid			role;
		Oid			named;

		/* The router of a cluster link could claim any rights, and its readers change no settings. */
		if (rights == NULL || sscanf(rights, "%d %u %u", &context, &role, &named) != 3 || qdb_caller_token != 0)
			elog(ERROR, "invalid local settings received from router");

		/* The role may have been renamed. */
		if (OidIsValid(named) && (value = GetUserNameFromId(named, true)) == NULL)
			return false;
		if (set_config_option_ext(name, value, context, PGC_S_SESSION, role, GUC_ACTION_LOCAL, true, LOG, false) <= 0 ||
			named_role(qdb_find_setting(name)) != named)
			return false;
	}
	return true;
}
