/*-------------------------------------------------------------------------
 *
 * resync.h
 *		Decisions about a rewind or a clone that the quorum depends on.
 *
 * If a majority of the voters runs and one of them has every commit, writes
 * must resume without an operator.  That majority can include a voter that has
 * to be rewound or cloned first, so neither operation may wait for the quorum,
 * and the new primary has to be given the time that they take.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_CORE_RESYNC_H
#define QDB_CORE_RESYNC_H

#include <stdbool.h>
#include <stdint.h>

#include "core/state/state.h"

/* Steps of a rewind, in their order. */
#define QDB_REWIND_SCAN		"scan"	/* of the node's own WAL past the fork */
#define QDB_REWIND_FETCH	"rewind"	/* what it changed is fetched */
#define QDB_REWIND_SYNC		"sync"	/* and made durable */

/* The step of a clone; QDB_REWIND_SYNC follows it. */
#define QDB_CLONE_STEP		"clone"

/* Begins as zeros. */
typedef struct QdbResyncWatch
{
	uint64_t	epoch;
	uint64_t	boot;
	int			step;			/* the furthest in this epoch, and how far in
								 * it */
	uint64_t	done;
	bool		worked;			/* came further in this boot */
	int64_t		moved_us;		/* when it last did, or was back from it; 0
								 * never in this epoch */
} QdbResyncWatch;

/*
 * A heartbeat in the epoch said step and done; now in the reader's monotonic us.  An attempt that
 * begins anew comes further only where it passes the best one of its epoch.
 */
extern void qdb_resync_note(QdbResyncWatch *watch, uint64_t epoch, uint64_t boot,
							const char *step, uint64_t done, int64_t now_us);

/* May this member start a clone under the current grant? */
extern bool qdb_clone_may_start(const QdbState *state, uint64_t member);

/*
 * A clone waits until a quorum has the WAL that it copied, because a failover could discard that
 * WAL and make a rewind necessary.  True if the member has waited so long that it has to assume
 * that the quorum lacks its own acknowledgement.
 */
extern bool qdb_clone_is_needed(const QdbState *state, uint64_t member, int64_t waited_us);

#endif							/* QDB_CORE_RESYNC_H */
