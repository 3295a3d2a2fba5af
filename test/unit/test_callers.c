/*-------------------------------------------------------------------------
 *
 * test_callers.c
 *		The recorded epochs of calling clusters, and a simulation of two-phase commit with them (I19).
 *
 * In each schedule the calling cluster fails over at random.  Its former primaries and a replica keep
 * running recovery, and proposals are delayed and repeated.  The worker fails over through a snapshot.
 * The test also removes each rule in turn, and then expects a violation.
 *
 *-------------------------------------------------------------------------
 */
#include <stdio.h>
#include <string.h>

#include "core/link/callers.h"
#include "core/state/level.h"
#include "core/router/request.h"
#include "core/rules.h"
#include "fixture.h"

#define EPOCHS			4
#define TRANSACTIONS	32
#define STEPS			300
#define SEEDS			300
#define CALLER			"99999999-2222-3333-4444-555555555555"

bool		qdb_rule_off[QDB_NCALLER_RULES];

typedef struct Transaction
{
	uint64_t	epoch;
	bool		running;
	bool		prepared;
	bool		decided;		/* to commit, on a quorum of the caller */
} Transaction;

static Transaction transactions[TRANSACTIONS];
static int	ntransactions;
static uint64_t epoch;
static bool proposed[EPOCHS + 1];
static int	ncommitted;
static bool violated;

static void
start_cluster(void)
{
	init_cluster();
	s.level = QDB_LEVEL;
}

static QdbResult
apply(uint8_t type, const char *cluster_id, uint64_t number)
{
	command(type);
	snprintf(c.value, sizeof(c.value), "%s", cluster_id);
	c.number = number;
	return qdb_state_apply(&s, &c);
}

static bool
admit(uint64_t caller)
{
	QdbCallerVerdict verdict = qdb_judge_caller(qdb_recorded_caller_epoch(&s.callers, CALLER), caller);

	proposed[caller] |= verdict == QDB_CALLER_UNRECORDED;
	return verdict == QDB_CALLER_CURRENT;
}

/* A node knows the decisions up to its own epoch.  The replica, which has epoch 0, lags and knows none. */
static void
recover(uint64_t caller, Transaction *t)
{
	if (!t->prepared || (t->running && t->epoch == caller))
		return;
	if (t->decided && t->epoch <= caller)
	{
		t->prepared = false;
		ncommitted++;
	}
	else if (admit(caller))
	{
		violated |= t->decided || (t->running && t->epoch == epoch);
		t->prepared = false;
	}
}

static void
step(void)
{
	uint64_t	caller = next_random() % (epoch + 1);
	Transaction *t = &transactions[next_random() % (ntransactions + 1) % TRANSACTIONS];
	uint32_t	choice = next_random() % 100;

	if (choice < 3)
		epoch += epoch < EPOCHS;
	else if (choice < 4)
	{
		CHECK(qdb_state_decode(bytes, round_trip_state(), &decoded));
		s = decoded;
	}
	else if (choice < 30 && proposed[caller])
		(void) apply(QDB_CMD_CALLER_EPOCH, CALLER, caller);
	else if (choice < 55 && caller != 0 && ntransactions < TRANSACTIONS && admit(caller))
		transactions[ntransactions++] = (Transaction) {.epoch = caller,.running = true,.prepared = true};
	else if (choice < 75 && t->running)
	{
		t->decided = t->epoch == epoch && next_random() % 4 != 0;
		t->running = false;
	}
	else
		recover(caller, t);
}

static bool
finds_violation(void)
{
	violated = false;
	for (int seed = 0; seed < SEEDS && !violated; seed++)
	{
		start_cluster();
		memset(transactions, 0, sizeof(transactions));
		memset(proposed, 0, sizeof(proposed));
		ntransactions = 0;
		epoch = 1;
		for (int i = 0; i < STEPS; i++)
			step();
	}
	return violated;
}

static void
no_schedule_tears_a_transaction(void)
{
	CHECK(!finds_violation());
	CHECK(ncommitted > SEEDS);
}

static void
each_removed_rule_is_detected(void)
{
	for (int rule = 0; rule < QDB_NCALLER_RULES; rule++)
	{
		qdb_rule_off[rule] = true;
		CHECK(finds_violation());
		qdb_rule_off[rule] = false;
	}
}

static void
a_full_table_keeps_its_entries(void)
{
	char		id[QDB_CALLER_ID_SIZE];

	start_cluster();
	for (int i = 0; i < QDB_MAX_CALLERS; i++)
	{
		snprintf(id, sizeof(id), "%036d", i);
		CHECK(apply(QDB_CMD_CALLER_EPOCH, id, 5) == QDB_OK);
	}
	round_trip_state();
	CHECK(apply(QDB_CMD_CALLER_EPOCH, CALLER, 1) == QDB_TOO_MANY);
	CHECK(apply(QDB_CMD_CALLER_EPOCH, id, 6) == QDB_OK);
	CHECK(apply(QDB_CMD_CALLER_EPOCH, id, 6) == QDB_UNCHANGED && apply(QDB_CMD_CALLER_EPOCH, id, 2) == QDB_UNCHANGED);
	CHECK(apply(QDB_CMD_CALLER_FORGET, "000000000000000000000000000000000007", 0) == QDB_OK);
	CHECK(apply(QDB_CMD_CALLER_FORGET, "000000000000000000000000000000000007", 0) == QDB_UNCHANGED);
	CHECK(apply(QDB_CMD_CALLER_EPOCH, CALLER, 1) == QDB_OK);
	CHECK(qdb_recorded_caller_epoch(&s.callers, id) == 6 && qdb_recorded_caller_epoch(&s.callers, CALLER) == 1);
	round_trip_state();
}

static void
bad_commands_are_refused(void)
{
	init_cluster();
	CHECK(apply(QDB_CMD_CALLER_EPOCH, CALLER, 1) == QDB_OLD_MEMBERS);
	start_cluster();
	CHECK(apply(QDB_CMD_CALLER_EPOCH, "", 1) == QDB_BAD_VALUE);
	CHECK(apply(QDB_CMD_CALLER_EPOCH, CALLER "x", 1) == QDB_BAD_VALUE);
	CHECK(apply(QDB_CMD_CALLER_EPOCH, CALLER, 0) == QDB_BAD_VALUE);
	CHECK(s.callers.count == 0);
}

static void
remote_commits_are_recognized(void)
{
	CHECK(qdb_may_commit_remotely(" /* x */ Update t SET x = 1", 'I') && qdb_may_commit_remotely("-- x\nCALL p()", 'I'));
	CHECK(!qdb_may_commit_remotely("SELECT 'insert'", 'I') && !qdb_may_commit_remotely("", 'I'));
	CHECK(qdb_may_commit_remotely("end", 'T') && qdb_may_commit_remotely(";COMMIT", 'E'));
	CHECK(!qdb_may_commit_remotely("INSERT INTO t DEFAULT VALUES", 'T') && !qdb_may_commit_remotely("ROLLBACK", 'T'));
}

static const Test tests[] = {
	TEST(no_schedule_tears_a_transaction),
	TEST(each_removed_rule_is_detected),
	TEST(a_full_table_keeps_its_entries),
	TEST(bad_commands_are_refused),
	TEST(remote_commits_are_recognized),
};

int
main(void)
{
	return run_tests(tests, (int) (sizeof(tests) / sizeof(tests[0])));
}
