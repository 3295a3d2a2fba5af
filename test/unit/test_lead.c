/*-------------------------------------------------------------------------
 *
 * test_lead.c
 *		Unit tests of the bounds on the primary's lead over its voters.
 *
 *-------------------------------------------------------------------------
 */
#include <stdio.h>
#include <string.h>

#include "core/wal/lead.h"
#include "fixture.h"

#define MB(n)	((uint64_t) (n) << 20)

static QdbLead lead;
static QdbLeadView view;

static void
begin(uint64_t voters)
{
	make_cluster(voters);
	lead = (QdbLead) {0};
	view = (QdbLeadView) {.state = &s,.self = 1,.limit = MB(4000),.now_us = NOW};
}

/* Positions are in megabytes.  A member at 0 does not stream. */
static void
look(int seconds_later, int end, int quorum, int second, int third)
{
	view.now_us += seconds_later * INT64_C(1000000);
	view.end = MB(end);
	view.quorum = MB(quorum);
	view.nstreams = 0;
	if (second != 0)
		view.streams[view.nstreams++] = (QdbAck) {2, MB(second)};
	if (third != 0)
		view.streams[view.nstreams++] = (QdbAck) {3, MB(third)};
	qdb_bound_lead(&lead, &view);
}

/* A bulk_allowed of 0 stands for no bound. */
static bool
bounds_are(int needed, int allowed, int bulk_allowed)
{
	return lead.needed == MB(needed) && lead.allowed == MB(allowed) &&
		lead.bulk_allowed == (bulk_allowed != 0 ? MB(bulk_allowed) : QDB_NO_BOUND);
}

static bool
is_unbounded(void)
{
	return lead.needed == QDB_NO_BOUND && lead.allowed == QDB_NO_BOUND && lead.bulk_allowed == QDB_NO_BOUND &&
		lead.watched == QDB_NO_BOUND;
}

static void
the_quorum_keeps_its_wal_even_if_it_stalls(void)
{
	begin(3);
	look(0, 100, 0, 0, 0);
	CHECK(lead.needed == 0 && lead.allowed == QDB_NO_BOUND);
	look(1, 100, 100, 100, 100);
	CHECK(bounds_are(100, 2100, 2100) && lead.watched == MB(1100));
	look(60, 9000, 100, 100, 100);
	CHECK(bounds_are(100, 2100, 0));
	look(60, 9000, 100, 0, 0);
	CHECK(bounds_are(100, 2100, 0));
}

static void
the_next_commit_can_need_a_voter_behind_the_quorum(void)
{
	begin(3);
	look(0, 5000, 5000, 5000, 1500);
	CHECK(lead.needed == MB(5000));
	look(60, 5000, 5000, 0, 1500);
	CHECK(bounds_are(1500, 7000, 0));
	look(1, 7000, 5000, 0, 0);
	CHECK(bounds_are(1500, 7000, 0));
}

static void
nobody_waits_for_the_slower_voter(void)
{
	begin(3);
	look(0, 100, 100, 100, 100);
	look(1, 2500, 2400, 2400, 400);
	CHECK(bounds_are(2400, 4400, 4400));
}

/* The witness makes the quorum, so writers wait for member 2 only while it advances. */
static void
begin_with_witness(void)
{
	begin(3);
	s.members[2].witness = true;
	look(0, 100, 100, 100, 100);
}

static void
nobody_waits_for_a_voter_that_trickles_or_is_absent(void)
{
	begin_with_witness();
	look(9, 2500, 2500, 110, 2500);
	CHECK(bounds_are(110, 2110, 2110));
	look(1, 2500, 2500, 111, 2500);
	CHECK(bounds_are(2500, 4500, 4500));
	look(1, 2500, 2500, 0, 2500);
	CHECK(bounds_are(2500, 4500, 4500));
	/* A new connection is no progress. */
	look(1, 2500, 2500, 111, 2500);
	CHECK(bounds_are(2500, 4500, 4500));
}

static void
a_voter_that_returns_stops_no_writer(void)
{
	begin_with_witness();
	look(600, 3600, 3600, 200, 3600);
	CHECK(lead.allowed == MB(4100));
	look(1, 3600, 3600, 1200, 3600);
	CHECK(lead.allowed == MB(4100));
	look(1, 4100, 4100, 1300, 4100);
	CHECK(lead.allowed == MB(4200));
}

static void
a_witness_does_not_leave_the_data_node_behind(void)
{
	begin_with_witness();
	look(1, 9000, 9000, 200, 9000);
	CHECK(bounds_are(200, 2200, 2200));
	look(10, 9000, 9000, 200, 9000);
	CHECK(bounds_are(9000, 11000, 11000));
}

static void
async_waits_only_for_a_majority_that_advances(void)
{
	begin(3);
	s.settings.async = true;
	look(0, 100, 100, 100, 100);
	look(1, 9000, 300, 300, 200);
	CHECK(bounds_are(300, 2300, 2300));
	look(10, 9000, 300, 300, 200);
	CHECK(is_unbounded());
	look(1, 9000, 300, 0, 0);
	CHECK(is_unbounded());
}

static void
members_without_a_vote_bound_nothing(void)
{
	begin(1);
	add_member(2);
	APPLY(QDB_OK);
	look(0, 100, 100, 100, 0);
	look(1, 3000, 200, 200, 0);
	CHECK(is_unbounded());
}

static void
a_slower_voter_keeps_its_wal_while_it_advances_and_the_disk_has_room(void)
{
	begin(3);
	view.volume_bytes = MB(100000);
	view.free_bytes = MB(29000);
	look(0, 9000, 9000, 9000, 100);
	CHECK(bounds_are(100, 11000, 11000));
	look(9, 9900, 9900, 9900, 200);
	CHECK(lead.needed == MB(200));
	view.free_bytes--;
	look(1, 9900, 9900, 9900, 300);
	CHECK(lead.needed == MB(9900));
	view.free_bytes++;
	look(10, 9900, 9900, 9900, 301);
	CHECK(lead.needed == MB(9900));
}

static void
writers_wait_before_the_limit_of_slots(void)
{
	begin(3);
	view.slot_limit = MB(1000);
	look(0, 100, 100, 100, 100);
	CHECK(bounds_are(100, 600, 600));
}

static void
writers_stay_near_the_commits_that_are_released(void)
{
	begin(1);
	view.released = MB(3000);
	look(0, 3000, 3000, 0, 0);
	CHECK(is_unbounded());
	look(1, 4000, 4000, 0, 0);
	CHECK(bounds_are(1000, 5000, 0));
}

static const Test tests[] = {
	TEST(writers_stay_near_the_commits_that_are_released),
	TEST(a_slower_voter_keeps_its_wal_while_it_advances_and_the_disk_has_room),
	TEST(writers_wait_before_the_limit_of_slots),
	TEST(the_quorum_keeps_its_wal_even_if_it_stalls),
	TEST(the_next_commit_can_need_a_voter_behind_the_quorum),
	TEST(nobody_waits_for_the_slower_voter),
	TEST(nobody_waits_for_a_voter_that_trickles_or_is_absent),
	TEST(a_voter_that_returns_stops_no_writer),
	TEST(a_witness_does_not_leave_the_data_node_behind),
	TEST(async_waits_only_for_a_majority_that_advances),
	TEST(members_without_a_vote_bound_nothing),
};

int
main(void)
{
	return run_tests(tests, (int) (sizeof(tests) / sizeof(tests[0])));
}
