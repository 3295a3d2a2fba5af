/*-------------------------------------------------------------------------
 *
 * degraded.c
 *		The liveness rule: if a majority of the voters runs and one of them has
 *		every commit, writes resume without an operator.
 *
 * In a share of the schedules one voter stays down when the faults end, and often
 * another one has to be cloned first.  Any majority has every commit (I5).
 *
 *-------------------------------------------------------------------------
 */
#include "sim.h"

#define SHARE			10		/* percent of the schedules */
#define RESUME_US		(60 * SIM_SECOND)

/* Schedules in which the voters change, or in which a majority may lack commits, are left out. */
static bool
is_chosen(void)
{
	const		SimProfile *p = &sim.profile;

	if (p->voters < 3 || p->members || p->wipes || p->async || p->force || p->spares > 0 || p->operations ||
		p->family == SIM_LOST_DISK || p->family == SIM_REPLACED || p->family == SIM_RAFT_DAMAGE ||
		sim.ghost.was_damaged)
		return false;
	return sim_chance(SHARE) || !SIM_KEEPS(QDB_RULE_CLONE_UNOPENED) || !SIM_KEEPS(QDB_RULE_CLONE_NEEDED) ||
		!SIM_KEEPS(QDB_RULE_CLONE_WAIT);
}

/* Does a primary have a quorum for all its WAL, without the voter that is down? */
static bool
commits_complete(const SimNode * down)
{
	for (int i = 0; i < sim.nnodes; i++)
	{
		const SimNode *node = sim.nodes[i];
		int			acknowledging = 1;

		if (!node->server_up || node->in_recovery || node->shared->seat.fenced ||
			node->shared->seat.open_epoch == 0 || node->shared->seat.open_epoch != node->shared->state.epoch)
			continue;
		for (int k = 0; k < SIM_MAX_NODES; k++)
		{
			const		SimStream *stream = &node->streams[k];

			acknowledging += stream->used && stream->streaming && stream->flush > 0 && stream->node != down->index &&
				!sim.nodes[stream->node]->needs_clone;
		}
		if (acknowledging > sim.profile.voters / 2)
			return true;
	}
	return false;
}

/*
 * A witness has no tables, so it cannot be the source of a rewind.  If the data node that runs has
 * WAL of a branch that the witness's history has left, no running node has every commit in usable form.
 */
static bool
witness_cannot_help(const SimNode * down)
{
	const		SimDisk *witness = &sim.nodes[2]->disk;
	const		SimLog *log;

	if (!sim.profile.witness || down->index == 2)
		return false;
	log = &sim.nodes[1 - down->index]->disk.log;
	for (uint32 i = witness->begin; i < log->n && i < witness->log.n; i++)
	{
		if (log->rec[i].id != witness->log.rec[i].id)
			return true;
	}
	return false;
}

void
sim_run_degraded(void)
{
	int64		until = sim.now_us + RESUME_US;
	SimNode    *down;
	SimNode    *behind;

	if (!is_chosen())
		return;
	down = sim.nodes[sim_below(sim.profile.voters)];
	behind = sim.nodes[sim_below(sim.profile.voters)];
	down->held_down = true;
	if (down->server_up)
		sim_server_kill(down, sim_chance(50));
	behind->needs_clone = behind != down && behind->in_recovery;
	sim_trace(down, "stays down");
	if (behind->needs_clone)
		sim_trace(behind, "needs a clone");

	do
	{
		int64		next = sim.now_us + 50 * SIM_MS;

		while (sim_next_event(next))
			;
		sim.now_us = Max(sim.now_us, next);
	} while (sim.violation == NULL && !commits_complete(down) && sim.now_us < until);
	if (sim.violation == NULL && sim.now_us >= until && !witness_cannot_help(down))
		sim_violation("liveness", "a majority runs without %s, and nothing commits", down->host);
	down->held_down = false;
	sim_server_start(down);
}
