/*-------------------------------------------------------------------------
 *
 * relay.h
 *		Carry a feature's messages (net/service.h) between the coordinators.
 *
 * Only a member of release 0.5.0 needs this, and a coordinator that asks a question of its own.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_CLUSTER_PEERS_RELAY_H
#define QDB_CLUSTER_PEERS_RELAY_H

#include "cluster/internal.h"
#include "net/service.h"

/* Ignores the frame unless the peer stores tables. */
extern void qdb_relay_from_peer(QdbService *service, QdbRecipient recipient, const QdbPeer *peer,
								const QdbFrame *frame);

/* Sends what is queued for the coordinator. */
extern void qdb_relay_to_peers(QdbService *service);
extern void qdb_send_to_peer(QdbService *service, QdbMessage *message);

#endif							/* QDB_CLUSTER_PEERS_RELAY_H */
