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

#include "base/datadir/tablespaces.h"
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

/* The directory holds databases or relations, whichever "name" lacks first.  It may have been dropped. */
static void
list_directory(QdbForkList *list, const char *path, QdbRelationName name, QdbOnFailure on_failure)
{
	QdbListing	dir = {path, on_failure,.may_be_absent = true};

	while (qdb_next_name(&dir))
	{
		if (name.database != InvalidOid || name.tablespace == GLOBALTABLESPACE_OID)
			add_fork(list, name, dir.name);
		else if (dir.name[0] != '0' && strspn(dir.name, "0123456789") == strlen(dir.name))
			list_directory(list, dir.path, (QdbRelationName) {name.tablespace, atooid(dir.name)}, on_failure);
	}
}

/* The list is palloc'd.  With an elevel below ERROR, it can be incomplete. */
void
qdb_list_forks(QdbForkList *list, int elevel)
{
	QdbOnFailure on_failure = elevel >= ERROR ? QDB_RAISE_FAILURE : QDB_LOG_FAILURE;
	QdbListing	links = {QDB_TABLESPACE_LINKS, on_failure,.may_be_absent = true};
	QdbTablespace space;

	*list = (QdbForkList) {palloc(256 * sizeof(QdbPageId)), 0, 256};
	list_directory(list, "base", (QdbRelationName) {DEFAULTTABLESPACE_OID}, on_failure);
	list_directory(list, "global", (QdbRelationName) {GLOBALTABLESPACE_OID}, on_failure);
	while (qdb_next_tablespace(&links, &space))
		list_directory(list, space.files, (QdbRelationName) {space.oid}, on_failure);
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
