/*-------------------------------------------------------------------------
 *
 * drained.h
 *		Decide which members can be drained for maintenance, and how a drained primary hands over.
 *
 * A drain is a mark in the replicated state.  It changes no vote and no quorum.  Elections avoid a drained node
 * (core/election/winner.c), and a switchover to one is refused (core/election/move.c).
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_CORE_DRAIN_DRAINED_H
#define QDB_CORE_DRAIN_DRAINED_H

#include "core/election/failover.h"

/*
 * May this member be drained now?  Returns QDB_OK, or a refusal with why and a hint, which have QDB_REASON_SIZE bytes.
 * Any node's view will do.
 */
extern QdbResult qdb_judge_drain(const QdbState *state, const QdbLeaderView *view, const QdbMember *member,
								 char *why, char *hint);

/*
 * For a drained primary, whose view this is.  Returns true with the MOVE that it should propose now.  Otherwise, why
 * says what it is waiting for.
 */
extern bool qdb_plan_handover(const QdbState *state, const QdbLeaderView *view, QdbCommand *move, char *why);

#endif							/* QDB_CORE_DRAIN_DRAINED_H */
