/*-------------------------------------------------------------------------
 *
 * regions.c
 *		Schedules and checks of a region swap.
 *
 * As many replicas as there are voters join in a second region, and the
 * operator asks for a swap to it.  Each schedule then has one of these plots,
 * often with the usual faults on top and with a quantadb.voters that names the
 * first region.
 *
 *-------------------------------------------------------------------------
 */
#include "sim.h"

#include <inttypes.h>

#define OPERATOR_US		(40 * SIM_MS)
#define END_US			(60 * SIM_SECOND)

typedef enum Plot
{
	PLOT_THERE,
	PLOT_BACK,					/* the first region is promoted again, during
								 * the swap or after it */
	PLOT_REGION_FAILS,			/* before a primary has opened in it */
	PLOT_TWO_NODES_FAIL,		/* when the second region has the majority */
	NPLOTS
}			Plot;

static const char *const regions[] = {"eu", SIM_SECOND_REGION};

static Plot plot;
static int	wanted;				/* the region that the operator asks for */
static int	countdown;			/* commands until the plot takes its turn */
static bool turned;
static uint64 seen;				/* journal number of the newest state */
static bool arrived;			/* a primary has opened in the second region
								 * since the swap began */

static int
region_of(const QdbMember *member)
{
	return member->sql_port - 5000 >= sim.profile.voters;
}

static uint32
voters_in(const QdbState *state, int region)
{
	uint32		n = 0;

	for (uint32 i = 0; i < state->nmembers; i++)
		n += state->members[i].role == QDB_ROLE_VOTER && region_of(&state->members[i]) == region;
	return n;
}

/* -1 if no primary accepts writes. */
static int
region_of_primary(const QdbState *state)
{
	const QdbGrant *grant = qdb_current_grant(state);

	return grant != NULL && grant->opened && !state->seat_released ? region_of(qdb_member_by_id(state, grant->holder)) : -1;
}

void
sim_regions_profile(SimProfile * p)
{
	plot = (Plot) sim_below(NPLOTS);
	p->voters = plot == PLOT_TWO_NODES_FAIL || sim_chance(70) ? 3 : plot == PLOT_REGION_FAILS || sim_chance(50) ? 2 : 1;
	p->spares = p->voters;
	p->length_us = 5 * SIM_SECOND;
	p->members = p->force = p->async = p->wipes = p->wild_clocks = p->clones = false;

	/* A third failure could leave no majority, whatever the swap does. */
	if (plot == PLOT_TWO_NODES_FAIL || sim_chance(30))
		sim_omit_faults(p);
}

bool
sim_name_regions(SimNode * node)
{
	const QdbState *state = &node->shared->state;

	for (uint32 i = 0; i < state->nmembers; i++)
	{
		QdbCommand	command = {.type = QDB_CMD_MEMBER_REGION,.member = state->members[i]};

		if (command.member.region[0] != '\0')
			continue;
		strlcpy(command.value, regions[region_of(&command.member)], sizeof(command.value));
		(void) sim_request(node, &command);
		return false;
	}
	return state->nmembers == sim.nnodes;
}

/* Asks again after a refusal, and after a swap that was undone. */
static void
operate(SimNode * unused, uint64 a, uint64 b)
{
	SimNode    *node = sim.nodes[sim_below(sim.nnodes)];
	const QdbState *state = &node->shared->state;

	sim_at(OPERATOR_US, operate, NULL, 0, 0);
	if (!node->server_up || node->stopped || state->epoch == 0 || !sim_name_regions(node) ||
		sim_find_request(node, QDB_REQ_SWAP, false) != NULL)
		return;
	if (state->swap.active ? wanted == 0 && !state->swap.undoing : region_of_primary(state) != wanted)
	{
		sim_trace(node, "is asked to promote region %s", regions[wanted]);
		(void) sim_request_named(node, QDB_REQ_SWAP, regions[wanted], 0);
	}
}

void
sim_regions_begin(void)
{
	if (sim.profile.family != SIM_REGIONS)
		return;
	wanted = 1;
	countdown = (int) sim_below(plot == PLOT_BACK ? 40 : 16);
	turned = arrived = false;
	seen = 0;
	if (sim_chance(50))
		sim_list_first(sim.profile.voters);
	for (int i = 0; i < sim.nnodes; i++)
		sim_join(sim.nodes[i], QDB_ROLE_REPLICA);
	sim_at(OPERATOR_US, operate, NULL, 0, 0);
}

static void
stop_for_good(SimNode * node, uint64 power, uint64 unused)
{
	sim_trace(node, "stays down");
	node->held_down = true;
	if (node->server_up)
		sim_server_kill(node, power != 0);
}

static void
fail_nodes(const QdbState *state, bool all)
{
	for (int i = sim.profile.voters; i < sim.nnodes; i++)
		if (all || sim.nodes[i]->disk.identity.member != qdb_current_grant(state)->holder)
			sim_at(0, stop_for_good, sim.nodes[i], all && sim_chance(50), 0);
	turned = true;
}

static void
follow_plot(const QdbState *state)
{
	if (turned || sim.healed || state->swap.number == 0)
		return;
	if (plot == PLOT_BACK && (countdown-- <= 0 || !state->swap.active))
	{
		wanted = 0;
		turned = true;
	}
	else if (plot == PLOT_REGION_FAILS && !arrived && countdown-- <= 0)
		fail_nodes(state, true);
	else if (plot == PLOT_TWO_NODES_FAIL && region_of_primary(state) == 1 && voters_in(state, 0) == 2 &&
			 voters_in(state, 1) == 3 && state->change_open)
		fail_nodes(state, false);
}

/* Each command is looked at when the first node applies it. */
void
sim_check_swap(const QdbCommand *command, const QdbState *state)
{
	const QdbSwap *swap = &state->swap;
	uint32		voters = qdb_count_voters(state);

	if (sim.profile.family != SIM_REGIONS || state->journal_next <= seen)
		return;
	seen = state->journal_next;
	arrived = arrived || region_of_primary(state) == 1;
	if (swap->number != 0 && !arrived && voters > 2 && 2 * voters_in(state, 0) <= voters)
		sim_violation("I13", "the first region has %u of %u votes, and no primary has opened in the second",
					  voters_in(state, 0), voters);
	if (swap->number != 0 && !swap->active && voters_in(state, strcmp(swap->region, regions[0]) == 0) != 0)
		sim_violation("I13", "the swap to %s has ended, and the other region has a vote", swap->region);
	follow_plot(state);
}

static bool
has_ended(void)
{
	for (int i = 0; i < sim.nnodes; i++)
	{
		const SimNode *node = sim.nodes[i];
		const QdbState *state = &node->shared->state;

		if (node->server_up && !node->in_recovery && node->shared->seat.open_epoch == state->epoch &&
			!node->shared->seat.fenced && state->journal_next == seen && !state->swap.active && !state->change_open)
			return true;
	}
	return false;
}

void
sim_run_swap_outage(void)
{
	int64		until = sim.now_us + END_US;

	if (sim.profile.family != SIM_REGIONS || !turned || plot == PLOT_BACK)
		return;
	do
	{
		int64		next = sim.now_us + 50 * SIM_MS;

		while (sim_next_event(next))
			;
		sim.now_us = Max(sim.now_us, next);
	} while (sim.violation == NULL && !has_ended() && sim.now_us < until);
	if (sim.now_us >= until)
		sim_violation("liveness", "the swap does not end without the nodes that failed");
	for (int i = 0; i < sim.nnodes; i++)
	{
		sim.nodes[i]->held_down = false;
		sim_server_start(sim.nodes[i]);
	}
}

bool
sim_is_swapped(const QdbState *state, char *why, size_t size)
{
	if (sim.profile.family != SIM_REGIONS)
		return true;
	snprintf(why, size, "%u and %u voters, swap %" PRIu64 " %s, and %s is wanted", voters_in(state, 0), voters_in(state, 1),
			 state->swap.number, state->swap.active ? "is in progress" : "has ended", regions[wanted]);
	return !state->swap.active && region_of_primary(state) == wanted && voters_in(state, wanted) == sim.profile.voters &&
		voters_in(state, !wanted) == 0;
}
