/*-------------------------------------------------------------------------
 *
 * decline.h
 *		Leave a request of a session with the route auto to the primary.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_ROUTER_BACKEND_SPLIT_DECLINE_H
#define QDB_ROUTER_BACKEND_SPLIT_DECLINE_H

#include "server/settings.h"

pg_noreturn extern void qdb_decline(const char *what, const char *name);

#endif							/* QDB_ROUTER_BACKEND_SPLIT_DECLINE_H */
