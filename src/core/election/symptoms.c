/*-------------------------------------------------------------------------
 *
 * symptoms.c
 *		Tell a node that cannot do its work from one that is only busy.
 *
 *-------------------------------------------------------------------------
 */
#include "core/election/symptoms.h"

#define MAX_STEP_US			INT64_C(1000000)
#define WRITE_PATIENCE		3	/* a write can wait for the journal of a busy file system */
#define RECEIVER_WAIT_US	INT64_C(2000000)
#define LOSSY_FROM			5	/* of the last 32 deliveries */
#define CLEAN_UPTO			1
#define MIN_INTERRUPTIONS	2

static int64_t
watched_step(int64_t *seen_us, int64_t now_us)
{
	int64_t		step = *seen_us == 0 ? 0 : now_us - *seen_us;

	*seen_us = now_us;
	return step > MAX_STEP_US ? 0 : step;
}

QdbProbeOutcome
qdb_judge_reads(int reads, int errors, bool thorough)
{
	if (errors > 0 && !thorough)
		return QDB_PROBE_UNDECIDED;
	return errors >= 2 && errors * 4 >= reads ? QDB_PROBE_FAILED : QDB_PROBE_PASSED;
}

/* One probe that hangs may have hit a bad sector. */
int64_t
qdb_watch_volume(QdbVolumeWatch *watch, const QdbVolumeSigns *signs)
{
	int64_t		step = watched_step(&watch->seen_us, signs->now_us);

	if (signs->outcome != QDB_PROBE_UNDECIDED)
		watch->failing = signs->outcome == QDB_PROBE_FAILED;
	if (watch->failing)
		watch->unusable_us += step;
	else if (signs->outcome == QDB_PROBE_PASSED || signs->progressed || signs->running == 0)
		watch->unusable_us = 0;
	else
		watch->unusable_us += signs->writing ? step / WRITE_PATIENCE : step;
	return watch->failing || signs->running >= 2 ? watch->unusable_us : 0;
}

bool
qdb_watch_receiver(QdbReceiverWatch *watch, int64_t now_us, QdbReceiverActivity activity, uint64_t position)
{
	int64_t		step = watched_step(&watch->seen_us, now_us);

	if (activity == QDB_RECEIVER_BLOCKED || position != watch->position)
		watch->waited_us = 0;
	else if (activity == QDB_RECEIVER_BUSY)
		watch->waited_us = watch->waited_us > step ? watch->waited_us - step : 0;
	else if (watch->waited_us < 2 * RECEIVER_WAIT_US)
		watch->waited_us += step;
	watch->position = position;
	return watch->waited_us >= RECEIVER_WAIT_US;
}

void
qdb_watch_link(QdbLinkWatch *watch, uint64_t delivered, uint32_t lost)
{
	if (delivered == watch->delivered)
		return;
	watch->history = watch->history << 1 | (lost > watch->lost);
	watch->delivered = delivered;
	watch->lost = lost;
	watch->lossy = __builtin_popcount(watch->history) >= LOSSY_FROM || (watch->lossy && !qdb_link_is_clean(watch));
}

bool
qdb_link_is_clean(const QdbLinkWatch *watch)
{
	return __builtin_popcount(watch->history) <= CLEAN_UPTO;
}

int64_t
qdb_watch_loss(QdbLossWatch *watch, int64_t now_us, bool lossy, bool interrupted)
{
	int64_t		step = watched_step(&watch->seen_us, now_us);

	watch->lossy_us = lossy ? watch->lossy_us + step : 0;
	watch->interruptions = lossy ? watch->interruptions + (interrupted && !watch->interrupted) : 0;
	watch->interrupted = interrupted;
	return watch->lossy_us;
}

bool
qdb_loss_does_harm(const QdbLossWatch *watch)
{
	return watch->interruptions >= MIN_INTERRUPTIONS;
}
