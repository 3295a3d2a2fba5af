/*-------------------------------------------------------------------------
 *
 * handshake.h
 *		Authenticate a router, by its certificate, by a pass, or by a link token.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_ROUTER_BACKEND_HANDSHAKE_H
#define QDB_ROUTER_BACKEND_HANDSHAKE_H

#include "router/backend/internal.h"

#include "net/tls.h"

/* Exits without sending an ErrorResponse, which the peer would not understand during a handshake. */
pg_noreturn extern void qdb_reject_link(const char *why);

/* Returns when HELLO can be read.  port->ssl is NULL if the link is not encrypted. */
extern void qdb_shake_hands(Port *port);
extern void qdb_await_hello(const Port *port);

/* Raises FATAL unless the router is the member that HELLO names, or has a valid link token. */
extern void qdb_check_router(const QdbRouteHello *hello);

/* feed.c: called after the TLS handshake.  Does not return if the router asks for the feed. */
extern void qdb_serve_feed_if_requested(const QdbPeerCert *certificate);

/* ready.c: returns false unless the router asks for a ready link.  Sets only the fields that name the router. */
extern bool qdb_receive_ready_request(QdbRouteHello *router);

/* Returns when the router brings a session.  Exits at the Unix time "expiry". */
extern void qdb_stay_ready(const Port *port, int64 expiry);

#endif							/* QDB_ROUTER_BACKEND_HANDSHAKE_H */
