/*-------------------------------------------------------------------------
 *
 * relation_files.c
 *		List the relation forks of all databases in a fixed order.
 *
 * Process: quantadb pages, postmaster.
 *
 *-------------------------------------------------------------------------
 */
#include "repair/repair.h"

#include "catalog/pg_tablespace_d.h"
#include "storage/fd.h"
#include "utils/memutils.h"

#include "server/files.h"

static void
add_fork(QdbForkList *list, QdbRelationName name, const char *file)
{
	ForkNumber	fork;

	if (!qdb_parse_relation_file(file, &name.relation, &fork, &name.segment) || name.segment != 0)
		return;
	name.fork = (uint8) fork;
	if (list->count == list->capacity)
	{
		list->capacity *= 2;
		list->forks = repalloc_huge(list->forks, list->capacity * sizeof(QdbPageId));
	}
	if (qdb_relation_name_ok(&name))
		list->forks[list->count++] = (QdbPageId) {name, 0};
}

/* The directory holds tablespaces, databases or relations, whichever "name" lacks first. */
static void
list_directory(QdbForkList *list, const char *path, QdbRelationName name, int elevel)
{
	DIR		   *directory = AllocateDir(path);
	const struct dirent *entry;

	/* It has been dropped.  ReadDirExtended() reports any other failure. */
	if (directory == NULL && errno == ENOENT)
		return;
	while ((entry = ReadDirExtended(directory, path, elevel)) != NULL)
	{
		const char *file = entry->d_name;

		if (name.database != InvalidOid || name.tablespace == GLOBALTABLESPACE_OID)
			add_fork(list, name, file);
		else if (file[0] == '0' || strspn(file, "0123456789") != strlen(file))
			continue;
		else if (name.tablespace != InvalidOid)
			list_directory(list, psprintf("%s/%s", path, file), (QdbRelationName) {name.tablespace, atooid(file)},
						   elevel);
		else
			list_directory(list, psprintf("%s/%s/%s", path, file, TABLESPACE_VERSION_DIRECTORY),
						   (QdbRelationName) {atooid(file)}, elevel);
	}
	FreeDir(directory);
}

/* The list is palloc'd.  With an elevel below ERROR, it can be incomplete. */
void
qdb_list_forks(QdbForkList *list, int elevel)
{
	*list = (QdbForkList) {palloc(256 * sizeof(QdbPageId)), 0, 256};
	list_directory(list, "base", (QdbRelationName) {DEFAULTTABLESPACE_OID}, elevel);
	list_directory(list, "global", (QdbRelationName) {GLOBALTABLESPACE_OID}, elevel);
	list_directory(list, "pg_tblspc", (QdbRelationName) {InvalidOid}, elevel);
	qsort(list->forks, list->count, sizeof(QdbPageId), qdb_page_id_compare);
}

/* Moves to the first fork that begins after *next, which is all zeros for a new pass.  False if there is none. */
bool
qdb_seek_relation_file(QdbPageId *next)
{
	static MemoryContext context = NULL;
	static QdbForkList list;
	static size_t passed;

	if (context == NULL)
		context = AllocSetContextCreate(TopMemoryContext, "quantadb scrub", ALLOCSET_DEFAULT_SIZES);
	if (list.forks == NULL || next->relation.tablespace == InvalidOid)
	{
		MemoryContext caller = MemoryContextSwitchTo(context);

		MemoryContextReset(context);
		qdb_list_forks(&list, ERROR);
		MemoryContextSwitchTo(caller);
		passed = 0;
	}
	for (; passed < list.count; passed++)
	{
		if (qdb_page_id_compare(&list.forks[passed], next) > 0 && !qdb_page_is_unlogged(&list.forks[passed]))
		{
			*next = list.forks[passed];
			return true;
		}
	}
	return false;
}
