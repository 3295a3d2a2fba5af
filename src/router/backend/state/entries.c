/*-------------------------------------------------------------------------
 *
 * entries.c
 *		One entry of the packed settings, which settings.c describes.
 *
 *-------------------------------------------------------------------------
 */
#include "router/backend/state/entries.h"

#include "server/session/state.h"
#include "server/settings.h"

QdbEntry *
qdb_take_entry(QdbBytes *packed)
{
	const char *name = qdb_take_string(packed);
	const char *value = qdb_take_string(packed);
	char	   *rights = unconstify(char *, qdb_take_string(packed));
	QdbEntry   *entry;

	if (name == NULL)
		return NULL;
	if (rights == NULL || strchr(rights, ' ') == NULL)
		elog(ERROR, "invalid session settings received from router");
	entry = palloc(sizeof(QdbEntry));
	*entry = (QdbEntry) {.name = name,.value = value,.source = PGC_S_SESSION};
	entry->context = strtol(rights, &rights, 10);
	entry->role = strtoul(rights, &rights, 10);
	if (rights[0] == ' ' && rights[1] == '@')
		entry->named = atooid(rights + 2);
	else if (rights[0] == ' ')
		entry->source = strtol(rights, NULL, 10);
	return entry;
}

bool
qdb_is_only_named(const QdbEntry *entry)
{
	return entry->source <= PGC_S_DYNAMIC_DEFAULT && strchr(entry->name, '.') != NULL;
}

void
qdb_name_setting(const char *name)
{
	if (qdb_look_up_setting(name) == NULL)
		(void) set_config_option(name, "", PGC_USERSET, PGC_S_SESSION, GUC_ACTION_SET, false, ERROR, false);
}

void
qdb_refuse_other_role(void)
{
	ereport(FATAL, (errcode(ERRCODE_INVALID_AUTHORIZATION_SPECIFICATION),
					errmsg("the current role of the session has been dropped or renamed"),
					errdetail("Another role has its name now."), errhint("Reconnect to start a new session.")));
}

void
qdb_apply_entry(const QdbEntry *entry)
{
	(void) set_config_option_ext(entry->name, entry->value, entry->context, PGC_S_SESSION, entry->role,
								 GUC_ACTION_SET, true, ERROR, false);
	if (OidIsValid(entry->named) && entry->named != qdb_role_of_extra(qdb_find_setting(entry->name)->extra))
		qdb_refuse_other_role();
}
