/*-------------------------------------------------------------------------
 *
 * routed.h
 *		The backend's part of a session that is connected through a router.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_ROUTER_BACKEND_ROUTED_H
#define QDB_ROUTER_BACKEND_ROUTED_H

#include "postgres.h"

extern void qdb_install_routed(void);
extern void qdb_routed_shmem_request(void);
extern void qdb_routed_shmem_startup(void);

/* See QdbEffects. */
extern bool qdb_drain_routed(bool drain);

#endif							/* QDB_ROUTER_BACKEND_ROUTED_H */
