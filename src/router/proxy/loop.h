/*-------------------------------------------------------------------------
 *
 * loop.h
 *		The router's event loop.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_ROUTER_PROXY_LOOP_H
#define QDB_ROUTER_PROXY_LOOP_H

#include "postgres.h"

/* Returns when the router stops.  Calls "release" when the postmaster has exited. */
extern void qdb_run_router(void (*release) (void));

#endif							/* QDB_ROUTER_PROXY_LOOP_H */
