/*-------------------------------------------------------------------------
 *
 * planner.h
 *		Version compatibility for the hook that sees the indexes of a relation before the planner uses them.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_SERVER_PLANNER_H
#define QDB_SERVER_PLANNER_H

#include "nodes/pathnodes.h"

/* There can be one observer.  It may remove entries of indexlist.  The planner has locked all of them. */
extern void qdb_watch_planned_relations(void (*observer) (RelOptInfo *relation));

#endif							/* QDB_SERVER_PLANNER_H */
