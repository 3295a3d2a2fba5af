/* multicast.h - multicast discovery of members on the local network */
#ifndef QDB_CLUSTER_PEERS_MULTICAST_H
#define QDB_CLUSTER_PEERS_MULTICAST_H

#include "core/state/input.h"

/* Called periodically while a majority is unreachable. */
extern void qdb_call_tick(void);
extern void qdb_call_end(void);

/* Get the address and Raft port announced by a missing member.  Returns false if there is none. */
extern bool qdb_call_get_address(QdbAddress *address);

#endif							/* QDB_CLUSTER_PEERS_MULTICAST_H */
