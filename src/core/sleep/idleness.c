/*-------------------------------------------------------------------------
 *
 * idleness.c
 *		Whether the replicated state and the members' reports allow the cluster to sleep.
 *
 *-------------------------------------------------------------------------
 */
#include "core/sleep/sleep.h"
#include "core/state/overlap.h"
#include "core/wire/walk.h"

#define MESSAGE_FORMAT	1

static bool
has_links(const QdbClusterLinks *links)
{
	for (int i = 0; i < QDB_MAX_LINKS; i++)
	{
		if (links->links[i].port != 0)
			return true;
	}
	for (int i = 0; i < QDB_MAX_LINK_TOKENS; i++)
	{
		if (links->tokens[i].id != 0)
			return true;
	}
	return false;
}

const char *
qdb_why_state_is_busy(const QdbState *state, uint64_t self, int64_t unix_us)
{
	const QdbGrant *grant = qdb_current_grant(state);

	if (grant == NULL || !grant->opened || state->seat_released)
		return "the cluster has no primary";
	if (state->move.target != 0)
		return "a switchover is in progress";
	if (!state->settings.auto_failover)
		return "automatic failover is paused";
	for (int operation = 0; operation < QDB_OP_NONE; operation++)
	{
		if (qdb_operation_is_running(state, (QdbOperation) operation, unix_us))
			return "an operation is in progress; see quantadb_operations";
	}
	if (has_links(&state->links))
		return "the cluster has a link or a link token";
	for (uint32_t i = 0; i < state->nmembers; i++)
	{
		if (state->members[i].router && state->members[i].id != self)
			return "the cluster has another router member, whose clients could not wake it";
	}
	return NULL;
}

QdbIdleness
qdb_judge_sleep_report(const QdbSleeper *sleeper, const QdbSleepMessage *report, int64_t after_us, int64_t now_us,
					   const char **why)
{
	*why = "it has not reported yet";
	if (!report->is_report || report->round != sleeper->since_us || report->seal != (sleeper->phase == QDB_SEALING) ||
		now_us - report->asked_us > QDB_SLEEP_REPORT_US)
		return QDB_IDLE_SOON;
	*why = report->why;
	if (report->idleness != QDB_IDLE)
		return (QdbIdleness) report->idleness;
	*why = "it has had a session within quantadb.sleep_after";
	return report->idle_us < after_us ? QDB_NOT_IDLE : QDB_IDLE;
}

static void
walk_message(QdbWalker *w, void *fields)
{
	QdbSleepMessage *message = fields;

	qdb_walk_format(w, MESSAGE_FORMAT);
	qdb_walk_bool(w, &message->is_report);
	qdb_walk_bool(w, &message->seal);
	qdb_walk_i64(w, &message->round);
	qdb_walk_i64(w, &message->asked_us);
	qdb_walk_u8(w, &message->idleness);
	qdb_walk_i64(w, &message->idle_us);
	qdb_walk_text(w, message->why, sizeof(message->why));
	w->bad |= message->idleness > QDB_NOT_IDLE || message->asked_us < 0;
}

bool
qdb_sleep_message_encode(const QdbSleepMessage *message, uint8_t *buf, uint32_t *len)
{
	return qdb_encode(walk_message, message, buf, len);
}

bool
qdb_sleep_message_decode(const uint8_t *buf, uint32_t len, QdbSleepMessage *message)
{
	return qdb_decode(walk_message, buf, len, message, sizeof(*message));
}
