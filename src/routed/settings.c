/*-------------------------------------------------------------------------
 *
 * settings.c
 *		Pack what a session has set, and set it again in another backend.
 *
 * Each setting keeps the rights with which it was set, so a session gains none by moving.
 *
 *-------------------------------------------------------------------------
 */
#include "routed/internal.h"

#include "libpq/pqformat.h"
#include "server/settings.h"

/* Set last, in this order: the first resets the second. */
static const char *const identities[] = {"session_authorization", "role"};

static void
pack_one(StringInfo packed, struct config_generic *setting)
{
	const GucStack *stack = setting->stack;
	GucSource	source = setting->source;
	GucContext	context = setting->scontext;
	Oid			role = setting->srole;
	const config_var_value *hidden = NULL;
	const char *value;

	/* The transaction is about to commit, and SET LOCAL ends with it. */
	if (stack != NULL && stack->state == GUC_SET_LOCAL)
	{
		source = PGC_S_SESSION;
		context = stack->masked_scontext;
		role = stack->masked_srole;
		hidden = &stack->masked;
	}
	else if (stack != NULL && stack->state != GUC_SET)
	{
		source = stack->source;
		context = stack->scontext;
		role = stack->srole;
		hidden = &stack->prior;
	}
	if (source != PGC_S_SESSION)
		return;
	value = qdb_setting_text(setting, hidden);
	appendStringInfo(packed, "%s%c%s%c%d %u%c", setting->name, 0, value != NULL ? value : "", 0, context, role, 0);
}

/* Just before a commit: the settings as they will be after it. */
void
qdb_pack_settings(StringInfo packed)
{
	int			n;
	struct config_generic **all = qdb_list_settings(&n);

	/*
	 * Those that RESET ALL spares are the identities, the seed, and those of
	 * one transaction.
	 */
	for (int i = 0; i < n; i++)
	{
		if ((all[i]->flags & GUC_NO_RESET_ALL) == 0)
			pack_one(packed, all[i]);
	}
	for (int i = 0; i < lengthof(identities); i++)
		pack_one(packed, qdb_find_setting(identities[i]));
}

static void
reset_one(const struct config_generic *setting)
{
	/* The fence sets that one itself where nobody may write. */
	if (setting->source == PGC_S_SESSION && strcmp(setting->name, "default_transaction_read_only") != 0)
		(void) set_config_option_ext(setting->name, NULL, setting->scontext, PGC_S_SESSION, setting->srole,
									 GUC_ACTION_SET, true, ERROR, false);
}

/* Takes back what a login trigger has set here: the session brings what it has kept of that. */
void
qdb_reset_settings(void)
{
	int			n;
	struct config_generic **all = qdb_list_settings(&n);

	for (int i = 0; i < lengthof(identities); i++)
		reset_one(qdb_find_setting(identities[i]));
	for (int i = 0; i < n; i++)
	{
		if ((all[i]->flags & GUC_NO_RESET_ALL) == 0)
			reset_one(all[i]);
	}
}

void
qdb_unpack_settings(QdbBytes packed)
{
	const char *name;

	while ((name = qdb_take_string(&packed)) != NULL)
	{
		const char *value = qdb_take_string(&packed);
		const char *rights = qdb_take_string(&packed);
		int			context;
		Oid			role;

		if (rights == NULL || sscanf(rights, "%d %u", &context, &role) != 2)
			elog(ERROR, "invalid settings from a router");
		(void) set_config_option_ext(name, value, context, PGC_S_SESSION, role, GUC_ACTION_SET, true, ERROR, false);
	}
}

/* The client may have been told values that went with a lost transaction. */
void
qdb_report_parameters(void)
{
	int			n;
	struct config_generic **all = qdb_list_settings(&n);

	for (int i = 0; i < n; i++)
	{
		const char *value = (all[i]->flags & GUC_REPORT) != 0 ? GetConfigOption(all[i]->name, false, false) : NULL;
		StringInfoData message;

		if (value == NULL || all[i]->context == PGC_INTERNAL)
			continue;
		pq_beginmessage(&message, 'S');
		pq_sendstring(&message, all[i]->name);
		pq_sendstring(&message, value);
		pq_endmessage(&message);
	}
}
