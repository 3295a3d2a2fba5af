/* call.h - members that have lost each other call on their own network */
#ifndef QDB_CLUSTER_PEERS_CALL_H
#define QDB_CLUSTER_PEERS_CALL_H

#include "core/typed.h"

/* Now and then, while a majority is missing. */
extern void qdb_call_tick(void);
extern void qdb_call_end(void);

/* Where a missing member has called from, with its Raft port; false: nobody has. */
extern bool qdb_call_heard(QdbAddress *address);

#endif							/* QDB_CLUSTER_PEERS_CALL_H */
