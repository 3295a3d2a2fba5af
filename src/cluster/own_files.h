/*-------------------------------------------------------------------------
 *
 * own_files.h
 *		Damage to this node's Raft files, promise, identity and keys (I31).
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_CLUSTER_OWN_FILES_H
#define QDB_CLUSTER_OWN_FILES_H

#include "cluster/internal.h"
#include "core/election/raft_loss.h"

extern void qdb_own_files_tick(void);

/* Does this node, or a peer by its last heartbeat, wait for its Raft log to be restored? */
extern bool qdb_lacks_raft_log(uint64 member);

#endif							/* QDB_CLUSTER_OWN_FILES_H */
