/*-------------------------------------------------------------------------
 *
 * scrub.c
 *		Read all pages of this member at a limited rate.
 *
 * Process: quantadb pages.
 *
 *-------------------------------------------------------------------------
 */
#include "repair/repair.h"

#define WAIT_MS			100
#define FORKS_IN_STEP	8
#define READ_KILOBYTES	(QDB_CHECK_BLOCKS * (BLCKSZ / 1024))

static void
begin_pass_if_due(void)
{
	QdbSharedRepair *shared = qdb_shared_repair;

	SpinLockAcquire(&qdb_shared->mutex);
	if (shared->scrub_requested || shared->scrub_is_due)
	{
		shared->progress.next = (QdbPageId) {0};
		shared->progress.in_pass = shared->wants_lengths = true;
	}
	shared->scrub_requested = shared->scrub_is_due = false;
	SpinLockRelease(&qdb_shared->mutex);
}

/* Returns true if the fork continues. */
static bool
read_part(QdbPageId *next)
{
	uint32		first = next->block;
	bool		has_more = qdb_check_pages(next, QDB_SUSPECT_SCRUBBED);

	pg_atomic_fetch_add_u64(&qdb_shared_repair->scrubbed, next->block - first);
	if (!has_more)
		next->block = InvalidBlockNumber;
	return has_more;
}

/*
 * Returns the number of reads.  At the end of a fork, the other members are asked whether it continues.  That wakes
 * several processes on each of them, so small forks are taken together.
 */
static int
take_step(QdbScrubProgress *progress)
{
	QdbPageId  *next = &progress->next;
	int			reads = 0;

	while (reads < FORKS_IN_STEP &&
		   ((next->relation.tablespace != InvalidOid && next->block != InvalidBlockNumber) ||
			qdb_seek_relation_file(next)))
	{
		reads++;
		if (read_part(next))
			break;
	}
	if (reads == 0)
	{
		*progress = (QdbScrubProgress) {qdb_unix_us(),.unrepaired = progress->unrepaired};
		ereport(LOG, (errmsg("[storage] finished a scrub of all pages, %d remain damaged",
							 qdb_shared_repair->unrepaired)));
	}
	return reads;
}

/* Returns the milliseconds until the next call, or -1 if no pass is running.  A short read counts as a full one. */
int
qdb_scrub_pages(void)
{
	static int64 step_us = 0;
	static int	reads = 0;
	QdbScrubProgress progress;
	int64		wait_us;

	if (qdb_scrub_rate == 0 || qdb_page_position().timeline == 0 || qdb_shared->damage.clone_reason[0] != '\0')
		return -1;
	begin_pass_if_due();
	progress = qdb_shared_repair->progress;
	if (!progress.in_pass)
		return -1;
	if (qdb_count_fresh_suspects() > 0)
		return WAIT_MS;
	wait_us = step_us + reads * READ_KILOBYTES * INT64CONST(1000000) / qdb_scrub_rate - qdb_now_us();
	if (wait_us > 0)
		return (int) ((wait_us + 999) / 1000);
	step_us = qdb_now_us();
	reads = take_step(&progress);
	qdb_set_scrub_progress(&progress);
	return 0;
}
