/*-------------------------------------------------------------------------
 *
 * libraries.h
 *		Decide whether the code of a shared library may keep state in a session.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_CORE_ROUTER_LIBRARIES_H
#define QDB_CORE_ROUTER_LIBRARIES_H

#include <stdbool.h>

/* A list has file names without a suffix, separated by commas.  "postgis" also stands for "postgis-3". */
extern bool qdb_library_is_listed(const char *path, const char *list);

/*
 * Is the library known to keep nothing but settings and caches, as long as none of its volatile functions is called?
 * "safe" lists those that the administrator vouches for.
 */
extern bool qdb_library_is_stateless(const char *path, const char *safe);

/* May a backend in which its code has run serve another session? */
extern bool qdb_library_is_shareable(const char *path, const char *safe);

#endif							/* QDB_CORE_ROUTER_LIBRARIES_H */
