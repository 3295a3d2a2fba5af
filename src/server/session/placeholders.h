/*-------------------------------------------------------------------------
 *
 * placeholders.h
 *		Search the table of settings without sorting it, and remove a custom setting from it.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_SERVER_SESSION_PLACEHOLDERS_H
#define QDB_SERVER_SESSION_PLACEHOLDERS_H

#include "server/settings.h"

/* The result changes when a placeholder is created. */
extern int	qdb_count_settings(void);

/* The settings that pass the test, in the order of qdb_list_settings(), which since 16 sorts all of them. */
extern List *qdb_select_settings(bool (*test) (const struct config_generic *setting));

/* Is the test true for a setting that the current transaction has changed? */
extern bool qdb_any_changed_setting(bool (*test) (const struct config_generic *setting));

/* All of those settings, in the order of qdb_list_settings(). */
extern List *qdb_list_changed_settings(void);

/* Makes a placeholder undefined again.  It must have been reset, and no transaction may have changed it. */
extern void qdb_remove_placeholder(struct config_generic *setting);

/* Have removals left so much behind that a new process would be faster? */
extern bool qdb_settings_are_cluttered(void);

#endif							/* QDB_SERVER_SESSION_PLACEHOLDERS_H */
