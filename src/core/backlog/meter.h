/*-------------------------------------------------------------------------
 *
 * meter.h
 *		Measure the rate of replay from samples of its position.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_CORE_METER_H
#define QDB_CORE_METER_H

#include "core/wal/pace.h"

#define QDB_METER_SPANS		8

typedef struct QdbReplaySample
{
	int64_t		time_us;
	uint64_t	replayed;
	uint64_t	end;			/* of the WAL that this node has */
	bool		held;
	bool		may_lack_rest;	/* the next record may be incomplete */
} QdbReplaySample;

typedef struct QdbReplaySpan
{
	uint64_t	bytes;
	int64_t		us;
} QdbReplaySpan;

/* All zeros is the initial state. */
typedef struct QdbReplayMeter
{
	QdbReplaySample last;
	int64_t		stalled_us;

	/* Since replay last ran out of WAL. */
	QdbReplaySpan spans[QDB_METER_SPANS];
	uint64_t	nspans;			/* including those that were overwritten */
	QdbReplaySpan busy;			/* the next one */

	uint64_t	remembered;		/* the rate at the end of the last long backlog */
	uint64_t	at_least;		/* the highest rate with which it has kept up since */
	QdbReplaySpan easy;			/* the next candidate for that */
} QdbReplayMeter;

extern QdbPace qdb_measure_pace(QdbReplayMeter *meter, const QdbReplaySample *sample);

#endif							/* QDB_CORE_METER_H */
