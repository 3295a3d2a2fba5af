/*-------------------------------------------------------------------------
 *
 * repair.c
 *		Schedules and checks of self-repair.
 *
 * replaced: one of three voters, or two of five, lose their disks and ask to
 * replace themselves.  In the end there must be as many voters as before.
 *
 * listed: two replicas join three voters, and each node receives the same
 * random quantadb.voters at a time of its own.  In the end the listed nodes
 * must be the voters.  Some lists name a server that does not exist.
 *
 *-------------------------------------------------------------------------
 */
#include "sim.h"

#include "base/bootstrap.h"
#include "core/election/replace.h"
#include "core/state/level.h"

#define MISSING_HOST	5

int			qdb_forget_after_s = 0;

static QdbVoters list;
static bool has_list[SIM_MAX_NODES];

const QdbVoters *
qdb_listed_voters(void)
{
	static const QdbVoters none;

	return has_list[sim.current->index] ? &list : &none;
}

static bool
is_listed(int index)
{
	QdbMember	member;

	sim_set_member(&member, index, 0, 0);
	return qdb_find_listed(&list, member.host, member.http_port) >= 0;
}

static void
receive_list(SimNode * node, uint64 unused, uint64 unused2)
{
	sim_trace(node, "reloads quantadb.voters");
	has_list[node->index] = true;
}

static void
make_list(uint32 hosts)
{
	for (int i = 0; i < SIM_MAX_NODES; i++)
	{
		QdbAddress *address = &list.entries[list.n].address;

		if ((hosts & (1 << i)) == 0)
			continue;
		snprintf(address->host, sizeof(address->host), "h%d", i);
		address->port = (uint16) (8000 + i);
		list.n++;
	}
}

void
sim_list_first(int n)
{
	make_list((1 << n) - 1);
	memset(has_list, true, sizeof(has_list));
}

static void
begin_listed(void)
{
	uint32		hosts = 1 + (uint32) sim_below((1 << sim.nnodes) - 1);

	if (sim_chance(25))
		hosts |= 1 << MISSING_HOST;
	make_list(hosts);
	for (int i = 0; i < sim.nnodes; i++)
	{
		sim_join(sim.nodes[i], QDB_ROLE_REPLICA);
		sim_at(sim_below(1500 * SIM_MS), receive_list, sim.nodes[i], 0, 0);
	}
}

static void
lose_disks(SimNode * unused, uint64 a, uint64 b)
{
	int			first = (int) sim_below(sim.nnodes);

	/* Raising the cluster version needs all members but the one that is replaced, which suffices for three voters. */
	if (sim.nnodes > 3 && (!sim.nodes[first]->server_up || sim.nodes[first]->shared->state.level < QDB_OLDEST_LEVEL))
	{
		if (!sim.healed)
			sim_at(50 * SIM_MS, lose_disks, NULL, 0, 0);
		return;
	}
	for (int i = 0; i < sim.nnodes / 2; i++)
	{
		SimNode    *node = sim.nodes[(first + i) % sim.nnodes];

		sim.ghost.wiped++;
		sim_node_wipe(node);
		sim_join(node, QDB_ROLE_VOTER);
	}

	/* A schedule has room for few records, which are saved for the replacement. */
	sim.rest_us = sim.now_us + QDB_ABSENT_US - 200 * SIM_MS;
}

void
sim_repair_begin(void)
{
	memset(&list, 0, sizeof(list));
	memset(has_list, 0, sizeof(has_list));
	if (sim.profile.family == SIM_LISTED)
		begin_listed();
	else if (sim.profile.family == SIM_REPLACED)
		sim_at(300 * SIM_MS + sim_below(300 * SIM_MS), lose_disks, NULL, 0, 0);
}

/* The fewest voters that the cluster may have on the way. */
static uint32
least_voters(void)
{
	if (sim.profile.family == SIM_REPLACED)
		return sim.profile.voters - 1;
	return is_listed(MISSING_HOST) ? sim.profile.voters : Min(list.n, sim.profile.voters);
}

void
sim_check_repair(const QdbCommand *command, const QdbState *state)
{
	if (command->type == QDB_CMD_MEMBER_REPLACE && qdb_member_by_id(state, command->member.id)->role == QDB_ROLE_VOTER)
		sim_violation("I16", "%s votes with a new disk before it has caught up", command->member.name);

	/* The first membership numbers belong to the creation of the cluster. */
	if ((sim.profile.family == SIM_REPLACED || sim.profile.family == SIM_LISTED) &&
		state->membership > sim.profile.voters && qdb_count_voters(state) < least_voters())
		sim_violation("I13", "self-repair leaves %u voters, fewer than %u", qdb_count_voters(state), least_voters());
}

static bool
should_vote(int index)
{
	return sim.profile.family == SIM_REPLACED || is_listed(index) ||
		(is_listed(MISSING_HOST) && index < sim.profile.voters);
}

bool
sim_is_repaired(const QdbState *state, char *why, size_t size)
{
	if (sim.profile.family != SIM_REPLACED && sim.profile.family != SIM_LISTED)
		return true;
	for (int i = 0; i < sim.nnodes; i++)
	{
		const		SimDisk *disk = &sim.nodes[i]->disk;
		const QdbMember *member = disk->member ? qdb_member_by_id(state, disk->identity.member) : NULL;

		if (member == NULL || (member->role == QDB_ROLE_VOTER) != should_vote(i))
		{
			snprintf(why, size, "%s %s", sim.nodes[i]->host,
					 member == NULL ? "is not a member" : should_vote(i) ? "has no vote" : "still votes");
			return false;
		}
	}
	return true;
}
