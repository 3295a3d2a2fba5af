/*-------------------------------------------------------------------------
 *
 * cluster_setting.h
 *		Parse cluster settings as users enter them.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_BASE_SETTINGS_CLUSTER_SETTING_H
#define QDB_BASE_SETTINGS_CLUSTER_SETTING_H

#include "core/state/state.h"

#define QDB_SETTINGS_HINT	"The view quantadb_settings lists the cluster settings and their values."

/*
 * Builds the command that sets name to value.  Both are parsed as in
 * postgresql.conf: names and keywords in any case, surrounding white space,
 * fractions and all units.  On failure, returns false with the reason in why
 * (size bytes) and a hint in *hint.
 */
extern bool qdb_read_cluster_setting(const char *name, const char *value, QdbCommand *command,
									 char *why, size_t size, const char **hint);

#endif							/* QDB_BASE_SETTINGS_CLUSTER_SETTING_H */
