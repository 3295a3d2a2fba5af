/*-------------------------------------------------------------------------
 *
 * mark.c
 *		Decide how much WAL a mark calls for.
 *
 *-------------------------------------------------------------------------
 */
#include "core/wal/mark.h"

#include "core/election/steps.h"

/*
 * Cuts the mark at the switch points of all later grants, each of which has every earlier commit (I7).  Returns false
 * if one of them does not continue the mark's timeline at all.
 */
static bool
cut_at_switch_points(const QdbState *state, QdbWalMark *mark)
{
	for (uint32_t i = 0; i < state->ngrants; i++)
	{
		uint64_t	limit;

		if (state->grants[i].timeline <= mark->timeline)
			continue;
		if (!qdb_history_limit(state, &state->grants[i], mark->timeline, &limit))
			return false;
		if (limit < mark->lsn)
			mark->lsn = limit;
	}
	return true;
}

QdbWalMark
qdb_needed_part(const QdbState *state, QdbWalMark mark)
{
	/* The state is older than the mark, and says nothing about it. */
	if (mark.timeline > state->greatest_timeline)
		return mark;
	for (;;)
	{
		const QdbGrant *grant = qdb_grant_of_timeline(state, mark.timeline);

		/* A later primary has accepted writes, so a majority has more than this timeline. */
		if (grant == NULL)
			return qdb_mark(0, 0);
		if (grant->opened && cut_at_switch_points(state, &mark) && mark.lsn > grant->fork)
			return mark;
		if (grant->parent_timeline >= mark.timeline)
			return qdb_mark(0, 0);
		mark = qdb_mark(grant->parent_timeline, mark.lsn < grant->fork ? mark.lsn : grant->fork);
	}
}

uint64_t
qdb_track_records(QdbRecordTracker *tracker, uint64_t position, uint64_t record_end)
{
	if (position >= tracker->awaited)
	{
		tracker->reached = tracker->awaited;
		tracker->awaited = record_end;
	}
	if (position >= record_end && record_end > tracker->reached)
		tracker->reached = record_end;
	if (tracker->awaited < tracker->reached)
		tracker->awaited = tracker->reached;
	return tracker->reached;
}
