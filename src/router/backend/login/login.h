/*-------------------------------------------------------------------------
 *
 * login.h
 *		Authenticate a router, and then its client.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_ROUTER_BACKEND_LOGIN_LOGIN_H
#define QDB_ROUTER_BACKEND_LOGIN_LOGIN_H

#include "core/router/feed.h"
#include "net/tls.h"
#include "router/backend/split/split.h"

/* ---- accept.c ---- */
extern void qdb_accept_router(Port *port);
extern void qdb_admit_router(Port *port);
extern void qdb_override_ssl_in_use(Port *port);
extern void qdb_restore_ssl_in_use(Port *port);
extern void qdb_after_sasl_offer(Port *port);
extern void qdb_finish_login(Port *port);
extern void qdb_send_ticket(const Port *port);
extern bool qdb_has_connection_limits(void);
extern void qdb_report_connection_limits(void);

/* ---- repeat.c ---- */
extern const QdbLoginSteps qdb_login_steps;

/* Called after the first authentication, and then for each message of that login. */
extern void qdb_begin_greeting(void);
extern void qdb_record_greeting(char type, const char *body, size_t length);

/* ---- hba.c ---- */
extern void qdb_skip_password(void);

/* Does a login by this method satisfy the rule that matches the session on this server? */
extern bool qdb_rule_accepts(UserAuth method);
extern void qdb_restore_rule(Port *port);

/* ---- grace.c: called once a routed session has logged in ---- */
extern void qdb_install_shutdown_grace(void);

/* ---- handshake.c ---- */

/* Returns when HELLO can be read.  port->ssl is NULL if the link is not encrypted. */
extern void qdb_shake_hands(Port *port);
extern void qdb_await_hello(const Port *port);

/* Raises FATAL unless the router is the member that HELLO names, or has a valid link token. */
extern void qdb_check_router(const QdbRouteHello *hello);

/* ---- feed.c ---- */
extern void qdb_receive_feed_request(QdbFeedRequest *request);
pg_noreturn extern void qdb_serve_feed(const QdbPeerCert *certificate);

/* ---- ready.c ---- */

/* Returns when the router brings a session.  Exits at the Unix time "expiry". */
extern void qdb_stay_ready(const Port *port, int64 expiry);

#endif							/* QDB_ROUTER_BACKEND_LOGIN_LOGIN_H */
