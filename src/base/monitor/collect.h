/*-------------------------------------------------------------------------
 *
 * collect.h
 *		The list of problems that SQL, HTTP and the metrics show.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_BASE_MONITOR_COLLECT_H
#define QDB_BASE_MONITOR_COLLECT_H

#include "base/status.h"
#include "core/problems/list.h"

/* The result is palloc'd.  It is empty on a server that is not a member.  No other node is contacted. */
extern QdbProblemList *qdb_collect_problems(const QdbStatus *status);

#endif							/* QDB_BASE_MONITOR_COLLECT_H */
