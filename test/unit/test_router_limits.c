/*
 * test_router_limits.c
 *	Test the router's memory budget, and the order of logins.
 */
#include <stdio.h>
#include <string.h>

#include "core/router/budget.h"
#include "core/router/logins.h"
#include "core/state/state.h"

#include "fixture.h"

#define MB			INT64_C(1048576)
#define SILENT_US	QDB_LOGIN_PATIENCE_US

static int64_t
total(QdbBudget budget)
{
	return budget.sessions + budget.logins;
}

static void
the_budget_follows_the_machine(void)
{
	CHECK(total(qdb_plan_budget(0, 4096 * MB, INT64_MAX)) == 1024 * MB);
	CHECK(total(qdb_plan_budget(0, 128 * MB, INT64_MAX)) == 64 * MB);
	CHECK(total(qdb_plan_budget(100 * MB, 128 * MB, INT64_MAX)) == 100 * MB);
	CHECK(total(qdb_plan_budget(100 * MB, 4096 * MB, 90 * MB)) == 30 * MB);
	CHECK(qdb_plan_budget(100 * MB, 0, INT64_MAX).logins == 25 * MB);
	CHECK(qdb_plan_budget(0, INT64_MAX, INT64_MAX).sessions > 0);
}

static void
a_role_leaves_room_for_others(void)
{
	CHECK(!qdb_crowds_others(800, 800, 1000) && qdb_crowds_others(804, 804, 1000));
	CHECK(!qdb_crowds_others(100, 904, 1000) && qdb_crowds_others(170, 974, 1000));
	CHECK(!qdb_crowds_others(0, 1000, 1000));
}

static void
the_largest_group_pays(void)
{
	const QdbConsumer all[] = {{1, 100}, {2, 500}, {1, 400}, {3, 10}, {1, 300}};
	QdbConsumer sorted[5];

	memcpy(sorted, all, sizeof(all));
	CHECK(qdb_choose_victims(sorted, 5, 1310, qsort) == 0);
	CHECK(qdb_choose_victims(sorted, 5, 1309, qsort) == 1 && sorted[0].bytes == 400);
	CHECK(qdb_choose_victims(sorted, 5, 920, qsort) == 2 && sorted[1].bytes == 500);
	CHECK(qdb_choose_victims(sorted, 5, 120, qsort) == 3 && sorted[2].bytes == 300);
	CHECK(qdb_choose_victims(sorted, 5, 0, qsort) == 5 && qdb_choose_victims(sorted, 0, 0, qsort) == 0);
}

static bool
turn_is(QdbLogins logins, int starts, int ends)
{
	QdbLoginTurn turn = qdb_next_login(&logins);

	return turn.starts == starts && turn.ends == ends;
}

static void
the_least_served_source_goes_first(void)
{
	const QdbLoginClaim running[] = {{1, 1}, {1, 1}, {1, 1}, {1, 2}};
	const QdbLoginClaim waiting[] = {{1, 1}, {1, 1}, {1, 3}, {2, 1}};

	CHECK(turn_is((QdbLogins) {4, 0, 0, running, waiting}, -1, -1));
	CHECK(turn_is((QdbLogins) {4, 0, 4, running, waiting}, 0, -1));
	CHECK(turn_is((QdbLogins) {4, 2, 2, running, waiting}, 0, -1));
	CHECK(turn_is((QdbLogins) {4, 3, 2, running, waiting}, -1, -1));
	CHECK(turn_is((QdbLogins) {4, 3, 3, running, waiting}, 2, -1));
	CHECK(turn_is((QdbLogins) {4, 3, 4, running, waiting}, 3, -1));
	CHECK(turn_is((QdbLogins) {4, 4, 4, running, waiting}, -1, -1));
	CHECK(turn_is((QdbLogins) {1, 0, 1, running, waiting}, 0, -1));
}

static void
a_silent_login_yields(void)
{
	QdbLoginClaim running[] = {{1, 1}, {1, 1, SILENT_US - 1}, {1, 1}, {2, 2, 2 * SILENT_US}};
	const QdbLoginClaim waiting[] = {{1, 1}, {1, 1}, {3, 3}};

	CHECK(turn_is((QdbLogins) {4, 4, 2, running, waiting}, -1, -1));
	running[1].silent_us++;
	CHECK(turn_is((QdbLogins) {4, 4, 2, running, waiting}, 1, 1));
	CHECK(turn_is((QdbLogins) {4, 4, 3, running, waiting}, 2, 3));
	CHECK(turn_is((QdbLogins) {4, 4, 0, running, waiting}, -1, -1));
	CHECK(turn_is((QdbLogins) {8, 4, 3, running, waiting}, 2, -1));
}

static void
stuck_logins_leave_room_for_other_names(void)
{
	const QdbLoginClaim running[] = {{1, 1}, {1, 1}, {1, 1}, {2, 1}, {2, 1}, {2, 1}, {3, 1}};
	const QdbLoginClaim waiting[] = {{2, 1}, {4, 1}, {1, 2}};

	CHECK(turn_is((QdbLogins) {8, 6, 1, running, waiting}, -1, -1));
	CHECK(turn_is((QdbLogins) {8, 6, 2, running, waiting}, 1, -1));
	CHECK(turn_is((QdbLogins) {8, 7, 2, running, waiting}, -1, -1));
	CHECK(turn_is((QdbLogins) {8, 7, 3, running, waiting}, 2, -1));
}

static void
without_a_pool_the_share_follows_the_server(void)
{
	CHECK(qdb_share_without_pool(16, 5) == 16 && qdb_share_without_pool(16, 100) == 25);
	CHECK(qdb_share_without_pool(16, 10000) == 256);
}

static const Test tests[] = {
	TEST(the_budget_follows_the_machine),
	TEST(a_role_leaves_room_for_others),
	TEST(the_largest_group_pays),
	TEST(the_least_served_source_goes_first),
	TEST(a_silent_login_yields),
	TEST(stuck_logins_leave_room_for_other_names),
	TEST(without_a_pool_the_share_follows_the_server),
};

int
main(void)
{
	return run_tests(tests, (int) (sizeof(tests) / sizeof(tests[0])));
}
