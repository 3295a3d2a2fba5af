/*-------------------------------------------------------------------------
 *
 * prefetch.c
 *		Which reads replay begins in advance.
 *
 * A deep queue hides the latency of network storage.  But if the volume limits the requests per second, it gains
 * nothing, and each flush of WAL waits behind it.  Replay therefore looks as far ahead as it has recently advanced in a
 * few milliseconds.  That grows while it makes replay faster, and the disk has only about those milliseconds of work.
 *
 * Commits wait for the flushes, so the depth also falls while they take longer than with the least depth.  The cause
 * need not be ours.  If it is not, the depth reaches the least one, where the longer time becomes the normal one.
 *
 *-------------------------------------------------------------------------
 */
#include "core/backlog/prefetch.h"

#define QUEUE_US		5000

/* The server also looks no further ahead than this many references for each read that it may begin. */
#define SIGHT			4

/* With fewer misses, looking further ahead costs more than it saves. */
#define REFERENCES_PER_READ		100

/* Flushes are judged in groups of this size or duration, and may be slower by a fraction and by a margin. */
#define JUDGED_FLUSHES	16
#define JUDGED_US		100000
#define SLOWER_FRACTION	16
#define SLOWER_MARGIN_US 50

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

static QdbReplayWork
done_between(QdbReplayWork began, QdbReplayWork now)
{
	return (QdbReplayWork) {
		now.time_us - began.time_us, now.references - began.references, now.reads - began.reads,
		now.flushes - began.flushes, now.flushing_us - began.flushing_us
	};
}

static void
judge_flushes(QdbPrefetch *prefetch, int depth, QdbReplayWork work)
{
	QdbReplayWork done = done_between(prefetch->flushes_began, work);
	int64_t		calm_us = prefetch->calm_flush_us;
	int64_t		flush_us = done.flushes > 0 ? done.flushing_us / done.flushes : 0;
	bool		calm = depth == QDB_LEAST_PREFETCH || wanted_depth(done) == QDB_LEAST_PREFETCH;

	if (done.flushes < JUDGED_FLUSHES && done.time_us < JUDGED_US)
		return;
	prefetch->flushes_began = work;
	if (calm && done.flushes > 0)
		prefetch->calm_flush_us = calm_us == 0 ? flush_us : (calm_us + flush_us) / 2;

	/* Without flushes, as in a failover, no commit waits. */
	if (done.flushes == 0)
		prefetch->ceiling *= 2;
	else if (!calm && flush_us > calm_us + calm_us / SLOWER_FRACTION + SLOWER_MARGIN_US)
		prefetch->ceiling = depth * 3 / 4 > QDB_LEAST_PREFETCH ? depth * 3 / 4 : QDB_LEAST_PREFETCH;
	else
		prefetch->ceiling += prefetch->ceiling / 8;
	if (prefetch->ceiling >= QDB_MOST_PREFETCH)
		prefetch->ceiling = 0;
}

bool
qdb_adjust_prefetch(QdbPrefetch *prefetch, QdbReplayWork work)
{
	QdbReplayWork done = done_between(prefetch->began, work);
	int			old = prefetch->depth != 0 ? prefetch->depth : QDB_LEAST_PREFETCH;
	int64_t		wanted;
	int			ceiling;

	if (done.time_us < QUEUE_US)
		return false;
	prefetch->began = work;
	judge_flushes(prefetch, old, work);
	ceiling = prefetch->ceiling != 0 ? prefetch->ceiling : QDB_MOST_PREFETCH;
	wanted = wanted_depth(done) < ceiling ? wanted_depth(done) : ceiling;

	/* At each change, the server forgets the reads that it has begun, and begins as many again. */
	if (old <= ceiling && wanted * 4 < old * 5 && wanted * 2 > old)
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
