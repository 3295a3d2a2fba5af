/*-------------------------------------------------------------------------
 *
 * mark.h
 *		Positions that WAL is known to have reached: a member's floor (I29), and the last known commit (I30).
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_CORE_MARK_H
#define QDB_CORE_MARK_H

#include "core/state/state.h"

/* The end of a record, or all zeros.  Timelines grow with epochs, so marks have the same order as reports. */
typedef struct QdbWalMark
{
	uint32_t	timeline;
	uint64_t	lsn;
} QdbWalMark;

static inline bool
qdb_mark_precedes(QdbWalMark a, QdbWalMark b)
{
	return a.timeline != b.timeline ? a.timeline < b.timeline : a.lsn < b.lsn;
}

static inline QdbWalMark
qdb_mark(uint32_t timeline, uint64_t lsn)
{
	QdbWalMark	mark = {timeline, lsn};

	return mark;
}

/* Of the WAL up to a mark, returns the end of the part that can contain acknowledged commits. */
extern QdbWalMark qdb_needed_part(const QdbState *state, QdbWalMark mark);

/* Follows a position that can lie inside a record.  Zeroed at first. */
typedef struct QdbRecordTracker
{
	uint64_t	reached;		/* the end of a record that the position has reached */
	uint64_t	awaited;		/* a later one */
} QdbRecordTracker;

/* record_end is the latest end of a record that is known.  Returns tracker->reached. */
extern uint64_t qdb_track_records(QdbRecordTracker *tracker, uint64_t position, uint64_t record_end);

#endif							/* QDB_CORE_MARK_H */
