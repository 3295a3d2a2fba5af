/*-------------------------------------------------------------------------
 *
 * operations.c
 *		Schedules and checks of rolling restarts, and of operations that overlap.
 *
 * Operators ask for rolling restarts, reclones and changes of the configuration,
 * often several at once, and without regard to what is in progress.  Switchovers,
 * changes of members and swaps come on top.  Schedules without random faults can
 * tell whether the operations alone cost the quorum.
 *
 *-------------------------------------------------------------------------
 */
#include "sim.h"

#include <inttypes.h>

#include "base/settings/limit_change.h"
#include "core/state/overlap.h"
#include "core/election/quorum.h"
#include "core/config/restart.h"

#define WATCH_US		(10 * SIM_MS)
#define NOTICED_US		(100 * SIM_MS)	/* that a server was killed */
#define OUTAGE_US		(2500 * SIM_MS)

typedef enum Plot
{
	PLOT_FAULTS,
	PLOT_CALM,
	PLOT_OUTAGE,				/* a standby is down during a restart */
	PLOT_REPAIR					/* one cannot stream, and is recloned */
}			Plot;

static Plot plot;
static SimNode *victim;
static int64 struck_us;
static QdbState latest;
static uint64 last_swap;

/* The newest rolling restart, and what was true when it began. */
static struct
{
	uint64		number;
	bool		ended;
	uint64		config;
	uint64		members[SIM_MAX_NODES]; /* of the nodes; 0: not awaited */
	uint32		postmasters[SIM_MAX_NODES];
}			restart;

void
sim_operations_profile(SimProfile * p)
{
	plot = sim_chance(55) ? PLOT_FAULTS : sim_chance(60) ? PLOT_CALM : sim_chance(50) ? PLOT_OUTAGE : PLOT_REPAIR;
	p->voters = sim_chance(75) ? 3 : 5;
	p->members = p->members && plot <= PLOT_CALM;
	p->spares = p->members && sim_chance(50);
	p->length_us = 4 * SIM_SECOND;
	p->force = p->async = p->wipes = p->wild_clocks = false;
	if (plot != PLOT_FAULTS)
		sim_omit_faults(p);
	p->moves = plot <= PLOT_CALM && sim_chance(30);
}

/* ---- the server ---- */

static bool
is_working(const SimNode * node)
{
	return node->server_up && !node->shutdown &&
		(node->shared->node_state == QDB_NODE_REPLICA || node->shared->node_state == QDB_NODE_PRIMARY);
}

static bool
is_member(const SimNode * node)
{
	return node->disk.member && !sim_is_former(node) && qdb_member_by_id(&latest, node->disk.identity.member) != NULL;
}

void
sim_note_restarted(SimNode * node)
{
	node->restarting = node->restarting && !is_working(node);
}

bool
qdb_restart_server(void)
{
	SimNode    *node = sim.current;

	for (int i = 0; i < sim.nnodes && is_member(node); i++)
	{
		if (sim.nodes[i] != node && sim.nodes[i]->restarting && is_member(sim.nodes[i]))
			sim_violation("I20", "%s stops before %s is back from its restart", node->host, sim.nodes[i]->host);
	}
	if (!node->in_recovery)
		sim_violation("I20", "the primary %s stops for a rolling restart", node->host);
	if (victim != NULL && victim->held_down && sim.now_us > struck_us + NOTICED_US)
		sim_violation("I20", "%s stops while %s is down", node->host, victim->host);
	node->shutdown = node->restarting = true;
	sim_process_wake(node, 0);
	return true;
}

bool
qdb_escalate_shutdown(int signo)
{
	sim_process_exit(true);
	return true;
}

/* All servers have the same limits, so no restart lowers one. */
void
qdb_member_limits(int32 *limits)
{
	qdb_own_limits(limits);
}

void
qdb_configured_limits(int32 *limits)
{
	qdb_own_limits(limits);
}

void
qdb_recorded_limits(int32 *limits)
{
	qdb_own_limits(limits);
}

/* ---- operators ---- */

static void
ask_restart(SimNode * node, const char *step)
{
	QdbCmdRestart args = qdb_restart_step_args(&node->shared->state, step);
	QdbCommand	command;

	strlcpy(args.error, "canceled", sizeof(args.error));
	if (strcmp(step, QDB_RESTART_BEGIN) == 0)
		command = qdb_begin_restart_command(&node->shared->state, sim_chance(30));
	else
		command = qdb_pack_restart(&args);
	sim_trace(node, "is asked to %s a rolling restart", step);
	(void) sim_request(node, &command);
}

/* Would a majority work without this node? */
static bool
can_spare(const QdbState *state, const SimNode * node)
{
	uint64		ids[SIM_MAX_NODES];
	size_t		n = 0;

	for (int i = 0; i < sim.nnodes; i++)
	{
		if (sim.nodes[i] != node && is_working(sim.nodes[i]))
			ids[n++] = sim.nodes[i]->disk.identity.member;
	}
	return qdb_is_majority(state, ids, n);
}

/* As src/api/reclone.c. */
static void
ask_reclone(SimNode * node)
{
	if (!node->in_recovery || (is_working(node) && !can_spare(&node->shared->state, node)))
		return;
	sim_trace(node, "is asked for a reclone");
	(void) sim_request_named(node, QDB_REQ_RECLONE, "", node->shared->state.membership);
}

static void
ask_something(SimNode * node)
{
	int			choice = (int) sim_below(100);

	if (!node->server_up || node->stopped || node->shared->state.epoch == 0 || node->disk.identity.witness)
		return;
	if (choice < 35)
		ask_restart(node, QDB_RESTART_BEGIN);
	else if (choice < 38 && plot <= PLOT_CALM)
		ask_restart(node, QDB_RESTART_END);
	else if (choice < 50)
		ask_reclone(node);
	else if (choice < 85)
		sim_change_config(node);
	else if (plot == PLOT_FAULTS)
		node->config.locked_until_us = sim.now_us + sim_below(2 * SIM_SECOND);
}

/* A restart that has lost voters cannot go on, and is canceled. */
static void
cancel_hopeless_restart(SimNode * node)
{
	const QdbState *state = &node->shared->state;

	if (node->server_up && state->operations.restart.active && qdb_count_voters(state) < 3)
		ask_restart(node, QDB_RESTART_END);
}

static void
operate(SimNode * unused, uint64 a, uint64 b)
{
	sim_at(50 * SIM_MS + sim_below(400 * SIM_MS), operate, NULL, 0, 0);
	if (sim.healed)
		cancel_hopeless_restart(sim.nodes[sim_below(sim.nnodes)]);
	for (int n = 1 + (int) sim_below(3); n > 0 && !sim.healed; n--)
		ask_something(sim.nodes[sim_below(sim.nnodes)]);
}

/* ---- plots ---- */

static void
end_outage(SimNode * node, uint64 a, uint64 b)
{
	node->held_down = false;
	sim_server_start(node);
}

static void
strike(SimNode * node)
{
	victim = node;
	struck_us = sim.now_us;
	sim_trace(node, plot == PLOT_OUTAGE ? "stays down" : "cannot stream");
	if (plot == PLOT_OUTAGE)
	{
		node->held_down = true;
		sim_server_kill(node, false);
		sim_at(OUTAGE_US, end_outage, node, 0, 0);
		return;
	}
	for (int i = 0; i < sim.nnodes; i++)
		sim_cut(SIM_STREAMS, i, node->index, OUTAGE_US);
	sim_server_cycle(node);
}

static void
watch_repair(void)
{
	const QdbRequest *request = sim_find_request(victim, QDB_REQ_RECLONE, true);

	if (request != NULL && qdb_is_operation_conflict(request->result))
		sim_violation("I24", "the repair of %s is refused: %s", victim->host, request->message);
	if (sim_find_request(victim, QDB_REQ_RECLONE, false) == NULL && sim_chance(10))
		ask_reclone(victim);
}

static void
check_quorum(void)
{
	uint64		ids[SIM_MAX_NODES];
	size_t		n = 0;

	for (int i = 0; i < sim.nnodes; i++)
	{
		const SimNode *node = sim.nodes[i];

		if (!node->restarting && !(node->resync.running && node->resync.task == QDB_RESYNC_CLONE))
			ids[n++] = node->disk.identity.member;
	}
	if (latest.epoch != 0 && !qdb_is_majority(&latest, ids, n))
		sim_violation("I24", "restarts and clones leave no majority of the voters");
}

static void
watch(SimNode * unused, uint64 a, uint64 b)
{
	SimNode    *node = sim.nodes[sim_below(sim.nnodes)];

	sim_at(WATCH_US, watch, NULL, 0, 0);
	if (plot == PLOT_CALM)
		check_quorum();
	else if (victim == NULL && !sim.healed && latest.operations.restart.active && is_working(node) && node->in_recovery &&
			 !node->disk.identity.witness && sim_chance(10))
		strike(node);
	else if (victim != NULL && plot == PLOT_REPAIR && !sim.healed && victim->server_up && sim.now_us < struck_us + OUTAGE_US)
		watch_repair();
}

void
sim_forget_operations(void)
{
	latest.epoch = latest.journal_next = latest.nmembers = 0;
	latest.operations.restart.active = latest.swap.active = false;
	last_swap = 0;
	memset(&restart, 0, sizeof(restart));
	sim_forget_configs();
	for (int i = 0; i < sim.nnodes; i++)
		sim.nodes[i]->restarting = false;
}

void
sim_operations_begin(void)
{
	victim = NULL;
	sim_forget_operations();
	if (!sim.profile.operations)
		return;
	sim_at(400 * SIM_MS + sim_below(400 * SIM_MS), operate, NULL, 0, 0);
	if (sim.profile.family != SIM_OPERATIONS)
	{
		plot = PLOT_FAULTS;
		return;
	}
	for (int i = 0; i < sim.nnodes; i++)
		sim_join(sim.nodes[i], -1);
	if (plot != PLOT_FAULTS)
		sim_at(WATCH_US, watch, NULL, 0, 0);
}

/* ---- checks of commands ---- */

/*
 * The pairs of members.md that occur here.  A reclone may repair the member
 * that keeps the turn of a canceled restart.
 */
static void
check_alone(const QdbState *state, QdbOperation begun)
{
	static const QdbOperation others[] = {QDB_OP_RECLONE, QDB_OP_RESTART, QDB_OP_SWAP, QDB_OP_MEMBERS};
	const QdbOperations *operations = &state->operations;
	bool		repair = begun == QDB_OP_RECLONE && !operations->restart.active &&
		operations->restart.member == operations->records[QDB_OP_RECLONE].member;

	for (int i = 0; i < lengthof(others); i++)
	{
		if (others[i] != begun && !(repair && others[i] == QDB_OP_RESTART) && qdb_operation_is_running(state, others[i], 0))
			sim_violation("I24", "a %s begins during a %s", qdb_operation_name(begun), qdb_operation_name(others[i]));
	}
}

static void
note_restart(const QdbState *state)
{
	check_alone(state, QDB_OP_RESTART);
	restart.number = state->operations.restart.number;
	restart.ended = false;
	restart.config = sim_config_for_restart();
	for (int i = 0; i < sim.nnodes; i++)
	{
		uint64		member = sim.nodes[i]->disk.identity.member;

		restart.members[i] = qdb_awaits_restart(state, member) ? member : 0;
		restart.postmasters[i] = sim.nodes[i]->postmaster;
	}
}

static void
check_restarted(const QdbState *state)
{
	const QdbRestart *result = &state->operations.restart;

	restart.ended = true;
	if (result->error[0] != '\0' && strcmp(result->error, "canceled") != 0 && plot == PLOT_CALM && !sim.profile.members && !sim.profile.moves)
		sim_violation("liveness", "a rolling restart fails without a fault: %s", result->error);
	for (int i = 0; i < sim.nnodes && result->error[0] == '\0'; i++)
	{
		const SimNode *node = sim.nodes[i];

		if (qdb_member_by_id(state, restart.members[i]) == NULL)
			continue;
		if (!result->pending_only && node->postmaster == restart.postmasters[i])
			sim_violation("I20", "the rolling restart is complete, and %s has not restarted", node->host);
		if (node->config.started_with < restart.config)
			sim_violation("I20", "the rolling restart is complete, and version %" PRIu64 " is still pending on %s", restart.config, node->host);
	}
	sim.ghost.restarts += result->error[0] == '\0';
}

void
sim_check_operation(const QdbCommand *command, const QdbState *state)
{
	const QdbRestart *now = &state->operations.restart;
	bool		swap_begins = state->swap.active && !state->swap.undoing && state->swap.number > last_swap && !latest.swap.active;

	if (!sim.profile.operations)
		return;
	sim_check_config(command, state);
	if (command->type == QDB_CMD_OPERATION && !command->flag)
		check_alone(state, (QdbOperation) command->number);
	else if (command->type == QDB_CMD_SWAP && swap_begins)
		check_alone(state, QDB_OP_SWAP);
	else if (command->type == QDB_CMD_RESTART && now->number > restart.number)
		note_restart(state);
	else if (command->type == QDB_CMD_RESTART && now->number == restart.number && !now->active && !restart.ended)
		check_restarted(state);
	last_swap = Max(last_swap, state->swap.number);
	if (state->journal_next > latest.journal_next)
		memcpy(&latest, state, sizeof(latest));
}

bool
sim_operations_have_ended(const QdbState *state, char *why, size_t size)
{
	for (QdbOperation operation = 0; operation < QDB_OP_NONE && sim.profile.operations; operation++)
	{
		snprintf(why, size, "a %s does not end", qdb_operation_name(operation));
		if (qdb_operation_is_running(state, operation, 0))
			return false;
	}
	for (int i = 0; i < sim.nnodes && sim.profile.operations; i++)
	{
		if (is_member(sim.nodes[i]) && !sim_has_config(sim.nodes[i], state, why, size))
			return false;
	}
	return true;
}
