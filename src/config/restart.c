/*-------------------------------------------------------------------------
 *
 * restart.c
 *		Carry out this member's steps of a rolling restart (core/config/restart.h).
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/xlog.h"
#include "access/xlogrecovery.h"
#include "postmaster/bgwriter.h"
#include "utils/timestamp.h"

#include "config/config.h"
#include "base/settings/limit_change.h"
#include "cluster/election/election.h"
#include "cluster/peers/peers.h"
#include "config/steps.h"
#include "core/config/restart.h"

#define TICK_US				(100 * 1000)
#define SWITCHOVER_AGAIN_US	(1000 * 1000)
#define MAX_SWITCHOVERS		3	/* each can pause writes */
#define MAX_SEARCHES		30	/* for a target */

static bool proposing = false;
static bool stopping = false;

/* What this node has done in one epoch and one pass. */
typedef struct Attempt
{
	uint64		number;
	uint64		epoch;
	uint8		passes;
	XLogRecPtr	recorded_at;	/* lower limits; a checkpoint was requested */
	bool		tried_files;
	int			switchovers;
	int			searches;
	int64		next_switchover_us;
} Attempt;

static Attempt attempt;

static void
proposal_done(uint64 a, uint64 b, bool known, QdbResult result)
{
	proposing = false;
}

static void
propose(const QdbCmdRestart *args, QdbProposalDone done)
{
	QdbCommand	command = qdb_pack_restart(args);

	strlcpy(command.node, qdb_co.self.name, sizeof(command.node));
	proposing = true;
	if (!qdb_propose(&command, done, 0, 0))
		proposing = false;
}

static void
propose_step(const char *step, XLogRecPtr replay_lsn, QdbProposalDone done)
{
	QdbCmdRestart args = qdb_restart_step_args(qdb_co.state, step);

	args.member = qdb_co.self.member;
	args.started_us = PgStartTime;
	args.replay_lsn = replay_lsn;
	propose(&args, done);
}

static void
end_restart(const char *error)
{
	QdbCmdRestart args = qdb_restart_step_args(qdb_co.state, QDB_RESTART_END);

	strlcpy(args.error, error, sizeof(args.error));
	propose(&args, proposal_done);
}

static void
list_working(QdbRestartView *view)
{
	for (uint32 i = 0; i < qdb_co.state->nmembers; i++)
	{
		if (qdb_member_is_working(&qdb_co.state->members[i]))
			view->working[view->nworking++] = qdb_co.state->members[i].id;
	}
}

/* Only a fresh answer counts: the state alone may be an old one that Raft is replaying. */
static void
turn_taken(uint64 a, uint64 b, bool known, QdbResult result)
{
	QdbRestartView view = {0};
	char		why[QDB_REASON_SIZE];

	proposing = false;
	list_working(&view);
	if (!known || (result != QDB_OK && result != QDB_UNCHANGED) || !RecoveryInProgress() ||
		qdb_restart_must_wait(qdb_co.state, view.working, view.nworking, why))
		return;
	ereport(LOG, (errmsg("[cluster] restarting this node for a rolling restart")));
	stopping = qdb_restart_server();
	if (!stopping)
		end_restart(psprintf("node \"%s\" could not restart itself: %m", qdb_co.self.name));
}

static void
build_view(QdbRestartView *view)
{
	int32		own[QDB_NLIMITS];
	int32		configured[QDB_NLIMITS];
	char		why[QDB_REASON_SIZE];

	qdb_member_limits(own);
	qdb_configured_limits(configured);
	view->self = qdb_co.self.member;
	view->started_us = PgStartTime;
	view->primary = !RecoveryInProgress();
	view->eligible = qdb_co.why_not[0] == '\0';
	view->caught_up = qdb_shared->service.caught_up;
	view->pending = qdb_needs_restart();
	view->lowers = qdb_limits_suffice(own, configured, why) && !qdb_limits_suffice(configured, own, why);
	view->replayed = qdb_effects.limits_demanded(why) ? GetXLogReplayRecPtr(NULL) : UINT64_MAX;
	list_working(view);
}

/* The WAL gets the real limits back if the restart ends before the switchover. */
static void
keep_recorded_limits(bool lowering)
{
	int32		wanted[QDB_NLIMITS];
	int32		other[QDB_NLIMITS];

	qdb_own_limits(wanted);
	if (lowering)
		qdb_configured_limits(other);
	for (int i = 0; lowering && i < QDB_NLIMITS; i++)
		wanted[i] = Min(wanted[i], other[i]);
	qdb_recorded_limits(other);
	if (memcmp(wanted, other, sizeof(wanted)) == 0)
		return;
	for (int i = 0; i < QDB_NLIMITS; i++)
	{
		if (wanted[i] != other[i])
			ereport(LOG, (errmsg("[cluster] recording in the WAL that standbys need %s = %d", qdb_limit_names[i], wanted[i])));
	}
	qdb_record_limits(wanted);
	attempt.recorded_at = 0;
}

/* A standby starts at its last checkpoint, which must come after all WAL that needs the old limits. */
static void
begin_lowering(void)
{
	int32		limits[QDB_NLIMITS];
	char		why[QDB_REASON_SIZE];

	if (attempt.recorded_at == 0)
	{
		attempt.recorded_at = GetFlushRecPtr(NULL);
		RequestCheckpoint(CHECKPOINT_FAST | CHECKPOINT_FORCE);
	}
	if (qdb_completed_redo() < attempt.recorded_at)
		return;
	qdb_recorded_limits(limits);
	if (qdb_usage_fits_limits(limits, why))
		propose_step(QDB_RESTART_PASS, GetFlushRecPtr(NULL), proposal_done);
	else
		end_restart(why);
}

/* The restarted member of the highest priority that can take over; else NULL, with a reason. */
static const QdbMember *
choose_target(char *why)
{
	const QdbMember *target = NULL;
	QdbLeaderView view;
	char		refusal[QDB_REASON_SIZE];
	char		hint[QDB_REASON_SIZE];

	qdb_build_view(&view);
	strlcpy(why, "no restarted node can become primary", QDB_REASON_SIZE);
	for (uint32 i = 0; i < qdb_co.state->nmembers; i++)
	{
		const QdbMember *member = &qdb_co.state->members[i];

		if (qdb_awaits_restart(qdb_co.state, member->id) || !qdb_is_data_voter(member))
			continue;
		if (qdb_judge_move(qdb_co.state, &view, member->id, false, refusal, hint) != QDB_OK)
			strlcpy(why, psprintf("could not switch over to node \"%s\": %s", member->name, refusal), QDB_REASON_SIZE);
		else if (target == NULL || member->priority > target->priority)
			target = member;
	}
	return target;
}

static void
switch_over(void)
{
	QdbCommand	command = {.type = QDB_CMD_MOVE,.epoch = qdb_co.state->epoch};
	char		why[QDB_REASON_SIZE];
	const QdbMember *target;

	if (qdb_co.now_us < attempt.next_switchover_us)
		return;
	attempt.next_switchover_us = qdb_co.now_us + SWITCHOVER_AGAIN_US;
	target = choose_target(why);
	if (target == NULL && ++attempt.searches >= MAX_SEARCHES)
		end_restart(why);
	else if (target != NULL && attempt.switchovers++ >= MAX_SWITCHOVERS)
		end_restart("the switchover was canceled repeatedly, see quantadb_journal");
	else if (target != NULL)
	{
		command.member.id = target->id;
		strlcpy(command.node, target->name, sizeof(command.node));
		proposing = true;
		if (!qdb_propose(&command, proposal_done, 0, 0))
			proposing = false;
	}
}

/* A file can have changed since the last reload.  No step follows until the trial has succeeded. */
static void
take_turn(void)
{
	if (attempt.tried_files)
		propose_step(QDB_RESTART_TAKE, 0, turn_taken);
	else
		qdb_try_own_files();
	attempt.tried_files = true;
}

static void
take_step(QdbRestartStep step)
{
	switch (step)
	{
		case QDB_RESTART_STEP_NONE:
			break;
		case QDB_RESTART_STEP_PASS:
			propose_step(QDB_RESTART_PASS, 0, proposal_done);
			break;
		case QDB_RESTART_STEP_LOWER:
			begin_lowering();
			break;
		case QDB_RESTART_STEP_TAKE:
			take_turn();
			break;
		case QDB_RESTART_STEP_DONE:
			propose_step(QDB_RESTART_DONE, 0, proposal_done);
			break;
		case QDB_RESTART_STEP_YIELD:
			propose_step(QDB_RESTART_YIELD, 0, proposal_done);
			break;
		case QDB_RESTART_STEP_SWITCH_OVER:
			switch_over();
			break;
		case QDB_RESTART_STEP_END:
			end_restart("");
			break;
		case QDB_RESTART_STEP_GIVE_UP:
			end_restart("could not lower the limits, check that all members are configured with the same values");
			break;
	}
}

void
qdb_restart_tick(void)
{
	static int64 next_us = 0;
	const QdbState *state = qdb_co.state;
	const QdbRestart *restart = &state->operations.restart;
	bool		writable = qdb_may_write() && !qdb_co.handing_over;
	QdbRestartView view = {0};
	QdbRestartStep step = QDB_RESTART_STEP_NONE;

	if (restart->active)
		qdb_note_activity();
	if (restart->number == 0 || qdb_is_witness() || proposing || stopping || qdb_co.now_us < next_us ||
		!qdb_config_is_in_effect(state->operations.config.number) || (!writable && !RecoveryInProgress()))
		return;
	next_us = qdb_co.now_us + TICK_US;
	if (attempt.number != restart->number || attempt.epoch != state->epoch || attempt.passes != restart->passes)
		attempt = (Attempt) {.number = restart->number,.epoch = state->epoch,.passes = restart->passes};
	if (restart->active || restart->member == qdb_co.self.member)
	{
		build_view(&view);
		step = qdb_restart_step(state, &view);
	}
	if (writable)
		keep_recorded_limits(step == QDB_RESTART_STEP_LOWER || qdb_is_lowering_limits(state));
	take_step(step);
}
