/*-------------------------------------------------------------------------
 *
 * relation_files.c
 *		List the relation forks of all databases in a fixed order.
 *
 * Process: quantadb pages.
 *
 *-------------------------------------------------------------------------
 */
#include "repair/repair.h"

#include "catalog/pg_tablespace_d.h"
#include "storage/fd.h"
#include "utils/memutils.h"

#include "server/files.h"

/* The first page of each fork, sorted.  The scrub has passed those before "passed". */
static QdbPageId *forks = NULL;
static size_t nforks;
static size_t capacity;
static size_t passed;

static void
add_fork(QdbRelationName name, const char *file)
{
	ForkNumber	fork;

	if (!qdb_parse_relation_file(file, &name.relation, &fork, &name.segment) || name.segment != 0)
		return;
	name.fork = (uint8) fork;
	if (nforks == capacity)
	{
		capacity *= 2;
		forks = repalloc_huge(forks, capacity * sizeof(QdbPageId));
	}
	if (qdb_relation_name_ok(&name))
		forks[nforks++] = (QdbPageId) {name, 0};
}

/* The directory holds tablespaces, databases or relations, whichever "name" lacks first. */
static void
list_directory(const char *path, QdbRelationName name)
{
	DIR		   *directory = AllocateDir(path);
	const struct dirent *entry;

	/* It has been dropped.  ReadDir() reports any other failure. */
	if (directory == NULL && errno == ENOENT)
		return;
	while ((entry = ReadDir(directory, path)) != NULL)
	{
		const char *file = entry->d_name;

		if (name.database != InvalidOid || name.tablespace == GLOBALTABLESPACE_OID)
			add_fork(name, file);
		else if (file[0] == '0' || strspn(file, "0123456789") != strlen(file))
			continue;
		else if (name.tablespace != InvalidOid)
			list_directory(psprintf("%s/%s", path, file), (QdbRelationName) {name.tablespace, atooid(file)});
		else
			list_directory(psprintf("%s/%s/%s", path, file, TABLESPACE_VERSION_DIRECTORY),
						   (QdbRelationName) {atooid(file)});
	}
	FreeDir(directory);
}

static void
list_forks(void)
{
	if (forks == NULL)
	{
		capacity = 256;
		forks = MemoryContextAlloc(TopMemoryContext, capacity * sizeof(QdbPageId));
	}
	nforks = passed = 0;
	list_directory("base", (QdbRelationName) {DEFAULTTABLESPACE_OID});
	list_directory("global", (QdbRelationName) {GLOBALTABLESPACE_OID});
	list_directory("pg_tblspc", (QdbRelationName) {InvalidOid});
	qsort(forks, nforks, sizeof(QdbPageId), qdb_page_id_compare);
}

/* Moves to the first fork that begins after *next, which is all zeros for a new pass.  False if there is none. */
bool
qdb_seek_relation_file(QdbPageId *next)
{
	if (forks == NULL || next->relation.tablespace == InvalidOid)
		list_forks();
	for (; passed < nforks; passed++)
	{
		if (qdb_page_id_compare(&forks[passed], next) > 0 && !qdb_page_is_unlogged(&forks[passed]))
		{
			*next = forks[passed];
			return true;
		}
	}
	return false;
}
