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

#include "server/session/tables.h"
#include "utils/memutils.h"

#define MAX_FILLERS		500

static int	nfillers = 0;

#if PG_VERSION_NUM >= 160000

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

bool
qdb_any_changed_setting(bool (*test) (const struct config_generic *setting))
{
	HASH_SEQ_STATUS scan;
	const TableEntry *entry;

	hash_seq_init(&scan, get_table());
	while ((entry = hash_seq_search(&scan)) != NULL)
	{
		if (entry->setting->stack != NULL && test(entry->setting))
		{
			hash_seq_term(&scan);
			return true;
		}
	}
	return false;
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

bool
qdb_any_changed_setting(bool (*test) (const struct config_generic *setting))
{
	int			n;
	struct config_generic **all = qdb_list_settings(&n);

	for (int i = 0; i < n; i++)
	{
		if (all[i]->stack != NULL && test(all[i]))
			return true;
	}
	return false;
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
