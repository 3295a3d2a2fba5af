/*-------------------------------------------------------------------------
 *
 * replica_functions.h
 *		Decide whether a function in C is known to mean the same on a replica as on the primary.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_CORE_ROUTER_REPLICA_FUNCTIONS_H
#define QDB_CORE_ROUTER_REPLICA_FUNCTIONS_H

#include <stdbool.h>

/* "volatility" is as in pg_proc.  Built-in functions go by their symbols, because SQL names are overloaded. */
extern bool qdb_builtin_runs_on_replica(const char *symbol, char volatility);
extern bool qdb_library_runs_on_replica(const char *path, char volatility);

/* These take the name of a built-in setting, as PostgreSQL spells it. */
extern bool qdb_setting_is_always_equal(const char *name);
extern bool qdb_setting_may_be_local(const char *name);

#endif							/* QDB_CORE_ROUTER_REPLICA_FUNCTIONS_H */
