/*-------------------------------------------------------------------------
 *
 * test_operator.c
 *		Unit tests of the Kubernetes operator's decisions.
 *
 *-------------------------------------------------------------------------
 */
#include <stdio.h>
#include <string.h>

#include "core/operator/next_step.h"
#include "core/state/state.h"
#include "fixture.h"
#include "operator_world.h"
#include "operator_loop.h"

#define SEEDS		300

/* ---- killing the operator ---- */

#define FROM_USUAL(...)	{.voters = 3,.replicas = 3,.postgres = 17,.limit = 5,.size = 1, __VA_ARGS__}
#pragma GCC diagnostic ignored "-Woverride-init"

static const struct
{
	const char *name;
	Spec		before;
	Spec		after;
	int			stops;			/* of ready pods */
}			changes[] = {
	{"reload", FROM_USUAL(), FROM_USUAL(.work_mem = 1), 0},
	{"raised limit", FROM_USUAL(), FROM_USUAL(.limit = 6), 3},
	{"lowered limit", FROM_USUAL(), FROM_USUAL(.limit = 4), 6},
	{"more replicas", FROM_USUAL(), FROM_USUAL(.replicas = 5), 0},
	{"fewer replicas", FROM_USUAL(.replicas = 5), FROM_USUAL(), 2},
	{"more voters", FROM_USUAL(), FROM_USUAL(.voters = 5,.replicas = 5), 0},
	{"fewer voters", FROM_USUAL(.voters = 5,.replicas = 5), FROM_USUAL(.voters = 1,.replicas = 1), 4},
	{"new witness", FROM_USUAL(), FROM_USUAL(.voters = 2,.replicas = 2,.witness = true), 1},
	{"no witness", FROM_USUAL(.voters = 2,.replicas = 2,.witness = true), FROM_USUAL(), 1},
	{"growth", FROM_USUAL(), FROM_USUAL(.size = 2), 0},
	{"image", FROM_USUAL(.voters = 2,.witness = true), FROM_USUAL(.voters = 2,.witness = true,.patch = 1), 4},
	{"stop", FROM_USUAL(), FROM_USUAL(.stopped = true), 3},
	{"installation", FROM_USUAL(.stopped = true), FROM_USUAL(), 0},
	{"upgrade", FROM_USUAL(), FROM_USUAL(.postgres = 18,.upgrade_image = true), 6},
};

static void
every_change_survives_a_kill_at_every_write(void)
{
	for (size_t i = 0; i < sizeof(changes) / sizeof(changes[0]); i++)
	{
		/* The last round has more kills than writes, and so is the change without a kill. */
		for (int write = 1; write <= world.writes + 1 || write == 1; write++)
		{
			install(changes[i].before, (uint64_t) write);
			world.spec = changes[i].after;
			world.kill_at = write;
			run_until_idle();
			require_spec_in_effect();
			REQUIRE(world.stops == changes[i].stops);
			CHECK(promises_hold(changes[i].name, write));
		}
	}
}

/* The spec changes again before a change is complete, also while the operator is dead. */
static void
random_changes_and_kills_keep_the_promises(void)
{
	for (int seed = 1; seed <= SEEDS; seed++)
	{
		install(usual, (uint64_t) seed);
		world.kill_chance = 10;
		for (int edit = 0; edit < 8; edit++)
		{
			Spec		before = world.spec;

			edit_at_random(&world.spec);
			while (chance(90))
				visit();
			before.size = world.spec.size;
			if (chance(30))
				world.spec = before;
		}
		world.spec.invalid = world.spec.stopped = false;
		world.chart = chance(20);
		run_until_idle();
		require_spec_in_effect();
		CHECK(promises_hold("seed", seed));
	}
}

/* Whenever the spec is taken back, the result is a working cluster of one version or the other. */
static void
upgrade_is_canceled_only_before_it_can_begin(void)
{
	int			canceled = 0;

	for (int seed = 1; seed <= 100; seed++)
	{
		install(usual, (uint64_t) seed);
		world.spec.postgres = 18;
		world.spec.upgrade_image = true;
		for (int i = 0; i < seed / 2; i++)
			visit();
		world.spec = usual;
		run_until_idle();
		canceled += world.postgres == 17;
		if (world.postgres == 18)
		{
			REQUIRE(next.outlook == QDB_OUTLOOK_STALLED && serves());
			world.spec.postgres = 18;
			run_until_idle();
		}
		require_spec_in_effect();
		CHECK(promises_hold("seed", seed));
	}
	CHECK(canceled > 10 && canceled < 90);
}

/* ---- single decisions ---- */

static void
idle_cluster_causes_no_step_even_in_a_failover(void)
{
	install(usual, 1);
	world.pods[world.primary].ready = false;
	world.pods[world.primary].unready_seconds = 1000;
	observe(&seen);
	CHECK(decides(QDB_STEP_WAIT, "Unavailable"));
	run_until_idle();
	CHECK(world.writes == 0 && next.outlook == QDB_OUTLOOK_READY);
}

static void
invalid_spec_stops_no_pod(void)
{
	install(usual, 1);
	world.spec.invalid = true;
	world.spec.patch = world.spec.size = 2;
	run_until_idle();
	CHECK(decides(QDB_STEP_WAIT, "Refused") && world.stops == 0 && world.deployed.number == 1);
	world.spec = usual;
	run_until_idle();
	require_spec_in_effect();
	CHECK(promises_hold("corrected", 0) && world.stops == 0);
}

static void
template_that_cannot_run_costs_one_standby(void)
{
	install(usual, 1);
	world.spec.too_large = true;
	run_until_idle();
	CHECK(world.stops == 1 && world.switchovers == 0 && serves());
	world.spec = usual;
	run_until_idle();
	require_spec_in_effect();
	CHECK(promises_hold("corrected", 0) && world.stops == 1);
}

static void
update_has_one_switchover(void)
{
	for (int primary = 0; primary < 3; primary++)
	{
		install(usual, 1);
		world.primary = primary;
		world.spec.patch = 1;
		run_until_idle();
		CHECK(world.stops == 3 && world.switchovers == 1 && world.cuts == 0);
	}
}

static void
no_pod_is_evicted_from_a_weak_cluster(void)
{
	install(usual, 1);
	seen.pods[2].outdated = true;
	CHECK(decides(QDB_STEP_DRAIN_POD, "ReplacingPods") && next.pod == 2);
	strcpy(seen.cluster.drained_pod, seen.pods[2].name);
	CHECK(decides(QDB_STEP_EVICT_POD, "ReplacingPods") && next.pod == 2);
	seen.cluster.restarting = true;
	CHECK(decides(QDB_STEP_WAIT, "Restarting"));
	seen.cluster.paused = true;
	CHECK(decides(QDB_STEP_WAIT, "Waiting") && strstr(next.message, "paused") != NULL);
	seen.cluster.paused = false;
	seen.cluster.can_lose = 0;
	CHECK(decides(QDB_STEP_WAIT, "Waiting") && strstr(next.message, "one more voter") != NULL);
	seen.pods[2].ready = false;
	seen.pods[2].unready_seconds = QDB_BROKEN_SECONDS - 1;
	CHECK(decides(QDB_STEP_WAIT, "Waiting"));
	seen.pods[2].unready_seconds++;
	CHECK(decides(QDB_STEP_DELETE_POD, "ReplacingPods"));

	/* The pod is only drained, and another voter is down. */
	seen.pods[2].in_quorum = true;
	seen.cluster.in_quorum = 2;
	CHECK(decides(QDB_STEP_WAIT, "Waiting"));
	seen.cluster.in_quorum = 3;
	CHECK(decides(QDB_STEP_DELETE_POD, "ReplacingPods"));
}

static void
pods_that_may_vote_are_replaced_one_at_a_time(void)
{
	install(usual, 1);
	for (int i = 0; i < 3; i++)
		seen.pods[i].outdated = seen.pods[i].sidecar_fails = true;
	strcpy(seen.cluster.drained_pod, seen.pods[2].name);
	CHECK(decides(QDB_STEP_DELETE_POD, "ReplacingPods") && next.pod == 2);
	seen.cluster.drained_pod[0] = '\0';
	seen.pods[1].ready = seen.pods[2].ready = false;
	seen.pods[1].unready_seconds = QDB_BROKEN_SECONDS;
	seen.pods[2].terminating = true;
	CHECK(decides(QDB_STEP_WAIT, "Waiting"));
	seen.pods[2].terminating = seen.pods[2].outdated = false;
	CHECK(decides(QDB_STEP_WAIT, "Waiting"));
	seen.npods = 2;
	CHECK(decides(QDB_STEP_WAIT, "Waiting"));
	seen.cluster.primary[0] = '\0';
	CHECK(decides(QDB_STEP_DELETE_POD, "ReplacingPods") && next.pod == 1);
}

static void
configuration_for_the_new_image_does_not_block_it(void)
{
	install(usual, 1);
	seen.release.completed = false;
	strcpy(seen.cluster.reload_error, "no such library");
	CHECK(decides(QDB_STEP_WAIT, "ReloadFailed"));
	seen.pods[1].outdated = true;
	CHECK(decides(QDB_STEP_DRAIN_POD, "ReplacingPods"));
}

static void
clusters_take_turns_with_a_new_chart(void)
{
	install(usual, 1);
	world.chart = 1;
	observe(&seen);
	seen.others_busy = true;
	CHECK(decides(QDB_STEP_WAIT, "Running"));
	seen.others_busy = false;
	CHECK(decides(QDB_STEP_CHECK, "Checking"));
	seen.objects.sleeps = true;
	seen.objects.replicas = seen.npods = 0;
	CHECK(decides(QDB_STEP_WAIT, "Asleep") && next.outlook == QDB_OUTLOOK_READY);
}

static void
reach_passed_check(void)
{
	while (observe(&seen), seen.check.state != QDB_CHECK_PASSED)
		visit();
}

static void
other_major_version_needs_the_right_image(void)
{
	install(usual, 1);
	world.spec.postgres = 18;
	reach_passed_check();
	CHECK(decides(QDB_STEP_WAIT, "Refused") && strstr(next.message, "set upgradeImage") != NULL);
	seen.wanted.upgrade_image = true;
	CHECK(decides(QDB_STEP_APPLY, "Upgrading") && next.applied.upgrade_from == 17 && next.applied.postgres == 18);
	seen.upgrade_check.postgres = 16;
	CHECK(decides(QDB_STEP_WAIT, "Refused") && strstr(next.message, "from PostgreSQL 17 to 18") != NULL);
	seen.wanted.voters = 5;
	CHECK(decides(QDB_STEP_WAIT, "Refused") && strstr(next.message, "voters") != NULL);
	seen.wanted.sleeps = true;
	CHECK(decides(QDB_STEP_WAIT, "Refused") && strstr(next.message, "sleep.after") != NULL);
	seen.check.postgres = 16;
	CHECK(decides(QDB_STEP_WAIT, "Refused") && strstr(next.message, "data is of version 17") != NULL);
}

static void
failed_helm_run_is_undone(void)
{
	install(usual, 1);
	world.spec.size = 2;
	reach_passed_check();
	seen.failed[QDB_STEP_APPLY] = "quota exceeded";
	CHECK(decides(QDB_STEP_WAIT, "StepFailed") && strcmp(next.message, "quota exceeded") == 0);
	seen.release.dirty = true;
	CHECK(decides(QDB_STEP_REAPPLY, "Repairing") && strcmp(next.applied.spec, seen.release.applied.spec) == 0);
}

static void
failed_repair_does_not_block_a_new_spec(void)
{
	install(usual, 1);
	world.deployed.dirty = true;
	observe(&seen);
	seen.failed[QDB_STEP_REAPPLY] = "set app.password";
	CHECK(decides(QDB_STEP_WAIT, "StepFailed"));
	seen.wanted.spec[0] = 'x';
	CHECK(decides(QDB_STEP_CHECK, "Checking"));
}

static void
failed_start_does_not_block_a_new_spec(void)
{
	install(usual, 1);
	world.spec.stopped = true;
	run_until_idle();
	world.spec.stopped = false;
	observe(&seen);
	seen.failed[QDB_STEP_REAPPLY] = "service account is not allowed";
	CHECK(decides(QDB_STEP_WAIT, "StepFailed"));
	seen.wanted.spec[0] = 'x';
	CHECK(decides(QDB_STEP_CHECK, "Checking"));
	seen.check.state = QDB_CHECK_PASSED;
	seen.check.postgres = 17;
	CHECK(decides(QDB_STEP_APPLY, "Applying") && !next.applied.stopped && next.applied.replicas == 3);
	seen.wanted.voters = 5;
	CHECK(decides(QDB_STEP_WAIT, "Refused"));
	seen.wanted.voters = 3;
	seen.check.postgres = 18;
	seen.cluster.postgres = 0;
	CHECK(decides(QDB_STEP_WAIT, "Refused"));
	seen.failed[QDB_STEP_REAPPLY] = NULL;
	CHECK(decides(QDB_STEP_REAPPLY, "Starting"));
}

static void
adoption_keeps_the_pods_and_respects_other_runs(void)
{
	install((Spec) FROM_USUAL(.voters = 5,.replicas = 6), 1);
	world.spec = usual;
	reach_passed_check();
	seen.release = (QdbSeenRelease) {.exists = true};
	CHECK(decides(QDB_STEP_APPLY, "Applying") && next.applied.replicas == 6);
	seen.release.pending = true;
	CHECK(decides(QDB_STEP_WAIT, "ReleaseBusy"));
	seen.release.doomed = true;
	CHECK(decides(QDB_STEP_WAIT, "Waiting"));
}

static void
label_belongs_to_one_revision(void)
{
	QdbApplied	applied = {"0123456789abcdef0123456789abcdef", "89abcdef", 32, true, 18, 17};
	QdbApplied	parsed;
	char		label[QDB_LABEL_SIZE];

	qdb_format_applied(&applied, 999999999, label);
	CHECK(strcmp(label, "0123456789abcdef0123456789abcdef.89abcdef.32.1.18.17.999999999") == 0);
	CHECK(qdb_parse_applied(label, 999999999, &parsed) && strcmp(parsed.spec, applied.spec) == 0);
	CHECK(parsed.replicas == 32 && parsed.stopped && parsed.postgres == 18 && parsed.upgrade_from == 17);
	CHECK(!qdb_parse_applied(label, 7, &parsed) && !qdb_parse_applied("", 0, &parsed));
	CHECK(!qdb_parse_applied("a.b.3.0.17.0.1x", 1, &parsed));
	qdb_format_applied(&(QdbApplied) {.replicas = 3}, 1, label);
	CHECK(qdb_parse_applied(label, 1, &parsed) && parsed.replicas == 3);
}

static void
quantities_are_parsed(void)
{
	CHECK(qdb_parse_quantity("1Gi") == 1073741824 && qdb_parse_quantity("1536Mi") == qdb_parse_quantity("1.5Gi"));
	CHECK(qdb_parse_quantity("10G") == 1e10 && qdb_parse_quantity("2k") == 2000 && qdb_parse_quantity("7") == 7);
	CHECK(qdb_parse_quantity("250m") == 0.25 && qdb_parse_quantity("1181116006400m") == qdb_parse_quantity("1.1Gi"));
	CHECK(qdb_parse_quantity("") < 0 && qdb_parse_quantity("1GB") < 0 && qdb_parse_quantity("1.2.3") < 0);
}

static const Test tests[] = {
	TEST(every_change_survives_a_kill_at_every_write),
	TEST(random_changes_and_kills_keep_the_promises),
	TEST(upgrade_is_canceled_only_before_it_can_begin),
	TEST(idle_cluster_causes_no_step_even_in_a_failover),
	TEST(invalid_spec_stops_no_pod),
	TEST(template_that_cannot_run_costs_one_standby),
	TEST(update_has_one_switchover),
	TEST(no_pod_is_evicted_from_a_weak_cluster),
	TEST(pods_that_may_vote_are_replaced_one_at_a_time),
	TEST(configuration_for_the_new_image_does_not_block_it),
	TEST(clusters_take_turns_with_a_new_chart),
	TEST(other_major_version_needs_the_right_image),
	TEST(failed_helm_run_is_undone),
	TEST(failed_repair_does_not_block_a_new_spec),
	TEST(failed_start_does_not_block_a_new_spec),
	TEST(adoption_keeps_the_pods_and_respects_other_runs),
	TEST(label_belongs_to_one_revision),
	TEST(quantities_are_parsed),
};

int
main(void)
{
	return run_tests(tests, (int) (sizeof(tests) / sizeof(tests[0])));
}
