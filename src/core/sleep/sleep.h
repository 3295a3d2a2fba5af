/*-------------------------------------------------------------------------
 *
 * sleep.h
 *		When a router member stops an idle cluster, and when it starts it again (I25).
 *
 *	awake		nobody has needed a server for quantadb.sleep_after, and every member agrees
 *	holding		the router closes its links, and keeps new requests waiting
 *	sealing		each data member refuses logins, and then confirms that nothing runs on it
 *	stopping	a record says that a wake is owed; the sleep command runs
 *	asleep		no data member is reachable
 *	waking		the wake command runs until it succeeds, or a new primary serves
 *
 * A client ends the first three phases at once.  After them, only the wake command can undo the stop,
 * because a sleep command that has failed may still take effect.  test/model/sleep.pml is the model.
 *
 * The record stays until every member has returned, so the wake command may also run while the cluster is awake.
 * A command that succeeds may have done nothing, so only the members' connections count as proof.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_CORE_SLEEP_SLEEP_H
#define QDB_CORE_SLEEP_SLEEP_H

#include "core/state/state.h"

/* A member's seal lapses unless it is renewed.  A report counts for a much shorter time. */
#define QDB_SEAL_US				INT64_C(60000000)
#define QDB_SLEEP_REPORT_US		INT64_C(10000000)

/* The longest time for which direct logins are refused before the attempt is given up. */
#define QDB_SEALING_US			INT64_C(30000000)

/* A stop that has lasted this long is given up if a client waits. */
#define QDB_STOP_PATIENCE_US	INT64_C(10000000)

/* How long a wake command that has not failed is given to take effect. */
#define QDB_WAKE_PATIENCE_US	INT64_C(5000000)

#define QDB_WAKE_FIRST_RETRY_US	INT64_C(1000000)
#define QDB_WAKE_LAST_RETRY_US	INT64_C(30000000)

/* The numbers are sent.  A greater one is the stronger objection. */
typedef enum QdbIdleness
{
	QDB_IDLE,
	QDB_IDLE_SOON,				/* something runs that ends by itself */
	QDB_NOT_IDLE
} QdbIdleness;

/* The payload of QDB_FRAME_SLEEP.  A report repeats the fields of its question. */
typedef struct QdbSleepMessage
{
	bool		is_report;
	bool		seal;			/* false lifts a seal */
	int64_t		round;			/* when the router member's phase began */
	int64_t		asked_us;		/* by the router member's clock */
	uint8_t		idleness;		/* QdbIdleness */
	int64_t		idle_us;		/* since its last session from elsewhere */
	char		why[QDB_REASON_SIZE];
} QdbSleepMessage;

typedef enum QdbSleepPhase
{
	QDB_AWAKE,
	QDB_HOLDING,
	QDB_SEALING,
	QDB_STOPPING,
	QDB_ASLEEP,
	QDB_WAKING
} QdbSleepPhase;

/* The numbers are stored. */
typedef enum QdbSleepRecord
{
	QDB_NO_WAKE_OWED,
	QDB_MAY_BE_STOPPED,
	QDB_IS_STOPPED,
	QDB_MAY_BE_INCOMPLETE		/* the stop is undone, but not every member has returned */
} QdbSleepRecord;

typedef enum QdbCommandState
{
	QDB_COMMAND_NONE,
	QDB_COMMAND_RUNNING,
	QDB_COMMAND_SUCCEEDED,		/* these two are seen once */
	QDB_COMMAND_FAILED
} QdbCommandState;

typedef struct QdbSleeper
{
	QdbSleepPhase phase;
	int64_t		since_us;
	QdbSleepRecord record;		/* must be durable before the action */
	uint64_t	epoch;			/* in which the cluster was stopped */
	bool		stopped;		/* all data members were seen to be gone */
	int64_t		active_us;		/* of the view, when the hold began */
	int64_t		login_us;		/* likewise */
	bool		has_yielded;	/* to a login, and no client has used the cluster since */
	bool		stop_failed;	/* until a stop completes */
	bool		woke_cleanly;	/* the last wake command has succeeded */
	uint32_t	departed;		/* members that have been absent since the stop began */
	uint32_t	returned;		/* those that have been part of a working cluster since */
	int64_t		woke_us;		/* when the wake began */
	int64_t		retry_us;		/* earliest time of the next wake command */
	int64_t		waited_us;		/* since when the present wait has lasted */
	uint32_t	failures;		/* of this wake, until it is complete and a primary serves */
} QdbSleeper;

typedef struct QdbSleepView
{
	int64_t		now_us;
	int64_t		timeout_us;		/* quantadb.sleep_timeout */
	bool		can_wake;		/* there is a wake command */
	int64_t		active_us;		/* when a client that has logged in last needed a server */
	int64_t		login_us;		/* when a login last waited for the end of a hold */
	bool		upkeep_is_due;	/* the router member itself needs the servers */
	QdbIdleness idleness;		/* of everything, by reports of this phase */
	bool		held;			/* the router has granted the hold */
	bool		members_gone;
	uint32_t	members;		/* a bit for each member that the commands act on */
	uint32_t	present;		/* those that are connected */
	uint64_t	serving_epoch;	/* of a reachable, open primary; or 0 */
	QdbCommandState command;
} QdbSleepView;

typedef enum QdbSleepAction
{
	QDB_SLEEP_WAIT,
	QDB_RUN_SLEEP_COMMAND,
	QDB_RUN_WAKE_COMMAND,
	QDB_CANCEL_COMMAND			/* it then counts as failed */
} QdbSleepAction;

/* ---- sleep.c ---- */
extern QdbSleeper qdb_resume_sleeper(QdbSleepRecord record, uint64_t epoch, int64_t active_us, int64_t now_us);
extern QdbSleepAction qdb_advance_sleeper(QdbSleeper *sleeper, const QdbSleepView *view);

/* Must the router keep its clients away from the servers? */
extern bool qdb_sleeper_holds(const QdbSleeper *sleeper, const QdbSleepView *view);
extern const char *qdb_sleep_phase_name(QdbSleepPhase phase);

/* ---- idleness.c ---- */

/* What in the replicated state keeps the cluster awake, or NULL.  self is the router member. */
extern const char *qdb_why_state_is_busy(const QdbState *state, uint64_t self, int64_t unix_us);

/* What a member's last report says in the present phase.  *why may point into the report. */
extern QdbIdleness qdb_judge_sleep_report(const QdbSleeper *sleeper, const QdbSleepMessage *report, int64_t after_us,
										  int64_t now_us, const char **why);

extern bool qdb_sleep_message_encode(const QdbSleepMessage *message, uint8_t *buf, uint32_t *len);
extern bool qdb_sleep_message_decode(const uint8_t *buf, uint32_t len, QdbSleepMessage *message);

#endif							/* QDB_CORE_SLEEP_SLEEP_H */
