/*-------------------------------------------------------------------------
 *
 * throttle.h
 *		How far the primary may write, so that a failover stays within a time limit.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_CORE_THROTTLE_H
#define QDB_CORE_THROTTLE_H

#include "core/election/estimate.h"

/* Writers wait at most this long for a replay that does not advance. */
#define QDB_THROTTLE_PATIENCE_S		10

typedef enum QdbWriters
{
	QDB_WRITERS_UNLIMITED,		/* there is no limit, or no failover to which it could apply */
	QDB_WRITERS_FREE,			/* a successor is within the limit */
	QDB_WRITERS_SLOWED,
	QDB_WRITERS_RELEASED		/* the limit is exceeded, but no successor replays */
} QdbWriters;

/* All zeros is the initial state. */
typedef struct QdbThrottle
{
	uint64_t	allowed;		/* a writer waits while its WAL ends after this; 0: none waits */
	bool		slowing;		/* that is a share of replay, not the limit */
	int64_t		moved_us;		/* when a successor last advanced, or writers were free */
	QdbAck		seen[QDB_MAX_MEMBERS];	/* the successors' replay positions */
	size_t		nseen;
} QdbThrottle;

/* "end" is the primary's insert position. */
extern QdbWriters qdb_adjust_throttle(QdbThrottle *throttle, const QdbSuccessors *view, uint64_t end,
									  int64_t limit_us, int64_t now_us);

/* After how long in this state must that standby cancel its queries, so that no writer is held up?  -1 if never. */
extern int64_t qdb_unblock_after_us(const QdbSuccessors *view, uint64_t self, int64_t limit_us);

/* Is this estimate a problem?  A limit of 0 is none. */
extern bool qdb_failover_is_slow(const QdbState *state, int64_t estimate_us, int64_t limit_us);

#endif							/* QDB_CORE_THROTTLE_H */
