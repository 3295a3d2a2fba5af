/*
 * test_libraries.c
 *	Test which libraries may keep state in a session.
 */
#include <stdio.h>
#include <string.h>

#include "core/router/libraries.h"
#include "core/state/state.h"

#include "fixture.h"

static void
a_list_names_files(void)
{
	CHECK(qdb_library_is_listed("$libdir/lo", "tcn, lo") && qdb_library_is_listed("/usr/lib/lo.so", "\"lo\",tcn"));
	CHECK(qdb_library_is_listed("uuid-ossp", "uuid-ossp") && qdb_library_is_listed("/usr/lib/postgis-3.so", "postgis"));
	CHECK(!qdb_library_is_listed("uuid-ossp", "uuid") && !qdb_library_is_listed("login_hook", "lo"));
	CHECK(!qdb_library_is_listed("lo", "login_hook") && !qdb_library_is_listed("/lo/other", "lo"));
	CHECK(!qdb_library_is_listed("lo", "") && !qdb_library_is_listed("", "lo, "));
}

static void
an_unknown_library_has_state(void)
{
	CHECK(qdb_library_is_stateless("$libdir/plpgsql", "") && qdb_library_is_stateless("utf8_and_win.so", ""));
	CHECK(!qdb_library_is_stateless("$libdir/plperl", "") && !qdb_library_is_stateless("$libdir/isn", ""));
	CHECK(!qdb_library_is_stateless("own", "other") && qdb_library_is_stateless("own", "other, own"));
}

static void
a_library_with_connections_is_not_shared(void)
{
	CHECK(qdb_library_is_shareable("$libdir/plpgsql", "") && qdb_library_is_shareable("own", "own"));
	CHECK(!qdb_library_is_shareable("own", "") && !qdb_library_is_shareable("$libdir/postgres_fdw", ""));
	CHECK(!qdb_library_is_shareable("/usr/lib/dblink.so", "dblink"));
}

static const Test tests[] = {
	TEST(a_list_names_files),
	TEST(an_unknown_library_has_state),
	TEST(a_library_with_connections_is_not_shared),
};

int
main(void)
{
	return run_tests(tests, (int) (sizeof(tests) / sizeof(tests[0])));
}
