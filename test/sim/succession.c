/*-------------------------------------------------------------------------
 *
 * succession.c
 *		Schedules and checks of the recovery of a region (I18).
 *
 * Replicas join in a second region, and then lose all contact with the voters,
 * which fail or go on committing.  Operators call quantadb_recover() without
 * force, often on several nodes at once.  The first region returns in the end.
 *
 * Once the successor exists, the ghost is about that cluster, and the usual
 * checks leave out the nodes that still belong to the former one.
 *
 *-------------------------------------------------------------------------
 */
#include "sim.h"

#include <inttypes.h>

#include "region/steps.h"

#define OPERATOR_US		(40 * SIM_MS)
#define RECOVER_US		(120 * SIM_SECOND)

static bool struck;
static bool returned;			/* the first region */
static bool founded;

void
sim_recovery_profile(SimProfile * p)
{
	p->voters = 3;
	p->spares = sim_chance(70) ? 3 : 2;
	p->length_us = 5 * SIM_SECOND;
	p->members = p->force = p->async = p->wipes = p->wild_clocks = p->clones = false;
	if (sim_chance(30))
		sim_omit_faults(p);
}

bool
sim_is_former(const SimNode * node)
{
	return founded && strcmp(node->disk.identity.cluster_id, sim.ghost.cluster_id) != 0;
}

static SimNode *
any_survivor(void)
{
	return sim.nodes[sim.profile.voters + sim_below(sim.profile.spares)];
}

/* ---- the disaster ---- */

static void
reunite(SimNode * unused, uint64 a, uint64 b)
{
	sim_trace(NULL, "the first region returns");
	returned = true;
	sim.split = false;
	for (int i = 0; i < sim.profile.voters; i++)
	{
		sim.nodes[i]->held_down = false;
		sim_server_start(sim.nodes[i]);
	}
}

static void
split(SimNode * unused, uint64 a, uint64 b)
{
	bool		power = sim_chance(50);
	const SimNode *apart = any_survivor();
	int64		apart_us = sim_chance(50) ? sim_below(2 * SIM_SECOND) : 0;

	if (sim.healed)
		return;
	sim_trace(NULL, "the first region %s", power ? "fails" : "is cut off");
	sim.split = true;
	for (int i = 0; i < sim.profile.voters && power; i++)
	{
		sim.nodes[i]->held_down = true;
		sim_server_kill(sim.nodes[i], true);
	}
	for (int i = 0; i < sim.nnodes; i++)
	{
		sim_cut(SIM_MESH, i, apart->index, apart_us);
		sim_cut(SIM_MESH, apart->index, i, apart_us);
	}
	if (sim_chance(30))
		sim_at(sim_below(3 * SIM_SECOND), reunite, NULL, 0, 0);
}

/* Some replicas fall behind first. */
static void
strike(void)
{
	int64		lag_us = sim_below(300 * SIM_MS);

	struck = true;
	for (int n = (int) sim_below(3); n > 0; n--)
	{
		const SimNode *node = any_survivor();

		for (int i = 0; i < sim.nnodes; i++)
			sim_cut(SIM_STREAMS, i, node->index, lag_us + SIM_MS);
	}
	sim_at(lag_us, split, NULL, 0, 0);
}

/* ---- the operator ---- */

static bool
all_know_the_regions(void)
{
	for (int i = 0; i < sim.nnodes; i++)
	{
		if (!sim.nodes[i]->server_up || !sim_name_regions(sim.nodes[i]))
			return false;
	}
	return true;
}

static void
call_recover(SimNode * node)
{
	QdbRequestArgs args = {.recover = {.cluster_name = "successor",.region = SIM_SECOND_REGION}};

	if (!node->server_up || (founded && !sim_is_former(node)))
		return;
	sim_trace(node, "is asked to recover its region");
	(void) sim_request_args(node, QDB_REQ_RECOVER_REGION, &args);
}

static void
operate(SimNode * unused, uint64 a, uint64 b)
{
	sim_at(OPERATOR_US, operate, NULL, 0, 0);
	if (!struck && all_know_the_regions() && sim_chance(10))
		strike();
	for (int i = 0; i < sim.nnodes; i++)
	{
		if (sim.nodes[i]->server_up && sim_find_request(sim.nodes[i], QDB_REQ_RECOVER_REGION, false) != NULL)
			return;
	}
	for (int n = sim.split && sim_chance(30) ? 1 + (int) sim_below(3) : 0; n > 0; n--)
		call_recover(any_survivor());
}

void
sim_recovery_begin(void)
{
	struck = returned = founded = false;
	if (sim.profile.family != SIM_RECOVERY_OF_REGION)
		return;
	for (int i = 0; i < sim.nnodes; i++)
		sim_join(sim.nodes[i], QDB_ROLE_REPLICA);
	sim_at(OPERATOR_US, operate, NULL, 0, 0);
}

void
sim_run_recovery(void)
{
	int64		until = sim.now_us + RECOVER_US;

	if (!sim.split)
		return;
	while (sim.split && !founded && sim_next_event(until))
		;
	if (sim.split && !founded)
		sim_violation("liveness", "the second region is not recovered");
	sim_at(sim_below(SIM_SECOND), reunite, NULL, 0, 0);
}

/* ---- checks ---- */

static bool
has_commit(const SimNode * node, uint32 index)
{
	return index < node->disk.log.flushed && node->disk.log.rec[index].id == sim.ghost.committed[index];
}

/* Only commits that no survivor has may be lost.  If the first region is back, a survivor may have received more since. */
static void
forget_lost_commits(const SimNode * founder)
{
	SimGhost   *ghost = &sim.ghost;
	uint32		kept = 0;

	for (uint32 index = 0; index < ghost->ncommitted; index++)
	{
		if (ghost->committed[index] == 0)
			continue;
		if (has_commit(founder, index))
		{
			kept = index + 1;
			continue;
		}
		for (int i = sim.profile.voters; i < sim.nnodes && !returned; i++)
		{
			if (has_commit(sim.nodes[i], index))
				sim_violation("I18", "%s founds the successor without the commit at %u, which %s has", founder->host, index, sim.nodes[i]->host);
		}
		ghost->committed[index] = 0;
	}
	ghost->ncommitted = kept;

	/* The successor numbers its epochs anew. */
	memset(ghost->committed_epoch, 0, sizeof(ghost->committed_epoch));
}

void
sim_check_new_cluster(SimNode * node, const char *cluster_id)
{
	SimGhost   *ghost = &sim.ghost;

	sim_trace(node, "belongs to cluster %s", cluster_id);
	if (founded)
	{
		if (strcmp(cluster_id, ghost->cluster_id) != 0)
			sim_violation("I18", "%s founds a second successor", node->host);
		return;
	}
	founded = true;
	strlcpy(ghost->cluster_id, cluster_id, sizeof(ghost->cluster_id));
	forget_lost_commits(node);
	memset(ghost->grants, 0, sizeof(ghost->grants));
	memset(ghost->released, 0, sizeof(ghost->released));
	ghost->gate.epoch = 0;
	ghost->membership = 0;
	ghost->change_open = false;
	ghost->recoveries++;
	sim_forget_operations();
}

void
sim_check_former_write(const SimNode * node)
{
	if (node->disk.superseded.successor[0] != '\0')
		sim_violation("I18", "%s takes a write after it has stopped on a notice", node->host);
}

bool
sim_is_recovered(const QdbState *state, char *why, size_t size)
{
	if (!founded)
		return !sim.split;
	snprintf(why, size, "the successor has %u voters", qdb_count_voters(state));
	for (int i = 0; i < sim.profile.voters; i++)
	{
		if (sim.nodes[i]->shared->removed && sim.nodes[i]->in_recovery)
			continue;
		snprintf(why, size, "%s of the former cluster has not stopped", sim.nodes[i]->host);
		return false;
	}
	return qdb_count_voters(state) == sim.profile.spares;
}

/* ---- what the coordinator stores ---- */

bool
qdb_superseded_load(const QdbIdentity *identity, QdbSuperseded *superseded)
{
	*superseded = sim.current->disk.superseded;
	return superseded->successor[0] != '\0';
}

bool
qdb_superseded_store(const QdbIdentity *identity, const QdbSuperseded *superseded)
{
	SimDisk    *disk = &sim.current->disk;

	if (disk->full)
		return false;
	disk->superseded = *superseded;
	disk->removed = identity->incarnation;
	return true;
}

bool
qdb_promise_reset(void)
{
	if (sim.current->disk.full)
		return false;
	sim.current->disk.promised = 0;
	return true;
}

bool
qdb_make_cluster_id(char *cluster_id)
{
	snprintf(cluster_id, QDB_CLUSTER_ID_SIZE, "00000000-0000-4000-8000-%012" PRIx64, sim_random() >> 16);
	return true;
}

/* Notices travel without TLS here.  test/unit/test_succession.c checks their keys. */
bool
qdb_plaintext(void)
{
	return true;
}

bool
qdb_make_certificates(uint8 *key_hash, char *why, size_t why_size)
{
	return true;
}

bool
qdb_can_sign(void)
{
	return true;
}

void
EVP_PKEY_free(EVP_PKEY *key)
{
}
