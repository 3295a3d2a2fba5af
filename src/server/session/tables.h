/*-------------------------------------------------------------------------
 *
 * tables.h
 *		Find PostgreSQL's private hash tables.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_SERVER_SESSION_TABLES_H
#define QDB_SERVER_SESSION_TABLES_H

#include "server/server.h"

#include "utils/hsearch.h"

/* Returns NULL if the parent has no table of this name. */
extern HTAB *qdb_find_table(MemoryContext parent, const char *name);

/* The same in TopMemoryContext, but faster for a table that is often absent.  *mark begins as NULL. */
extern HTAB *qdb_find_transient_table(const char *name, MemoryContext *mark);

#endif							/* QDB_SERVER_SESSION_TABLES_H */
