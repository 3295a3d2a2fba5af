/*-------------------------------------------------------------------------
 *
 * lag.h
 *		How long ago a replica's position was the newest that was sent to it.
 *
 * Plain arithmetic over remembered (position, time) pairs; times in us of one
 * clock, that of the sender.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_CORE_LAG_H
#define QDB_CORE_LAG_H

#include <stdbool.h>
#include <stdint.h>

#define QDB_LAG_SAMPLES		64

typedef struct QdbLagSample
{
	uint64_t	lsn;
	int64_t		time_us;
} QdbLagSample;

/* One of two followers of the same samples: flush and apply. */
typedef struct QdbLagTracker
{
	QdbLagSample samples[QDB_LAG_SAMPLES];	/* ascending */
	uint32_t	n;
	int64_t		last_us;		/* measured when it last passed a sample; -1
								 * never */
} QdbLagTracker;

/* A member that claims to stream is stuck if it lacks WAL and stores none for this long. */
#define QDB_STUCK_SECONDS	10

/* After this long it is suspect: too early to report, but no vote should depend on it. */
#define QDB_SUSPECT_SECONDS	1

typedef struct QdbStandstill
{
	uint64_t	lsn;			/* where the member stands; 0 if it is not expected to advance */
	int64_t		since_us;
	bool		suspect;
	bool		stuck;
} QdbStandstill;

/* lsn is the member's position at known_us.  An old report does not show that the member is still there. */
extern void qdb_watch_standstill(QdbStandstill *standstill, bool must_advance, uint64_t lsn, int64_t known_us,
								 int64_t now_us);

extern void qdb_lag_reset(QdbLagTracker *tracker);

/* WAL up to lsn left at this time. */
extern void qdb_lag_sent(QdbLagTracker *tracker, uint64_t lsn, int64_t now_us);

/* The replica is at lsn. */
extern void qdb_lag_reached(QdbLagTracker *tracker, uint64_t lsn, int64_t now_us);

/*
 * Lag now: 0 when nothing is outstanding, at least the age of the oldest thing
 * that is, -1 unknown.
 */
extern int64_t qdb_lag_now(const QdbLagTracker *tracker, int64_t now_us);

#endif							/* QDB_CORE_LAG_H */
