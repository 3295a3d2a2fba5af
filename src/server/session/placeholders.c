/*-------------------------------------------------------------------------
 *
 * placeholders.c
 *		Search the table of settings without sorting it, and remove a custom setting from it.
 *
 * The table is a sorted array in PostgreSQL 15, and a private hash table since 16.
 *
 *-------------------------------------------------------------------------
 */
#include "server/session/placeholders.h"

#include "access/xact.h"
#include "server/session/tables.h"
#include "utils/memutils.h"

#define MAX_FILLERS		500

static int	nfillers = 0;

static bool
is_changed(const struct config_generic *setting)
{
	return setting->stack != NULL;
}

#if PG_VERSION_NUM >= 160000

/* Its header is not installed. */
extern int	guc_name_compare(const char *namea, const char *nameb);

typedef struct TableEntry
{
	const char *name;
	struct config_generic *setting;
} TableEntry;

static HTAB *
get_table(void)
{
	static HTAB *table = NULL;

	for (MemoryContext parent = TopMemoryContext->firstchild; table == NULL; parent = parent->nextchild)
	{
		if (parent == NULL)
			elog(ERROR, "could not find the table of settings");
		table = qdb_find_table(parent, "GUC hash table");
	}
	return table;
}

int
qdb_count_settings(void)
{
	return hash_get_num_entries(get_table());
}

static int
compare_names(const ListCell *a, const ListCell *b)
{
	return guc_name_compare(((struct config_generic *) lfirst(a))->name, ((struct config_generic *) lfirst(b))->name);
}

List *
qdb_select_settings(bool (*test) (const struct config_generic *setting))
{
	HASH_SEQ_STATUS scan;
	const TableEntry *entry;
	List	   *selected = NIL;

	hash_seq_init(&scan, get_table());
	while ((entry = hash_seq_search(&scan)) != NULL)
	{
		if (test(entry->setting))
			selected = lappend(selected, entry->setting);
	}
	list_sort(selected, compare_names);
	return selected;
}

/*
 * PostgreSQL has a private list of the changed settings, and inserts at its head.  So a setting that is assigned its
 * own value for a moment, as by the SET clause of a function, leads to all the others.
 */
static List *
follow_marker(const struct config_generic *marker)
{
	int			level = NewGUCNestLevel();
	List	   *changed = NIL;

	(void) set_config_option(marker->name, GetConfigOption(marker->name, false, false), PGC_USERSET, PGC_S_SESSION,
							 GUC_ACTION_SAVE, true, ERROR, false);
	for (slist_node *link = marker->stack_link.next; link != NULL; link = link->next)
		changed = lappend(changed, slist_container(struct config_generic, stack_link, link));
	AtEOXact_GUC(true, level);
	Assert(list_length(changed) == list_length(qdb_select_settings(is_changed)));
	list_sort(changed, compare_names);
	return changed;
}

List *
qdb_list_changed_settings(void)
{
	const struct config_generic *marker = qdb_find_setting("debug_pretty_print");

	return IsTransactionState() && marker->stack == NULL ? follow_marker(marker) : qdb_select_settings(is_changed);
}

static void
remove_from_table(struct config_generic *setting)
{
	if (setting->source != PGC_S_DEFAULT)
		dlist_delete(&setting->nondef_link);
	(void) hash_search(get_table(), &setting->name, HASH_REMOVE, NULL);
}

#else

int
qdb_count_settings(void)
{
	return GetNumConfigOptions();
}

List *
qdb_select_settings(bool (*test) (const struct config_generic *setting))
{
	int			n;
	struct config_generic **all = qdb_list_settings(&n);
	List	   *selected = NIL;

	for (int i = 0; i < n; i++)
	{
		if (test(all[i]))
			selected = lappend(selected, all[i]);
	}
	return selected;
}

List *
qdb_list_changed_settings(void)
{
	return qdb_select_settings(is_changed);
}

/* The length of the array is private.  So its last place gets a filler, which cannot be set and sorts last. */
static void
remove_from_table(struct config_generic *setting)
{
	static bool value;
	static struct config_bool filler = {
		.gen = {.name = "\177",.context = PGC_INTERNAL,.flags = GUC_NO_SHOW_ALL | GUC_NO_RESET_ALL},.variable = &value
	};
	int			n;
	struct config_generic **all = qdb_list_settings(&n);
	int			i = 0;

	while (all[i] != setting)
		i++;
	memmove(&all[i], &all[i + 1], (n - i - 1) * sizeof(all[0]));
	all[n - 1] = &filler.gen;
	nfillers++;
}

#endif

bool
qdb_any_changed_setting(bool (*test) (const struct config_generic *setting))
{
	List	   *changed = qdb_list_changed_settings();
	bool		found = false;

	for (int i = 0; i < list_length(changed) && !found; i++)
		found = test(list_nth(changed, i));
	list_free(changed);
	return found;
}

void
qdb_remove_placeholder(struct config_generic *setting)
{
	Assert((setting->flags & GUC_CUSTOM_PLACEHOLDER) != 0 && setting->stack == NULL);
	remove_from_table(setting);
	qdb_guc_free(unconstify(char *, setting->name));
	qdb_guc_free(setting);
}

bool
qdb_settings_are_cluttered(void)
{
	return nfillers > MAX_FILLERS;
}
