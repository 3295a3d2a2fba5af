/*-------------------------------------------------------------------------
 *
 * exchange.c
 *		Replace the settings of one session with those of another that has the same defaults.
 *
 * Only the entries that differ are applied.  Usually those are custom settings, which need no transaction.
 *
 *-------------------------------------------------------------------------
 */
#include "router/backend/state/entries.h"

#include "access/xact.h"
#include "common/hashfn.h"

#include "server/client.h"
#include "server/session/placeholders.h"

static QdbPlanEffect effect;

/* Consumes the entries with which both begin. */
static void
skip_common_entries(QdbBytes *old, QdbBytes *new)
{
	uint32		limit = Min(old->length, new->length);
	uint32		equal = 0;
	uint32		common = 0;
	const uint8 *zero;

	while (equal + sizeof(uint64) <= limit && memcmp(old->data + equal, new->data + equal, sizeof(uint64)) == 0)
		equal += sizeof(uint64);
	for (uint32 done = 0, n = 1; (zero = memchr(old->data + done, 0, equal - done)) != NULL; n++)
	{
		done = zero + 1 - old->data;
		if (n % 3 == 0)
			common = done;
	}
	*old = (QdbBytes) {old->data + common, old->length - common};
	*new = (QdbBytes) {new->data + common, new->length - common};
}

/* Omits the defaults, and leaves the extras in *packed. */
static List *
take_entries(QdbBytes *packed)
{
	List	   *entries = NIL;
	QdbEntry   *entry;

	while ((entry = qdb_take_entry(packed)) != NULL)
	{
		if (entry->source == PGC_S_SESSION || qdb_is_only_named(entry))
			entries = lappend(entries, entry);
	}
	return entries;
}

/* Names that differ only in case are the same setting, which is then removed and created again. */
static const QdbEntry *
find_entry(List *entries, const char *name, bool is_set)
{
	ListCell   *cell;

	foreach(cell, entries)
	{
		const QdbEntry *entry = lfirst(cell);

		if ((entry->source == PGC_S_SESSION) == is_set && strcmp(entry->name, name) == 0)
			return entry;
	}
	return NULL;
}

static bool
is_placeholder(const struct config_generic *setting)
{
	return (setting->flags & GUC_CUSTOM_PLACEHOLDER) != 0;
}

/* The check of a real setting can read the catalogs. */
static void
prepare_change(const char *name)
{
	const struct config_generic *setting = qdb_look_up_setting(name);

	if (setting == NULL || is_placeholder(setting))
		return;
	effect = Max(effect, qdb_effect_on_plans(setting->name));
	if (IsTransactionState() || strcmp(setting->name, "application_name") == 0)
		return;
	StartTransactionCommand();
	qdb_lift_transaction_timeout();
}

static void
reset_entry(const QdbEntry *entry)
{
	prepare_change(entry->name);
	(void) set_config_option_ext(entry->name, NULL, entry->context, PGC_S_SESSION, entry->role, GUC_ACTION_SET, true,
								 ERROR, false);
}

/* After a mere reset, current_setting() would return an empty string instead of NULL. */
static void
remove_placeholders(List *old, List *new)
{
	ListCell   *cell;

	foreach(cell, old)
	{
		const QdbEntry *entry = lfirst(cell);
		struct config_generic *setting;

		if (entry->source == PGC_S_SESSION || find_entry(new, entry->name, false) != NULL ||
			(setting = qdb_look_up_setting(entry->name)) == NULL || !is_placeholder(setting))
			continue;
		if (find_entry(old, entry->name, true) != NULL)
			reset_entry(find_entry(old, entry->name, true));
		qdb_remove_placeholder(setting);
	}
}

static void
reset_entries(List *old, List *new)
{
	ListCell   *cell;

	foreach(cell, old)
	{
		const QdbEntry *entry = lfirst(cell);

		if (entry->source == PGC_S_SESSION && find_entry(new, entry->name, true) == NULL &&
			qdb_look_up_setting(entry->name) != NULL)
			reset_entry(entry);
	}
}

static bool
is_same(const QdbEntry *a, const QdbEntry *b)
{
	return a == NULL || b == NULL ? a == b :
		strcmp(a->value, b->value) == 0 && a->context == b->context && a->role == b->role && a->named == b->named;
}

/* A change of session_authorization also changes role, whose entry follows it. */
static void
apply_entries(List *old, List *new)
{
	static const char user[] = "session_authorization";
	bool		has_other_user = !is_same(find_entry(old, user, true), find_entry(new, user, true));
	ListCell   *cell;

	foreach(cell, new)
	{
		const QdbEntry *entry = lfirst(cell);

		if (entry->source != PGC_S_SESSION)
			qdb_name_setting(entry->name);
		else if (!is_same(find_entry(old, entry->name, true), entry) ||
				 (has_other_user && strcmp(entry->name, "role") == 0))
		{
			prepare_change(entry->name);
			qdb_apply_entry(entry);
		}
	}
	if (has_other_user && find_entry(new, "role", true) == NULL)
		reset_entry(&(QdbEntry) {.name = "role",.context = PGC_USERSET});
}

/* A library replaces the placeholders of its settings, so it is loaded when the old session's values are gone. */
QdbPlanEffect
qdb_exchange_settings(QdbBytes old, QdbBytes new)
{
	MemoryContext context = CurrentMemoryContext;
	List	   *old_entries;
	List	   *new_entries;
	List	   *defaults = NIL;

	effect = QDB_AFFECTS_NO_PLAN;
	skip_common_entries(&old, &new);
	old_entries = take_entries(&old);
	new_entries = take_entries(&new);
	remove_placeholders(old_entries, new_entries);
	reset_entries(old_entries, new_entries);
	if (old.length != new.length || memcmp(old.data, new.data, new.length) != 0)
		(void) qdb_unpack_extras(new, &defaults);
	apply_entries(old_entries, new_entries);
	if (IsTransactionState())
		CommitTransactionCommand();
	MemoryContextSwitchTo(context);
	return effect;
}

/* The source of a default from the server's configuration may differ between servers, and has no effect. */
uint64
qdb_hash_defaults(QdbBytes packed)
{
	uint64		hash = 0;
	const QdbEntry *entry;

	while ((entry = qdb_take_entry(&packed)) != NULL && entry->source != PGC_S_SESSION)
	{
		if (qdb_is_only_named(entry))
			continue;
		hash = hash_bytes_extended((const uint8 *) entry->name, strlen(entry->name) + strlen(entry->value) + 2, hash);
		hash = hash_combine64(hash, entry->source >= PGC_S_GLOBAL ? entry->source : 0);
	}
	return hash;
}
