/*-------------------------------------------------------------------------
 *
 * lookups.h
 *		Run a function before a statement resolves its first name.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_SERVER_LOOKUPS_H
#define QDB_SERVER_LOOKUPS_H

/*
 * Calls the function before each lookup of a schema or an enum label by name, and of the current role outside a
 * portal.  It may do what a cache miss does: wait, accept invalidations, and raise an error.  It must not resolve
 * names.  Call this once, in a transaction.
 */
extern void qdb_watch_lookups(void (*callback) (void));

/*
 * The same for each lookup of a relation or function by name.  One lookup can repeat its name while it scans the
 * catalog, and the callback must then do nothing.
 */
extern void qdb_watch_names(void (*callback) (const char *name));

/* Makes the next use of an unqualified name or of a cached plan look up a schema.  Never raises an error. */
extern void qdb_force_lookup(void);

/* It calls the callbacks of pg_database with this hash value, although nothing has changed. */
#define QDB_FORCED_LOOKUP_HASH	1

#endif							/* QDB_SERVER_LOOKUPS_H */
