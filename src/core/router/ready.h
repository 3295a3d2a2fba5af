/*-------------------------------------------------------------------------
 *
 * ready.h
 *		Decide how many links a router keeps ready for a change of primary, and to which members.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_CORE_ROUTER_READY_H
#define QDB_CORE_ROUTER_READY_H

#include "core/state/state.h"

/* This many sessions get new backends quickly enough. */
#define QDB_FEW_SESSIONS	50

/* replicas[i] says whether state->members[i] is a streaming replica. */
extern bool qdb_is_likely_successor(const QdbState *state, const bool *replicas, uint32_t slot);

/* "sessions" is the number of those that would have to move. */
extern uint32_t qdb_ready_links_wanted(uint32_t sessions, uint32_t limit);

/* Returns 1 if a link should be opened, -1 if one should be closed, and otherwise 0. */
extern int	qdb_ready_links_trend(uint32_t present, uint32_t wanted);

#endif							/* QDB_CORE_ROUTER_READY_H */
