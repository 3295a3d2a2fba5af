/*-------------------------------------------------------------------------
 *
 * test_sql_port.c
 *		Unit tests of when a node's PostgreSQL port counts as unreachable, and of the reaction.
 *
 *-------------------------------------------------------------------------
 */
#include <stdio.h>
#include <string.h>

#include "core/election/sql_port.h"
#include "fixture.h"

#define SECOND	(1000 * MS)

static QdbPortWatch watch;
static QdbPortSigns signs;
static QdbLeaderView view;

static void
begin(QdbPortReport first, QdbPortReport second, bool reaches_another)
{
	memset(&watch, 0, sizeof(watch));
	signs = (QdbPortSigns)
	{
		.now_us = NOW,.patience_us = 10 * SECOND,.reaches_another = reaches_another,
			.nreports = 2,.reports = {first, second}
	};
}

static QdbPortVerdict
after(int seconds)
{
	(void) qdb_judge_port(&watch, &signs);
	signs.now_us += seconds * SECOND;
	return qdb_judge_port(&watch, &signs);
}

/* Member 1 is the primary. */
static void
make_view(uint64_t n, uint64_t self)
{
	make_cluster(n);
	memset(&view, 0, sizeof(view));
	view.self = self;
	view.npeers = n;
	for (uint64_t i = 0; i < n; i++)
		view.peers[i] = (QdbPeerView) {.member = i + 1,.connected = true,.able = true,.streaming = i > 0,.boot = 1};
}

static void
a_report_needs_several_failures_at_every_address(void)
{
	QdbPortAttempts attempts = {.failures = 2};

	CHECK(qdb_port_report(&attempts, 1) == QDB_PORT_UNKNOWN);
	attempts.failures = 3;
	CHECK(qdb_port_report(&attempts, 1) == QDB_PORT_NEVER_REACHED);
	attempts.ever_reached = attempts.reached = true;
	CHECK(qdb_port_report(&attempts, 1) == QDB_PORT_LOST);
	CHECK(qdb_port_report(&attempts, 4) == QDB_PORT_REACHED);
}

static void
a_lost_port_becomes_unreachable_after_a_while(void)
{
	begin(QDB_PORT_LOST, QDB_PORT_NEVER_REACHED, true);
	CHECK(after(9) == QDB_PORT_DOUBTFUL);
	CHECK(after(1) == QDB_PORT_UNREACHABLE);
	signs.reports[1] = QDB_PORT_UNKNOWN;
	CHECK(after(1) == QDB_PORT_UNREACHABLE);
	signs.reports[1] = QDB_PORT_REACHED;
	CHECK(after(0) == QDB_PORT_FINE);
}

static void
one_member_that_might_reach_the_port_is_enough(void)
{
	begin(QDB_PORT_LOST, QDB_PORT_REACHED, true);
	CHECK(after(100) == QDB_PORT_FINE);
	begin(QDB_PORT_LOST, QDB_PORT_UNKNOWN, true);
	CHECK(after(100) == QDB_PORT_FINE);
	begin(QDB_PORT_LOST, QDB_PORT_LOST, true);
	signs.patience_us = 0;
	CHECK(after(100) == QDB_PORT_FINE);
}

static void
a_deliberate_firewall_moves_nothing(void)
{
	begin(QDB_PORT_NEVER_REACHED, QDB_PORT_NEVER_REACHED, false);
	CHECK(after(100) == QDB_PORT_FINE);
	begin(QDB_PORT_NEVER_REACHED, QDB_PORT_NEVER_REACHED, true);
	CHECK(after(100) == QDB_PORT_DOUBTFUL);
	begin(QDB_PORT_LOST, QDB_PORT_LOST, false);
	CHECK(after(100) == QDB_PORT_DOUBTFUL);
}

static void
a_closed_port_counts_unless_all_are_closed_on_purpose(void)
{
	begin(QDB_PORT_UNKNOWN, QDB_PORT_UNKNOWN, false);
	signs.restart_opens = true;
	CHECK(after(0) == QDB_PORT_FINE);
	signs.closed = true;
	CHECK(after(0) == QDB_PORT_UNREACHABLE);
	signs.restart_opens = false;
	CHECK(after(0) == QDB_PORT_FINE);
	signs.reaches_another = true;
	CHECK(after(0) == QDB_PORT_UNREACHABLE);
}

static void
a_primary_steps_down_only_for_a_reachable_node(void)
{
	bool		reached[] = {false, false, false};

	make_view(3, 1);
	CHECK(!qdb_port_moves_primary(&s, &view, reached, true));
	reached[2] = true;
	CHECK(qdb_port_moves_primary(&s, &view, reached, true));
	view.peers[2].why_not = "a locale is missing";
	CHECK(!qdb_port_moves_primary(&s, &view, reached, true));
	view.peers[2].why_not = "";
	s.upgrade.phase = QDB_UPGRADE_DRAINING;
	CHECK(!qdb_port_moves_primary(&s, &view, reached, true));
}

static void
a_standby_restarts_only_if_it_can_be_spared(void)
{
	make_view(3, 2);
	CHECK(!qdb_port_needs_restart(&s, &view, QDB_PORT_FINE, 3 * SECOND));
	CHECK(qdb_port_needs_restart(&s, &view, QDB_PORT_FINE, 4 * SECOND));
	view.peers[2].streaming = false;
	CHECK(!qdb_port_needs_restart(&s, &view, QDB_PORT_UNREACHABLE, 100 * SECOND));
	view.peers[2].streaming = true;
	s.settings.auto_failover = false;
	CHECK(!qdb_port_needs_restart(&s, &view, QDB_PORT_UNREACHABLE, 100 * SECOND));
	make_view(2, 2);
	CHECK(qdb_port_needs_restart(&s, &view, QDB_PORT_UNREACHABLE, 4 * SECOND));
}

static void
a_primary_restarts_as_the_last_resort(void)
{
	make_view(3, 1);
	CHECK(!qdb_port_needs_restart(&s, &view, QDB_PORT_DOUBTFUL, 100 * SECOND));
	CHECK(!qdb_port_needs_restart(&s, &view, QDB_PORT_UNREACHABLE, 29 * SECOND));
	CHECK(qdb_port_needs_restart(&s, &view, QDB_PORT_UNREACHABLE, 30 * SECOND));
	make_view(1, 1);
	CHECK(qdb_port_needs_restart(&s, &view, QDB_PORT_UNREACHABLE, 2 * SECOND));
}

static const Test tests[] = {
	TEST(a_report_needs_several_failures_at_every_address),
	TEST(a_lost_port_becomes_unreachable_after_a_while),
	TEST(one_member_that_might_reach_the_port_is_enough),
	TEST(a_deliberate_firewall_moves_nothing),
	TEST(a_closed_port_counts_unless_all_are_closed_on_purpose),
	TEST(a_primary_steps_down_only_for_a_reachable_node),
	TEST(a_standby_restarts_only_if_it_can_be_spared),
	TEST(a_primary_restarts_as_the_last_resort),
};

int
main(void)
{
	return run_tests(tests, (int) (sizeof(tests) / sizeof(tests[0])));
}
