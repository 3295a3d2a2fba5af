/*-------------------------------------------------------------------------
 *
 * wrong_tables.h
 *		Whether queries on this node could return wrong results without an error.
 *
 * That is so if a WAL record could not be applied, even when a later recovery has succeeded (failover/halt.c), or if
 * a file has lost its end (I32).  Until it is repaired, such a node gives its data neither to clients nor to other
 * members, and is elected only if no other member stores tables.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_BASE_DATADIR_WRONG_TABLES_H
#define QDB_BASE_DATADIR_WRONG_TABLES_H

#include "postgres.h"

#define QDB_REDO_FAILED_WHY		"a WAL record could not be applied to this node's data"

/* The postmaster sets this before it starts its children. */
extern bool qdb_redo_has_failed;

/* Returns NULL if the tables can be trusted.  The result is static. */
extern const char *qdb_why_tables_are_wrong(void);

/* The same, but NULL on a primary. */
extern const char *qdb_why_data_is_withheld(void);

#endif							/* QDB_BASE_DATADIR_WRONG_TABLES_H */
