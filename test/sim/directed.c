/*-------------------------------------------------------------------------
 *
 * directed.c
 *		Schedules about one interleaving that chance alone hardly meets.
 *
 * A small share of all seeds has a family.  Its script waits for states of the
 * cluster and then cuts, kills and asks; when exactly, about whom, and most often
 * nothing else, is drawn from the seed.  Each family is what one rule guards against, so
 * a rule that is taken out is looked for in its own family (main.c).
 *
 *-------------------------------------------------------------------------
 */
#include "sim.h"

#include <raft.h>

#include "core/sleep/history.h"

#define POLL_US			(3 * SIM_MS)
#define SHARE			3		/* percent of the seeds */
#define FOR_LONG		(20 * SIM_SECOND)

typedef struct Script
{
	int			step;
	int64		begun_us;		/* of the step */
	SimNode    *holder;
	uint64		epoch;			/* of its seat then */
	SimNode    *other[SIM_MAX_NODES];	/* the other first voters, shuffled */
	SimNode    *who;
	uint32		goal;			/* records that have to be committed */
}			Script;

static Script script;

const char *const sim_family_names[SIM_NFAMILIES] = {
	[SIM_UNDIRECTED] = "undirected",
	[SIM_OLD_PROMISE] = "old_promise",
	[SIM_LATE_REPLAY] = "late_replay",
	[SIM_SLOW_FLUSH] = "slow_flush",
	[SIM_OLD_ACKS] = "old_acks",
	[SIM_SLOW_PROMOTION] = "slow_promotion",
	[SIM_LOST_DISK] = "lost_disk",
	[SIM_OWN_NUMBERS] = "own_numbers",
	[SIM_BOTH_NUMBERS] = "both_numbers",
	[SIM_SICK] = "sick",
	[SIM_WITNESS] = "witness",
	[SIM_LAST_VOTER] = "last_voter",
	[SIM_LONGER_OLD_WAL] = "longer_old_wal",
	[SIM_FORGOTTEN_LEASE] = "forgotten_lease",
	[SIM_ROUTER_MEMBER] = "router_member",
	[SIM_SLEPT_LEASE] = "slept_lease",
	[SIM_LATE_PRIMARY] = "late_primary",
	[SIM_STOPPED_CANDIDATE] = "stopped_candidate",
	[SIM_DAMAGED_WAL] = "damaged_wal",
	[SIM_LOST_FLOOR] = "lost_floor",
	[SIM_REVERTED_WAL] = "reverted_wal",
	[SIM_EARLY_CRASH] = "early_crash",
	[SIM_BARE_TIMELINE] = "bare_timeline",
	[SIM_SLOW_REPLAY] = "slow_replay",
	[SIM_DRAINED] = "drained",
	[SIM_BRIDGE] = "bridge",
	[SIM_CHAIN] = "chain",
	[SIM_REPLACED] = "replaced",
	[SIM_RAFT_DAMAGE] = "raft_damage",
	[SIM_LISTED] = "listed",
	[SIM_REGIONS] = "regions",
	[SIM_OPERATIONS] = "operations",
	[SIM_RECOVERY_OF_REGION] = "recovery",
};

int
sim_family(uint64 seed)
{
	uint64		z = (seed ^ UINT64CONST(0x6a09e667f3bcc909)) * UINT64CONST(0x9e3779b97f4a7c15);

	if (sim_only_family < SIM_NFAMILIES)
		return sim_only_family;
	z ^= z >> 29;
	return z % 100 < SHARE ? SIM_UNDIRECTED + 1 + (int) (z / 100 % (SIM_ROUTER_MEMBER - 1)) : SIM_UNDIRECTED;
}

/* Where a rule that was taken out is missed. */
int
sim_family_of_rule(int rule)
{
	static const int families_of_rules[SIM_NRULES] = {
		[SIM_RULE_DURABLE_PROMISE] = SIM_OLD_PROMISE,
		[SIM_RULE_TRUE_REPORT] = SIM_LATE_REPLAY,
		[SIM_RULE_RECOVERY_POINT] = SIM_EARLY_CRASH,
		[QDB_RULE_NO_BARE_DONATION] = SIM_BARE_TIMELINE,
		[QDB_RULE_RECEIVE_AHEAD] = SIM_SLOW_REPLAY,
		[QDB_RULE_EARLY_SCAN] = SIM_SLOW_REPLAY,
		[QDB_RULE_FASTEST] = SIM_SLOW_REPLAY,
		[QDB_RULE_SPARE_DRAINED] = SIM_DRAINED,
		[QDB_RULE_DRAINED_LAST] = SIM_DRAINED,
		[QDB_RULE_REPLACE_FENCED] = SIM_BRIDGE,
		[QDB_RULE_TWICE_UNOPENED] = SIM_CHAIN,
		[QDB_RULE_FLOOR] = SIM_DAMAGED_WAL,
		[QDB_RULE_LOST_FLOOR] = SIM_LOST_FLOOR,
		[QDB_RULE_KNOWN_COMMIT] = SIM_REVERTED_WAL,
		[QDB_RULE_OWN_FLUSH] = SIM_SLOW_FLUSH,
		[QDB_RULE_ACK_NAMES] = SIM_OLD_ACKS,
		[QDB_RULE_PROMOTING] = SIM_SLOW_PROMOTION,
		[SIM_RULE_WIPED_VOTER] = SIM_LOST_DISK,
		[QDB_RULE_OWN_NUMBERS] = SIM_OWN_NUMBERS,
		[QDB_RULE_BOTH_NUMBERS] = SIM_BOTH_NUMBERS,
		[QDB_RULE_WITNESS_NO_PRIMARY] = SIM_WITNESS,
		[QDB_RULE_WITNESS_BEGIN] = SIM_WITNESS,
		[QDB_RULE_ROUTER_NO_VOTE] = SIM_ROUTER_MEMBER,
		[QDB_RULE_REPLACE_NO_VOTE] = SIM_REPLACED,
		[QDB_RULE_ONE_REPLACEMENT] = SIM_REPLACED,
		[QDB_RULE_GIVE_BEFORE_TAKE] = SIM_LISTED,
		[QDB_RULE_SWAP_OLD_MAJORITY] = SIM_REGIONS,
		[QDB_RULE_SWAP_LIVE_MAJORITY] = SIM_REGIONS,
		[QDB_RULE_SWAP_GIVES_VOTES] = SIM_REGIONS,
		[QDB_RULE_SWAP_OVER_LIST] = SIM_REGIONS,
		[QDB_RULE_CONFIG_MAJORITY] = SIM_OPERATIONS,
		[QDB_RULE_CONFIG_INSTALLED] = SIM_OPERATIONS,
		[QDB_RULE_ONE_TURN] = SIM_OPERATIONS,
		[QDB_RULE_ALL_WORKING] = SIM_OPERATIONS,
		[QDB_RULE_EXCLUSION] = SIM_OPERATIONS,
		[QDB_RULE_SETTLED] = SIM_OPERATIONS,
		[QDB_RULE_EVERY_SURVIVOR] = SIM_RECOVERY_OF_REGION,
		[QDB_RULE_ONE_CANDIDATE] = SIM_RECOVERY_OF_REGION,
		[QDB_RULE_MOST_WAL] = SIM_RECOVERY_OF_REGION,
		[QDB_RULE_RAFT_MARK] = SIM_RAFT_DAMAGE,
		[QDB_RULE_RAFT_PROMISE] = SIM_RAFT_DAMAGE,
		[QDB_RULE_RAFT_TERM] = SIM_RAFT_DAMAGE,
		[QDB_RULE_RAFT_NO_VOTE] = SIM_RAFT_DAMAGE,
		[QDB_RULE_RAFT_NO_CANDIDATE] = SIM_RAFT_DAMAGE,
		[QDB_RULE_RAFT_NO_ACK] = SIM_RAFT_DAMAGE,
		[QDB_RULE_DURABLE_CHANGE] = SIM_LAST_VOTER,
		[QDB_RULE_LAST_EPOCH] = SIM_LONGER_OLD_WAL,
		[QDB_RULE_LEASE_RESTART] = SIM_FORGOTTEN_LEASE,
		[QDB_RULE_LEASES_OVER] = SIM_SLEPT_LEASE,
		[QDB_RULE_RECORD_ONCE] = SIM_SLEPT_LEASE,
		[QDB_RULE_RECORD_NEXT_BOOT] = SIM_SLEPT_LEASE,
	};

	/* Where two are out it is about this one. */
	return SIM_KEEPS(QDB_RULE_BOTH_NUMBERS) ? families_of_rules[rule] : SIM_BOTH_NUMBERS;
}

/* Entries of Raft's log until a snapshot; a voter that comes back begins with that. */
unsigned
sim_snapshot_threshold(void)
{
	return sim.profile.family == SIM_OLD_PROMISE || sim.profile.family == SIM_BOTH_NUMBERS ?
		3 + (unsigned) (sim.seed % 10) : 24;
}

void
sim_directed_profile(SimProfile * p)
{
	if (p->family == SIM_REGIONS)
		sim_regions_profile(p);
	else if (p->family == SIM_OPERATIONS)
		sim_operations_profile(p);
	else if (p->family == SIM_RECOVERY_OF_REGION)
		sim_recovery_profile(p);
	p->operations = p->family == SIM_OPERATIONS || (p->family >= SIM_REGIONS && sim.seed % 3 == 0);
	if (p->family == SIM_UNDIRECTED || p->family >= SIM_REGIONS)
		return;
	if (p->family == SIM_STOPPED_CANDIDATE || p->family == SIM_REVERTED_WAL || p->family == SIM_SLOW_REPLAY ||
		p->family == SIM_LATE_PRIMARY || p->family == SIM_DRAINED || sim_chance(80))
		sim_omit_faults(p);
	p->voters = p->family == SIM_OLD_ACKS ? 5 : p->family == SIM_LAST_VOTER ? 2 : 3;
	p->members = p->force = p->async = p->wipes = p->wild_clocks = false;
	p->spares = p->family == SIM_OWN_NUMBERS || p->family == SIM_BOTH_NUMBERS ? 2 :
		p->family == SIM_ROUTER_MEMBER ? 1 : 0;
	p->long_leases = p->family == SIM_BOTH_NUMBERS || p->family == SIM_FORGOTTEN_LEASE;
	p->length_us = p->family == SIM_LATE_REPLAY || p->family == SIM_SLOW_FLUSH ? 2 * SIM_SECOND : 3500 * SIM_MS;
	if (p->family == SIM_REPLACED)
	{
		p->voters = sim_chance(50) ? 3 : 5;
		p->length_us = 12 * SIM_SECOND;
	}
	else if (p->family == SIM_RAFT_DAMAGE)
	{
		p->voters = sim_chance(80) ? 3 : 5;
		p->no_reads = true;
		p->length_us = 7 * SIM_SECOND;
	}
	else if (p->family == SIM_SLOW_REPLAY || p->family == SIM_DRAINED)
	{
		p->no_reads = true;
		p->length_us = 6 * SIM_SECOND;
	}
	else if (p->family == SIM_BRIDGE || p->family == SIM_CHAIN)
	{
		sim_omit_faults(p);
		p->voters = 5;
		p->length_us = (p->family == SIM_BRIDGE ? 12 : 19) * SIM_SECOND;
	}
	else if (p->family == SIM_LISTED)
		p->spares = 2;
	else if (p->family == SIM_SLEPT_LEASE)
	{
		p->long_leases = true;
		p->no_reads = false;
		p->length_us = 12 * SIM_SECOND;
	}
	else if (p->family == SIM_LATE_PRIMARY)
		p->length_us = (sim.seed % 4 == 0 ? 36 : 12) * SIM_SECOND;
}

/* ---- what scripts look at ---- */

/* Who holds the seat of the newest epoch that it knows, and is open. */
static SimNode *
open_holder(void)
{
	SimNode    *holder = NULL;

	for (int i = 0; i < sim.nnodes; i++)
	{
		SimNode    *node = sim.nodes[i];

		if (node->server_up && !node->in_recovery && node->seat_epoch != 0 &&
			node->shared->seat.open_epoch == node->seat_epoch && node->shared->state.epoch == node->seat_epoch &&
			(holder == NULL || node->seat_epoch > holder->seat_epoch))
			holder = node;
	}
	return holder;
}

static bool
streams_from(const SimNode * node, const SimNode * holder)
{
	return node->server_up && node->in_recovery && node->receiver.state == SIM_LINK_UP &&
		node->receiver.source == holder->index && node->receiver.epoch == holder->seat_epoch;
}

static bool
all_stream(const SimNode * holder)
{
	for (int i = 0; i < sim.nnodes; i++)
		if (sim.nodes[i] != holder && sim.nodes[i]->disk.member && !streams_from(sim.nodes[i], holder))
			return false;
	return true;
}

static uint8
role_of(const SimNode * at, const SimNode * node)
{
	const QdbMember *member = qdb_member_by_id(&at->shared->state, node->disk.identity.member);

	return member != NULL ? member->role : QDB_ROLE_REPLICA;
}

/* ---- what they do ---- */

static void
cut_both(SimNet net, const SimNode * a, const SimNode * b)
{
	sim_cut(net, a->index, b->index, FOR_LONG);
	sim_cut(net, b->index, a->index, FOR_LONG);
}

static void
cut_off(SimNet net, const SimNode * node)
{
	for (int i = 0; i < sim.nnodes; i++)
		cut_both(net, node, sim.nodes[i]);
}

static void
mend(SimNet net)
{
	memset(sim.cut[net], 0, sizeof(sim.cut[net]));
}

static void
start_later(SimNode * node, uint64 unused, uint64 unused2)
{
	sim_server_start(node);
}

static void
mend_later(SimNode * node, uint64 net, uint64 unused)
{
	mend((SimNet) net);
}

static void
lose_power(SimNode * node, int64 back_us)
{
	sim_server_kill(node, true);
	sim_at(back_us, start_later, node, 0, 0);
}

static int64
go_on(int64 delay_us)
{
	script.step++;
	script.begun_us = sim.now_us + delay_us;
	return delay_us;
}

static bool
lasts(int64 us)
{
	return sim.now_us - script.begun_us > us;
}

/* Names a holder that all follow, and the others. */
static bool
find_actors(void)
{
	SimNode    *holder = open_holder();
	int			n = 0;

	if (holder == NULL || !all_stream(holder) || holder->index >= sim.profile.voters)
		return false;
	script.holder = holder;
	script.epoch = holder->seat_epoch;
	for (int i = 0; i < sim.profile.voters; i++)
		if (sim.nodes[i] != holder)
			script.other[n++] = sim.nodes[i];
	for (int i = n - 1; i > 0; i--)
	{
		int			k = (int) sim_below(i + 1);
		SimNode    *node = script.other[i];

		script.other[i] = script.other[k];
		script.other[k] = node;
	}
	return true;
}

/* A later epoch's holder. */
static SimNode *
next_holder(void)
{
	SimNode    *holder = open_holder();

	return holder != NULL && holder->seat_epoch > script.epoch ? holder : NULL;
}

/* ---- the families; each returns when it goes on, 0: never ---- */

/*
 * I2.  Coordinators do not hear the primary, WAL still comes through.  A voter reports for
 * the next epoch, loses its power, and comes back to a snapshot of before.
 */
static int64
old_promise(void)
{
	const QdbGrant *grant = &sim.ghost.grants[(script.epoch + 1) % SIM_MAX_EPOCHS];

	switch (script.step)
	{
		case 0:
			if (!find_actors())
				return POLL_US;
			cut_off(SIM_MESH, script.holder);
			return go_on(POLL_US);
		case 1:
			if (grant->epoch != script.epoch + 1)
				return POLL_US;
			script.who = script.other[script.other[0]->disk.identity.member == grant->holder];
			lose_power(script.who, 2 * SIM_MS + sim_below(30 * SIM_MS));
			cut_off(SIM_MESH, script.who);
			sim_at(100 * SIM_MS + sim_below(500 * SIM_MS), mend_later, NULL, SIM_MESH, 0);
			return 0;
	}
	return 0;
}

/*
 * I6.  One replica has no stream, the other does not replay, and then both have to report:
 * what only the second one has, it has not replayed.
 */
static int64
late_replay(void)
{
	switch (script.step)
	{
		case 0:
			if (!find_actors())
				return POLL_US;
			cut_both(SIM_STREAMS, script.holder, script.other[0]);
			script.other[1]->replay_held = true;
			return go_on(30 * SIM_MS + sim_below(200 * SIM_MS));
		case 1:
			sim_server_kill(script.holder, sim_chance(50));
			if (sim_chance(50))
				sim_server_cycle(script.other[1]);
			mend(SIM_STREAMS);
			return go_on(500 * SIM_MS + sim_below(SIM_SECOND));
		case 2:
			sim_server_start(script.holder);
			return 0;
	}
	return 0;
}

/*
 * I4.  The primary's disk takes its time with WAL that the others have already, and a member is
 * cloned from what the primary has flushed.
 */
static int64
slow_flush(void)
{
	switch (script.step)
	{
		case 0:
			if (!find_actors())
				return POLL_US;
			script.holder->wal_fsync_us = 300 * SIM_MS + sim_below(500 * SIM_MS);
			return go_on(20 * SIM_MS + sim_below(150 * SIM_MS));
		case 1:
			script.other[0]->wal_removed = true;
			return go_on(600 * SIM_MS);
		case 2:
			script.holder->wal_fsync_us = 0;
			return 0;
	}
	return 0;
}

/*
 * I5.  A primary of five and one voter are cut off and go on alone; the others open an epoch,
 * and then the seat comes back to the first one.  Acks of the time alone are heard now.
 */
static int64
old_acks(void)
{
	SimNode    *holder = open_holder();

	switch (script.step)
	{
		case 0:
			if (!find_actors())
				return POLL_US;
			for (int net = 0; net < SIM_NNETS; net++)
				for (int i = 1; i < 4; i++)
				{
					cut_both(net, script.holder, script.other[i]);
					cut_both(net, script.other[0], script.other[i]);
				}
			return go_on(POLL_US);
		case 1:
			if (next_holder() == NULL)
				return POLL_US;
			sim.rest_us = sim.now_us + 3 * SIM_SECOND;
			mend(SIM_MESH);
			mend(SIM_STREAMS);
			return go_on(POLL_US);
		case 2:
			if (holder == NULL || !all_stream(holder))
				return POLL_US;
			if (holder != script.holder)
			{
				char		name[16];

				snprintf(name, sizeof(name), "n%d", script.holder->index + 1);
				(void) sim_request_named(holder, QDB_REQ_PROMOTE, name, 0);
				return 100 * SIM_MS;
			}
			sim_cut(SIM_STREAMS, holder->index, script.other[0]->index, 400 * SIM_MS);
			sim_cut(SIM_STREAMS, holder->index, script.other[1]->index, 400 * SIM_MS);
			sim_cut(SIM_STREAMS, holder->index, script.other[2]->index, 400 * SIM_MS);
			sim.rest_us = 0;
			return go_on(20 * SIM_MS + sim_below(60 * SIM_MS));
		case 3:
			sim_old_acks(script.other[0], script.holder);
			return lasts(100 * SIM_MS) ? 0 : 10 * SIM_MS;
	}
	return 0;
}

/*
 * I3.  The first one with the next seat is slow to end its recovery; another gets the one after,
 * and is followed and answered.  Then the first promotion ends.
 */
static int64
slow_promotion(void)
{
	SimNode    *x = script.who;
	SimNode    *holder = next_holder();

	switch (script.step)
	{
		case 0:
			if (!find_actors())
				return POLL_US;
			sim_server_kill(script.holder, false);
			script.other[0]->promotion_held = script.other[1]->promotion_held = true;
			return go_on(POLL_US);
		case 1:
			for (int i = 0; i < 2; i++)
				if (script.other[i]->promoting)
					script.who = script.other[i];
			if (script.who == NULL)
				return POLL_US;
			script.other[script.who == script.other[0]]->promotion_held = false;
			return go_on(POLL_US);
		case 2:
			if (holder == NULL || holder == x)
				return POLL_US;
			sim_server_start(script.holder);
			return go_on(POLL_US);
		case 3:
			if (holder == NULL || ((!streams_from(x, holder) || !streams_from(script.holder, holder)) && !lasts(SIM_SECOND)))
				return POLL_US;
			cut_both(SIM_STREAMS, holder, script.holder);
			return go_on(20 * SIM_MS + sim_below(80 * SIM_MS));
		case 4:
			x->promotion_held = false;
			if (x->in_recovery && !lasts(60 * SIM_MS))
				return SIM_MS;
			if (holder != NULL)
				lose_power(holder, 1500 * SIM_MS);
			mend(SIM_STREAMS);
			return 0;
	}
	return 0;
}

/*
 * I16.  Two of three know of an epoch; one of them loses its disk, the other is cut off, and
 * the third comes back.
 */
static int64
lost_disk(void)
{
	SimNode    *holder = next_holder();

	switch (script.step)
	{
		case 0:
			if (!find_actors())
				return POLL_US;
			for (int net = 0; net < SIM_NNETS; net++)
				cut_off(net, script.other[0]);
			sim_server_cycle(script.holder);
			return go_on(POLL_US);
		case 1:
			script.who = script.other[1] == holder ? script.holder : script.other[1];
			if (holder == NULL || !streams_from(script.who, holder))
				return POLL_US;
			sim.ghost.wiped++;
			sim_node_wipe(script.who);
			sim_join(script.who, QDB_ROLE_VOTER);
			return go_on(POLL_US);
		case 2:
			if (!script.who->server_up && !lasts(200 * SIM_MS))
				return POLL_US;
			if (holder != NULL)
				for (int net = 0; net < SIM_NNETS; net++)
				{
					mend(net);
					cut_off(net, holder);
				}
			return go_on(SIM_SECOND);
		case 3:
			mend(SIM_MESH);
			mend(SIM_STREAMS);
			return 0;
	}
	return 0;
}

/* Two replicas are there, and stream. */
static bool
have_replicas(void)
{
	SimNode    *holder = open_holder();

	if (script.step > 0)
		return find_actors() && sim.nodes[3]->disk.member && sim.nodes[4]->disk.member;
	if (holder == NULL || !all_stream(holder))
		return false;
	sim_join(sim.nodes[3], QDB_ROLE_REPLICA);
	sim_join(sim.nodes[4], QDB_ROLE_REPLICA);
	script.step = 1;
	return false;
}

/* Both vote now, as far as this node knows; until then it is asked for. */
static bool
grown(SimNode * at)
{
	bool		done = true;

	for (int i = 3; i < 5; i++)
	{
		char		name[16];

		if (role_of(at, sim.nodes[i]) == QDB_ROLE_VOTER)
			continue;
		done = false;
		snprintf(name, sizeof(name), "n%llu", (unsigned long long) sim.nodes[i]->disk.identity.member);
		if (role_of(at, sim.nodes[i]) == QDB_ROLE_REPLICA)
			(void) sim_request_named(at, QDB_REQ_ROLE, name, QDB_ROLE_VOTER);
	}
	return done;
}

/*
 * I13.  A primary whose WAL only two replicas have is cut off.  In a later epoch the replicas become
 * voters, and then it hears of everything at once.
 */
static int64
own_numbers(void)
{
	SimNode    *holder = next_holder();

	switch (script.step)
	{
		case 0:
		case 1:
			if (!have_replicas())
				return POLL_US;
			cut_both(SIM_STREAMS, script.holder, script.other[0]);
			cut_both(SIM_STREAMS, script.holder, script.other[1]);
			script.step = 1;
			return go_on(30 * SIM_MS + sim_below(120 * SIM_MS));
		case 2:
			cut_off(SIM_MESH, script.holder);
			cut_off(SIM_STREAMS, script.holder);
			return go_on(POLL_US);
		case 3:
			if (holder == NULL || holder == script.holder || !grown(holder) || holder->shared->state.change_open)
				return 20 * SIM_MS;
			script.holder->postmaster_hangs = true;
			mend(SIM_MESH);
			return go_on(300 * SIM_MS);
		case 4:
			script.holder->postmaster_hangs = false;
			mend(SIM_STREAMS);
			return 0;
	}
	return 0;
}

static void
pause_failovers(SimNode * at, bool pause)
{
	QdbCommand	command = {.type = QDB_CMD_SETTING};

	strlcpy(command.node, "auto_failover", sizeof(command.node));
	strlcpy(command.value, pause ? "off" : "on", sizeof(command.value));
	(void) sim_request(at, &command);
}

/*
 * I13.  Three voters grow to five while the primary does not hear of it; one of the three
 * comes back to a snapshot of before, and follows it, the other three open an epoch.
 */
static int64
both_numbers(void)
{
	SimNode    *a = script.other[0];
	SimNode    *b = script.other[1];

	switch (script.step)
	{
		case 0:
		case 1:
			if (!have_replicas())
				return POLL_US;
			pause_failovers(script.holder, true);
			script.step = 1;
			return go_on(POLL_US);
		case 2:
			if (!find_actors() || script.holder->shared->state.settings.auto_failover ||
				script.holder->shared->raft.leader == script.holder->disk.identity.member)
				return POLL_US;
			/* The first of the others leads. */
			if (b->disk.identity.member == script.holder->shared->raft.leader)
			{
				script.other[0] = b;
				script.other[1] = a;
			}
			cut_off(SIM_MESH, script.holder);
			return go_on(POLL_US);
		case 3:
			if (!a->server_up || !grown(a))
				return lasts(SIM_SECOND) ? 0 : 20 * SIM_MS;
			return go_on(50 * SIM_MS + sim_below(200 * SIM_MS));
		case 4:
			lose_power(b, 2 * SIM_MS + sim_below(20 * SIM_MS));
			cut_off(SIM_MESH, b);
			return go_on(POLL_US);
		case 5:
			if (!streams_from(b, script.holder))
				return lasts(500 * SIM_MS) ? 0 : POLL_US;
			pause_failovers(a, false);
			return go_on(1200 * SIM_MS);
		case 6:
			mend(SIM_MESH);
			return 0;
	}
	return 0;
}

/*
 * Who has more WAL than the others, or the seat itself, may not be primary: WAL is handed over, or
 * the seat is given up.
 */
static int64
sick(void)
{
	switch (script.step)
	{
		case 0:
			if (!find_actors())
				return POLL_US;
			script.who = script.holder;
			if (sim_chance(70))
			{
				script.who = script.other[1];
				cut_both(SIM_STREAMS, script.holder, script.other[0]);
			}
			return go_on(30 * SIM_MS + sim_below(200 * SIM_MS));
		case 1:
			script.who->sick = true;
			if (script.who != script.holder)
				sim_server_kill(script.holder, sim_chance(50));
			mend(SIM_STREAMS);
			return go_on(300 * SIM_MS + sim_below(SIM_SECOND));
		case 2:
			sim_server_start(script.holder);
			script.who->sick = false;
			return 0;
	}
	return 0;
}

/*
 * Two voters have the tables and the third only the WAL.  One of the two has no stream, so that
 * commits are on the primary and the witness alone; the witness may then have to begin anew,
 * and the primary dies.
 */
static int64
witness(void)
{
	SimNode    *w = sim.nodes[2];

	switch (script.step)
	{
		case 0:
			if (!find_actors())
				return POLL_US;
			script.who = script.other[0] == w ? script.other[1] : script.other[0];
			cut_both(SIM_STREAMS, script.holder, script.who);
			return go_on(50 * SIM_MS + sim_below(400 * SIM_MS));
		case 1:
			w->wal_removed = sim_chance(60);
			return go_on(w->wal_removed ? 200 * SIM_MS + sim_below(2 * SIM_SECOND) : 0 + POLL_US);
		case 2:
			sim_server_kill(script.holder, sim_chance(50));
			mend(SIM_STREAMS);
			return go_on(500 * SIM_MS + sim_below(SIM_SECOND));
		case 3:
			sim_server_start(script.holder);
			return 0;
	}
	return 0;
}

/*
 * I9.  The primary is cut off while it holds a lease.  The other voters restart, and so
 * forget that they granted it.
 */
static int64
forgotten_lease(void)
{
	switch (script.step)
	{
		case 0:
			if (!find_actors() || !sim_lease_alive(script.holder))
				return POLL_US;
			cut_off(SIM_MESH, script.holder);
			cut_off(SIM_STREAMS, script.holder);
			for (int i = 0; i < 2; i++)
				lose_power(script.other[i], 2 * SIM_MS + sim_below(30 * SIM_MS));
			return go_on(2 * SIM_SECOND);
		case 1:
			mend(SIM_MESH);
			mend(SIM_STREAMS);
			return 0;
	}
	return 0;
}

/* The server starts again by itself. */
static void
shut_down(SimNode * node)
{
	node->shutdown = true;
	sim_process_wake(node, 0);
}

static void
stop_under_seal(SimNode * node)
{
	if (!node->server_up)
		return;
	node->sealed = true;
	shut_down(node);
}

/* Ends a voter's coordinator in one of three ways.  Each removed rule gets the way that no other rule covers. */
static void
forget_leases(SimNode * node)
{
	int			way = !SIM_KEEPS(QDB_RULE_RECORD_NEXT_BOOT) ? 0 : (int) (sim.seed % 3);

	if (way == 0)
		lose_power(node, 2 * SIM_MS + sim_below(30 * SIM_MS));
	else if (way == 1)
		stop_under_seal(node);
	else if (node->server_up)
	{
		sim_process_kill(node);
		sim_process_start(node, 2 * SIM_MS + sim_below(30 * SIM_MS));
	}
}

/*
 * I9.  The whole cluster sleeps after its leases have expired, and wakes without a wait.  Then it goes on as in
 * forgotten_lease(), where the record of that sleep, or of a new one, must not shorten the wait.
 */
static int64
slept_lease(void)
{
	switch (script.step)
	{
		case 0:
			if (!find_actors())
				return POLL_US;
			for (int i = 0; i < sim.nnodes; i++)
				cut_off(SIM_MESH, sim.nodes[i]);
			return go_on(3300 * SIM_MS);
		case 1:
			for (int i = 0; i < sim.nnodes; i++)
				stop_under_seal(sim.nodes[i]);
			return go_on(POLL_US);
		case 2:
			if (script.other[0]->sealed || script.other[1]->sealed)
				return POLL_US;
			mend(SIM_MESH);
			return go_on(POLL_US);
		case 3:
			if (!find_actors() || !sim_lease_alive(script.holder))
				return POLL_US;
			cut_off(SIM_MESH, script.holder);
			cut_off(SIM_STREAMS, script.holder);
			for (int i = 0; i < 2; i++)
				forget_leases(script.other[i]);
			return go_on(2 * SIM_SECOND);
		case 4:
			mend(SIM_MESH);
			mend(SIM_STREAMS);
			return 0;
	}
	return 0;
}

/* The others wait for the primary of a cluster that has slept, and replace it if it stays away. */
static int64
late_primary(void)
{
	const QdbCommand slept = {.type = QDB_CMD_NOTE,.value = QDB_SLEPT_EVENT};
	bool		stays_away = sim.seed % 4 == 0;

	switch (script.step)
	{
		case 0:
			if (!find_actors())
				return POLL_US;
			return sim_request(script.holder, &slept) ? go_on(300 * SIM_MS) : POLL_US;
		case 1:
			if (!qdb_slept_in(&script.holder->shared->state, script.epoch))
				return 0;
			sim_server_kill(script.holder, false);
			for (int i = 0; i < 2; i++)
				lose_power(script.other[i], 2 * SIM_MS + sim_below(300 * SIM_MS));
			return go_on(stays_away ? 30 * SIM_SECOND : sim_below(6 * SIM_SECOND) + POLL_US);
		case 2:
			if (stays_away ? open_holder() == NULL : script.other[0]->shared->state.epoch > script.epoch)
				sim_violation("wake", "the last primary was awaited for too %s", stays_away ? "long" : "short a time");
			sim_server_start(script.holder);
			return 0;
	}
	return 0;
}

/*
 * I11.  A primary writes WAL that reaches no other node, and dies.  Its successor commits less
 * WAL than that and dies too.  The first one returns and reports the highest position.
 */
static int64
longer_old_wal(void)
{
	switch (script.step)
	{
		case 0:
			if (!find_actors())
				return POLL_US;
			cut_off(SIM_STREAMS, script.holder);
			return go_on(300 * SIM_MS + sim_below(500 * SIM_MS));
		case 1:
			sim_server_kill(script.holder, false);
			mend(SIM_STREAMS);
			return go_on(POLL_US);
		case 2:
			script.who = next_holder();
			return script.who == NULL ? POLL_US : go_on(10 * SIM_MS + sim_below(60 * SIM_MS));
		case 3:
			lose_power(script.who, 1500 * SIM_MS);
			sim_server_start(script.holder);
			return 0;
	}
	return 0;
}

/* One of two voters is demoted, and the disk of the other fills up while Raft's configuration follows. */
static int64
last_voter(void)
{
	char		name[16];

	switch (script.step)
	{
		case 0:
			if (!find_actors())
				return POLL_US;
			snprintf(name, sizeof(name), "n%d", script.other[0]->index + 1);
			(void) sim_request_named(script.holder, QDB_REQ_ROLE, name, QDB_ROLE_REPLICA);
			return go_on(SIM_MS + sim_below(12 * SIM_MS));
		case 1:
			script.holder->disk.full = true;
			return go_on(20 * SIM_MS);
		case 2:
			script.holder->disk.full = false;
			return 0;
	}
	return 0;
}

/* Bypasses qdb_plan_wish(), which refuses such a request before it reaches the state machine. */
static void
propose_role(SimNode * at, const SimNode * node, uint8 role)
{
	QdbCommand	command = {.type = QDB_CMD_MEMBER_ROLE,.membership = at->shared->state.membership};

	command.member.id = node->disk.identity.member;
	command.member.role = role;
	(void) sim_request(at, &command);
}

/*
 * I11.  A router member joins and is proposed as a learner and then as a voter.  Then the primary
 * fails, and the router member has to learn of the next epoch without taking part in the election.
 */
static int64
router_member(void)
{
	SimNode    *router = sim.nodes[3];
	SimNode    *holder = open_holder();

	if (holder == NULL)
		return POLL_US;
	switch (script.step)
	{
		case 0:
			sim_join(router, QDB_ROLE_ROUTER);
			return go_on(POLL_US);
		case 1:
			if (!router->server_up || qdb_member_by_id(&router->shared->state, router->disk.identity.member) == NULL)
				return POLL_US;
			propose_role(holder, router, QDB_ROLE_LEARNER);
			return go_on(100 * SIM_MS);
		case 2:
			propose_role(holder, router, QDB_ROLE_VOTER);
			return go_on(50 * SIM_MS + sim_below(200 * SIM_MS));
		case 3:
			lose_power(holder, 500 * SIM_MS + sim_below(SIM_SECOND));
			return go_on(POLL_US);
	}
	return 0;
}

/*
 * The primary passes the Raft leadership to a standby, which is killed before it learns of that, or shut
 * down as a candidate.  The others must have a leader before the shortest election timeout has passed.
 */
static int64
stopped_candidate(void)
{
	if (script.step == 0 && !find_actors())
		return POLL_US;
	if (script.step == 2 && !(script.who->shutdown && script.who->coordinator.alive))
		return go_on(POLL_US);
	for (int i = 0; i < sim.profile.voters; i++)
	{
		SimNode    *node = sim.nodes[i];
		int			state = node->shared->raft.state;

		if (script.step == 0 && state == RAFT_LEADER)
		{
			/* The leadership then usually goes to the primary. */
			if (node != script.holder)
				shut_down(node);
			return go_on(300 * SIM_MS);
		}
		/* During a transfer, the leader names no leader.  Its target is the first standby. */
		if (script.step == 1 && sim.seed % 2 == 0 && state == RAFT_FOLLOWER && i == (script.holder->index == 0) &&
			script.holder->shared->raft.state == RAFT_LEADER && script.holder->shared->raft.leader == 0 &&
			all_stream(script.holder))
		{
			script.who = node;
			sim_server_kill(node, false);
			return go_on(POLL_US);
		}
		if (script.step == 1 && state == RAFT_CANDIDATE && node != script.holder && all_stream(script.holder))
		{
			script.who = node;
			shut_down(node);
			return go_on(POLL_US);
		}
		if (script.step == 3 && state == RAFT_LEADER && node->shared->raft.leader != 0 && node != script.who)
			return 0;
	}
	if (script.step == 3 && lasts(400 * SIM_MS))
		sim_violation("liveness", "Raft has no leader after %s has stopped", script.who->host);
	return SIM_MS / 10;
}

/*
 * I29, I30.  One standby is behind.  The other loses commits that it has acknowledged, and the primary stays down for
 * a while.  If the loss is a revert, the standby that is behind has heard of those commits.
 */
static int64
lost_wal(void)
{
	bool		revert = sim.profile.family == SIM_REVERTED_WAL;

	switch (script.step)
	{
		case 0:
			if (!find_actors())
				return POLL_US;
			cut_off(SIM_STREAMS, script.other[1]);
			sim_server_kill(script.other[1], false);
			if (revert)
				sim_server_start(script.other[1]);
			script.other[0]->replay_held = true;
			return go_on(100 * SIM_MS + sim_below(300 * SIM_MS));
		case 1:
			sim_server_kill(script.other[0], sim_chance(50));
			sim_damage_wal(script.other[0], script.other[0]->applied + (uint32) sim_below(3), revert);
			if (sim.profile.family == SIM_LOST_FLOOR)
			{
				script.other[0]->disk.floor = qdb_mark(0, 0);
				script.other[0]->disk.lost_floor = true;
			}
			return go_on(revert ? 500 * SIM_MS : POLL_US);
		case 2:
			sim_server_kill(script.holder, false);
			mend(SIM_STREAMS);
			sim_server_start(script.other[0]);
			sim_server_start(script.other[1]);
			return 0;
	}
	return 0;
}

/*
 * I26.  A primary writes WAL that no other node has, and crashes before its first checkpoint has ended.
 * It returns after the failover, and its coordinator is faster than its replay.
 */
static int64
early_crash(void)
{
	switch (script.step)
	{
		case 0:
			if (!find_actors())
				return POLL_US;
			for (int i = 0; i < sim.nnodes; i++)
				sim.nodes[i]->checkpoint_held = true;
			sim_server_cycle(script.holder);
			return go_on(POLL_US);
		case 1:
			if (next_holder() == NULL || !find_actors())
				return POLL_US;
			return go_on(300 * SIM_MS + sim_below(300 * SIM_MS));
		case 2:
			cut_off(SIM_STREAMS, script.holder);
			return go_on(20 * SIM_MS + sim_below(80 * SIM_MS));
		case 3:
			sim_server_kill(script.holder, false);
			mend(SIM_STREAMS);
			return go_on(POLL_US);
		case 4:
			if (next_holder() == NULL)
				return POLL_US;
			script.holder->replay_delay_us = 20 * SIM_MS + sim_below(100 * SIM_MS);
			sim_server_start(script.holder);
			return 0;
	}
	return 0;
}

/* The winner dies before its epoch record.  It returns with the greatest report, but cannot be the primary. */
static int64
bare_timeline(void)
{
	switch (script.step)
	{
		case 0:
			if (!find_actors())
				return POLL_US;
			script.other[0]->epoch_record_held = script.other[1]->epoch_record_held = true;
			sim_server_kill(script.holder, false);
			return go_on(POLL_US);
		case 1:
			script.who = script.other[script.other[0]->in_recovery];
			if (!script.who->server_up || script.who->in_recovery)
				return POLL_US;
			sim_server_kill(script.who, false);
			script.other[0]->epoch_record_held = script.other[1]->epoch_record_held = false;
			script.who->sick = true;
			sim_server_start(script.who);
			return go_on(300 * SIM_MS + sim_below(SIM_SECOND));
		case 2:
			sim_server_start(script.holder);
			return 0;
	}
	return 0;
}

typedef enum SlowCase
{
	SLOW_BEHIND,
	SLOW_WITH_MOST_WAL,
	SLOW_RECOVERING,
	SLOW_RECOVERING_WITH_MOST_WAL,
	SLOW_WITHOUT_ELECTION,		/* both standbys are slow, and their streams break */
	NUM_SLOW_CASES
}			SlowCase;

static void
begin_outage(SlowCase kind, SimNode * slow)
{
	script.goal = script.holder->disk.log.n + 1;
	if (kind == SLOW_WITHOUT_ELECTION)
		sim_close_streams(script.holder);
	else
		sim_server_kill(script.holder, sim_chance(50));
	if (kind == SLOW_RECOVERING || kind == SLOW_RECOVERING_WITH_MOST_WAL)
		sim_server_cycle(slow);
	mend(SIM_STREAMS);
}

/* I33.  A standby's replay stands still for seconds, and writes resume only with that standby's help. */
static int64
slow_replay(void)
{
	SlowCase	kind = (SlowCase) (sim.seed % NUM_SLOW_CASES);
	SimNode    *holder = open_holder();
	SimNode    *slow = script.other[0];

	switch (script.step)
	{
		case 0:
			/* After a crash, it has to replay something to become consistent. */
			if (!find_actors() || script.other[0]->applied <= script.other[0]->disk.redo ||
				script.other[0]->applied > script.other[0]->disk.log.flushed)
				return POLL_US;
			script.other[0]->disk.min_recovery = script.other[0]->applied;
			script.other[0]->replay_delay_us = 7 * SIM_SECOND;
			if (kind == SLOW_WITHOUT_ELECTION)
				script.other[1]->replay_delay_us = 7 * SIM_SECOND;
			return go_on(200 * SIM_MS + sim_below(200 * SIM_MS));
		case 1:
			if (kind == SLOW_WITH_MOST_WAL || kind == SLOW_RECOVERING_WITH_MOST_WAL)
				cut_both(SIM_STREAMS, script.holder, script.other[1]);
			return go_on(50 * SIM_MS);
		case 2:
			begin_outage(kind, slow);
			return go_on(POLL_US);
		case 3:
			if (slow->server_up && slow->shared->state.epoch > script.epoch &&
				qdb_current_grant(&slow->shared->state) != NULL &&
				qdb_current_grant(&slow->shared->state)->holder == slow->disk.identity.member)
				sim_violation("liveness", "%s is elected, although it is far behind in replay", slow->host);
			else if (holder != NULL && sim.ghost.ncommitted >= script.goal)
				return 0;
			else if (lasts(4 * SIM_SECOND))
				sim_violation("liveness", "writes wait for the replay of %s", slow->host);
			return POLL_US;
	}
	return 0;
}

/* Asks for the drain unless the holder shows it. */
static bool
drain(const SimNode * node)
{
	QdbCommand	command = {.type = QDB_CMD_DRAIN,.member.id = node->disk.identity.member,.flag = true};

	if (qdb_member_by_id(&script.holder->shared->state, command.member.id)->drained_us != 0)
		return true;
	(void) sim_request(script.holder, &command);
	return false;
}

/* The primary fails.  A drained standby, which may have the most WAL, wins only if the other is drained too. */
static int64
drained(void)
{
	bool		both = sim.seed % 3 == 0;

	switch (script.step)
	{
		case 0:
			return find_actors() ? go_on(POLL_US) : POLL_US;
		case 1:
			if (!drain(script.other[0]) || (both && !drain(script.other[1])))
				return 50 * SIM_MS;
			if (sim.seed % 2 == 0)
				cut_both(SIM_STREAMS, script.holder, script.other[1]);
			return go_on(50 * SIM_MS);
		case 2:
			sim_server_kill(script.holder, sim_chance(50));
			mend(SIM_STREAMS);
			return go_on(POLL_US);
		case 3:
			if (next_holder() == script.other[0] && !both)
				sim_violation("liveness", "%s is elected, although it is drained", script.other[0]->host);
			else if (next_holder() != NULL)
				return 0;
			else if (lasts(4 * SIM_SECOND))
				sim_violation("liveness", "no node is elected");
			return POLL_US;
	}
	return 0;
}

static void
cut_link(const SimNode * a, const SimNode * b)
{
	cut_both(SIM_MESH, a, b);
	cut_both(SIM_STREAMS, a, b);
}

/*
 * The primary reaches only one of the four other voters, so it is fenced although it is heard.  The others must go on.
 * In a chain, that voter reaches only one more.  Its elections then need the former primary, which has the most WAL.
 */
static int64
partial_partition(void)
{
	switch (script.step)
	{
		case 0:
			if (!find_actors())
				return POLL_US;
			for (int i = 1; i < 4; i++)
				cut_link(script.holder, script.other[i]);
			if (sim.profile.family == SIM_CHAIN)
			{
				cut_link(script.other[0], script.other[2]);
				cut_link(script.other[0], script.other[3]);
			}
			return go_on(POLL_US);
		case 1:
			if (next_holder() != NULL)
				return 0;
			if (lasts(sim.profile.length_us - 2 * SIM_SECOND))
				sim_violation("liveness", "%s is fenced, and no other primary opens", script.holder->host);
			return POLL_US;
	}
	return 0;
}

static int64 (*const families[SIM_NFAMILIES]) (void) = {
	[SIM_OLD_PROMISE] = old_promise,
	[SIM_LATE_REPLAY] = late_replay,
	[SIM_SLOW_FLUSH] = slow_flush,
	[SIM_OLD_ACKS] = old_acks,
	[SIM_SLOW_PROMOTION] = slow_promotion,
	[SIM_LOST_DISK] = lost_disk,
	[SIM_OWN_NUMBERS] = own_numbers,
	[SIM_BOTH_NUMBERS] = both_numbers,
	[SIM_SICK] = sick,
	[SIM_WITNESS] = witness,
	[SIM_LAST_VOTER] = last_voter,
	[SIM_LONGER_OLD_WAL] = longer_old_wal,
	[SIM_FORGOTTEN_LEASE] = forgotten_lease,
	[SIM_ROUTER_MEMBER] = router_member,
	[SIM_SLEPT_LEASE] = slept_lease,
	[SIM_LATE_PRIMARY] = late_primary,
	[SIM_STOPPED_CANDIDATE] = stopped_candidate,
	[SIM_DAMAGED_WAL] = lost_wal,
	[SIM_LOST_FLOOR] = lost_wal,
	[SIM_REVERTED_WAL] = lost_wal,
	[SIM_EARLY_CRASH] = early_crash,
	[SIM_BARE_TIMELINE] = bare_timeline,
	[SIM_SLOW_REPLAY] = slow_replay,
	[SIM_DRAINED] = drained,
	[SIM_BRIDGE] = partial_partition,
	[SIM_CHAIN] = partial_partition,
};

static void
drive(SimNode * unused, uint64 a, uint64 b)
{
	int			step = script.step;
	int64		next;

	if (sim.healed)
		return;
	next = families[sim.profile.family] ();
	if (script.step != step)
		sim_trace(NULL, "script: step %d", script.step);
	if (next > 0)
		sim_at(next, drive, NULL, 0, 0);
}

void
sim_directed_begin(void)
{
	memset(&script, 0, sizeof(script));
	if (families[sim.profile.family] != NULL)
		sim_at(50 * SIM_MS + sim_below(200 * SIM_MS), drive, NULL, 0, 0);
}
