/*
 * test_failure_detector.c
 *	Unit tests of the adaptive failure detector.
 */
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include "core/election/failover.h"
#include "core/state/state.h"

#include "fixture.h"

/* Frames every 100 ms for some seconds. */
static int64_t
hear(int64_t longest_us, int seconds)
{
	for (int i = 0; i < 10 * seconds; i++)
		longest_us = qdb_longest_gap(longest_us, 100 * MS);
	return longest_us;
}

static void
regular_heartbeats_shorten_the_timeout(void)
{
	int64_t		longest = hear(0, 1);

	CHECK(qdb_failure_timeout_ms(0, 500) == 500);
	CHECK(qdb_failure_timeout_ms(longest, 500) == 500);
	longest = hear(longest, 120);
	CHECK(qdb_failure_timeout_ms(longest, 500) == 300);
	CHECK(qdb_failure_timeout_ms(longest, 10000) == 6000);
	CHECK(qdb_failure_timeout_ms(longest, 100) == 100);
}

static void
a_stall_is_remembered(void)
{
	int64_t		longest = qdb_longest_gap(hear(0, 120), 400 * MS);

	CHECK(qdb_failure_timeout_ms(hear(longest, 20), 500) == 500);
	CHECK(qdb_failure_timeout_ms(hear(longest, 200), 500) == 300);
}

static void
gaps_of_any_length_are_accepted(void)
{
	int64_t		longest = qdb_longest_gap(hear(0, 10), INT64_MAX);

	CHECK(qdb_failure_timeout_ms(longest, 500) == 500);
	CHECK(qdb_failure_timeout_ms(longest, UINT32_MAX) <= UINT32_MAX);
	CHECK(qdb_longest_gap(longest, INT64_MIN) == longest);
	CHECK(qdb_longest_gap(longest, 0) == longest);
}

static const Test tests[] = {
	TEST(regular_heartbeats_shorten_the_timeout),
	TEST(a_stall_is_remembered),
	TEST(gaps_of_any_length_are_accepted),
};

int
main(void)
{
	return run_tests(tests, (int) (sizeof(tests) / sizeof(tests[0])));
}
