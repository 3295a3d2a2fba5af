/*-------------------------------------------------------------------------
 *
 * test_slots.c
 *		Unit tests for the positions of replication slots and subscriptions.
 *
 *-------------------------------------------------------------------------
 */
#include <stdio.h>
#include <string.h>

#include "core/wal/slots.h"
#include "core/state/state.h"
#include "fixture.h"

static void
xids_compare_across_wraparound(void)
{
	CHECK(qdb_older_xid(100, 200) == 100);
	CHECK(qdb_older_xid(200, 100) == 100);
	CHECK(qdb_older_xid(4294967000u, 5) == 4294967000u);
	CHECK(qdb_older_xid(5, 4294967000u) == 4294967000u);
	CHECK(qdb_older_xid(0, 7) == 7);
	CHECK(qdb_older_xid(7, 0) == 7);
}

static void
moves_are_published_only_after_important_records(void)
{
	QdbSlotPosition published = {.restart = 100,.confirmed = 200,.catalog_xmin = 10};
	QdbSlotPosition now = published;

	CHECK(!qdb_slot_moved(&published, &now, 1000));
	now.confirmed = 300;
	CHECK(qdb_slot_moved(&published, &now, 250));
	/* The consumer had every important record, and has only advanced over a slot list. */
	CHECK(!qdb_slot_moved(&published, &now, 150));
	now = published;
	now.restart = 150;
	CHECK(qdb_slot_moved(&published, &now, 250));
	now = published;
	now.catalog_xmin = 11;
	CHECK(qdb_slot_moved(&published, &now, 250));
}

static void
physical_slots_have_no_other_position(void)
{
	QdbSlotPosition published = {.restart = 100};
	QdbSlotPosition now = {.restart = 200};

	CHECK(qdb_slot_moved(&published, &now, 100));
	CHECK(!qdb_slot_moved(&published, &now, 99));
}

static bool
went_back(const QdbSlotPosition *before, uint64_t restart, uint64_t confirmed, uint32_t catalog_xmin)
{
	QdbSlotPosition now = {restart, confirmed, catalog_xmin};

	return qdb_slot_went_back(before, &now);
}

static void
any_earlier_position_is_a_backward_move(void)
{
	const QdbSlotPosition before = {100, 200, 10};
	const QdbSlotPosition before_wraparound = {100, 200, 4294967000u};

	CHECK(!qdb_slot_went_back(&before, &before));
	CHECK(!went_back(&before, 101, 201, 11));
	CHECK(went_back(&before, 99, 201, 11));
	CHECK(went_back(&before, 101, 199, 11));
	CHECK(went_back(&before, 101, 201, 9));
	CHECK(!went_back(&before, 100, 200, 0));
	CHECK(!qdb_slot_went_back(&before_wraparound, &before));
	CHECK(qdb_slot_went_back(&before, &before_wraparound));
}

static void
standby_feedback_is_no_backward_move(void)
{
	const QdbSlotPosition physical = {.restart = 100,.catalog_xmin = 10};

	CHECK(!went_back(&physical, 100, 0, 9));
}

static void
physical_slots_move_backward_without_being_recreated(void)
{
	const QdbSlotPosition physical = {.restart = 100};
	const QdbSlotPosition earlier = {.restart = 64};
	const QdbSlotPosition unreserved = {0};
	const QdbSlotPosition logical = {100, 200, 10};
	const QdbSlotPosition earlier_logical = {100, 199, 10};

	CHECK(qdb_slot_went_back(&physical, &earlier));
	CHECK(!qdb_slot_was_recreated(&physical, &earlier));
	CHECK(qdb_slot_was_recreated(&physical, &unreserved));
	CHECK(!qdb_slot_was_recreated(&unreserved, &unreserved));
	CHECK(!qdb_slot_was_recreated(&logical, &logical));
	CHECK(qdb_slot_was_recreated(&logical, &earlier_logical));
	CHECK(qdb_slot_was_recreated(&logical, &physical));
}

static void
copies_never_go_back(void)
{
	QdbSlotPosition own = {.restart = 100,.confirmed = 200,.catalog_xmin = 10};
	QdbSlotPosition ahead = {.restart = 110,.confirmed = 220,.catalog_xmin = 12};
	QdbSlotPosition next = qdb_slot_follow(&own, &ahead);

	CHECK(next.restart == 110 && next.confirmed == 220 && next.catalog_xmin == 12);
	next = qdb_slot_follow(&ahead, &own);
	CHECK(next.restart == 110 && next.confirmed == 220 && next.catalog_xmin == 12);
	own.catalog_xmin = 4294967000u;
	next = qdb_slot_follow(&own, &ahead);
	CHECK(next.catalog_xmin == 12);
	/* No slot needs rows any more. */
	ahead.catalog_xmin = 0;
	CHECK(qdb_slot_follow(&own, &ahead).catalog_xmin == 0);
}

static void
reports_wait_for_the_quorum(void)
{
	QdbReports	reports = {0};

	/* Position 50 of the publisher was applied when the local WAL ended at 1000. */
	CHECK(qdb_report_flush(&reports, 50, 1000, 900) == 0);
	CHECK(qdb_report_flush(&reports, 60, 1100, 999) == 0);
	CHECK(qdb_report_flush(&reports, 60, 1200, 1000) == 50);
	CHECK(qdb_report_flush(&reports, 60, 1300, 1099) == 50);
	CHECK(qdb_report_flush(&reports, 60, 1300, 1100) == 60);
	CHECK(reports.nwaiting == 0);
	/* Nothing was written since. */
	CHECK(qdb_report_flush(&reports, 70, 1300, 1300) == 70);
}

static void
overflow_only_delays_reports(void)
{
	QdbReports	reports = {0};
	uint64_t	allowed;

	for (uint64_t i = 1; i <= 3 * QDB_REPORTS; i++)
		CHECK(qdb_report_flush(&reports, i, 1000 + i, 1000) == 0);
	for (uint64_t quorum = 1000; quorum <= 1000 + 3 * QDB_REPORTS; quorum++)
	{
		allowed = qdb_report_flush(&reports, 3 * QDB_REPORTS, 5000, quorum);
		CHECK(allowed <= quorum - 1000);
	}
	CHECK(allowed == 3 * QDB_REPORTS);
}

static void
each_slot_has_an_outlook(void)
{
	QdbSlotOutlook outlook = {.published = true};

	CHECK(strcmp(qdb_slot_outlook(&outlook), "goes on") == 0);
	outlook.published = false;
	CHECK(strstr(qdb_slot_outlook(&outlook), "missing") != NULL);
	outlook.replica = true;
	CHECK(strcmp(qdb_slot_outlook(&outlook), "stays on this node") == 0);
	outlook.published = true;
	CHECK(strcmp(qdb_slot_outlook(&outlook), "would go on here") == 0);
	outlook.undecodable = true;
	CHECK(strstr(qdb_slot_outlook(&outlook), "wal_level") != NULL);
	outlook.lost = true;
	CHECK(strstr(qdb_slot_outlook(&outlook), "lost") != NULL);
	outlook.replica = false;
	CHECK(strstr(qdb_slot_outlook(&outlook), "create it again") != NULL);
}

static void
long_lists_of_lost_slots_are_truncated(void)
{
	static const char *const names[] = {"a", "b", "a_name_of_63_bytes_is_the_longest_one_that_postgresql_takes_here",
		"a_name_of_63_bytes_is_the_longest_one_that_postgresql_takes_her2", "a_name_of_63_bytes_is_the_longest_one_that_postgresql_takes_her3",
	"a_name_of_63_bytes_is_the_longest_one_that_postgresql_takes_her4", "c"};
	QdbSlotsLost lost;

	qdb_name_lost_slots(&lost, names, 0);
	CHECK(lost.known && strcmp(lost.names, "") == 0);
	qdb_name_lost_slots(&lost, names, 2);
	CHECK(strcmp(lost.names, "a, b") == 0);
	qdb_name_lost_slots(&lost, names, 7);
	CHECK(strncmp(lost.names, "a, b, a_name", 12) == 0);
	CHECK(strcmp(lost.names + strlen(lost.names) - 11, " and 2 more") == 0);
}

static const Test tests[] = {
	TEST(xids_compare_across_wraparound),
	TEST(moves_are_published_only_after_important_records),
	TEST(physical_slots_have_no_other_position),
	TEST(any_earlier_position_is_a_backward_move),
	TEST(standby_feedback_is_no_backward_move),
	TEST(physical_slots_move_backward_without_being_recreated),
	TEST(copies_never_go_back),
	TEST(reports_wait_for_the_quorum),
	TEST(overflow_only_delays_reports),
	TEST(each_slot_has_an_outlook),
	TEST(long_lists_of_lost_slots_are_truncated),
};

int
main(void)
{
	return run_tests(tests, (int) (sizeof(tests) / sizeof(tests[0])));
}
