/*-------------------------------------------------------------------------
 *
 * test_standby_wait.c
 *		Unit tests of when commits wait for a standby that has no vote.
 *
 *-------------------------------------------------------------------------
 */
#include <stdio.h>
#include <string.h>

#include "core/wal/standby_wait.h"
#include "fixture.h"

static QdbState state;

/* Three members, of which the others are learners. */
static QdbStandbyWaitStep
step_with(uint32_t voters, uint32_t *fewest)
{
	state.nmembers = 3;
	for (uint32_t i = 0; i < state.nmembers; i++)
		state.members[i].role = i < voters ? QDB_ROLE_VOTER : QDB_ROLE_LEARNER;
	return qdb_standby_wait_step(&state, fewest);
}

static void
an_adoption_waits_until_a_second_node_votes(void)
{
	uint32_t	fewest = 1;

	CHECK(step_with(1, &fewest) == QDB_STANDBY_WAIT_HOLD);
	CHECK(step_with(2, &fewest) == QDB_STANDBY_WAIT_END);
}

static void
a_dissolution_waits_once_one_voter_is_left(void)
{
	uint32_t	fewest = 3;

	CHECK(step_with(3, &fewest) == QDB_STANDBY_WAIT_IDLE);
	CHECK(step_with(2, &fewest) == QDB_STANDBY_WAIT_IDLE);
	CHECK(step_with(1, &fewest) == QDB_STANDBY_WAIT_HOLD);
	CHECK(step_with(2, &fewest) == QDB_STANDBY_WAIT_END);
}

static void
asynchronous_durability_ends_the_wait(void)
{
	uint32_t	fewest = 1;

	state.settings.async = true;
	CHECK(step_with(1, &fewest) == QDB_STANDBY_WAIT_END);
	state.settings.async = false;
}

static void
a_learner_is_awaited_from_its_catching_up_until_its_vote_holds(void)
{
	uint32_t	fewest = 1;

	(void) step_with(1, &fewest);
	CHECK(!qdb_learner_wait_step(&state, false, false));
	CHECK(qdb_learner_wait_step(&state, false, true));
	CHECK(qdb_learner_wait_step(&state, true, false));
	(void) step_with(2, &fewest);
	state.change_open = true;
	CHECK(qdb_learner_wait_step(&state, true, false));
	state.change_open = false;
	CHECK(!qdb_learner_wait_step(&state, true, true));
	state.members[1].witness = true;
	CHECK(qdb_learner_wait_step(&state, true, false));
	state.members[2].role = QDB_ROLE_REPLICA;
	CHECK(!qdb_learner_wait_step(&state, true, false));
	state.members[1].witness = false;
}

static const Test tests[] = {
	TEST(a_learner_is_awaited_from_its_catching_up_until_its_vote_holds),
	TEST(an_adoption_waits_until_a_second_node_votes),
	TEST(a_dissolution_waits_once_one_voter_is_left),
	TEST(asynchronous_durability_ends_the_wait),
};

int
main(void)
{
	return run_tests(tests, (int) (sizeof(tests) / sizeof(tests[0])));
}
