/*-------------------------------------------------------------------------
 *
 * custom.h
 *		The custom settings that exist in the primary's backend of a session with the route auto.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_ROUTER_BACKEND_STATE_CUSTOM_H
#define QDB_ROUTER_BACKEND_STATE_CUSTOM_H

#include "router/backend/state/state.h"
#include "server/settings.h"

extern bool qdb_is_custom_name(const char *name);

/* These are called in any session, when its settings are packed and unpacked. */
extern void qdb_pack_custom_names(StringInfo packed);
extern void qdb_forget_custom_names(void);
extern void qdb_unpack_custom_names(const char *line);

/* Has the primary sent its list?  Otherwise it seems to have no custom settings. */
extern bool qdb_knows_custom_names(void);

/* Does the primary have this setting, and is it a placeholder either on both servers or on neither? */
extern bool qdb_primary_has_custom(const struct config_generic *setting);
extern bool qdb_primary_lacks_custom(const char *name);

#endif							/* QDB_ROUTER_BACKEND_STATE_CUSTOM_H */
