/*-------------------------------------------------------------------------
 *
 * router.h
 *		The router: a port on every member that leads to the primary.  See README.md.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_ROUTER_ROUTER_H
#define QDB_ROUTER_ROUTER_H

#include "postgres.h"

/* In the postmaster, before it loads the certificate for clients. */
extern void qdb_install_router(void);

extern PGDLLEXPORT void qdb_router_main(Datum arg);

#endif							/* QDB_ROUTER_ROUTER_H */
