/*-------------------------------------------------------------------------
 *
 * seed.h
 *		A standby that was restored from a cluster's backups in order to join it.
 *
 * A standby joins without a clone if it has the cluster's system identifier,
 * and timeline numbers then show where its WAL has diverged.  They show that
 * only within one cluster (I1): a restored copy of the cluster has the same
 * identifier, and uses the same numbers for other WAL.  "quantadb-backup restore
 * --standby" therefore records the cluster ID, and a seed joins no other cluster.
 *
 * The file quantadb/seed has the lines "format=1" and "cluster=ID".  It is
 * named quantadb/seeding until the restore is complete.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_BASE_DATADIR_SEED_H
#define QDB_BASE_DATADIR_SEED_H

#include "postgres.h"

/* Is this server a seed that has not joined yet? */
extern bool qdb_is_seed(void);

/* If so, fills cluster_id (QDB_CLUSTER_ID_SIZE bytes).  Raises an error if the file is damaged. */
extern bool qdb_read_seed(char *cluster_id);

/*
 * Called when a postmaster starts that is not a member's.  Refuses an incomplete
 * seed, and forgets one that has been promoted.  Returns true for a usable one.
 */
extern bool qdb_boot_as_seed(void);

#endif							/* QDB_BASE_DATADIR_SEED_H */
