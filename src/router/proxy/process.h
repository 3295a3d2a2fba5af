/*-------------------------------------------------------------------------
 *
 * process.h
 *		The parts of the router process that do not belong to one session.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_ROUTER_PROXY_PROCESS_H
#define QDB_ROUTER_PROXY_PROCESS_H

#include "router/proxy/session.h"

/* ---- process.c ---- */
extern void qdb_release_server_resources(void);

/* ---- loop.c ---- */
extern void qdb_run_router(void);
extern void qdb_stop_router(void);	/* safe in a signal handler */
extern void qdb_tick_soon(void);
extern void qdb_advance_session(QdbSession *session);
extern bool qdb_adopt_state(const QdbRouterState *fresh);	/* false if it is older */

/* ---- session.c ---- */
extern QdbSession *qdb_new_session(void);
extern void qdb_drop_client(QdbSession *session);

/* ---- startup.c ---- */
extern void qdb_cancel_by_key(QdbSession *canceler, QdbBytes key, bool may_forward);

/* ---- cancel.c ---- */
#define QDB_FORWARDED_CANCEL_CODE	PG_PROTOCOL(1234, 0x5143)

extern void qdb_forward_cancel_to_members(QdbSession *canceler, QdbBytes key);
extern void qdb_drive_forwarded_cancel(QdbSession *canceler);
extern void qdb_close_forwarded_cancel(QdbForwardedCancel *forwarded);

/* The event functions below ignore sockets that are not their own. */

/* ---- ports.c ---- */
extern void qdb_open_router_ports(void);
extern void qdb_close_router_ports(void);
extern void qdb_router_port_event(QdbSocket *socket);
extern const char *qdb_link_port_failure(void); /* NULL if it listens */

/* ---- follow.c ---- */
extern void qdb_follow_members(bool follow);
extern void qdb_follow_event(QdbSocket *socket);
extern bool qdb_adopt_view(QdbBytes body, uint64 sender);
extern void qdb_adopt_position(QdbBytes body);

/* ---- follow.c: in the router of a cluster link ---- */
extern void qdb_set_feed_seeds(const char *addresses);
extern bool qdb_feeds_are_starting(void);
extern const char *qdb_feed_failure(void);	/* NULL if a feed works */
extern int	qdb_feed_can_lose(uint64 member);	/* -1 if its feed does not
												 * work */

/* ---- succession.c: in the router of the running server ---- */
extern void qdb_serve_predecessors(bool state_changed);
extern void qdb_forward_cancel(QdbBytes key);

/* ---- succession.c: in a router whose server has exited ---- */
extern void qdb_become_predecessor(void);
extern bool qdb_follow_successor(void); /* false if there is none */
extern void qdb_succession_event(QdbSocket *socket);

#endif							/* QDB_ROUTER_PROXY_PROCESS_H */
