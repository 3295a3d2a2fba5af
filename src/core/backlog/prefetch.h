/*-------------------------------------------------------------------------
 *
 * prefetch.h
 *		Which reads replay begins in advance.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_CORE_PREFETCH_H
#define QDB_CORE_PREFETCH_H

#include <stdbool.h>
#include <stdint.h>

#define QDB_LEAST_PREFETCH	16
#define QDB_MOST_PREFETCH	256

/* What replay and the receiver have done so far. */
typedef struct QdbReplayWork
{
	int64_t		time_us;
	int64_t		references;		/* to pages */
	int64_t		reads;
	int64_t		flushes;		/* of WAL */
	int64_t		flushing_us;
} QdbReplayWork;

/* All zeros is the initial state. */
typedef struct QdbPrefetch
{
	int			depth;			/* for maintenance_io_concurrency; 0 until it is first raised */
	QdbReplayWork began;		/* the current measurement of replay */
	QdbReplayWork flushes_began;	/* and that of flushes */
	int64_t		calm_flush_us;	/* the time for a flush while little is prefetched */
	int			ceiling;		/* of the depth, for the sake of flushes; 0 if there is none */
} QdbPrefetch;

/* Returns whether the depth has changed. */
extern bool qdb_adjust_prefetch(QdbPrefetch *prefetch, QdbReplayWork work);

#define QDB_RUN_BLOCKS		32

/* Reads that go through one file in order.  All zeros is the initial state. */
typedef struct QdbPageRun
{
	uint32_t	last;
	uint32_t	requested_upto;
	int			credit;			/* rises with each read that continues the run, and falls with others */
} QdbPageRun;

/* Notes that a block will be read.  Returns whether to request QDB_RUN_BLOCKS from *first on. */
extern bool qdb_continue_run(QdbPageRun *run, uint32_t block, uint32_t *first);

#endif							/* QDB_CORE_PREFETCH_H */
