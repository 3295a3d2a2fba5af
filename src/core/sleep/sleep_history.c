/*-------------------------------------------------------------------------
 *
 * sleep_history.c
 *		What the journal says about the sleeps of a cluster.
 *
 *-------------------------------------------------------------------------
 */
#include "core/sleep/history.h"

#include <string.h>

/* For the launcher to start, and for its last worker to show up. */
#define LAUNCHER_US		INT64_C(5000000)

/* The newest entry has the age 0. */
static const QdbJournalEntry *
entry_of_age(const QdbState *state, uint32_t age)
{
	return &state->journal[(state->journal_next - 2 - age) % QDB_MAX_JOURNAL];
}

static bool
is_event(const QdbJournalEntry *entry, const char *event)
{
	return strcmp(entry->event, event) == 0;
}

static const QdbJournalEntry *
find_last(const QdbState *state, bool or_election)
{
	for (uint32_t age = 0; age < state->njournal; age++)
	{
		const QdbJournalEntry *entry = entry_of_age(state, age);

		if (is_event(entry, QDB_SLEPT_EVENT) || is_event(entry, QDB_WOKE_EVENT) ||
			is_event(entry, QDB_WAKE_FAILED_EVENT) ||
			(or_election && (is_event(entry, "open_epoch") || is_event(entry, "seat"))))
			return entry;
	}
	return NULL;
}

static bool
is_sleep_in(const QdbJournalEntry *entry, uint64_t epoch)
{
	return entry != NULL && is_event(entry, QDB_SLEPT_EVENT) && entry->epoch == epoch;
}

const char *
qdb_last_sleep_event(const QdbState *state)
{
	const QdbJournalEntry *entry = find_last(state, false);

	return entry != NULL ? entry->event : "";
}

bool
qdb_slept_in(const QdbState *state, uint64_t epoch)
{
	return is_sleep_in(find_last(state, false), epoch);
}

/* Once one step of an election has an entry, the later steps have theirs too. */
bool
qdb_election_is_quiet(const QdbState *state)
{
	return state->level >= QDB_QUIET_WAKE_LEVEL && is_sleep_in(find_last(state, true), state->epoch - 1);
}

/*
 * The launcher visits each database once within autovacuum_naptime, and its timer begins again at each start.  So
 * when the short wakes add up to that time, or go back further than the journal, one wake must last for all of it.
 */
bool
qdb_autovacuum_is_owed(const QdbState *state, int64_t naptime_us, int64_t unix_us)
{
	int64_t		slept_us = 0;
	int64_t		sum_us = 0;

	if (unix_us < state->last_open_us || unix_us - state->last_open_us > naptime_us + LAUNCHER_US)
		return false;
	for (uint32_t age = 0; age < state->njournal; age++)
	{
		const QdbJournalEntry *entry = entry_of_age(state, age);

		if (is_event(entry, QDB_SLEPT_EVENT))
			slept_us = entry->time_us;
		else if (is_event(entry, QDB_WOKE_EVENT) && slept_us > entry->time_us)
		{
			if (slept_us - entry->time_us >= naptime_us)
				return false;
			sum_us += slept_us - entry->time_us;
			slept_us = 0;
			if (sum_us >= naptime_us)
				return true;
		}
	}
	return sum_us > 0 && state->njournal == QDB_MAX_JOURNAL;
}
