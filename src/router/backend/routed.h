/*-------------------------------------------------------------------------
 *
 * routed.h
 *		The backend's part of a session that is connected through a router.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_ROUTER_BACKEND_ROUTED_H
#define QDB_ROUTER_BACKEND_ROUTED_H

#include "postgres.h"

#include "nodes/pg_list.h"
#include "storage/lockdefs.h"

#include "core/state/state.h"

/* True in a routed session whose client does not use TLS, whatever the router's link uses. */
extern bool qdb_client_lacks_tls;

extern void qdb_install_routed(void);
extern void qdb_watch_output(void);
extern void qdb_install_replay_window(void);
extern void qdb_routed_shmem(bool starts);	/* false: only requests it */

/* See QdbEffects. */
extern bool qdb_drain_routed(bool drains);
extern bool qdb_prepare_carry(void);
extern void qdb_cancel_carry(void);
extern bool qdb_send_off_carried(uint32 *ncarried);
extern void qdb_expect_carried(const QdbState *state);
extern void qdb_carry_tick(void);
extern void qdb_end_revoked_sessions(const QdbState *state);
extern int	qdb_count_unmovable_sessions(void);

/* For the coordinator of a drained primary: a backend whose transaction a switchover would probably abort, or 0. */
extern pid_t qdb_find_long_unrepeatable(void);

/* Those on this server, except for any that waits for its own switchover or drain. */
extern int	qdb_count_routed_sessions(void);

/* A switchover waits for a routed session only while it is busy.  These do nothing in other sessions. */
extern void qdb_become_busy(void);
extern void qdb_become_idle(void);
extern bool qdb_is_busy(void);

/* Did the current transaction run a query on a replica before it continued here? */
extern bool qdb_has_queried_on_replica(void);

/* Returns the OIDs of all relations that this backend has locked, and possibly of some that it has unlocked since. */
extern List *qdb_list_locked_relations(void);
extern bool qdb_holds_lock(Oid relation, LOCKMODE mode, bool or_stronger);

/* Takes an ACCESS EXCLUSIVE lock outside a command.  It waits for transactions on replicas too (I34). */
extern void qdb_lock_exclusively(Oid relation);

#endif							/* QDB_ROUTER_BACKEND_ROUTED_H */
