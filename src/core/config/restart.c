/*-------------------------------------------------------------------------
 *
 * restart.c
 *		Decide the steps of a rolling restart, and apply them to the state.
 *
 *-------------------------------------------------------------------------
 */
#include "core/config/restart.h"

#include <stdio.h>
#include <string.h>

#include "core/election/quorum.h"
#include "core/rules.h"
#include "core/state/state_internal.h"

static bool
is_listed(const uint64_t *ids, size_t n, uint64_t id)
{
	for (size_t i = 0; i < n; i++)
	{
		if (ids[i] == id)
			return true;
	}
	return false;
}

bool
qdb_awaits_restart(const QdbState *state, uint64_t member)
{
	return qdb_member_by_id(state, member) != NULL && is_listed(state->operations.restart.awaited, QDB_MAX_MEMBERS, member);
}

static int
count_awaited(const QdbState *state)
{
	int			n = 0;

	for (uint32_t i = 0; i < state->nmembers; i++)
		n += qdb_awaits_restart(state, state->members[i].id);
	return n;
}

/* Removing a member frees its turn. */
const QdbMember *
qdb_restarting_member(const QdbState *state)
{
	return qdb_member_by_id(state, state->operations.restart.member);
}

bool
qdb_is_lowering_limits(const QdbState *state)
{
	return state->operations.restart.active && state->operations.restart.lowering_epoch == state->epoch;
}

bool
qdb_restart_must_wait(const QdbState *state, const uint64_t *working, size_t n, char *why)
{
	const QdbGrant *grant = qdb_current_grant(state);
	const char *reason = NULL;

	for (uint32_t i = 0; i < state->nmembers; i++)
	{
		if (state->members[i].router || !QDB_KEEPS(QDB_RULE_ALL_WORKING, !is_listed(working, n, state->members[i].id)))
			continue;
		snprintf(why, QDB_REASON_SIZE, "node \"%s\" is unreachable or not streaming", state->members[i].name);
		return true;
	}
	if (grant == NULL || !grant->opened || state->seat_released || state->move.target != 0 || state->swap.active)
		reason = "the primary is changing";
	else if (state->change_open)
		reason = "the membership is changing";
	else if (!state->settings.auto_failover)
		reason = "automatic failover is paused";
	else if (QDB_KEEPS(QDB_RULE_ALL_WORKING, qdb_can_lose(state, working, n) < 1))
		reason = "the cluster cannot accept writes while a voter is down";
	snprintf(why, QDB_REASON_SIZE, "%s", reason != NULL ? reason : "");
	return reason != NULL;
}

static QdbRestartStep
step_unless_waiting(const QdbState *state, const QdbRestartView *view, QdbRestartStep step)
{
	char		why[QDB_REASON_SIZE];

	return qdb_restart_must_wait(state, view->working, view->nworking, why) ? QDB_RESTART_STEP_NONE : step;
}

static QdbRestartStep
primary_step(const QdbState *state, const QdbRestartView *view)
{
	const QdbRestart *restart = &state->operations.restart;
	bool		lowering = qdb_is_lowering_limits(state);
	int			awaited = count_awaited(state);

	if (view->lowers && !lowering && (restart->passes == 0 || awaited == 0 || restart->lowering_epoch != 0))
		return restart->passes < QDB_MAX_RESTART_PASSES ? QDB_RESTART_STEP_LOWER : QDB_RESTART_STEP_GIVE_UP;
	if (restart->passes == 0)
		return QDB_RESTART_STEP_PASS;
	if (awaited == 0)
		return QDB_RESTART_STEP_END;
	if (!qdb_awaits_restart(state, view->self) || (lowering ? !restart->progressed : awaited > 1))
		return QDB_RESTART_STEP_NONE;
	if (restart->pending_only && !view->pending && !lowering)
		return QDB_RESTART_STEP_DONE;
	return step_unless_waiting(state, view, QDB_RESTART_STEP_SWITCH_OVER);
}

static bool
is_paused(const QdbRestartView *view)
{
	return view->replayed == UINT64_MAX;
}

/* A failover to a member with the old limits can pause all standbys.  A restart ends the pause. */
static bool
can_take_over(const QdbState *state, const QdbRestartView *view)
{
	const QdbMember *self = qdb_member_by_id(state, view->self);

	return self->drained_us == 0 &&
		(view->eligible || (is_paused(view) && qdb_is_data_voter(self) && self->priority > 0));
}

static QdbRestartStep
standby_step(const QdbState *state, const QdbRestartView *view)
{
	const QdbRestart *restart = &state->operations.restart;

	if (restart->passes == 0 || !qdb_awaits_restart(state, view->self) || view->replayed < restart->replay_lsn ||
		(qdb_is_lowering_limits(state) && (restart->progressed || !can_take_over(state, view))))
		return QDB_RESTART_STEP_NONE;
	if (restart->pending_only && !view->pending)
		return QDB_RESTART_STEP_DONE;
	return step_unless_waiting(state, view, QDB_RESTART_STEP_TAKE);
}

QdbRestartStep
qdb_restart_step(const QdbState *state, const QdbRestartView *view)
{
	const QdbRestart *restart = &state->operations.restart;

	if (!is_listed(view->working, view->nworking, view->self))
		return QDB_RESTART_STEP_NONE;
	if (!restart->active)
		return restart->member == view->self ? QDB_RESTART_STEP_YIELD : QDB_RESTART_STEP_NONE;
	if (qdb_restarting_member(state) == NULL)
		return view->primary ? primary_step(state, view) : standby_step(state, view);
	if (restart->member != view->self)
		return QDB_RESTART_STEP_NONE;
	if (restart->started_us == view->started_us)
		return view->primary ? QDB_RESTART_STEP_YIELD : step_unless_waiting(state, view, QDB_RESTART_STEP_TAKE);

	/* A paused member cannot catch up.  It gets another turn in the next pass. */
	return view->caught_up || view->primary || is_paused(view) ? QDB_RESTART_STEP_DONE : QDB_RESTART_STEP_NONE;
}

QdbCommand
qdb_begin_restart_command(const QdbState *state, bool pending_only)
{
	QdbCmdRestartBegin args = {
		.number = state->operations.restart.number + 1,.step = QDB_RESTART_BEGIN,.epoch = state->epoch,
		.pass = state->operations.restart.passes,.pending_only = pending_only
	};

	return qdb_pack_restart_begin(&args);
}

QdbCmdRestart
qdb_restart_step_args(const QdbState *state, const char *step)
{
	QdbCmdRestart args = {.number = state->operations.restart.number,.epoch = state->epoch};

	args.has_ended = strcmp(step, QDB_RESTART_YIELD) == 0 && !state->operations.restart.active;
	args.pass = state->operations.restart.passes + (strcmp(step, QDB_RESTART_PASS) == 0);
	snprintf(args.step, sizeof(args.step), "%s", step);
	return args;
}

static void
await_data_nodes(QdbState *state)
{
	for (uint32_t i = 0; i < QDB_MAX_MEMBERS; i++)
		state->operations.restart.awaited[i] = i < state->nmembers && !state->members[i].witness ? state->members[i].id : 0;
}

static QdbResult
apply_begin(QdbState *state, const QdbCommand *command)
{
	QdbCmdRestartBegin args = qdb_unpack_restart_begin(command);
	QdbRestart *restart = &state->operations.restart;

	if (args.number == restart->number && restart->active && restart->pending_only == args.pending_only)
		return QDB_UNCHANGED;
	if (state->upgrade.phase != QDB_UPGRADE_IDLE)
		return QDB_UPGRADING;
	if (args.number != restart->number + 1 || restart->active ||
		QDB_KEEPS(QDB_RULE_KEPT_TURN, qdb_restarting_member(state) != NULL))
		return QDB_STALE;
	*restart = (QdbRestart)
	{
		.number = args.number,.active = true,.pending_only = args.pending_only
	};
	await_data_nodes(state);
	qdb_add_journal(state, command, "restart", command->node, "began a rolling restart");
	return QDB_OK;
}

static QdbResult
apply_pass(QdbState *state, const QdbCommand *command, const QdbCmdRestart *args)
{
	QdbRestart *restart = &state->operations.restart;

	if (args->pass != restart->passes + 1u || restart->passes == QDB_MAX_RESTART_PASSES ||
		args->epoch != state->epoch || qdb_restarting_member(state) != NULL)
		return QDB_STALE;
	restart->passes++;
	restart->progressed = false;
	restart->replay_lsn = args->replay_lsn;
	restart->lowering_epoch = restart->replay_lsn != 0 ? state->epoch : 0;
	await_data_nodes(state);
	if (restart->lowering_epoch != 0)
		qdb_add_journal(state, command, "restart", command->node, "recorded lower limits in the WAL");
	return QDB_OK;
}

static bool
is_primary(const QdbState *state, uint64_t member)
{
	const QdbGrant *grant = qdb_current_grant(state);

	return grant != NULL && grant->holder == member;
}

static QdbResult
apply_take(QdbState *state, const QdbCommand *command, const QdbCmdRestart *args)
{
	QdbRestart *restart = &state->operations.restart;

	if (qdb_current_grant(state) == NULL || state->move.target != 0 ||
		QDB_KEEPS(QDB_RULE_PRIMARY_NO_TURN, args->epoch != state->epoch || is_primary(state, args->member)))
		return QDB_STALE;
	if (restart->member == args->member && restart->started_us == args->started_us)
		return QDB_UNCHANGED;
	if (QDB_KEEPS(QDB_RULE_ONE_TURN, qdb_restarting_member(state) != NULL) || args->pass != restart->passes ||
		(qdb_is_lowering_limits(state) && restart->progressed))
		return QDB_STALE;
	restart->member = args->member;
	restart->started_us = args->started_us;
	qdb_add_journal(state, command, "restart", qdb_name_of(state, restart->member), "the node is restarting");
	return QDB_OK;
}

static QdbResult
apply_done(QdbState *state, const QdbCommand *command, const QdbCmdRestart *args)
{
	QdbRestart *restart = &state->operations.restart;

	/* A member that meant to skip its restart may have taken the turn since. */
	if (args->pass != restart->passes ||
		QDB_KEEPS(QDB_RULE_NEW_START, restart->member == args->member && restart->started_us == args->started_us))
		return QDB_STALE;
	for (int i = 0; i < QDB_MAX_MEMBERS; i++)
	{
		if (restart->awaited[i] == args->member)
			restart->awaited[i] = 0;
	}
	restart->progressed = true;
	if (restart->member != args->member)
		return QDB_OK;
	restart->member = 0;
	restart->started_us = 0;
	qdb_add_journal(state, command, "restart", qdb_name_of(state, args->member), "the node has restarted");
	return QDB_OK;
}

/* In both cases, the member cannot take the turn again before this command is stale. */
static QdbResult
apply_yield(QdbState *state, const QdbCmdRestart *args)
{
	QdbRestart *restart = &state->operations.restart;

	if (restart->member != args->member ||
		(restart->active ? args->epoch != state->epoch || !is_primary(state, args->member) : !args->has_ended))
		return QDB_STALE;
	restart->member = 0;
	restart->started_us = 0;
	return QDB_OK;
}

static QdbResult
apply_end(QdbState *state, const QdbCommand *command, const QdbCmdRestart *args)
{
	QdbRestart *restart = &state->operations.restart;

	restart->active = false;
	qdb_copy_text(restart->error, sizeof(restart->error), args->error, sizeof(args->error));
	qdb_add_journal(state, command, args->error[0] != '\0' ? "restart_failed" : "restart", command->node,
					"completed the rolling restart");
	return QDB_OK;
}

static bool
is_step(const QdbCmdRestart *args, const char *step)
{
	return strncmp(args->step, step, sizeof(args->step)) == 0;
}

bool
qdb_begins_new_restart(const QdbState *state, const QdbCommand *command)
{
	QdbCmdRestart args = qdb_unpack_restart(command);

	return is_step(&args, QDB_RESTART_BEGIN) && args.number > state->operations.restart.number;
}

QdbResult
qdb_apply_restart(QdbState *state, const QdbCommand *command)
{
	QdbCmdRestart args = qdb_unpack_restart(command);
	const QdbRestart *restart = &state->operations.restart;

	if (is_step(&args, QDB_RESTART_BEGIN))
		return apply_begin(state, command);
	if (args.number != restart->number)
		return QDB_STALE;
	if (is_step(&args, QDB_RESTART_END))
		return restart->active ? apply_end(state, command, &args) : QDB_UNCHANGED;
	if (is_step(&args, QDB_RESTART_YIELD))
		return apply_yield(state, &args);
	if (!restart->active)
		return QDB_STALE;
	if (is_step(&args, QDB_RESTART_PASS))
		return apply_pass(state, command, &args);
	if (restart->passes == 0 || !qdb_awaits_restart(state, args.member))
		return QDB_STALE;
	if (is_step(&args, QDB_RESTART_TAKE))
		return apply_take(state, command, &args);
	return is_step(&args, QDB_RESTART_DONE) ? apply_done(state, command, &args) : QDB_BAD_VALUE;
}
