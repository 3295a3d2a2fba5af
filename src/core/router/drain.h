/*-------------------------------------------------------------------------
 *
 * drain.h
 *		Decide how long a switchover waits for routed sessions, and when it blocks new transactions.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_CORE_ROUTER_DRAIN_H
#define QDB_CORE_ROUTER_DRAIN_H

#include <stdbool.h>
#include <stdint.h>

typedef enum QdbDrainStage
{
	QDB_DRAIN_NONE,
	QDB_DRAIN_WATCH,			/* no session is blocked */
	QDB_DRAIN_BLOCK,			/* new transactions wait */
	QDB_DRAIN_DONE				/* blocks like the previous stage */
} QdbDrainStage;

typedef enum QdbActivity
{
	QDB_ACTIVITY_IDLE,
	QDB_ACTIVITY_REPEATABLE,	/* in a statement or transaction that can be
								 * resent or replayed */
	QDB_ACTIVITY_UNREPEATABLE	/* in any other statement or transaction */
} QdbActivity;

/* Numbers of open transactions. */
typedef struct QdbDrainCensus
{
	int			watched;		/* repeatable, and older than the drain */
	int			others;
} QdbDrainCensus;

typedef struct QdbDrain
{
	QdbDrainStage stage;
	int64_t		began_us;
	int64_t		blocked_us;		/* start of BLOCK */
} QdbDrain;

/* A shutdown has only one grace period in all, so it blocks new transactions at once. */
extern void qdb_drain_begin(QdbDrain *drain, int64_t now_us, bool shutdown);
extern void qdb_drain_count(QdbDrainCensus *census, QdbActivity activity, bool predates_drain);

/*
 * Advances by at most one stage, and returns true if it did.  The census must have been taken after
 * the sessions could see the current stage.
 */
extern bool qdb_drain_advance(QdbDrain *drain, const QdbDrainCensus *census, int64_t now_us, int64_t grace_us);

#endif							/* QDB_CORE_ROUTER_DRAIN_H */
