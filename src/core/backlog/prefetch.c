/*-------------------------------------------------------------------------
 *
 * prefetch.c
 *		Which reads replay begins in advance.
 *
 * A deep queue hides the latency of network storage.  But if the volume limits the requests per second, it gains
 * nothing, and each flush of WAL waits behind it.  Replay therefore looks as far ahead as it has recently advanced in a
 * few milliseconds.  That grows while it makes replay faster, and the disk has only about those milliseconds of work.
 *
 *-------------------------------------------------------------------------
 */
#include "core/backlog/prefetch.h"

#define QUEUE_US		5000

/* The server also looks no further ahead than this many references for each read that it may begin. */
#define SIGHT			4

/* With fewer misses, looking further ahead costs more than it saves. */
#define REFERENCES_PER_READ		100

/* A run can skip this many blocks.  It needs some credit, and can have enough to outlast other reads in between. */
#define RUN_GAP			8
#define NEEDED_CREDIT	4
#define MOST_CREDIT		32

static int64_t
wanted_depth(QdbReplayWork done)
{
	int64_t		depth = done.reads > done.references / SIGHT ? done.reads : done.references / SIGHT;

	depth = depth * QUEUE_US / done.time_us;
	if (done.reads < done.references / REFERENCES_PER_READ || depth < QDB_LEAST_PREFETCH)
		return QDB_LEAST_PREFETCH;
	return depth > QDB_MOST_PREFETCH ? QDB_MOST_PREFETCH : depth;
}

bool
qdb_adjust_prefetch(QdbPrefetch *prefetch, QdbReplayWork work)
{
	const QdbReplayWork *began = &prefetch->began;
	QdbReplayWork done = {
		work.time_us - began->time_us, work.references - began->references, work.reads - began->reads
	};
	int			old = prefetch->depth != 0 ? prefetch->depth : QDB_LEAST_PREFETCH;
	int64_t		wanted;

	if (done.time_us < QUEUE_US)
		return false;
	wanted = wanted_depth(done);
	prefetch->began = work;

	/* At each change, the server forgets the reads that it has begun, and begins as many again. */
	if (wanted * 4 < old * 5 && wanted * 2 > old)
		return false;
	prefetch->depth = (int) wanted;
	return true;
}

bool
qdb_continue_run(QdbPageRun *run, uint32_t block, uint32_t *first)
{
	if (block == run->last)
		return false;
	if (block - run->last > RUN_GAP)
	{
		if (--run->credit <= 0)
			*run = (QdbPageRun) {block};
		return false;
	}
	run->last = block;
	run->credit += run->credit < MOST_CREDIT;
	if (run->credit < NEEDED_CREDIT || block + QDB_RUN_BLOCKS / 2 < run->requested_upto)
		return false;
	*first = block + 1 > run->requested_upto ? block + 1 : run->requested_upto;
	run->requested_upto = *first + QDB_RUN_BLOCKS;
	return true;
}
