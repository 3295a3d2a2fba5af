/*-------------------------------------------------------------------------
 *
 * caller.h
 *		Sessions that come from another cluster through a cluster link.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_ROUTER_BACKEND_CALLER_H
#define QDB_ROUTER_BACKEND_CALLER_H

#include "router/backend/internal.h"

/* The ID of the token that this connection's router presented; 0 if it is a member's router. */
extern uint64 qdb_caller_token;

/* After a restart, the coordinator replays old states, which may lack a valid token. */
extern bool qdb_knows_link_tokens(void);

/* Looks up an offered token without taking locks, and copies its key of QDB_MAC_SIZE bytes. */
extern bool qdb_accept_link_token(uint64 id, const char *cluster_id, uint8 *key);

/* Raises FATAL if the token has been revoked since. */
extern void qdb_check_link_token(void);

/* The following do nothing in a session that came through a member's router. */
extern void qdb_seal_ticket(QdbTicket *ticket);
extern void qdb_seal_settings(StringInfo packed);
extern void qdb_seal_shape(StringInfo packed);

/* Removes the seal, and raises FATAL if it is not that of this session's user and database. */
extern void qdb_unseal_settings(QdbBytes *packed);
extern void qdb_unseal_shape(QdbBytes *packed);

#endif							/* QDB_ROUTER_BACKEND_CALLER_H */
