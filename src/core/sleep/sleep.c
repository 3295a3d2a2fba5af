/*-------------------------------------------------------------------------
 *
 * sleep.c
 *		The phases of a router member that stops and starts its cluster.
 *
 *-------------------------------------------------------------------------
 */
#include "core/sleep/sleep.h"

static void
enter(QdbSleeper *sleeper, QdbSleepPhase phase, int64_t now_us)
{
	if (sleeper->phase == QDB_STOPPING || sleeper->phase == QDB_ASLEEP)
		sleeper->woke_us = now_us;
	sleeper->phase = phase;
	sleeper->since_us = sleeper->waited_us = now_us;
	if (phase != QDB_AWAKE)
		sleeper->retry_us = now_us;
	else if (sleeper->record != QDB_NO_WAKE_OWED)
		sleeper->record = QDB_MAY_BE_INCOMPLETE;

	/* A wake that is interrupted may have started some servers, so it must be resumed. */
	if (phase == QDB_STOPPING || phase == QDB_WAKING)
		sleeper->record = QDB_MAY_BE_STOPPED;
	if (phase == QDB_ASLEEP)
	{
		sleeper->record = QDB_IS_STOPPED;
		sleeper->departed = UINT32_MAX;
	}
	if (phase != QDB_WAKING)
		sleeper->stopped = phase == QDB_ASLEEP;
}

QdbSleeper
qdb_resume_sleeper(QdbSleepRecord record, uint64_t epoch, int64_t active_us, int64_t now_us)
{
	QdbSleeper	sleeper = {.record = record,.epoch = epoch,.active_us = active_us,.woke_us = now_us};

	sleeper.retry_us = now_us + QDB_WAKE_FIRST_RETRY_US;
	enter(&sleeper, record == QDB_MAY_BE_STOPPED ? QDB_WAKING : record == QDB_IS_STOPPED ? QDB_ASLEEP : QDB_AWAKE,
		  now_us);
	return sleeper;
}

static bool
is_wanted(const QdbSleeper *sleeper, const QdbSleepView *view)
{
	return view->active_us != sleeper->active_us || view->login_us != sleeper->login_us;
}

static bool
has_waited_enough(const QdbSleeper *sleeper, const QdbSleepView *view)
{
	return view->now_us - sleeper->waited_us > view->timeout_us;
}

/* Until then, a sleep command that was not seen to complete may still take effect. */
static bool
is_recent_wake(const QdbSleeper *sleeper, const QdbSleepView *view)
{
	return view->now_us - sleeper->woke_us <= view->timeout_us;
}

/* A primary that was elected after the stop had ended, so no part of that stop can still reach it. */
static bool
has_restarted(const QdbSleeper *sleeper, const QdbSleepView *view)
{
	return sleeper->stopped && view->serving_epoch > sleeper->epoch;
}

static void
begin_attempt(QdbSleeper *sleeper, const QdbSleepView *view)
{
	if (view->active_us != sleeper->active_us)
		sleeper->has_yielded = false;
	sleeper->active_us = view->active_us;
	sleeper->login_us = view->login_us;
	sleeper->epoch = view->serving_epoch;
	enter(sleeper, QDB_HOLDING, view->now_us);
}

/* A login ends one attempt.  If it then fails, logins wait out the next one, or they could keep the cluster awake. */
static QdbSleepAction
prepare(QdbSleeper *sleeper, const QdbSleepView *view)
{
	bool		yields = view->login_us != sleeper->login_us && !sleeper->has_yielded;

	sleeper->has_yielded |= yields;
	sleeper->login_us = view->login_us;
	if (yields || is_wanted(sleeper, view) || view->idleness == QDB_NOT_IDLE || view->serving_epoch != sleeper->epoch ||
		view->now_us - sleeper->since_us > QDB_SEALING_US)
		enter(sleeper, QDB_AWAKE, view->now_us);
	else if (sleeper->phase == QDB_HOLDING && view->held)
		enter(sleeper, QDB_SEALING, view->now_us);
	else if (sleeper->phase == QDB_SEALING && view->idleness == QDB_IDLE)
	{
		sleeper->has_yielded = sleeper->woke_cleanly = false;
		sleeper->departed = sleeper->returned = 0;
		enter(sleeper, QDB_STOPPING, view->now_us);
		return QDB_RUN_SLEEP_COMMAND;
	}
	return QDB_SLEEP_WAIT;
}

/* The command may return before the servers have stopped, or hang on one machine after it has stopped the others. */
static QdbSleepAction
await_stop(QdbSleeper *sleeper, const QdbSleepView *view)
{
	bool		gives_up = is_wanted(sleeper, view) && view->now_us - sleeper->since_us >= QDB_STOP_PATIENCE_US;

	if (view->command == QDB_COMMAND_RUNNING)
		return gives_up ? QDB_CANCEL_COMMAND : QDB_SLEEP_WAIT;
	if (view->command != QDB_COMMAND_FAILED && view->members_gone)
	{
		sleeper->stop_failed = false;
		enter(sleeper, QDB_ASLEEP, view->now_us);
	}
	else if (view->command == QDB_COMMAND_FAILED || has_waited_enough(sleeper, view))
	{
		sleeper->stop_failed = true;
		enter(sleeper, QDB_WAKING, view->now_us);
	}
	else if (gives_up)
		enter(sleeper, QDB_WAKING, view->now_us);
	return QDB_SLEEP_WAIT;
}

static void
await_demand(QdbSleeper *sleeper, const QdbSleepView *view)
{
	if (has_restarted(sleeper, view))
		enter(sleeper, QDB_AWAKE, view->now_us);
	else if (view->serving_epoch != 0 || is_wanted(sleeper, view) || view->upkeep_is_due)
	{
		/* A primary of the old epoch was only unreachable, and its stop may be yet to come. */
		sleeper->stopped = view->serving_epoch == 0;
		enter(sleeper, QDB_WAKING, view->now_us);
	}
}

static int64_t
retry_pause_us(uint32_t failures)
{
	int64_t		pause_us = QDB_WAKE_FIRST_RETRY_US;

	while (failures-- > 1 && pause_us < QDB_WAKE_LAST_RETRY_US)
		pause_us *= 2;
	return pause_us < QDB_WAKE_LAST_RETRY_US ? pause_us : QDB_WAKE_LAST_RETRY_US;
}

static void
note_wake_command(QdbSleeper *sleeper, const QdbSleepView *view)
{
	if (view->command == QDB_COMMAND_SUCCEEDED)
	{
		if (sleeper->record != QDB_MAY_BE_INCOMPLETE)
			sleeper->waited_us = view->now_us;
		sleeper->record = QDB_MAY_BE_INCOMPLETE;
		sleeper->woke_cleanly = true;
		sleeper->retry_us = view->now_us +
			(is_recent_wake(sleeper, view) ? QDB_WAKE_PATIENCE_US : QDB_WAKE_LAST_RETRY_US);
	}
	else if (view->command == QDB_COMMAND_FAILED)
	{
		sleeper->woke_cleanly = false;
		sleeper->retry_us = view->now_us + retry_pause_us(++sleeper->failures);
	}
}

/*
 * Repeats the wake command for the members that have not returned.  It would also start one that has stopped again,
 * perhaps by an administrator.  So it rests then, unless some members run and cannot elect a primary.
 */
static QdbSleepAction
complete_wake(QdbSleeper *sleeper, const QdbSleepView *view)
{
	if ((sleeper->returned & view->members & ~view->present) != 0 && (view->serving_epoch != 0 || view->present == 0))
		sleeper->retry_us = view->now_us + QDB_WAKE_LAST_RETRY_US;
	if (view->command == QDB_COMMAND_RUNNING || view->now_us < sleeper->retry_us || view->present == view->members)
		return QDB_SLEEP_WAIT;
	sleeper->failures += sleeper->woke_cleanly && sleeper->phase == QDB_AWAKE &&
		view->now_us - sleeper->since_us >= QDB_WAKE_LAST_RETRY_US;
	return QDB_RUN_WAKE_COMMAND;
}

/* A member that has never stopped may be about to, so it has not returned yet. */
static void
note_returns(QdbSleeper *sleeper, const QdbSleepView *view)
{
	sleeper->departed |= view->members & ~view->present;
	if (view->serving_epoch != 0 && view->serving_epoch == sleeper->epoch)
		sleeper->departed &= ~view->present;
	if (sleeper->record != QDB_MAY_BE_INCOMPLETE)
		return;
	if (view->serving_epoch != 0 || (sleeper->phase == QDB_AWAKE && view->present == view->members))
		sleeper->returned |= view->present & (is_recent_wake(sleeper, view) ? sleeper->departed : UINT32_MAX);
	if (view->serving_epoch != 0 && (view->present & ~sleeper->departed & ~sleeper->returned) != 0)
		sleeper->stop_failed = true;
	if (view->members != 0 && (view->members & ~sleeper->returned) == 0)
		sleeper->record = QDB_NO_WAKE_OWED;
}

static QdbSleepAction
await_primary(QdbSleeper *sleeper, const QdbSleepView *view)
{
	if (view->serving_epoch == 0 && !has_waited_enough(sleeper, view))
		return sleeper->record == QDB_MAY_BE_INCOMPLETE ? complete_wake(sleeper, view) : QDB_SLEEP_WAIT;
	sleeper->failures += view->serving_epoch == 0;
	enter(sleeper, QDB_AWAKE, view->now_us);
	return QDB_SLEEP_WAIT;
}

/*
 * The machine on which the sleep command hung will hang the wake command too, which then cannot be repeated for a
 * server that was still shutting down.  Only the first one is cut short, because it may just be slow.
 */
static bool
first_wake_hangs(const QdbSleeper *sleeper, const QdbSleepView *view)
{
	return view->command == QDB_COMMAND_RUNNING && sleeper->stop_failed && !sleeper->stopped &&
		sleeper->failures == 0 && view->present != view->members &&
		view->now_us - sleeper->since_us >= QDB_STOP_PATIENCE_US;
}

static QdbSleepAction
wake(QdbSleeper *sleeper, const QdbSleepView *view)
{
	if (sleeper->record != QDB_NO_WAKE_OWED)
		note_wake_command(sleeper, view);
	if (sleeper->record != QDB_MAY_BE_STOPPED)
		return await_primary(sleeper, view);
	if (view->serving_epoch == 0)
		sleeper->waited_us = view->now_us;
	if (has_restarted(sleeper, view) ||
		(view->command != QDB_COMMAND_RUNNING && sleeper->failures > 0 && has_waited_enough(sleeper, view)))
		enter(sleeper, QDB_AWAKE, view->now_us);
	else if (view->command != QDB_COMMAND_RUNNING && view->now_us >= sleeper->retry_us)
		return QDB_RUN_WAKE_COMMAND;
	return first_wake_hangs(sleeper, view) ? QDB_CANCEL_COMMAND : QDB_SLEEP_WAIT;
}

static QdbSleepAction
stay_awake(QdbSleeper *sleeper, const QdbSleepView *view)
{
	if (sleeper->record != QDB_NO_WAKE_OWED)
	{
		note_wake_command(sleeper, view);
		if (view->present != view->members)
			return complete_wake(sleeper, view);
	}
	if (view->serving_epoch == 0)
		return QDB_SLEEP_WAIT;
	sleeper->failures = 0;
	if (view->can_wake && view->idleness == QDB_IDLE && view->command == QDB_COMMAND_NONE)
		begin_attempt(sleeper, view);
	return QDB_SLEEP_WAIT;
}

QdbSleepAction
qdb_advance_sleeper(QdbSleeper *sleeper, const QdbSleepView *view)
{
	QdbSleepAction action = QDB_SLEEP_WAIT;

	if (!view->can_wake)
		sleeper->record = QDB_NO_WAKE_OWED;
	if (!view->can_wake && sleeper->phase != QDB_AWAKE)
		enter(sleeper, QDB_AWAKE, view->now_us);
	switch (sleeper->phase)
	{
		case QDB_AWAKE:
			action = stay_awake(sleeper, view);
			break;
		case QDB_HOLDING:
		case QDB_SEALING:
			action = prepare(sleeper, view);
			break;
		case QDB_STOPPING:
			action = await_stop(sleeper, view);
			break;
		case QDB_ASLEEP:
			await_demand(sleeper, view);
			break;
		case QDB_WAKING:
			action = wake(sleeper, view);
			break;
	}
	note_returns(sleeper, view);
	return action;
}

/* If both commands fail or hang while the servers run, as with a wrong SSH key, clients must still be served. */
bool
qdb_sleeper_holds(const QdbSleeper *sleeper, const QdbSleepView *view)
{
	if (sleeper->phase != QDB_WAKING)
		return sleeper->phase != QDB_AWAKE;
	return view->serving_epoch == 0 || !(has_restarted(sleeper, view) || sleeper->failures > 0 ||
										 view->now_us - sleeper->since_us >= QDB_WAKE_PATIENCE_US);
}

const char *
qdb_sleep_phase_name(QdbSleepPhase phase)
{
	return phase < QDB_STOPPING ? "awake" : phase == QDB_STOPPING ? "stopping" :
		phase == QDB_ASLEEP ? "asleep" : "waking";
}
