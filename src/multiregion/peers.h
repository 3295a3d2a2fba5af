/*-------------------------------------------------------------------------
 *
 * peers.h
 *		Connections to the other regions of a multi-master setup.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_MULTIREGION_PEERS_H
#define QDB_MULTIREGION_PEERS_H

/* In _PG_init of the postmaster, after libpqwalreceiver has been loaded. */
extern void qdb_install_peer_subscriptions(void);

#endif							/* QDB_MULTIREGION_PEERS_H */
