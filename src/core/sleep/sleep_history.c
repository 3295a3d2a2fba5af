/*-------------------------------------------------------------------------
 *
 * sleep_history.c
 *		What the replicated state says about the sleeps of a cluster.
 *
 *-------------------------------------------------------------------------
 */
#include "core/sleep/history.h"

#include <string.h>

/* For the launcher to start, and for its last worker to show up. */
#define LAUNCHER_US		INT64_C(5000000)

const char *
qdb_last_sleep_event(const QdbState *state)
{
	return state->facts.sleeps.event;
}

bool
qdb_slept_in(const QdbState *state, uint64_t epoch)
{
	return strcmp(state->facts.sleeps.event, QDB_SLEPT_EVENT) == 0 && state->facts.sleeps.epoch == epoch;
}

/* Once one step of an election has an entry, the later steps have theirs too. */
bool
qdb_election_is_quiet(const QdbState *state)
{
	return state->level >= QDB_QUIET_WAKE_LEVEL && qdb_slept_in(state, state->epoch - 1) &&
		!state->facts.sleeps.election_is_noted;
}

/*
 * The launcher visits each database once within autovacuum_naptime, and its timer begins again at each start.  So
 * when the short wakes add up to that time, or go back further than is known, one wake must last for all of it.
 */
bool
qdb_autovacuum_is_owed(const QdbState *state, int64_t naptime_us, int64_t unix_us)
{
	const QdbSleeps *sleeps = &state->facts.sleeps;
	int64_t		sum_us = 0;

	if (unix_us < state->last_open_us || unix_us - state->last_open_us > naptime_us + LAUNCHER_US)
		return false;
	for (int i = 0; i < QDB_MAX_WAKES && sleeps->wakes_us[i] != 0; i++)
	{
		if (sleeps->wakes_us[i] >= naptime_us)
			return false;
		sum_us += sleeps->wakes_us[i];
		if (sum_us >= naptime_us)
			return true;
	}
	return sum_us > 0 && sleeps->has_forgotten;
}
