/*-------------------------------------------------------------------------
 *
 * custom.c
 *		Tell the backend on a replica of a session with the route auto which custom settings exist on the primary.
 *
 * current_setting() tells a setting that is empty from one that does not exist, so the values are not enough.  The
 * primary sends one line, in which a space and a mark precede each name.  Release 0.5.0 neither sends nor reads it.
 *
 *-------------------------------------------------------------------------
 */
#include "router/backend/state/custom.h"

#include "server/session/placeholders.h"
#include "utils/memutils.h"

static MemoryContext context = NULL;
static List *entries = NIL;		/* each is a mark and a name */
static bool is_known = false;

/* Ours are never the same on both servers, and there are many. */
bool
qdb_is_custom_name(const char *name)
{
	return strchr(name, '.') != NULL && pg_strncasecmp(name, "quantadb.", strlen("quantadb.")) != 0;
}

static char
mark_of(const struct config_generic *setting)
{
	return (setting->flags & GUC_CUSTOM_PLACEHOLDER) != 0 ? '?' : '!';
}

static bool
is_custom(const struct config_generic *setting)
{
	return qdb_is_custom_name(setting->name);
}

void
qdb_pack_custom_names(StringInfo packed)
{
	ListCell   *cell;

	if (qdb_route != QDB_ROUTE_AUTO || qdb_route_hello->epoch == 0 || qdb_caller_token != 0)
		return;
	appendStringInfoChar(packed, QDB_EXTRA_CUSTOM);
	foreach(cell, qdb_select_settings(is_custom))
	{
		const struct config_generic *setting = lfirst(cell);

		appendStringInfo(packed, " %c%s", mark_of(setting), setting->name);
	}
	appendStringInfoChar(packed, '\n');
}

void
qdb_forget_custom_names(void)
{
	if (context != NULL)
		MemoryContextReset(context);
	entries = NIL;
	is_known = false;
}

void
qdb_unpack_custom_names(const char *line)
{
	MemoryContext outer;
	char	   *rest;

	if (context == NULL)
		context = AllocSetContextCreate(TopMemoryContext, "quantadb custom settings", ALLOCSET_SMALL_SIZES);
	outer = MemoryContextSwitchTo(context);
	for (char *entry = strtok_r(pstrdup(line), " ", &rest); entry != NULL; entry = strtok_r(NULL, " ", &rest))
		entries = lappend(entries, entry);
	MemoryContextSwitchTo(outer);
	is_known = true;
}

bool
qdb_knows_custom_names(void)
{
	return is_known;
}

/* Returns 0 if the primary has no such setting. */
static char
primary_mark_of(const char *name)
{
	ListCell   *cell;

	foreach(cell, entries)
	{
		const char *entry = lfirst(cell);

		if (pg_strcasecmp(entry + 1, name) == 0)
			return entry[0];
	}
	return 0;
}

bool
qdb_primary_has_custom(const struct config_generic *setting)
{
	return primary_mark_of(setting->name) == mark_of(setting);
}

bool
qdb_primary_lacks_custom(const char *name)
{
	return primary_mark_of(name) == 0;
}
