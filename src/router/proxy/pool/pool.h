/*-------------------------------------------------------------------------
 *
 * pool.h
 *		Decide which server a session uses, when it gets a backend there, and when it gives that up.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_ROUTER_PROXY_POOL_POOL_H
#define QDB_ROUTER_PROXY_POOL_POOL_H

#include "router/proxy/link/link.h"

#define qdb_pool_shares()	(qdb_cluster_link == NULL && qdb_router_pool_size > 0)
#define qdb_router_has_pool() \
	(qdb_cluster_link == NULL && (qdb_router_pool_size > 0 || qdb_router_release_after_ms > 0))

/* ---- backends.c ---- */
extern QdbPool qdb_pool_of(const QdbServer *server);
extern QdbSession *qdb_first_in_queue(const QdbServer *server); /* NULL if none waits for room */

/* Does the queue of a pool, or that of the logins, decide when the session connects? */
extern bool qdb_pool_paces(const QdbSession *session);

/* Returns false if the session has been queued instead. */
extern bool qdb_enter_pool(QdbSession *session, uint64 member);
extern void qdb_requeue_sessions(QdbServer *server);
extern void qdb_restart_queue_timeouts(void);

/* Returns true while sessions are queued. */
extern bool qdb_drive_pools(void);
extern void qdb_begin_release(QdbSession *session);
extern void qdb_list_as_released(QdbSession *session, const QdbParting *parting);

/* Returns false if an administrator has terminated the session, which has then ended. */
extern bool qdb_end_release(QdbSession *session);
extern void qdb_end_terminated_sessions(void);

/* ---- admission.c ---- */
extern QdbNeed qdb_need_of(const QdbSession *session);

/* Returns false if the session has joined the server's line instead. */
extern bool qdb_take_turn(QdbSession *session, uint64 member);
extern void qdb_leave_line(QdbSession *session);
extern void qdb_serve_lines(void);
extern uint32 qdb_count_lined_sessions(void);

/* ---- logins.c ---- */

/* Returns false if the login has been queued instead. */
extern bool qdb_take_login_turn(QdbSession *session, QdbServer *server);
extern void qdb_serve_logins(QdbServer *server);

/* ---- parting.c ---- */
extern void qdb_ask_backend(QdbSession *session);
extern void qdb_begin_parting(QdbSession *session, QdbPurpose purpose, QdbAgreed agreed);
extern void qdb_take_parting_note(QdbSession *session, const QdbParting *parting, QdbBytes body);
extern void qdb_drive_parting(QdbSession *session);
extern void qdb_stop_parting(QdbSession *session);
extern void qdb_send_parting(QdbSession *session);
extern void qdb_quit_backend(QdbSocket *socket);
extern void qdb_forget_parked_link(QdbSession *session);

/* ---- rebalance.c ---- */

/* Returns an index in the member list, or -1 if the session is to read on the primary. */
extern int	qdb_pick_replica(const QdbSession *session);

/* Not called if the session has to wait for its turn, because it then picks again. */
extern void qdb_use_pick(QdbSession *session, int slot);
/* Should a session with the route auto give up its backend on this replica?  Rarely true, and then only once. */
extern bool qdb_has_better_replica(int slot);
/* The same for a session with the route replica that shares the backends of this member. */
extern bool qdb_should_leave_server(uint64 member);
extern void qdb_rebalance_sessions(void);
extern void qdb_drive_rebalance(QdbSession *session);

/* ---- hold.c ---- */
extern void qdb_hold_tick(void);
extern bool qdb_links_are_held(void);
extern void qdb_note_demand(const QdbSession *session, bool was_logging_in);

/* An earlier router takes its holds from its successor, which merges the answers into its own. */
extern void qdb_obey_hold(const QdbFeedHold *order);
extern void qdb_merge_hold(const QdbFeedHold *answer, const QdbFeedHold *previous);

#endif							/* QDB_ROUTER_PROXY_POOL_POOL_H */
