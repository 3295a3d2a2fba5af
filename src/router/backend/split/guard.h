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

/* ---- calls.c ---- */

extern void qdb_watch_calls(void);

/* Is it current_setting() or set_config()?  Before one is executed, the calls that no plan shows must be checked. */
extern bool qdb_function_names_setting(Oid function);
extern void qdb_check_stored_calls(void);

/* Called before a function is executed.  Only the primary may define a setting. */
extern void qdb_check_set_clauses(Oid function);

/* Returns a DomainConstraintState for each constraint of the users' domains. */
extern List *qdb_load_all_domains(bool prepares);

/* ---- guard.c ---- */

/* The calls in domains and casts have been admitted. */
extern bool qdb_has_checked_catalog;

/* All calls must be admitted again before they are executed. */
extern void qdb_forget_checked_calls(void);

/* May a plan call current_setting() with this name, or set_config() if "changes" is true? */
extern bool qdb_admit_setting(const char *name, bool changes);

/* Until the end of the transaction.  The argument can be NULL. */
extern bool qdb_may_change_setting(struct config_generic *setting);

/* Called after the session's settings have been applied. */
extern void qdb_renew_guard(void);
extern bool qdb_has_changed_superuser(void);

/* Since the last call of qdb_has_defined_settings(). */
extern bool qdb_has_loaded_library(void);

/* Called at the end of each request at the latest, which is left to the primary if this returns true. */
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
