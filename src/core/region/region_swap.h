/*-------------------------------------------------------------------------
 *
 * region_swap.h
 *		Move the votes and the primary role to another region.
 *
 * The replicated state has the goal: the region, and for each member whether it
 * gains or loses a vote.  The Raft leader takes one step toward it at a time,
 * so a new leader continues the work.  To undo a swap is to exchange the two
 * sides; the steps are the same in both directions.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_CORE_REGION_REGION_SWAP_H
#define QDB_CORE_REGION_REGION_SWAP_H

#include "core/election/failover.h"
#include "core/region/state_swap.h"

/* A node that lacks more WAL than this prevents the start of a swap. */
#define QDB_SWAP_MAX_LAG		(UINT64_C(64) * 1024 * 1024)

/* A swap that is blocked for so many times open_timeout is undone. */
#define QDB_SWAP_PATIENCE		4

/*
 * May a swap to this region begin, or the current one be reversed?  Any node's view will do.
 * Returns QDB_UNCHANGED if the primary is there, or the swap to it is in progress.
 */
extern QdbResult qdb_judge_swap(const QdbState *state, const QdbLeaderView *view, const char *region,
								char *why, char *hint);

typedef struct QdbSwapStep
{
	QdbCommand	command;		/* to propose, unless its type is QDB_CMD_NONE */
	uint64_t	leader;			/* transfer the Raft leadership to this
								 * member; 0: do not */
	char		obstacle[QDB_REASON_SIZE];	/* what blocks the swap, or "" */
} QdbSwapStep;

/* The Raft leader's next step.  blocked_us is for how long every step has had an obstacle. */
extern void qdb_next_swap_step(const QdbState *state, const QdbLeaderView *view, int64_t blocked_us, QdbSwapStep *step);

#endif							/* QDB_CORE_REGION_REGION_SWAP_H */
