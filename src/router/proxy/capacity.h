/*-------------------------------------------------------------------------
 *
 * capacity.h
 *		Find out how much memory the router's process can get.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_ROUTER_PROXY_CAPACITY_H
#define QDB_ROUTER_PROXY_CAPACITY_H

#include "postgres.h"

/* Called once, before the router has sessions. */
extern void qdb_measure_capacity(void);

/* That of the machine, or the limit of the process's cgroup if that is lower. */
extern int64 qdb_machine_memory(void);

/* What the current resource limits allow beyond the initial size of the process. */
extern int64 qdb_mappable_memory(void);

#endif							/* QDB_ROUTER_PROXY_CAPACITY_H */
