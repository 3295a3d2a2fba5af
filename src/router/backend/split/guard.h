/*-------------------------------------------------------------------------
 *
 * guard.h
 *		The settings that a session with the route auto reads and changes on a replica.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_ROUTER_BACKEND_SPLIT_GUARD_H
#define QDB_ROUTER_BACKEND_SPLIT_GUARD_H

#include "router/backend/split/decline.h"
#include "router/backend/split/split.h"
#include "router/backend/state/custom.h"

/* ---- guard.c ---- */

/* Called before a request uses a setting by its name.  Returns false if no request may do so here. */
extern bool qdb_begin_guarding(void);
extern bool qdb_is_guarded(struct config_generic *setting);

/* Called after the session's settings have been applied. */
extern void qdb_renew_guards(void);
extern bool qdb_has_changed_superuser(void);

/* Called at the end of each request, which is left to the primary if this returns true. */
extern bool qdb_has_defined_settings(void);

/* ---- locals.c ---- */

extern bool qdb_is_allowed_set(const Node *statement);

/* Called before a commit.  Raises an error unless all changes of settings are allowed, and end with the transaction. */
extern void qdb_check_committed_settings(void);

/* Returns false if the block must not stay on the replica. */
extern bool qdb_pack_locals(QdbBytes *locals);

/* On the primary, in the block.  Returns false if a value is no longer valid, such as a role that has been revoked. */
extern bool qdb_restore_locals(QdbBytes locals);

#endif							/* QDB_ROUTER_BACKEND_SPLIT_GUARD_H */
