/*-------------------------------------------------------------------------
 *
 * resync.c
 *		Decisions about a rewind or a clone that the quorum depends on.
 *
 *-------------------------------------------------------------------------
 */
#include "core/wal/resync.h"

#include <string.h>

#include "core/rules.h"
#include "core/election/steps.h"

#define QUORUM_WAIT_US	INT64_C(1000000)

/* From 1 on; 0: not a step of a rewind. */
static int
step_number(const char *step)
{
	static const char *const steps[] = {QDB_REWIND_SCAN, QDB_REWIND_FETCH, QDB_REWIND_SYNC};

	for (int i = 0; i < (int) (sizeof(steps) / sizeof(steps[0])); i++)
		if (strcmp(step, steps[i]) == 0)
			return i + 1;
	return 0;
}

void
qdb_resync_note(QdbResyncWatch *watch, uint64_t epoch, uint64_t boot,
				const char *step, uint64_t done, int64_t now_us)
{
	int			number = step_number(step);

	if (watch->epoch != epoch)
	{
		memset(watch, 0, sizeof(*watch));
		watch->epoch = epoch;
		watch->boot = boot;
	}
	if (watch->boot != boot)
	{
		/* What was staged is applied in a crash cycle: now it has to stream. */
		if (watch->worked)
			watch->moved_us = now_us;
		watch->worked = false;
		watch->boot = boot;
	}

	/*
	 * A clone has long phases without a measure of progress, such as the
	 * source's checkpoint.  It gives up by itself if it is stuck.
	 */
	if (QDB_KEEPS(QDB_RULE_CLONE_WAIT, strcmp(step, QDB_CLONE_STEP) == 0))
	{
		watch->step = 0;
		watch->worked = true;
		watch->moved_us = now_us;
	}
	if (number > watch->step || (number != 0 && number == watch->step && done > watch->done))
	{
		watch->step = number;
		watch->done = done;
		watch->worked = true;
		watch->moved_us = now_us;
	}
}

bool
qdb_clone_may_start(const QdbState *state, uint64_t member)
{
	const QdbGrant *grant = qdb_current_grant(state);

	if (grant == NULL || state->seat_released || grant->holder == member)
		return false;
	return grant->opened || QDB_KEEPS(QDB_RULE_CLONE_UNOPENED, qdb_counts_as_voter(state, member));
}

bool
qdb_clone_is_needed(const QdbState *state, uint64_t member, int64_t waited_us)
{
	return QDB_KEEPS(QDB_RULE_CLONE_NEEDED, qdb_counts_as_voter(state, member) && waited_us >= QUORUM_WAIT_US);
}
