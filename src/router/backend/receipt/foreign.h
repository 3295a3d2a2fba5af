/*-------------------------------------------------------------------------
 *
 * foreign.h
 *		Find out whether a write can reach a foreign table.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_ROUTER_BACKEND_RECEIPT_FOREIGN_H
#define QDB_ROUTER_BACKEND_RECEIPT_FOREIGN_H

#include "server/server.h"

extern void qdb_watch_foreign_tables(void);

/* Is the table foreign, or one of its partitions?  The target partition of a row is not known in advance. */
extern bool qdb_routes_to_foreign_table(Oid table);

/* The same for all children, including those by inheritance.  This visits each of them at each call. */
extern bool qdb_includes_foreign_table(Oid table);

#endif							/* QDB_ROUTER_BACKEND_RECEIPT_FOREIGN_H */
