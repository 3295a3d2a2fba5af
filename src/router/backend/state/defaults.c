/*-------------------------------------------------------------------------
 *
 * defaults.c
 *		Give the backend on a replica of a session with the route auto the primary's configuration.
 *
 * Any setting that a session could change can affect a result, including those of libraries that we do not know.  So
 * all are shared, except those that describe a machine or how it is observed.
 *
 * The primary sends a line for each default from its configuration, with the name and the value in hex.  A line without
 * a name says that the list is complete, so the others have their built-in values.  Release 0.5.0 neither sends nor
 * reads these lines.  A new primary ignores them too, because its own configuration applies.
 *
 *-------------------------------------------------------------------------
 */
#include "router/backend/state/defaults.h"

#include "server/session/placeholders.h"
#include "utils/builtins.h"

bool		qdb_has_primary_defaults = false;

static bool
is_listed(const char *name, const char *const *names)
{
	while (*names != NULL && pg_strcasecmp(*names, name) != 0)
		names++;
	return *names != NULL;
}

/* The backend on a replica needs its own values of these, whatever the session has set; see split/reader.c. */
static bool
is_overridden(const char *name)
{
	static const char *const names[] = {
		"client_connection_check_interval", "default_transaction_read_only", "lock_timeout", NULL
	};

	return is_listed(name, names) || pg_strncasecmp(name, "quantadb.", strlen("quantadb.")) == 0;
}

/* The first range has connections, resources, WAL and replication, and the second logging, statistics and vacuum. */
static bool
belongs_to_node(const struct config_generic *setting)
{
	static const char *const names[] = {
		"default_tablespace", "dynamic_library_path", "effective_cache_size", "extension_control_path",
		"temp_tablespaces", NULL
	};
	enum config_group group = setting->group;

	return group < QUERY_TUNING_METHOD || (group >= LOGGING_WHERE && group < CLIENT_CONN_STATEMENT) ||
		group == CLIENT_CONN_PRELOAD || group == DEVELOPER_OPTIONS || is_listed(setting->name, names);
}

/* GUC_NO_RESET_ALL marks the identities, the seed, and the transaction modes. */
static bool
follows_session(const struct config_generic *setting)
{
	return setting->context >= PGC_SUSET && (setting->flags & GUC_NO_RESET_ALL) == 0 && !is_overridden(setting->name);
}

static bool
is_shared(const struct config_generic *setting)
{
	return follows_session(setting) && !belongs_to_node(setting);
}

bool
qdb_has_shared_default(const struct config_generic *setting)
{
	return setting->reset_source > PGC_S_DYNAMIC_DEFAULT && setting->reset_source < PGC_S_GLOBAL && is_shared(setting);
}

void
qdb_pack_primary_defaults(StringInfo packed)
{
	ListCell   *cell;

	if (qdb_route != QDB_ROUTE_AUTO || qdb_route_hello->epoch == 0 || qdb_caller_token != 0)
		return;
	foreach(cell, qdb_select_settings(qdb_has_shared_default))
	{
		struct config_generic *setting = lfirst(cell);
		const char *value = qdb_default_text(setting, false);

		if (value == NULL)
			continue;
		appendStringInfo(packed, "%c%s ", QDB_EXTRA_DEFAULT, setting->name);
		enlargeStringInfo(packed, 2 * strlen(value));
		packed->len += hex_encode(value, strlen(value), packed->data + packed->len);
		appendStringInfoChar(packed, '\n');
	}
	appendStringInfo(packed, "%c\n", QDB_EXTRA_DEFAULT);
}

/* A placeholder of the primary can be a setting of any kind here, if only this server has loaded its library. */
bool
qdb_unpack_primary_default(char *line, const char **name, const char **value)
{
	char	   *text = strchr(line, ' ');
	const struct config_generic *setting;

	if (qdb_route != QDB_ROUTE_AUTO || qdb_route_hello->epoch != 0)
		return false;
	if (text == NULL)
	{
		qdb_has_primary_defaults = true;
		return false;
	}
	*text++ = '\0';
	text[hex_decode(text, strlen(text), text)] = '\0';
	*name = line;
	*value = text;
	setting = qdb_look_up_setting(line);
	return setting == NULL || is_shared(setting);
}

/* A placeholder has no value if only the configuration of this server had defined it. */
bool
qdb_is_primary_setting(struct config_generic *setting)
{
	if (!follows_session(setting))
		return false;
	if (setting->source >= PGC_S_GLOBAL && setting->source != PGC_S_OVERRIDE)
		return true;
	return qdb_has_primary_defaults && !belongs_to_node(setting) &&
		((setting->flags & GUC_CUSTOM_PLACEHOLDER) == 0 || qdb_default_text(setting, false) != NULL);
}
