/*-------------------------------------------------------------------------
 *
 * pace.h
 *		How fast a standby replays, as it reports in its heartbeats.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_CORE_PACE_H
#define QDB_CORE_PACE_H

#include <stdbool.h>
#include <stdint.h>

typedef struct QdbPace
{
	uint64_t	replayed;
	uint64_t	rate;			/* bytes per second; 0: nothing was reported */
	uint32_t	stalled_ms;		/* for which replay has been at one record */
	bool		measured;		/* otherwise the rate is assumed */
	bool		held;			/* by a pause or a query, which an election ends */
} QdbPace;

static inline bool
qdb_pace_is_known(const QdbPace *pace)
{
	return pace->rate != 0;
}

#endif							/* QDB_CORE_PACE_H */
