/*-------------------------------------------------------------------------
 *
 * defaults.h
 *		The primary's configuration, as a session with the route auto takes it to a replica.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_ROUTER_BACKEND_STATE_DEFAULTS_H
#define QDB_ROUTER_BACKEND_STATE_DEFAULTS_H

#include "router/backend/state/state.h"

struct config_generic;

/* Does the server's configuration give this setting a default that must be the same on both servers? */
extern bool qdb_has_shared_default(const struct config_generic *setting);

/* These are called in any session.  The second returns false if the line has no default that applies here. */
extern void qdb_pack_primary_defaults(StringInfo packed);
extern bool qdb_unpack_primary_default(char *line, const char **name, const char **value);

/* This backend is on a replica, and has been given all of those. */
extern bool qdb_has_primary_defaults;

/* On a replica.  Is it certain that the setting exists on the primary, and has the same value there? */
extern bool qdb_is_primary_setting(struct config_generic *setting);

#endif							/* QDB_ROUTER_BACKEND_STATE_DEFAULTS_H */
