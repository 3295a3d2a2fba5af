/*-------------------------------------------------------------------------
 *
 * standby_wait.h
 *		When commits wait for a standby that has no vote.
 *
 * A single voter is its own quorum.  A primary passes through that state when
 * it is adopted and when its cluster is dissolved, and its commits must not
 * become asynchronous meanwhile (I21).  A cluster of two servers stays in that
 * state, because its second member remains a learner (I38).  Either wait only
 * delays commits beyond I5.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_CORE_WAL_STANDBY_WAIT_H
#define QDB_CORE_WAL_STANDBY_WAIT_H

#include "core/election/quorum.h"

typedef enum QdbStandbyWaitStep
{
	QDB_STANDBY_WAIT_IDLE,		/* the quorum includes another node */
	QDB_STANDBY_WAIT_HOLD,		/* commits wait for a standby */
	QDB_STANDBY_WAIT_END		/* the wait is over for good */
} QdbStandbyWaitStep;

/* *fewest_voters is the least number of voters since the wait began, and is updated. */
extern QdbStandbyWaitStep qdb_standby_wait_step(const QdbState *state, uint32_t *fewest_voters);

/* Will this member have a vote and tables? */
extern bool qdb_is_data_learner(const QdbMember *member);

/* Is there a learner with tables, and only one voter that has them? */
extern bool qdb_depends_on_learner(const QdbState *state);

/*
 * Does the primary keep or begin the wait for a learner?  It begins when one has caught up, so that a join does not
 * stop commits.  It applies while qdb_depends_on_learner() holds and durability is not async.
 */
extern bool qdb_learner_wait_step(const QdbState *state, bool waits, bool caught_up);

/* The highest position that a learner with tables has acknowledged. */
extern uint64_t qdb_learner_lsn(const QdbState *state, const QdbAck *acks, size_t n);

/* The ID of the learner with tables, or 0 unless there is exactly one. */
extern uint64_t qdb_only_learner(const QdbState *state);

#endif							/* QDB_CORE_WAL_STANDBY_WAIT_H */
