/*-------------------------------------------------------------------------
 *
 * locales.h
 *		Build locales that a database needs and this machine lacks.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_BASE_DATADIR_LOCALES_H
#define QDB_BASE_DATADIR_LOCALES_H

#include "postgres.h"

/* Called in the postmaster.  Processes forked afterward find the built locales. */
extern void qdb_install_locales(void);

/* Makes a new session wait while a locale is being built. */
extern void qdb_await_locales(void);

/* Would a new session fail to load this locale? */
extern bool qdb_lacks_locale(const char *name);

/* Builds the locale from its source, which can take seconds.  Returns false on failure. */
extern bool qdb_make_locale(const char *name);

/* If any locale was built, also makes the locales installed since then available. */
extern void qdb_refresh_locales(void);

#endif							/* QDB_BASE_DATADIR_LOCALES_H */
