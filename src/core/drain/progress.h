/*-------------------------------------------------------------------------
 *
 * progress.h
 *		What a member says about its own drain, in its heartbeats.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_CORE_DRAIN_PROGRESS_H
#define QDB_CORE_DRAIN_PROGRESS_H

#include "core/state/state.h"

typedef struct QdbDrainProgress
{
	bool		drained;		/* it has applied the command */
	char		remaining[QDB_REASON_SIZE]; /* empty if all has moved away */
} QdbDrainProgress;

#endif							/* QDB_CORE_DRAIN_PROGRESS_H */
