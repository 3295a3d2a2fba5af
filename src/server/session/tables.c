/*-------------------------------------------------------------------------
 *
 * tables.c
 *		Find PostgreSQL's private hash tables.
 *
 * They are static variables, but each has a memory context that bears its name.
 *
 *-------------------------------------------------------------------------
 */
#include "server/session/tables.h"

#include "utils/memutils.h"

static const char *context_name = NULL; /* the same string for all tables */
static ptrdiff_t name_offset;

/* The identifier of a table's context is the copy of its name that follows the opaque struct. */
static void
study_sample(void)
{
	HASHCTL		control = {.keysize = sizeof(Oid),.entrysize = sizeof(Oid)};
	HTAB	   *sample = hash_create("quantadb sample", 1, &control, HASH_ELEM | HASH_BLOBS);

	context_name = GetMemoryChunkContext(sample)->name;
	name_offset = GetMemoryChunkContext(sample)->ident - (const char *) sample;
	hash_destroy(sample);
}

static HTAB *
find_before(MemoryContext parent, const char *name, MemoryContext end)
{
	if (context_name == NULL)
		study_sample();
	for (MemoryContext context = parent->firstchild; context != end; context = context->nextchild)
	{
		if (context->name == context_name && context->ident != NULL && context->ident[0] == name[0] &&
			strcmp(context->ident, name) == 0)
			return (HTAB *) (unconstify(char *, context->ident) - name_offset);
	}
	return NULL;
}

HTAB *
qdb_find_table(MemoryContext parent, const char *name)
{
	return find_before(parent, name, NULL);
}

/* A new context becomes the first child, so the table can only appear before one that was created in its absence. */
HTAB *
qdb_find_transient_table(const char *name, MemoryContext *mark)
{
	HTAB	   *table = find_before(TopMemoryContext, name, *mark);

	if (table == NULL && *mark == NULL)
		*mark = AllocSetContextCreate(TopMemoryContext, "quantadb mark", ALLOCSET_SMALL_SIZES);
	return table;
}
