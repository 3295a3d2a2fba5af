/*-------------------------------------------------------------------------
 *
 * test_citus_error.c
 *		Unit tests of the SQLSTATEs that replace those of Citus.
 *
 *-------------------------------------------------------------------------
 */
#include <stdio.h>
#include <string.h>

#include "core/shards/citus_error.h"
#include "core/state/state.h"
#include "fixture.h"

static bool
becomes(const char *sqlstate, const char *message, const char *expected)
{
	const char *actual = qdb_citus_sqlstate(sqlstate, message);

	return actual != NULL && strcmp(actual, expected) == 0;
}

static void
only_a_known_rollback_invites_a_retry(void)
{
	CHECK(becomes("XX000", "statement was rolled back because the session had to move to another server", "40001"));
	CHECK(becomes("CIINF", "Query could not find the intermediate result file", "40001"));
	CHECK(becomes("XX000", "lost connection to the server, outcome of the statement is unknown", "08006"));
	CHECK(becomes("XX000", "postmaster was shut down, exiting", "08007"));
}

static void
other_errors_keep_their_code(void)
{
	CHECK(qdb_citus_sqlstate("XX000", "duplicate key value violates unique constraint") == NULL);
	CHECK(qdb_citus_sqlstate("XX000", "") == NULL);
	CHECK(qdb_citus_sqlstate("P0001", "lost connection to the server") == NULL);
	CHECK(qdb_citus_sqlstate("58P01", "could not open file \"base/5/1259\"") == NULL);
}

static const Test tests[] = {
	TEST(only_a_known_rollback_invites_a_retry),
	TEST(other_errors_keep_their_code),
};

int
main(void)
{
	return run_tests(tests, (int) (sizeof(tests) / sizeof(tests[0])));
}
