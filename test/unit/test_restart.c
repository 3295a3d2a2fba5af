/*-------------------------------------------------------------------------
 *
 * test_restart.c
 *		The steps of a rolling restart, and a simulation of them (I20).
 *
 * In each schedule, members decide by outdated heartbeats, their commands are delayed
 * and repeated, members crash, the primary changes, and the operator cancels and begins again.
 * The test also removes each rule in turn, and then expects a violation.
 *
 *-------------------------------------------------------------------------
 */
#include <stdio.h>
#include <string.h>

#include "core/state/level.h"
#include "core/config/restart.h"
#include "core/rules.h"
#include "fixture.h"

#define NODES		3
#define STEPS		2000
#define SEEDS		150

bool		qdb_rule_off[QDB_NCORE_RULES];

typedef struct Node
{
	int64_t		started_us;
	bool		stopped;		/* by the rolling restart */
	bool		crashed;
	bool		proposing;
	QdbCommand	proposal;
	bool		seems_down[NODES + 1];
} Node;

static Node nodes[NODES + 1];

/* Commands whose sender no longer waits for them.  They can take effect at any time, and repeatedly. */
static QdbCommand late[NODES + 1];
static bool violated;
static int	ncompleted;

static uint64_t
primary(void)
{
	return qdb_current_grant(&s)->holder;
}

static void
make_primary(uint64_t id)
{
	QdbGrant   *grant = (QdbGrant *) qdb_current_grant(&s);

	grant->epoch = ++s.epoch;
	grant->holder = id;
	grant->opened = true;
}

static void
start_cluster(void)
{
	make_cluster(NODES);
	s.level = QDB_LEVEL;
	make_primary(1);
	memset(nodes, 0, sizeof(nodes));
	memset(late, 0, sizeof(late));
}

static bool
is_up(uint64_t id)
{
	return !nodes[id].stopped && !nodes[id].crashed;
}

static QdbRestartView
view_of(uint64_t id)
{
	QdbRestartView view = {.self = id,.started_us = nodes[id].started_us,.primary = id == primary(),
	.eligible = true,.caught_up = true,.pending = next_random() % 2 == 0};

	for (uint64_t other = 1; other <= NODES; other++)
	{
		if (!nodes[id].seems_down[other])
			view.working[view.nworking++] = other;
	}
	return view;
}

static QdbCommand
step_command(const char *step, uint64_t id)
{
	QdbCmdRestart args = qdb_restart_step_args(&s, step);

	args.member = id;
	args.started_us = nodes[id].started_us;
	return qdb_pack_restart(&args);
}

static QdbResult
apply_step(const char *step, uint64_t id)
{
	c = strcmp(step, QDB_RESTART_BEGIN) == 0 ? qdb_begin_restart_command(&s, false) : step_command(step, id);
	return qdb_state_apply(&s, &c);
}

static void
give_up(uint64_t id)
{
	if (nodes[id].proposing)
		late[id] = nodes[id].proposal;
	nodes[id].proposing = false;
}

static void
propose(uint64_t id, const char *step)
{
	Node	   *node = &nodes[id];

	node->proposal = step_command(step, id);
	node->proposing = true;
}

static void
decide(uint64_t id, uint64_t other)
{
	static const char *const names[] = {
		[QDB_RESTART_STEP_PASS] = QDB_RESTART_PASS,[QDB_RESTART_STEP_TAKE] = QDB_RESTART_TAKE,
		[QDB_RESTART_STEP_DONE] = QDB_RESTART_DONE,[QDB_RESTART_STEP_YIELD] = QDB_RESTART_YIELD,
		[QDB_RESTART_STEP_END] = QDB_RESTART_END,[QDB_RESTART_STEP_GIVE_UP] = NULL
	};
	QdbRestartView view = view_of(id);
	QdbRestartStep step = qdb_restart_step(&s, &view);

	if (!is_up(id) || nodes[id].proposing)
		return;
	if (step == QDB_RESTART_STEP_SWITCH_OVER && is_up(other))
		make_primary(other);
	else if (names[step] != NULL)
		propose(id, names[step]);
	ncompleted += step == QDB_RESTART_STEP_END;
	for (uint64_t i = 1; step == QDB_RESTART_STEP_TAKE && i <= NODES; i++)
		violated |= nodes[id].seems_down[i];
}

static void
deliver(uint64_t id, bool repeat)
{
	QdbResult	result = qdb_state_apply(&s, &nodes[id].proposal);

	if (repeat)
		give_up(id);
	nodes[id].proposing = false;
	if (strcmp(nodes[id].proposal.value, QDB_RESTART_TAKE) != 0 || (result != QDB_OK && result != QDB_UNCHANGED))
		return;
	for (uint64_t i = 1; i <= NODES; i++)
		violated |= nodes[i].stopped;
	violated |= id == primary();
	nodes[id].stopped = true;
}

static void
step(void)
{
	uint64_t	id = 1 + next_random() % NODES;
	uint64_t	other = 1 + next_random() % NODES;
	uint32_t	choice = next_random() % 200;

	if (choice < 1)
		(void) apply_step(QDB_RESTART_END, id);
	else if (choice < 2 && id != primary())
	{
		give_up(id);
		nodes[id].crashed = true;
	}
	else if (choice < 5 && is_up(id))
		make_primary(id);
	else if (choice < 15)
	{
		c = qdb_begin_restart_command(&s, other != 1);
		(void) qdb_state_apply(&s, &c);
	}
	else if (choice < 40)
		give_up(id);
	else if (choice < 55 && !is_up(id))
		nodes[id] = (Node) {.started_us = nodes[id].started_us + 1};
	else if (choice < 70)
		nodes[id].seems_down[other] = id != other && !is_up(other);
	else if (choice < 80 && late[id].type != 0)
		(void) qdb_state_apply(&s, &late[id]);
	else if (choice < 150)
		decide(id, other);
	else if (nodes[id].proposing)
		deliver(id, other == 1);
}

static bool
finds_violation(void)
{
	violated = false;
	for (int seed = 0; seed < SEEDS && !violated; seed++)
	{
		start_cluster();
		for (int i = 0; i < STEPS; i++)
			step();
	}
	return violated;
}

static void
no_schedule_stops_two_members(void)
{
	CHECK(!finds_violation());
	CHECK(ncompleted > SEEDS);
}

static void
each_removed_restart_rule_is_detected(void)
{
	for (int rule = QDB_RULE_ONE_TURN; rule <= QDB_RULE_PRIMARY_NO_TURN; rule++)
	{
		qdb_rule_off[rule] = true;
		if (!finds_violation())
		{
			printf("# the removal of rule %d was not detected\n", rule);
			failed = true;
		}
		qdb_rule_off[rule] = false;
	}
}

static QdbRestartStep
step_of(uint64_t id, bool lowers, uint64_t replayed)
{
	QdbRestartView view = view_of(id);

	view.lowers = lowers;
	view.replayed = replayed;
	return qdb_restart_step(&s, &view);
}

static void
restart_node(uint64_t id)
{
	CHECK(apply_step(QDB_RESTART_TAKE, id) == QDB_OK);
	CHECK(apply_step(QDB_RESTART_DONE, id) == QDB_STALE);
	nodes[id].started_us++;
	CHECK(apply_step(QDB_RESTART_DONE, id) == QDB_OK);
}

static void
one_standby_restarts_with_lower_limits(void)
{
	start_cluster();
	CHECK(apply_step(QDB_RESTART_BEGIN, 1) == QDB_OK);
	CHECK(step_of(2, true, 0) == QDB_RESTART_STEP_NONE && step_of(1, true, 0) == QDB_RESTART_STEP_LOWER);
	c = step_command(QDB_RESTART_PASS, 0);
	c.report.end_lsn = 100;
	APPLY(QDB_OK);
	CHECK(step_of(2, true, 99) == QDB_RESTART_STEP_NONE && step_of(2, true, 100) == QDB_RESTART_STEP_TAKE);
	restart_node(2);
	round_trip_state();
	CHECK(decoded.operations.restart.replay_lsn == 100 && !qdb_awaits_restart(&decoded, 2) && qdb_awaits_restart(&decoded, 3));
	CHECK(step_of(3, true, 100) == QDB_RESTART_STEP_NONE && apply_step(QDB_RESTART_TAKE, 3) == QDB_STALE);
	CHECK(step_of(1, true, 0) == QDB_RESTART_STEP_SWITCH_OVER);

	/* A failover to a member with the old limits starts over. */
	make_primary(3);
	CHECK(step_of(3, true, 0) == QDB_RESTART_STEP_LOWER);
	make_primary(2);
	restart_node(3);
	restart_node(1);
	CHECK(step_of(2, false, 0) == QDB_RESTART_STEP_END);
}

static void
paused_standbys_do_not_stop_a_lowering(void)
{
	QdbRestartView view;

	start_cluster();
	CHECK(apply_step(QDB_RESTART_BEGIN, 1) == QDB_OK);
	c = step_command(QDB_RESTART_PASS, 0);
	c.report.end_lsn = 100;
	APPLY(QDB_OK);
	CHECK(apply_step(QDB_RESTART_TAKE, 3) == QDB_OK);
	nodes[3].started_us++;
	make_primary(2);

	view = view_of(3);
	view.eligible = view.caught_up = false;
	view.pending = true;
	view.replayed = 100;
	CHECK(qdb_restart_step(&s, &view) == QDB_RESTART_STEP_NONE);
	view.replayed = UINT64_MAX;
	CHECK(qdb_restart_step(&s, &view) == QDB_RESTART_STEP_DONE);
	CHECK(apply_step(QDB_RESTART_DONE, 3) == QDB_OK);

	c = step_command(QDB_RESTART_PASS, 0);
	c.report.end_lsn = 200;
	APPLY(QDB_OK);
	CHECK(qdb_restart_step(&s, &view) == QDB_RESTART_STEP_TAKE);
	s.members[2].priority = 0;
	CHECK(qdb_restart_step(&s, &view) == QDB_RESTART_STEP_NONE);
}

static void
two_voters_cannot_restart(void)
{
	uint64_t	working[] = {1, 2};
	char		why[QDB_REASON_SIZE];

	make_cluster(2);
	make_primary(1);
	CHECK(qdb_restart_must_wait(&s, working, 2, why) && strstr(why, "while a voter is down") != NULL);
	CHECK(apply_step(QDB_RESTART_BEGIN, 1) == QDB_OLD_MEMBERS);
}

static const Test tests[] = {
	TEST(no_schedule_stops_two_members),
	TEST(each_removed_restart_rule_is_detected),
	TEST(one_standby_restarts_with_lower_limits),
	TEST(paused_standbys_do_not_stop_a_lowering),
	TEST(two_voters_cannot_restart),
};

int
main(void)
{
	return run_tests(tests, (int) (sizeof(tests) / sizeof(tests[0])));
}
