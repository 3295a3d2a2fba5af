/*-------------------------------------------------------------------------
 *
 * drain.h
 *		Draining a node for maintenance.  core/drain/drained.h has the decisions.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_DRAIN_DRAIN_H
#define QDB_DRAIN_DRAIN_H

#include "base/status.h"

/* A caller waits this much longer for the coordinator than the coordinator waits for the drain. */
#define QDB_DRAIN_SLACK_MS	15000

/* ---- coordinator.c ---- */
extern const struct QdbCoordinatorPart qdb_drain_part;

#endif							/* QDB_DRAIN_DRAIN_H */
