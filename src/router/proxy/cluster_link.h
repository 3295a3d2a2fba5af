/*-------------------------------------------------------------------------
 *
 * cluster_link.h
 *		The parts that only the router of a cluster link uses.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_ROUTER_PROXY_CLUSTER_LINK_H
#define QDB_ROUTER_PROXY_CLUSTER_LINK_H

#include "router/proxy/internal.h"

#include "core/link/cluster_link.h"

/* ---- cluster_link.c ---- */
extern const QdbClusterLink *qdb_cluster_link;	/* NULL in the main router */

extern void qdb_become_link_router(int slot);

/* Cheap if this cluster's state has not changed. */
extern void qdb_refresh_cluster_link(void);
extern QdbCaller qdb_current_caller(void);
extern bool qdb_confirm_caller(QdbCaller *claimed);

/* Returns true while the other cluster's state is being followed. */
extern bool qdb_cluster_link_tick(int sessions);

/* ---- link_token.c ---- */
extern const char qdb_token_refused[];

extern void qdb_offer_link_token(QdbSocket *socket);

/* Returns true when both ends are authenticated.  Sets *why if the handshake has failed. */
extern bool qdb_continue_token_handshake(QdbSocket *socket, const char **why);

#endif							/* QDB_ROUTER_PROXY_CLUSTER_LINK_H */
