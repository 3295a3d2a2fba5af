/*-------------------------------------------------------------------------
 *
 * preparation.h
 *		Prepare a planned switchover while writes go on.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_CLUSTER_PREPARATION_H
#define QDB_CLUSTER_PREPARATION_H

#include "cluster/internal.h"
#include "core/election/readiness.h"

/* Only on the primary.  The result points into nodes. */
extern QdbSuccessors qdb_collect_successors(QdbRehearsalNode nodes[QDB_MAX_MEMBERS]);

extern void qdb_begin_preparation(uint64 target);

/* May writes stop now?  If not, and it is late, the caller refuses the switchover with that reason. */
extern bool qdb_switchover_is_prepared(bool late, char *why);

#endif							/* QDB_CLUSTER_PREPARATION_H */
