/*-------------------------------------------------------------------------
 *
 * peer_stats.h
 *		The peer worker of each database, and what it reports to /metrics.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_MULTIMASTER_PEER_STATS_H
#define QDB_MULTIMASTER_PEER_STATS_H

typedef struct QdbPeerGauges
{
	int64		held_tables;
	int64		differing_rows;
	int64		read_only_tables;
	int64		one_sided_tables;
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

#endif							/* QDB_MULTIMASTER_PEER_STATS_H */
