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
	sleeper->phase = phase;
	sleeper->since_us = sleeper->waited_us = sleeper->retry_us = now_us;
	if (phase == QDB_AWAKE)
		sleeper->record = QDB_NO_WAKE_OWED;

	/* A wake that is interrupted may have started some servers, so it must be resumed. */
	if (phase == QDB_STOPPING || phase == QDB_WAKING)
		sleeper->record = QDB_MAY_BE_STOPPED;
	if (phase == QDB_ASLEEP)
		sleeper->record = QDB_IS_STOPPED;
	if (phase != QDB_WAKING)
		sleeper->stopped = phase == QDB_ASLEEP;
}

QdbSleeper
qdb_resume_sleeper(QdbSleepRecord record, uint64_t epoch, int64_t active_us, int64_t now_us)
{
	QdbSleeper	sleeper = {.epoch = epoch,.active_us = active_us};

	enter(&sleeper, record == QDB_NO_WAKE_OWED ? QDB_AWAKE : record == QDB_IS_STOPPED ? QDB_ASLEEP : QDB_WAKING,
		  now_us);
	return sleeper;
}

static bool
is_wanted(const QdbSleeper *sleeper, const QdbSleepView *view)
{
	return view->active_us != sleeper->active_us;
}

static bool
has_waited_enough(const QdbSleeper *sleeper, const QdbSleepView *view)
{
	return view->now_us - sleeper->waited_us > view->timeout_us;
}

/* A primary that was elected after the stop had ended, so no part of that stop can still reach it. */
static bool
has_restarted(const QdbSleeper *sleeper, const QdbSleepView *view)
{
	return sleeper->stopped && view->serving_epoch > sleeper->epoch;
}

static QdbSleepAction
prepare(QdbSleeper *sleeper, const QdbSleepView *view)
{
	if (is_wanted(sleeper, view) || view->idleness == QDB_NOT_IDLE || view->serving_epoch != sleeper->epoch ||
		view->now_us - sleeper->since_us > QDB_SEALING_US)
		enter(sleeper, QDB_AWAKE, view->now_us);
	else if (sleeper->phase == QDB_HOLDING && view->held)
		enter(sleeper, QDB_SEALING, view->now_us);
	else if (sleeper->phase == QDB_SEALING && view->idleness == QDB_IDLE)
	{
		enter(sleeper, QDB_STOPPING, view->now_us);
		return QDB_RUN_SLEEP_COMMAND;
	}
	return QDB_SLEEP_WAIT;
}

/* The command may return before the servers have stopped. */
static void
await_stop(QdbSleeper *sleeper, const QdbSleepView *view)
{
	if (view->command == QDB_COMMAND_RUNNING)
		return;
	if (view->command != QDB_COMMAND_FAILED && view->members_gone)
		enter(sleeper, QDB_ASLEEP, view->now_us);
	else if (view->command == QDB_COMMAND_FAILED || has_waited_enough(sleeper, view))
		enter(sleeper, QDB_WAKING, view->now_us);
}

static void
await_demand(QdbSleeper *sleeper, const QdbSleepView *view)
{
	if (has_restarted(sleeper, view))
		enter(sleeper, QDB_AWAKE, view->now_us);
	else if (view->serving_epoch != 0 || is_wanted(sleeper, view))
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

static QdbSleepAction
wake(QdbSleeper *sleeper, const QdbSleepView *view)
{
	if (view->command == QDB_COMMAND_SUCCEEDED)
	{
		/* It never runs again, because a stop from now on is an administrator's. */
		sleeper->record = QDB_NO_WAKE_OWED;
		sleeper->waited_us = view->now_us;
	}
	else if (view->command == QDB_COMMAND_FAILED)
		sleeper->retry_us = view->now_us + retry_pause_us(++sleeper->failures);
	if (sleeper->record != QDB_NO_WAKE_OWED && view->serving_epoch == 0)
		sleeper->waited_us = view->now_us;
	if (view->command == QDB_COMMAND_RUNNING)
		return QDB_SLEEP_WAIT;

	if (sleeper->record == QDB_NO_WAKE_OWED)
	{
		if (view->serving_epoch == 0 && !has_waited_enough(sleeper, view))
			return QDB_SLEEP_WAIT;
		sleeper->failures += view->serving_epoch == 0;
	}
	else if (sleeper->failures == 0 || !(has_restarted(sleeper, view) || has_waited_enough(sleeper, view)))
		return view->now_us >= sleeper->retry_us ? QDB_RUN_WAKE_COMMAND : QDB_SLEEP_WAIT;
	enter(sleeper, QDB_AWAKE, view->now_us);
	return QDB_SLEEP_WAIT;
}

QdbSleepAction
qdb_advance_sleeper(QdbSleeper *sleeper, const QdbSleepView *view)
{
	if (!view->can_wake && sleeper->phase != QDB_AWAKE)
		enter(sleeper, QDB_AWAKE, view->now_us);
	switch (sleeper->phase)
	{
		case QDB_AWAKE:
			if (view->serving_epoch == 0)
				break;
			sleeper->failures = 0;
			if (!view->can_wake || view->idleness != QDB_IDLE || view->command != QDB_COMMAND_NONE)
				break;
			sleeper->active_us = view->active_us;
			sleeper->epoch = view->serving_epoch;
			enter(sleeper, QDB_HOLDING, view->now_us);
			break;
		case QDB_HOLDING:
		case QDB_SEALING:
			return prepare(sleeper, view);
		case QDB_STOPPING:
			await_stop(sleeper, view);
			break;
		case QDB_ASLEEP:
			await_demand(sleeper, view);
			break;
		case QDB_WAKING:
			return wake(sleeper, view);
	}
	return QDB_SLEEP_WAIT;
}

/* If both commands fail while the servers run, as with a wrong SSH key, clients must still be served. */
bool
qdb_sleeper_holds(const QdbSleeper *sleeper, const QdbSleepView *view)
{
	if (sleeper->phase != QDB_WAKING)
		return sleeper->phase != QDB_AWAKE;
	return view->serving_epoch == 0 || !(has_restarted(sleeper, view) || sleeper->failures > 0);
}

const char *
qdb_sleep_phase_name(QdbSleepPhase phase)
{
	return phase < QDB_STOPPING ? "awake" : phase == QDB_STOPPING ? "stopping" :
		phase == QDB_ASLEEP ? "asleep" : "waking";
}
