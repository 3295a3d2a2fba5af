/*-------------------------------------------------------------------------
 *
 * backup.c
 *		Decide when a backup is due, and record its result.
 *
 * The results are replicated, so a new primary continues the schedule of the
 * previous one.  Their times come from the clock of the node that ran the
 * command.
 *
 *-------------------------------------------------------------------------
 */
#include "core/backup/backup.h"

#include <string.h>

#include "core/state/state_internal.h"

#define MINUTE_US	(INT64_C(60) * 1000 * 1000)
#define DAY_US		(24 * 60 * MINUTE_US)

static bool
has_passed(int64_t since_us, int64_t wait_us, int64_t now_us)
{
	return since_us <= now_us - wait_us || since_us > now_us + QDB_BACKUP_CLOCK_SKEW_US;
}

static int64_t
retry_delay(uint64_t failures, int64_t interval_us)
{
	int64_t		limit = interval_us > 0 && interval_us < QDB_BACKUP_LAST_RETRY_US ? interval_us : QDB_BACKUP_LAST_RETRY_US;
	int64_t		delay = QDB_BACKUP_FIRST_RETRY_US;

	while (--failures > 0 && delay < limit)
		delay *= 2;
	return delay < limit ? delay : limit;
}

/* A requested backup that failed is retried too, even without a schedule. */
bool
qdb_backup_is_due(const QdbBackups *backups, int64_t interval_us, int64_t now_us)
{
	if (backups->failures > 0)
		return has_passed(backups->failure_us, retry_delay(backups->failures, interval_us), now_us);
	if (interval_us == 0)
		return false;
	return backups->success_us == 0 || has_passed(backups->success_us, interval_us, now_us);
}

/*
 * Backups can start each day at that time, and then at each shorter interval.  One is due if none has
 * ended since the latest of these starts, so a start that was missed is made up for.  A longer interval
 * skips as many days as it can without being exceeded.
 */
bool
qdb_timed_backup_is_due(const QdbBackups *backups, int64_t interval_us, int64_t time_of_day_us, int64_t now_us)
{
	int64_t		step_us = interval_us < DAY_US ? interval_us : DAY_US;
	int64_t		since_start_us;

	if (backups->failures > 0 || backups->success_us == 0 || interval_us == 0)
		return qdb_backup_is_due(backups, interval_us, now_us);
	since_start_us = (now_us + DAY_US - time_of_day_us) % DAY_US % step_us;
	return has_passed(backups->success_us, since_start_us + interval_us - step_us, now_us);
}

/* This goes by the order of the events, because their times come from different clocks. */
bool
qdb_backup_is_owed(const QdbState *state)
{
	return state->facts.backup_request != 0;
}

/* A backup that has failed is retried without a request. */
bool
qdb_backup_request_is_fading(const QdbState *state)
{
	return state->level < QDB_FACTS_LEVEL && qdb_backup_is_owed(state) && state->backups.failures == 0 &&
		state->journal_next - state->facts.backup_request > QDB_MAX_JOURNAL * 3 / 4;
}

int64_t
qdb_parse_time_of_day(const char *text)
{
	static const char highest[] = "29:59";
	int			hours;

	for (int i = 0; highest[i] != '\0'; i++)
	{
		if (text[i] > highest[i] || text[i] < (highest[i] == ':' ? ':' : '0'))
			return -1;
	}
	hours = (text[0] - '0') * 10 + (text[1] - '0');
	if (hours > 23 || text[5] != '\0')
		return -1;
	return (hours * 60 + (text[3] - '0') * 10 + (text[4] - '0')) * MINUTE_US;
}

/* After a failure, a new backup is verified at once. */
bool
qdb_verification_is_due(const QdbVerified *verified, const QdbBackups *backups, int64_t interval_us, int64_t now_us)
{
	if (interval_us == 0 || backups->success_us == 0)
		return false;
	if (verified->failure_us != 0)
		return (backups->success_us > verified->failure_us && backups->success_us <= now_us) ||
			has_passed(verified->failure_us, interval_us < QDB_VERIFY_RETRY_US ? interval_us : QDB_VERIFY_RETRY_US, now_us);
	return verified->success_us == 0 || has_passed(verified->success_us, interval_us, now_us);
}

/* Runs that the numbering skips have failed: the primary reports only the latest failure. */
bool
qdb_add_backup_result(QdbBackups *backups, const QdbCmdBackup *result)
{
	if (result->run <= backups->runs)
		return false;
	if (result->succeeded)
	{
		backups->success_us = result->ended_us;
		qdb_copy_text(backups->node, sizeof(backups->node), result->node, sizeof(result->node));
		backups->failures = 0;
		memset(backups->error, 0, sizeof(backups->error));
	}
	else
	{
		backups->failure_us = result->ended_us;
		backups->failures += result->run - backups->runs;
		qdb_copy_text(backups->error, sizeof(backups->error), result->message, sizeof(result->message));
	}
	backups->runs = result->run;
	return true;
}

static bool
journal_ends_with(const QdbState *state, const char *event)
{
	return state->njournal > 0 && strcmp(state->journal[(state->journal_next - 2) % QDB_MAX_JOURNAL].event, event) == 0;
}

/* A series of equal results gets one entry, so that backups do not push other events out of the journal. */
QdbResult
qdb_apply_backup(QdbState *state, const QdbCommand *command)
{
	QdbCmdBackup result = qdb_unpack_backup(command);
	bool		was_failing = state->backups.failures > 0;

	if (result.ended_us <= 0 || !qdb_is_filled_text(result.node, sizeof(result.node)) ||
		!qdb_is_filled_text(result.message, sizeof(result.message)))
		return QDB_BAD_VALUE;
	if (!qdb_add_backup_result(&state->backups, &result))
		return QDB_UNCHANGED;
	if (result.succeeded ? !journal_ends_with(state, "backup") : !was_failing)
		qdb_add_journal(state, command, result.succeeded ? "backup" : "backup_failed", result.node, "");
	return QDB_OK;
}
