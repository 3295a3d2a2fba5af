/*-------------------------------------------------------------------------
 *
 * main.c
 *		Runs schedules: a range of seeds, or one with its trace.
 *
 *	sim IMAGE N [first=K] [seconds=S] [all]	until the first violation, or all of them
 *	sim IMAGE seed=K [rule=R]				one seed, with its trace
 *	sim IMAGE N only=NAME ...				all of one scenario (sim_family_names)
 *	sim IMAGE rules N [only=NAME]			each rule taken out, or that one, until it is seen
 *	sim IMAGE rules N common				the same without the rare ones
 *
 *-------------------------------------------------------------------------
 */
#include "sim.h"

#include <malloc.h>
#include <time.h>

bool		qdb_rule_off[SIM_NRULES];
int			sim_only_family = SIM_NFAMILIES;

static double
seconds(void)
{
	struct timespec ts;

	clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &ts);
	return ts.tv_sec + ts.tv_nsec / 1e9;
}

extern void sim_applied(const QdbState *state, const QdbCommand *command, QdbResult result);

void
sim_applied(const QdbState *state, const QdbCommand *command, QdbResult result)
{
	sim_check_applied(sim.current, command, result, state);
}

/*
 * Without each of these rules the simulator has to find a violation.  A rule without a row
 * here fails the run.
 */
static const struct
{
	const char *name;
	int			also;			/* a second rule that covers it, taken out too;
								 * 0: none */
	bool		liveness;		/* the rule keeps a cluster alive */
	bool		rare;			/* few schedules show its absence */
}			rules[SIM_NRULES] =

{
	[SIM_RULE_MATCH] = {"log_matching"},
	[SIM_RULE_DURABLE_PROMISE] = {"durable_promise"},
	[QDB_RULE_LAST_EPOCH] = {"epoch_of_the_last_byte"},
	[QDB_RULE_MAXIMUM] = {"maximum_of_the_reports",.rare = true},
	[QDB_RULE_REPORT_MAJORITY] = {"majority_of_reports"},
	[SIM_RULE_TRUE_REPORT] = {"true_reports",.rare = true},
	[QDB_RULE_FLOOR] = {"report_of_the_floor"},
	[QDB_RULE_LOST_FLOOR] = {"doubt_without_a_floor"},
	[QDB_RULE_KNOWN_COMMIT] = {"known_commit"},
	[QDB_RULE_GATE] = {"gate"},
	[QDB_RULE_OWN_FLUSH] = {"own_flush"},
	[QDB_RULE_TAKE_WAL] = {"wal_under_the_promise",.rare = true},
	[QDB_RULE_ACK_NAMES] = {"refusal_of_old_acks"},
	[QDB_RULE_NEVER_BACK] = {"quorum_never_back",.rare = true},
	[QDB_RULE_NAMED_BOOT] = {"named_boot",.rare = true},
	[QDB_RULE_PROMOTING] = {"superseded_promotion",.rare = true},
	[QDB_RULE_OWN_START] = {"own_start",.liveness = true,.rare = true},
	[QDB_RULE_NO_BARE_DONATION] = {"no_donation_without_an_epoch_record"},
	[SIM_RULE_FORGET_ACKS] = {"forgotten_acks_before_a_clone",.rare = true},
	[SIM_RULE_WIPED_VOTER] = {"lost_disk_does_not_vote"},
	[SIM_RULE_MIN_RECOVERY] = {"minimum_recovery_point",.rare = true},
	[SIM_RULE_RECOVERY_POINT] = {"recovery_point_of_a_primary"},
	/* With either of the two alone majorities still meet. */
	[QDB_RULE_BOTH_NUMBERS] = {"both_numbers_of_a_change and one_change_at_a_time", QDB_RULE_ONE_CHANGE,.rare = true},
	[QDB_RULE_ONE_CHANGE] = {"one_change_at_a_time"},
	[QDB_RULE_LEASE_WAIT] = {"lease_wait"},
	[QDB_RULE_LEASE_RESTART] = {"lease_over_a_restart"},
	[QDB_RULE_LEASE_DRIFT] = {"lease_drift",.rare = true},
	[QDB_RULE_LEASES_OVER] = {"sleep_with_leases_over"},
	[QDB_RULE_RECORD_ONCE] = {"sleep_record_counts_once"},
	/* The simulator's unlink() is durable, so a record reaches a later boot only if it is not removed. */
	[QDB_RULE_RECORD_NEXT_BOOT] = {"sleep_record_of_the_last_boot", QDB_RULE_RECORD_ONCE},
	[QDB_RULE_OWN_NUMBERS] = {"own_numbers"},
	[QDB_RULE_WITNESS_NO_PRIMARY] = {"seats_for_who_has_tables"},
	[QDB_RULE_WITNESS_BEGIN] = {"begin_of_a_witness"},
	[QDB_RULE_LEARNER_WAIT] = {"wait_for_a_learner"},
	[QDB_RULE_ROUTER_NO_VOTE] = {"router_never_votes"},
	[QDB_RULE_REPLACE_NO_VOTE] = {"replacement_has_no_vote"},
	[QDB_RULE_ONE_REPLACEMENT] = {"one_replacement_at_a_time"},
	[QDB_RULE_GIVE_BEFORE_TAKE] = {"give_votes_before_taking"},
	[QDB_RULE_SWAP_OLD_MAJORITY] = {"old_region_keeps_its_majority"},
	[QDB_RULE_SWAP_LIVE_MAJORITY] = {"swap_leaves_a_live_majority",.liveness = true},
	[QDB_RULE_SWAP_GIVES_VOTES] = {"only_the_swap_gives_votes"},
	[QDB_RULE_SWAP_OVER_LIST] = {"swap_suspends_the_list"},
	[QDB_RULE_RAFT_MARK] = {"raft_mark"},
	[QDB_RULE_RAFT_PROMISE] = {"raft_log_reaches_the_promise"},
	[QDB_RULE_RAFT_TERM] = {"second_copy_of_the_term"},
	[QDB_RULE_RAFT_NO_VOTE] = {"no_vote_after_a_loss"},
	[QDB_RULE_RAFT_NO_CANDIDATE] = {"no_candidacy_after_a_loss"},
	[QDB_RULE_RAFT_NO_ACK] = {"no_commit_after_a_loss"},
	[QDB_RULE_DURABLE_CHANGE] = {"durable_configuration",.liveness = true},
	[QDB_RULE_CLONE_UNOPENED] = {"clone_from_a_closed_primary",.liveness = true},
	[QDB_RULE_CLONE_NEEDED] = {"clone_without_a_quorum",.liveness = true},
	[QDB_RULE_CLONE_WAIT] = {"time_for_a_clone",.liveness = true,.rare = true},
	[QDB_RULE_RECEIVE_AHEAD] = {"receiver_ahead_of_replay",.liveness = true},
	[QDB_RULE_EARLY_SCAN] = {"voter_before_consistency",.liveness = true},
	[QDB_RULE_FASTEST] = {"fastest_replay_wins",.liveness = true},
	[QDB_RULE_SPARE_DRAINED] = {"drained_node_stands_back",.liveness = true},
	[QDB_RULE_DRAINED_LAST] = {"drained_node_as_last_resort",.liveness = true},
	[QDB_RULE_REPLACE_FENCED] = {"fenced_primary_is_replaced",.liveness = true},
	[QDB_RULE_TWICE_UNOPENED] = {"twice_unopened_stands_back",.liveness = true},
	[QDB_RULE_EVERY_SURVIVOR] = {"every_survivor_answers"},
	[QDB_RULE_ONE_CANDIDATE] = {"one_candidate"},
	[QDB_RULE_MOST_WAL] = {"founder_has_most_wal"},
	[QDB_RULE_CONFIG_MAJORITY] = {"configuration_on_a_majority"},
	[QDB_RULE_CONFIG_INSTALLED] = {"configuration_before_promotion"},
	[QDB_RULE_ONE_TURN] = {"one_restart_at_a_time"},
	[QDB_RULE_ALL_WORKING] = {"no_restart_during_an_outage"},
	[QDB_RULE_EXCLUSION] = {"operations_exclude_each_other"},
	[QDB_RULE_SETTLED] = {"admission_by_a_settled_leader"},
};

/* False, and a list of names, where no rule has this one. */
static bool
find_rule(const char *name)
{
	for (int i = 0; i < (int) lengthof(rules); i++)
		if (rules[i].name != NULL && strcmp(rules[i].name, name) == 0)
			return true;
	fprintf(stderr, "sim: there is no rule \"%s\"; there are:", name);
	for (int i = 0; i < (int) lengthof(rules); i++)
		fprintf(stderr, " %s", rules[i].name != NULL ? rules[i].name : "?");
	fprintf(stderr, "\n");
	return false;
}

/* The same for a scenario; from here on all schedules are of it. */
static bool
find_family(const char *name)
{
	for (int i = 0; i < SIM_NFAMILIES; i++)
		if (strcmp(sim_family_names[i], name) == 0)
		{
			sim_only_family = i;
			return true;
		}
	fprintf(stderr, "sim: there is no scenario \"%s\"; there are:", name);
	for (int i = 0; i < SIM_NFAMILIES; i++)
		fprintf(stderr, " %s", sim_family_names[i]);
	fprintf(stderr, "\n");
	return false;
}

static double
wall_seconds(void)
{
	struct timespec ts;

	clock_gettime(CLOCK_MONOTONIC, &ts);
	return ts.tv_sec + ts.tv_nsec / 1e9;
}

/* Each rule alone, every other part-th one beginning with this; true: all were missed. */
static bool
run_rules(uint64 n, int part, int parts, const char *only, bool common)
{
	bool		all = true;

	for (int i = part; i < (int) lengthof(rules); i += parts)
	{
		uint64		seed = 1;

		/* The simulator has no certificates, so test/unit/test_repair.c removes this rule. */
		if (i == QDB_RULE_CA_KEY)
			continue;
		/* test/unit/test_founding.c removes the rules of I17. */
		if (i >= QDB_RULE_EVERY_PROMISE && i <= QDB_RULE_EVERY_VOTER)
			continue;
		/* test/unit/test_succession.c removes those of I18 that need stale or forged messages. */
		if (i == QDB_RULE_THIS_SURVEY || (i >= QDB_RULE_NOTICE_CLUSTER && i <= QDB_RULE_NOTICE_TIMELINES))
			continue;
		/* test/unit/test_restart.c removes those of I20 that need long delays in Raft. */
		if (i >= QDB_RULE_NEW_START && i <= QDB_RULE_PRIMARY_NO_TURN)
			continue;
		if (rules[i].name == NULL)
		{
			printf("not ok - sim without rule %d: no row in test/sim/main.c\n", i);
			all = false;
			continue;
		}
		if (only != NULL && strcmp(only, rules[i].name) != 0)
			continue;
		if (common && rules[i].rare)
			continue;
		qdb_rule_off[i] = true;
		if (rules[i].also != 0)
			qdb_rule_off[rules[i].also] = true;
		/* Only what a user would lose counts, but for the rules that keep a cluster alive. */
		while (seed <= n && (sim_run(seed, false) || (!rules[i].liveness && strcmp(sim.violation, "liveness") == 0)))
			seed++;
		qdb_rule_off[i] = false;
		if (rules[i].also != 0)
			qdb_rule_off[rules[i].also] = false;
		if (seed <= n)
			printf("ok - sim without %s: %s in schedule %llu\n", rules[i].name, sim.violation,
				   (unsigned long long) seed);
		else
			printf("not ok - sim without %s: nothing is violated in %llu schedules\n", rules[i].name,
				   (unsigned long long) n);
		fflush(stdout);
		all = all && seed <= n;
	}
	return all;
}

typedef struct Options
{
	uint64		first;
	uint64		n;
	uint64		one;
	double		seconds;
	bool		all;
	bool		rules;
	bool		common;
	const char *only;			/* a scenario, or a rule; NULL: all */
	int			part;
	int			parts;
}			Options;

static bool
run_seeds(const Options * options)
{
	uint64		done = 0;
	uint64		bad = 0;
	uint64		acks = 0;
	uint64		reads = 0;
	uint64		opened = 0;
	uint64		restarts = 0;
	uint64		recoveries = 0;
	double		begun = seconds();
	double		deadline = options->seconds > 0 ? wall_seconds() + options->seconds : 0;

	for (; done < options->n && (deadline == 0 || wall_seconds() < deadline); done++)
	{
		uint64		seed = options->first + done;

		if (!sim_run(seed, false))
		{
			bad++;
			printf("not ok - seed %llu: %s: %s\n", (unsigned long long) seed, sim.violation, sim.detail);
			if (!options->all)
				break;
		}
		acks += sim.ghost.acks;
		reads += sim.ghost.reads;
		opened += sim.ghost.opened;
		restarts += sim.ghost.restarts;
		recoveries += sim.ghost.recoveries;
	}
	if (bad == 0)
		printf("ok - %llu schedules: %llu commits, %llu strict reads, %llu seats opened, %llu rolling restarts, "
			   "%llu recoveries, %llu events, %.1f s of CPU\n",
			   (unsigned long long) done, (unsigned long long) acks, (unsigned long long) reads,
			   (unsigned long long) opened, (unsigned long long) restarts, (unsigned long long) recoveries,
			   (unsigned long long) sim.steps, seconds() - begun);
	return bad == 0;
}

int
main(int argc, char **argv)
{
	Options		options = {.first = 1,.n = 1000,.parts = 1};
	bool		ok;

	if (argc < 2)
		return 2;
	for (int i = 2; i < argc; i++)
	{
		if (strncmp(argv[i], "seed=", 5) == 0)
			options.one = strtoull(argv[i] + 5, NULL, 10);
		else if (strncmp(argv[i], "rule=", 5) == 0 && atoi(argv[i] + 5) < SIM_NRULES)
			qdb_rule_off[atoi(argv[i] + 5)] = true;
		else if (strncmp(argv[i], "only=", 5) == 0)
			options.only = argv[i] + 5;
		else if (strncmp(argv[i], "first=", 6) == 0)
			options.first = strtoull(argv[i] + 6, NULL, 10);
		else if (strncmp(argv[i], "seconds=", 8) == 0)
			options.seconds = atof(argv[i] + 8);
		else if (strncmp(argv[i], "part=", 5) == 0)
			options.part = atoi(argv[i] + 5);
		else if (strncmp(argv[i], "parts=", 6) == 0)
			options.parts = Max(atoi(argv[i] + 6), 1);
		else if (strcmp(argv[i], "rules") == 0)
			options.rules = true;
		else if (strcmp(argv[i], "common") == 0)
			options.common = true;
		else if (strcmp(argv[i], "all") == 0)
			options.all = true;
		else
			options.n = strtoull(argv[i], NULL, 10);
	}
	if (options.only != NULL && !(options.rules ? find_rule(options.only) : find_family(options.only)))
		return 2;
	/* Memory goes from one schedule to the next without the kernel. */
	mallopt(M_MMAP_THRESHOLD, 16 * 1024 * 1024);
	mallopt(M_TRIM_THRESHOLD, 1 << 30);
	sim_images_load(argv[1], SIM_MAX_NODES);
	if (options.one != 0)
	{
		ok = sim_run(options.one, true);
		printf("%s - seed %llu: %s\n", ok ? "ok" : "not ok", (unsigned long long) options.one,
			   ok ? "nothing violated" : sim.violation);
	}
	else if (options.rules)
		ok = run_rules(options.n, options.part, options.parts, options.only, options.common);
	else
		ok = run_seeds(&options);
	return ok ? 0 : 1;
}
