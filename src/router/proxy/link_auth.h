/*-------------------------------------------------------------------------
 *
 * link_auth.h
 *		Authenticate a link, with certificates or with a pass.
 *
 * The functions that return a string return NULL, or the reason why the link must be closed.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_ROUTER_PROXY_LINK_AUTH_H
#define QDB_ROUTER_PROXY_LINK_AUTH_H

#include "router/proxy/internal.h"

/* Called at the backend's greeting.  If "local" is set, the link needs no encryption. */
extern const char *qdb_start_link_auth(QdbLink *link, bool local);

/* Advances the link to QDB_LINK_EARLY once the server is authenticated. */
extern const char *qdb_continue_link_auth(QdbLink *link);

extern void qdb_keep_pass(const QdbLink *link, QdbBytes message);

/* Called when a link fails.  If it used a pass, the next link uses certificates. */
extern void qdb_distrust_pass(const QdbLink *link);

#endif							/* QDB_ROUTER_PROXY_LINK_AUTH_H */
