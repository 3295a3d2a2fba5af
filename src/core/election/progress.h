/*-------------------------------------------------------------------------
 *
 * progress.h
 *		How the replay positions of the voters affect an election.
 *
 * They decide only how long writes are unavailable.  No member verifies them, and safety does not depend on them.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_CORE_PROGRESS_H
#define QDB_CORE_PROGRESS_H

#include "core/election/failover.h"

/* A standby with no more than this left to replay counts as current. */
#define QDB_CURRENT_BYTES	(64 * 1024)

/* Begins as zeros. */
typedef struct QdbReplayWatch
{
	uint64_t	replayed;		/* 0 for a primary */
	uint64_t	wal_end;
	int64_t		advanced_us;	/* when a standby last replayed or received WAL; 0 never */
} QdbReplayWatch;

extern void qdb_watch_replay(QdbReplayWatch *watch, uint64_t replayed, uint64_t wal_end, int64_t now_us);

/* Should the rival be elected instead, if necessary after it has fetched the WAL that it lacks? */
extern bool qdb_is_outpaced(const QdbState *state, const QdbLeaderView *view, const QdbReport *own,
							const QdbReport *rival);

/* May a voter report before its recovery is consistent?  It cannot win yet, so the report must help another one. */
extern bool qdb_may_report_early(const QdbState *state, uint64_t member);

/* When the elected node, or a voter that its quorum needs, last came closer to accepting writes. */
extern int64_t qdb_opening_moved_us(const QdbState *state, const QdbLeaderView *view, const QdbGrant *grant);

/* Says what the elected node is waiting for.  Returns the member that is most likely the cause. */
extern uint64_t qdb_explain_wait(const QdbState *state, const QdbLeaderView *view, const QdbGrant *grant,
								 char *text, size_t size);

#endif							/* QDB_CORE_PROGRESS_H */
