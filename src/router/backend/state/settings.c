/*-------------------------------------------------------------------------
 *
 * settings.c
 *		Serialize the settings of a session, and restore them in another backend.
 *
 * An entry is three strings: name, value, and "context role".  Each setting is restored with the
 * privileges that it was set with, so a session gains no privileges by moving.  A setting that names a
 * role ends in "@" and its OID.
 *
 * Defaults come first, and have their source as a third number.  They are the values that RESET
 * returns to: those from ALTER ROLE and ALTER DATABASE as of the login, and those from the server's
 * configuration that change what a statement means.
 *
 * Other state that rarely changes follows the last entry, as lines of text (QdbExtraKind).  They contain no null
 * byte, which distinguishes them from an entry.
 *
 *-------------------------------------------------------------------------
 */
#include "router/backend/state/custom.h"
#include "router/backend/state/defaults.h"
#include "router/backend/state/entries.h"

#include "catalog/pg_authid.h"
#include "common/hashfn.h"
#include "libpq/pqformat.h"
#include "server/session/placeholders.h"
#include "server/session/state.h"
#include "server/settings.h"
#include "utils/memutils.h"

/* These are set last, and in this order, because the first resets the second. */
static const char *const identities[] = {"session_authorization", "role"};

/* Settings whose default is preserved regardless of its source. */
static const char *const semantic[] = {
	"array_nulls", "backslash_quote", "bytea_output", "client_encoding", "DateStyle", "default_table_access_method",
	"default_text_search_config", "default_transaction_deferrable", "default_transaction_isolation", "extra_float_digits",
	"IntervalStyle", "lc_monetary", "lc_numeric", "lc_time", "row_security", "search_path", "standard_conforming_strings",
	"TimeZone", "timezone_abbreviations", "transform_null_equals", "xmlbinary", "xmloption"
};

/* The defaults of this server, before those of the role and the database were applied. */
static List *server_defaults = NIL;

static bool
is_settable(const struct config_generic *setting)
{
	/*
	 * GUC_NO_RESET_ALL marks the identities, the seed, and the transaction
	 * modes.
	 */
	return setting->context >= PGC_SUSET && ((setting->flags & GUC_NO_RESET_ALL) == 0 || strcmp(setting->name, "role") == 0);
}

static bool
has_role_default(const struct config_generic *setting)
{
	return setting->reset_source >= PGC_S_GLOBAL && setting->reset_source <= PGC_S_DATABASE_USER;
}

static bool
preserves_default(const struct config_generic *setting)
{
	if (!is_settable(setting))
		return false;

	/*
	 * A custom setting stays defined, with an empty value, once a session has
	 * set it.
	 */
	if (has_role_default(setting) ||
		((setting->flags & GUC_CUSTOM_PLACEHOLDER) != 0 && setting->reset_source <= PGC_S_DYNAMIC_DEFAULT))
		return true;
	for (int i = 0; i < lengthof(semantic); i++)
	{
		if (semantic[i][0] == setting->name[0] && strcmp(semantic[i], setting->name) == 0)
			return true;
	}
	return false;
}

static QdbEntry
default_of(struct config_generic *setting)
{
	const char *value = qdb_default_text(setting, false);

	return (QdbEntry)
	{
		setting->name, value != NULL ? value : "", setting->reset_scontext, setting->reset_srole, setting->reset_source
	};
}

static void
pack_default(StringInfo packed, struct config_generic *setting)
{
	QdbEntry	entry = default_of(setting);

	appendStringInfo(packed, "%s%c%s%c%d %u %d%c", entry.name, 0, entry.value, 0, entry.context, entry.role, entry.source, 0);
}

static void
pack_one(StringInfo packed, struct config_generic *setting, bool names_role)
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
	if (source != PGC_S_SESSION ||
		(qdb_forced_read_only && stack == NULL && strcmp(setting->name, "default_transaction_read_only") == 0))
		return;
	value = qdb_setting_text(setting, hidden);
	appendStringInfo(packed, "%s%c%s%c%d %u", setting->name, 0, value != NULL ? value : "", 0, context, role);
	if (names_role)
		appendStringInfo(packed, " @%u", qdb_role_of_extra(hidden != NULL ? hidden->extra : setting->extra));
	appendStringInfoChar(packed, 0);
}

static bool
may_be_packed(const struct config_generic *setting)
{
	return setting->source == PGC_S_SESSION || setting->stack != NULL || preserves_default(setting);
}

/*
 * Serializes the settings as they will be after the current transaction.  Call this between
 * transactions or just before a commit.
 */
void
qdb_pack_settings(StringInfo packed)
{
	List	   *settings = qdb_select_settings(may_be_packed);
	ListCell   *cell;

	foreach(cell, settings)
	{
		if (preserves_default(lfirst(cell)))
			pack_default(packed, lfirst(cell));
	}
	foreach(cell, settings)
	{
		struct config_generic *setting = lfirst(cell);

		if ((setting->flags & GUC_NO_RESET_ALL) == 0)
			pack_one(packed, setting, false);
	}
	list_free(settings);
	for (int i = 0; i < lengthof(identities); i++)
		pack_one(packed, qdb_find_setting(identities[i]), true);
	if (OidIsValid(qdb_default_role()))
		appendStringInfo(packed, "%c%u\n", QDB_EXTRA_ROLE, qdb_default_role());
	qdb_pack_libraries(packed);
	qdb_pack_primary_defaults(packed);
	qdb_pack_custom_names(packed);
	qdb_pack_sequence_names(packed);
	qdb_pack_unlogged_use(packed);
	qdb_pack_login_statements(packed);
	qdb_append_seal("settings", packed);
}

static uint64
hash_text(const char *text, uint64 hash)
{
	return hash_bytes_extended((const unsigned char *) text, text != NULL ? strlen(text) + 1 : 0, hash);
}

/* With the route auto, a replica omits the access mode of BEGIN, and the primary always names the isolation level. */
static bool
is_split_mode(const struct config_generic *setting)
{
	return qdb_session_splits && setting->stack != NULL &&
		(strcmp(setting->name, "transaction_isolation") == 0 || strcmp(setting->name, "transaction_read_only") == 0);
}

/*
 * Hashes what the current transaction has set, and what a rollback to a savepoint or the commit would leave of that.
 * The value from before the transaction is left out, because it may be a default of this server.
 */
uint64
qdb_hash_changed_settings(void)
{
	List	   *changed = qdb_list_changed_settings();
	uint64		hash = 0;
	ListCell   *cell;

	foreach(cell, changed)
	{
		struct config_generic *setting = lfirst(cell);

		if (is_split_mode(setting))
			continue;
		hash = hash_text(qdb_setting_text(setting, NULL), hash_text(setting->name, hash));
		for (const GucStack *stack = setting->stack; stack != NULL; stack = stack->prev)
		{
			hash = hash_combine64(hash, (uint64) stack->nest_level << 8 | stack->state);
			if (stack->state == GUC_SET_LOCAL)
				hash = hash_text(qdb_setting_text(setting, &stack->masked), hash);
			if (stack->prev != NULL)
				hash = hash_text(qdb_setting_text(setting, &stack->prior), hash);
		}
	}
	list_free(changed);
	return hash;
}

static void
reset_one(const struct config_generic *setting)
{
	/*
	 * Fencing sets default_transaction_read_only itself on a node that must
	 * not write.
	 */
	if (setting->source == PGC_S_SESSION && strcmp(setting->name, "default_transaction_read_only") != 0)
		(void) set_config_option_ext(setting->name, NULL, setting->scontext, PGC_S_SESSION, setting->srole,
									 GUC_ACTION_SET, true, ERROR, false);
}

/*
 * Undoes the settings of a login trigger on this server.  Those that the session still had are
 * restored with its other settings.
 */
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

/* Called during authentication. */
void
qdb_save_server_defaults(void)
{
	MemoryContext context = MemoryContextSwitchTo(TopMemoryContext);
	int			n;
	struct config_generic **all = qdb_list_settings(&n);

	for (int i = 0; i < n; i++)
	{
		QdbEntry   *entry;

		if (!is_settable(all[i]))
			continue;
		entry = palloc(sizeof(QdbEntry));
		*entry = default_of(all[i]);
		entry->name = pstrdup(entry->name);
		entry->value = pstrdup(entry->value);
		server_defaults = lappend(server_defaults, entry);
	}
	MemoryContextSwitchTo(context);
}

static QdbEntry
built_in_default(const char *name)
{
	return (QdbEntry) {name, NULL, PGC_SUSET, BOOTSTRAP_SUPERUSERID, PGC_S_DEFAULT};
}

static QdbEntry
server_default(const char *name)
{
	ListCell   *cell;

	foreach(cell, server_defaults)
	{
		const QdbEntry *entry = lfirst(cell);

		if (pg_strcasecmp(entry->name, name) == 0)
			return *entry;
	}

	/*
	 * The setting was not defined then: it is a custom setting, or belongs to
	 * a library that was loaded later.
	 */
	return built_in_default(name);
}

/*
 * PostgreSQL ignores a value whose source ranks below the current one.  The source is not lowered to
 * PGC_S_DEFAULT: from 16 on, settings with any other source are in a list that only guc.c maintains.
 */
static void
lower_source(struct config_generic *setting)
{
	if (setting->source < PGC_S_INTERACTIVE)
		setting->source = Min(setting->source, PGC_S_DYNAMIC_DEFAULT);
	setting->reset_source = Min(setting->reset_source, PGC_S_DYNAMIC_DEFAULT);
}

static bool
has_this_default(struct config_generic *setting, const QdbEntry *entry)
{
	return strcmp(default_of(setting).value, entry->value) == 0 &&
		(setting->reset_source == entry->source || (setting->reset_source < PGC_S_GLOBAL && entry->source < PGC_S_GLOBAL));
}

/*
 * Skips an unchanged default, because PostgreSQL accepts some values from its configuration files
 * without checking them.
 */
static void
set_default(const QdbEntry *entry)
{
	struct config_generic *setting = qdb_look_up_setting(entry->name);

	if (setting != NULL && has_this_default(setting, entry))
		return;
	if (setting != NULL)
		lower_source(setting);
	(void) set_config_option_ext(entry->name, entry->value, entry->context, Max(entry->source, PGC_S_DYNAMIC_DEFAULT),
								 entry->role, GUC_ACTION_SET, true, ERROR, false);
}

static void
replace_default(struct config_generic *setting, QdbEntry entry)
{
	if ((setting->flags & GUC_CUSTOM_PLACEHOLDER) != 0 && qdb_is_only_named(&entry))
	{
		lower_source(setting);
		qdb_clear_placeholder(setting);
		return;
	}
	if (entry.value == NULL && (entry.value = qdb_default_text(setting, true)) == NULL)
		entry.value = "";
	set_default(&entry);
}

static bool
has_default_for(List *defaults, const char *name)
{
	ListCell   *cell;

	foreach(cell, defaults)
	{
		const QdbEntry *entry = lfirst(cell);

		if (pg_strcasecmp(entry->name, name) == 0)
			return !qdb_is_only_named(entry);
	}
	return false;
}

/* This backend has applied the current defaults of the role and the database, which the session may not have had. */
static void
restore_defaults(List *defaults)
{
	int			n;
	struct config_generic **all = qdb_list_settings(&n);
	ListCell   *cell;

	for (int i = 0; i < n; i++)
	{
		if (is_settable(all[i]) && has_role_default(all[i]) && !has_default_for(defaults, all[i]->name))
			replace_default(all[i], server_default(all[i]->name));
		if (qdb_has_primary_defaults && qdb_has_shared_default(all[i]) && !has_default_for(defaults, all[i]->name))
			replace_default(all[i], built_in_default(all[i]->name));
	}
	foreach(cell, defaults)
	{
		const QdbEntry *entry = lfirst(cell);

		if (!qdb_is_only_named(entry))
			set_default(entry);
		else
			qdb_name_setting(entry->name);
	}
}

static void
add_primary_default(List **defaults, char *line)
{
	QdbEntry	entry = {.context = PGC_SIGHUP,.role = BOOTSTRAP_SUPERUSERID,.source = PGC_S_FILE};

	if (qdb_unpack_primary_default(line, &entry.name, &entry.value))
		*defaults = lappend(*defaults, memcpy(palloc(sizeof(entry)), &entry, sizeof(entry)));
}

/* Returns the default role, if the session has one. */
Oid
qdb_unpack_extras(QdbBytes packed, List **defaults)
{
	const char *text = (const char *) packed.data;
	uint32		start = packed.length;
	Oid			role = InvalidOid;
	char	   *rest;

	while (start > 0 && text[start - 1] != '\0')
		start--;
	qdb_forget_unlogged_use();
	qdb_forget_custom_names();
	qdb_forget_sequence_names();
	if (start == packed.length)
		return InvalidOid;
	for (char *line = strtok_r(pnstrdup(text + start, packed.length - start), "\n", &rest); line != NULL;
		 line = strtok_r(NULL, "\n", &rest))
	{
		if (line[0] == QDB_EXTRA_LIBRARY)
			qdb_restore_library(line + 1);
		else if (line[0] == QDB_EXTRA_DRAWN || line[0] == QDB_EXTRA_LOST)
			qdb_restore_sequence_name(atooid(line + 1), line[0] == QDB_EXTRA_LOST);
		else if (line[0] == QDB_EXTRA_UNLOGGED)
			qdb_restore_unlogged_use(strtou64(line + 1, NULL, 10));
		else if (line[0] == QDB_EXTRA_DEALLOCATED)
			qdb_drop_login_statement(atoi(line + 1));
		else if (line[0] == QDB_EXTRA_DEFAULT)
			add_primary_default(defaults, line + 1);
		else if (line[0] == QDB_EXTRA_CUSTOM)
			qdb_unpack_custom_names(line + 1);
		else if (line[0] == QDB_EXTRA_ROLE)
			role = atooid(line + 1);
	}
	return role;
}

/*
 * "reloaded" says that this server has loaded its configuration while the session had no backend, so that its defaults
 * replace the session's.
 */
void
qdb_unpack_settings(QdbBytes packed, bool reloaded)
{
	List	   *defaults = NIL;
	Oid			default_role;
	QdbEntry   *entry;

	if (!qdb_remove_seal("settings", &packed))
		ereport(FATAL, (errcode(ERRCODE_PROTOCOL_VIOLATION), errmsg("invalid session settings received from router")));
	default_role = qdb_unpack_extras(packed, &defaults);
	while ((entry = qdb_take_entry(&packed)) != NULL && entry->source != PGC_S_SESSION)
	{
		if (!reloaded || entry->source >= PGC_S_GLOBAL || qdb_is_only_named(entry))
			defaults = lappend(defaults, entry);
	}
	restore_defaults(defaults);
	if (OidIsValid(default_role) && default_role != qdb_default_role())
		qdb_refuse_other_role();
	for (; entry != NULL; entry = qdb_take_entry(&packed))
		qdb_apply_entry(entry);
	list_free_deep(server_defaults);
	server_defaults = NIL;
}

/*
 * PostgreSQL reports what SHOW returns, which for TimeZone is not the text that was set.  Unlike SHOW, it adds no unit
 * and checks no privileges.
 */
static const char *
reported_text(const struct config_generic *setting)
{
	if ((setting->flags & (GUC_UNIT | GUC_SUPERUSER_ONLY)) != 0)
		return GetConfigOption(setting->name, false, false);
	return GetConfigOptionByName(setting->name, NULL, false);
}

/*
 * Sends all reported parameters, because the client may have received values that were set in a lost
 * transaction.
 */
void
qdb_report_parameters(void)
{
	int			n;
	struct config_generic **all = qdb_list_settings(&n);

	for (int i = 0; i < n; i++)
	{
		const char *value = (all[i]->flags & GUC_REPORT) != 0 ? reported_text(all[i]) : NULL;
		StringInfoData message;

		if (value == NULL || (all[i]->context == PGC_INTERNAL &&
							  (qdb_shared->state.upgrade.decided_epoch == 0 || strcmp(all[i]->name, "server_version") != 0)))
			continue;
		pq_beginmessage(&message, QDB_MSG_PARAMETER_STATUS);
		pq_sendstring(&message, all[i]->name);
		pq_sendstring(&message, value);
		pq_endmessage(&message);
	}
}
