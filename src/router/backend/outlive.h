/*-------------------------------------------------------------------------
 *
 * outlive.h
 *		What a backend does so that routed sessions survive the shutdown of a server.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_ROUTER_BACKEND_OUTLIVE_H
#define QDB_ROUTER_BACKEND_OUTLIVE_H

#include "net/tls.h"

/* Called after the TLS handshake.  Does not return if the router asks for the feed. */
extern void qdb_serve_feed_if_requested(const QdbPeerCert *certificate);

/* Called once a routed session has logged in. */
extern void qdb_install_shutdown_grace(void);

#endif							/* QDB_ROUTER_BACKEND_OUTLIVE_H */
