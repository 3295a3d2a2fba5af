/*-------------------------------------------------------------------------
 *
 * hba.h
 *		Read pg_hba.conf or pg_ident.conf as the server does.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_SERVER_HBA_H
#define QDB_SERVER_HBA_H

#include "server/server.h"

#include "libpq/hba.h"
#include "storage/fd.h"
#include "utils/memutils.h"

/*
 * Call "visit" for each nonempty line, including lines of included files.  A
 * missing file is treated as empty.
 */
static inline void
qdb_visit_auth_file(const char *path, void (*visit) (const TokenizedAuthLine *line, void *arg), void *arg)
{
	List	   *lines = NIL;
	ListCell   *cell;
#if PG_VERSION_NUM >= 160000
	FILE	   *file = open_auth_file(path, DEBUG1, 0, NULL);

	if (file == NULL)
		return;
	tokenize_auth_file(path, file, &lines, DEBUG1, 0);
#else
	FILE	   *file = AllocateFile(path, "r");
	MemoryContext context;

	if (file == NULL)
		return;
	context = tokenize_auth_file(path, file, &lines, DEBUG1);
#endif
	foreach(cell, lines)
	{
		visit(lfirst(cell), arg);
	}
#if PG_VERSION_NUM >= 160000
	free_auth_file(file, 0);
#else
	FreeFile(file);
	MemoryContextDelete(context);
#endif
}

#endif							/* QDB_SERVER_HBA_H */
