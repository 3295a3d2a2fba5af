/*-------------------------------------------------------------------------
 *
 * test_operator_faults.c
 *		The operator under failing steps, deleted objects and deleted volumes.
 *
 * A seeded run mixes those faults with edits and kills.  The model requires that no step
 * destroys the last copy, and that no cluster becomes empty without a request.  The run
 * requires that the last spec takes effect or stalls, and that a good one then takes effect.
 *
 *-------------------------------------------------------------------------
 */
#include <stdio.h>
#include <string.h>

#include "core/operator/next_step.h"
#include "core/rules.h"
#include "core/state/state.h"
#include "fixture.h"
#include "operator_world.h"
#include "operator_loop.h"

#ifndef SEEDS
#define SEEDS		400
#endif

bool		qdb_rule_off[QDB_NOPERATOR_RULES];

/* ---- what a person does ---- */

static void
submit(Spec spec)
{
	world.spec = spec;
	world.blocked = false;
	world.must_keep &= spec.replace != world.seen_cluster;
	memset(&world.memory, 0, sizeof(world.memory));
}

static void
delete_pod(Pod *pod)
{
	pod->terminating = pod->exists;
	pod->ready = false;
}

static void
delete_claims(int percent)
{
	for (int i = 0; i < WITNESS; i++)
		world.pods[i].claim_deleted |= world.pods[i].claim != 0 && chance(percent);
	world.noticed = false;
}

static void
release_deleted_claims(void)
{
	for (int i = 0; i < WITNESS; i++)
	{
		if (world.pods[i].claim_deleted)
			delete_pod(&world.pods[i]);
	}
}

static void
delete_set(void)
{
	world.set.exists = world.set.deleting = false;
	for (int i = 0; i < WITNESS; i++)
		delete_pod(&world.pods[i]);
}

static void
edit(void)
{
	Spec		spec = world.spec;

	edit_at_random(&spec);
	spec.too_large = chance(10);
	spec.password = chance(15);
	spec.sleeps = !spec.witness && world.idle;
	if (chance(30))
		spec.replace = world.seen_cluster;
	submit(spec);
}

static void
cause_fault(void)
{
	if (chance(20))
		delete_claims(chance(60) ? 100 : 40);
	if (chance(40))
		release_deleted_claims();
	if (!world.deployed.exists)
		return;
	world.secret_lost |= chance(10);
	world.map_lost |= chance(10);
	if (chance(10))
		delete_set();
}

/* ---- a run ---- */

/* A failed run takes effect while the operator is away, and the next run overwrites it and fails too. */
static void
fail_twice(void)
{
	Spec		spec = world.spec;

	world.fail_chance = 100;
	spec.voters = spec.replicas = 5;
	submit(spec);
	for (int i = 0; i < PATIENCE && world.map.voters != 5; i++)
		visit();
	while (chance(99))
		tick();
	spec.stopped = true;
	submit(spec);
	while (chance(80))
		visit();
}

/* The voters are those of the last spec that was applied.  The person does only what the status asks for. */
static void
recover(void)
{
	Spec		good = world.spec;
	int			quiet = 0;

	good.voters = good.replicas = world.deployed.exists ? world.deployed.values.voters : 3;
	good.witness = good.voters % 2 == 0;
	good.sleeps &= !good.witness;
	good.invalid = good.too_large = good.stopped = false;
	good.password = true;
	submit(good);
	world.idle = false;
	for (int i = 0; i < PATIENCE && quiet < 40; i++)
	{
		visit();
		quiet = strcmp(next.reason, "Running") == 0 ? quiet + 1 : 0;
		if (strcmp(next.reason, "VolumeDeleted") == 0)
			release_deleted_claims();
		if (strcmp(next.reason, "DataLost") == 0 && good.replace != world.seen_cluster)
		{
			good.replace = world.seen_cluster;
			submit(good);
		}
	}
	require_spec_in_effect();
}

static void
simulate(int seed)
{
	begin(usual, (uint64_t) seed);
	world.quota = chance(50) ? 3 + chance(50) : 0;
	world.backup = chance(20);
	world.spec.sleeps = world.idle = chance(30);
	if (chance(85))
		run_until_idle();
	if (world.deployed.exists && chance(10))
		fail_twice();
	world.kill_chance = chance(50) ? 10 : 0;
	world.fail_chance = chance(40) ? 70 : 0;
	for (int event = 0; event < 10 && world.broken == NULL; event++)
	{
		if (chance(60))
			edit();
		else
			cause_fault();
		for (int percent = chance(50) ? 97 : 70; chance(percent);)
			visit();
	}
	world.kill_chance = world.fail_chance = 0;
	run_until_idle();
	REQUIRE(next.outlook != QDB_OUTLOOK_PROGRESSING);
	if (world.broken == NULL)
		recover();
}

static void
faults_break_no_promise(void)
{
	for (int seed = 1; seed <= SEEDS; seed++)
	{
		simulate(seed);
		CHECK(promises_hold("seed", seed));
	}
}

static void
every_rule_is_needed(void)
{
	static const char *const violations[QDB_NOPERATOR_RULES] = {
		[QDB_OPERATOR_RULE_HOLD] = "!before || after",
		[QDB_OPERATOR_RULE_AWAKE] = "!before || after",
		[QDB_OPERATOR_RULE_GUARD] = "must_keep",
		[QDB_OPERATOR_RULE_REMEMBER] = "must_keep",
		[QDB_OPERATOR_RULE_ONE_REQUEST] = "must_keep",
		[QDB_OPERATOR_RULE_NEW_SPEC] = "pod->exists ==",
		[QDB_OPERATOR_RULE_REAL_PODS] = "spec->",
		[QDB_OPERATOR_RULE_RECORD] = "!world.pods[i].votes",
		[QDB_OPERATOR_RULE_DEADLINE] = "QDB_OUTLOOK_PROGRESSING",
	};

	for (int rule = 0; rule < QDB_NOPERATOR_RULES; rule++)
	{
		bool		found = false;
		int			seed = 0;

		qdb_rule_off[rule] = true;
		while (!found && seed < 10 * SEEDS)
		{
			simulate(++seed);
			found = world.broken != NULL && strstr(world.broken, violations[rule]) != NULL;
		}
		qdb_rule_off[rule] = false;
		printf("# without rule %d, seed %d violates %s\n", rule, seed, found ? world.broken : "nothing");
		CHECK(found);
	}
}

/* ---- single cases ---- */

static void
lost_cluster_is_replaced_once_for_each_request(void)
{
	Spec		spec = usual;

	install(usual, 1);
	for (int cluster = 1; cluster <= 2; cluster++)
	{
		delete_claims(100);
		spec.patch++;
		submit(spec);
		world.stops = 0;
		run_until_idle();
		CHECK(decides(QDB_STEP_WAIT, "VolumeDeleted") && next.outlook == QDB_OUTLOOK_STALLED && world.stops == 0);
		release_deleted_claims();
		for (int i = 0; i < 300; i++)
			visit();
		CHECK(decides(QDB_STEP_WAIT, "DataLost") && world.cluster == cluster);
		CHECK(strstr(next.message, cluster == 1 ? "\"1\"" : "\"2\"") != NULL);
		spec.replace = cluster;
		submit(spec);
		run_until_idle();
		require_spec_in_effect();
		CHECK(promises_hold("cluster", cluster) && world.cluster == cluster + 1);
	}
}

static void
cluster_of_the_old_operator_is_guarded_before_its_turn(void)
{
	install(usual, 1);
	seen.objects.guarded = false;
	seen.cluster = (QdbSeenCluster) {.postgres = 17};
	seen.wanted.chart[0] = 'x';
	seen.others_busy = true;
	CHECK(decides(QDB_STEP_GUARD, "Configuring") && strcmp(qdb_existing_cluster(&seen), "unknown") == 0);
	strcpy(seen.wanted.replace_cluster, "unknown");
	CHECK(!qdb_needs_guard(&seen));
}

static void
refused_pods_can_be_taken_back(void)
{
	for (int voters = 3; voters <= 5; voters += 2)
	{
		Spec		spec = usual;

		install(usual, 1);
		world.quota = 3;
		spec.voters = voters;
		spec.replicas = 5;
		submit(spec);
		run_until_idle();
		CHECK(strcmp(next.reason, "StepFailed") == 0 && !world.pending.exists);
		submit(usual);
		run_until_idle();
		require_spec_in_effect();
		CHECK(promises_hold("voters", voters) && world.stops == 0);
	}
}

static void
start_does_not_depend_on_replicas(void)
{
	Spec		spec = usual;

	spec.replicas = 5;
	install(spec, 1);
	spec.stopped = true;
	submit(spec);
	run_until_idle();
	world.quota = 3;
	submit(usual);
	run_until_idle();
	require_spec_in_effect();
	CHECK(promises_hold("start", 0));
}

static void
new_spec_replaces_a_failed_stop(void)
{
	Spec		spec = usual;

	install(usual, 1);
	world.secret_lost = spec.stopped = true;
	submit(spec);
	run_until_idle();
	CHECK(strcmp(next.reason, "StepFailed") == 0 && serves());
	spec.password = true;
	submit(spec);
	run_until_idle();
	require_spec_in_effect();
	CHECK(promises_hold("stop", 0) && strcmp(next.reason, "Stopped") == 0);
}

static void
members_get_more_time_than_a_pod_that_cannot_run(void)
{
	install(usual, 1);
	seen.release.completed = seen.pods[2].ready = false;
	seen.waited_seconds = QDB_BUSY_SECONDS - 1;
	CHECK(decides(QDB_STEP_WAIT, "Waiting"));
	seen.waited_seconds++;
	CHECK(decides(QDB_STEP_WAIT, "Blocked") && next.outlook == QDB_OUTLOOK_STALLED);
	seen.pods[2].running = false;
	strcpy(seen.pods[2].why, "no node has room");
	seen.waited_seconds = QDB_BLOCKED_SECONDS - 1;
	CHECK(decides(QDB_STEP_WAIT, "Waiting"));
	seen.waited_seconds++;
	CHECK(decides(QDB_STEP_WAIT, "Blocked") && strstr(next.message, "no node has room") != NULL);
}

static void
interrupted_check_is_no_refusal(void)
{
	install(usual, 1);
	seen.wanted.spec[0] = 'x';
	seen.failed[QDB_STEP_CHECK] = "Helm timed out";
	CHECK(decides(QDB_STEP_WAIT, "Refused"));
	seen.check_interrupted = true;
	CHECK(decides(QDB_STEP_WAIT, "StepFailed"));
}

static void
request_that_cannot_be_lowered_blocks_nothing(void)
{
	install(usual, 1);
	strcpy(seen.objects.large_claim, "data-db-0");
	CHECK(decides(QDB_STEP_CANCEL_GROWTH, "GrowingVolumes"));
	seen.failed[QDB_STEP_CANCEL_GROWTH] = "field can not be less than previous value";
	CHECK(decides(QDB_STEP_WAIT, "Running"));
}

static const Test tests[] = {
	TEST(faults_break_no_promise),
	TEST(every_rule_is_needed),
	TEST(lost_cluster_is_replaced_once_for_each_request),
	TEST(cluster_of_the_old_operator_is_guarded_before_its_turn),
	TEST(refused_pods_can_be_taken_back),
	TEST(start_does_not_depend_on_replicas),
	TEST(new_spec_replaces_a_failed_stop),
	TEST(members_get_more_time_than_a_pod_that_cannot_run),
	TEST(interrupted_check_is_no_refusal),
	TEST(request_that_cannot_be_lowered_blocks_nothing),
};

int
main(void)
{
	return run_tests(tests, (int) (sizeof(tests) / sizeof(tests[0])));
}
