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
extern int	qdb_keep_deleted_s; /* -1: no automatic purge */
extern int	qdb_max_held_kb;
extern bool qdb_replicate_ddl;
extern void qdb_define_multimaster_settings(void);

/* In _PG_init of the postmaster, after libpqwalreceiver has been loaded. */
extern void qdb_install_peer_subscriptions(void);
extern void qdb_install_ddl_hook(void);

/* peer_query.c: raises an error if an abort would have to undo something on a peer. */
extern void qdb_forbid_prepare_with_undos(void);

/* shared_table.c: changes whenever acknowledged commits may have been lost. */
extern const char *qdb_cluster_history(void);

/* In an apply worker: start the peer worker of this database if it is due. */
extern void qdb_keep_peer_worker(void);
extern void qdb_retry_held_soon(void);

/* ---- peer_stats.c: the peer worker of each database, and what it reports to /metrics ---- */

typedef struct QdbPeerGauges
{
	int64		held_tables;
	int64		differing_rows;
	int64		read_only_tables;
	int64		one_sided_tables;
	int64		low_sequences;
	int64		differing_objects;
} QdbPeerGauges;

extern void qdb_peer_stats_shmem_request(void);
extern void qdb_peer_stats_shmem_startup(void);

/* If the database's worker is due, returns true and makes the next one due after interval_us. */
extern bool qdb_claim_peer_visit(Oid database, int64 interval_us);
extern void qdb_hasten_peer_visit(Oid database, int64 within_us);

/* Lasts until this process exits.  Returns false if the database has a worker already. */
extern bool qdb_become_peer_worker(Oid database);
extern void qdb_publish_peer_gauges(const QdbPeerGauges *gauges);

/* Returns false if no worker has reported recently. */
extern bool qdb_sum_peer_gauges(QdbPeerGauges *sum);

/* ---- rollback.c: which peers have read their slots since this server started ---- */

extern void qdb_rollback_shmem_request(void);
extern void qdb_rollback_shmem_startup(void);

#endif							/* QDB_MULTIMASTER_PEERS_H */
