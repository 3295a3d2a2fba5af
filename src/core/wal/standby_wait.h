/*-------------------------------------------------------------------------
 *
 * standby_wait.h
 *		When commits wait for a standby that has no vote.
 *
 * A single voter is its own quorum.  A primary passes through that state when
 * it is adopted and when its cluster is dissolved, and its commits must not
 * become asynchronous meanwhile (I21).  The wait only delays commits beyond I5.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_CORE_WAL_STANDBY_WAIT_H
#define QDB_CORE_WAL_STANDBY_WAIT_H

#include "core/state/state.h"

typedef enum QdbStandbyWaitStep
{
	QDB_STANDBY_WAIT_IDLE,		/* the quorum includes another node */
	QDB_STANDBY_WAIT_HOLD,		/* commits wait for a standby */
	QDB_STANDBY_WAIT_END		/* the wait is over for good */
} QdbStandbyWaitStep;

/* *fewest_voters is the least number of voters since the wait began, and is updated. */
extern QdbStandbyWaitStep qdb_standby_wait_step(const QdbState *state, uint32_t *fewest_voters);

#endif							/* QDB_CORE_WAL_STANDBY_WAIT_H */
