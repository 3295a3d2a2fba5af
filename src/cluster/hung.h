/*-------------------------------------------------------------------------
 *
 * hung.h
 *		Replace this node's routers and workers when they hang.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_CLUSTER_HUNG_H
#define QDB_CLUSTER_HUNG_H

/* Call this once a second.  The caller starts another router.  base/router/shmem.h says how routers are numbered. */
extern void qdb_end_hung_router(int number);

/* Watches the HTTP server and the streamer. */
extern void qdb_hung_workers_tick(void);

#endif							/* QDB_CLUSTER_HUNG_H */
