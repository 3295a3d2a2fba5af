/*-------------------------------------------------------------------------
 *
 * peers.h
 *		Connections to the other regions of a multi-master setup.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_MULTIMASTER_PEERS_H
#define QDB_MULTIMASTER_PEERS_H

extern int	qdb_compare_rate;	/* rows per second; 0: no comparison */
extern int	qdb_compare_interval_s;

/* In _PG_init of the postmaster, after libpqwalreceiver has been loaded. */
extern void qdb_install_peer_subscriptions(void);

/* shared_table.c: changes whenever acknowledged commits may have been lost. */
extern const char *qdb_cluster_history(void);

/* For apply workers and the peer worker: override what the database's owner may have set. */
extern void qdb_use_worker_settings(void);

/* In an apply worker: start the peer worker of this database if it is due. */
extern void qdb_keep_peer_worker(void);
extern void qdb_retry_held_soon(void);

#endif							/* QDB_MULTIMASTER_PEERS_H */
