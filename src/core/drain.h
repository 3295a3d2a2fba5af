/*-------------------------------------------------------------------------
 *
 * drain.h
 *		Decide which routed sessions a switchover waits for, and which ones it blocks.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_CORE_DRAIN_H
#define QDB_CORE_DRAIN_H

#include <stdbool.h>
#include <stdint.h>

typedef enum QdbDrainStage
{
	QDB_DRAIN_NONE,
	QDB_DRAIN_WATCH,			/* no session is blocked */
	QDB_DRAIN_BLOCK_NEW,		/* new transactions wait */
	QDB_DRAIN_BLOCK_PARKED,		/* parked sessions also wait, at their next
								 * statement */
	QDB_DRAIN_DONE				/* blocks like the previous stage */
} QdbDrainStage;

typedef enum QdbActivity
{
	QDB_ACTIVITY_IDLE,
	QDB_ACTIVITY_PARKED,		/* idle in a replayable transaction */
	QDB_ACTIVITY_REPEATABLE,	/* in a statement that can be resent or
								 * replayed */
	QDB_ACTIVITY_UNREPEATABLE	/* in any other statement or transaction */
} QdbActivity;

typedef struct QdbDrainSession
{
	QdbActivity activity;
	bool		has_worked;		/* its transaction block has taken a snapshot */
	bool		predates_drain; /* its transaction does */
	bool		awaits_lock;
} QdbDrainSession;

/* Numbers of sessions. */
typedef struct QdbDrainCensus
{
	int			watched;		/* in a replayable transaction that predates
								 * the drain */
	int			unrepeatable;
	int			running;		/* in a repeatable statement */
	int			paused;			/* repeatable, but parked or awaiting a lock */
} QdbDrainCensus;

typedef struct QdbDrain
{
	QdbDrainStage stage;
	int64_t		since_us;		/* start of WATCH, or of blocking */
} QdbDrain;

extern void qdb_drain_count(QdbDrainCensus *census, const QdbDrainSession *session);

/*
 * Advances by at most one stage, and returns true if it did.  The census must have been taken after
 * the sessions could see the current stage.
 */
extern bool qdb_drain_advance(QdbDrain *drain, const QdbDrainCensus *census, int64_t now_us, int64_t grace_us);

/* Must a session with this activity wait before it starts a statement? */
extern bool qdb_drain_blocks(QdbDrainStage stage, QdbActivity activity);

#endif							/* QDB_CORE_DRAIN_H */
