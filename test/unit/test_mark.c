/*
 * test_mark.c
 *	Unit tests of the floor and the last known commit.
 */
#include <stdio.h>
#include <string.h>

#include "core/wal/mark.h"
#include "core/wire/peer.h"
#include "fixture.h"

static void
add_timeline(uint32_t timeline, uint32_t parent, uint64_t fork, bool opened)
{
	QdbGrant	grant = {.timeline = timeline,.parent_timeline = parent,.fork = fork,.opened = opened};

	if (parent == 0)
		qdb_state_init(&s);
	s.grants[s.ngrants++] = grant;
	s.greatest_timeline = timeline;
}

static bool
needs(QdbWalMark mark, uint32_t timeline, uint64_t lsn)
{
	QdbWalMark	part = qdb_needed_part(&s, mark);

	return part.timeline == timeline && part.lsn == lsn;
}

static void
wal_past_a_switch_point_is_not_needed(void)
{
	add_timeline(1, 0, 100, true);
	CHECK(needs(qdb_mark(1, 900), 1, 900));
	add_timeline(2, 1, 500, false);
	CHECK(needs(qdb_mark(1, 900), 1, 500));
	CHECK(needs(qdb_mark(1, 400), 1, 400));

	/* The member may have trimmed its WAL for timeline 2. */
	add_timeline(3, 1, 800, true);
	CHECK(needs(qdb_mark(1, 900), 1, 500));
	CHECK(needs(qdb_mark(3, 900), 3, 900));
}

static void
a_timeline_without_commits_needs_only_its_parent(void)
{
	add_timeline(1, 0, 100, true);
	add_timeline(2, 1, 500, false);
	CHECK(needs(qdb_mark(2, 600), 1, 500));
}

static void
a_forced_promotion_ends_the_need(void)
{
	add_timeline(1, 0, 100, true);
	add_timeline(2, 1, 500, true);
	add_timeline(3, 1, 300, false);
	CHECK(needs(qdb_mark(2, 900), 1, 300));
}

static void
a_mark_outside_the_grants(void)
{
	add_timeline(5, 0, 100, true);
	CHECK(needs(qdb_mark(0, 0), 0, 0));
	CHECK(needs(qdb_mark(4, 90), 0, 0));
	CHECK(needs(qdb_mark(6, 900), 6, 900));
}

static void
a_tracker_advances_although_it_never_catches_up(void)
{
	QdbRecordTracker tracker = {0};

	CHECK(qdb_track_records(&tracker, 100, 150) == 0);
	CHECK(qdb_track_records(&tracker, 140, 250) == 0);
	CHECK(qdb_track_records(&tracker, 200, 350) == 150);
	CHECK(qdb_track_records(&tracker, 300, 300) == 300);
	CHECK(qdb_track_records(&tracker, 400, 450) == 350);
	CHECK(qdb_track_records(&tracker, 450, 450) == 450);
}

static void
a_heartbeat_carries_the_commit_last(void)
{
	QdbHeartbeat beat = {.level = 4,.known_commit = {7, 900}};
	uint8_t		buf[QDB_PEER_MAX_BYTES];
	uint32_t	length = sizeof(buf);

	CHECK(qdb_heartbeat_encode(&beat, buf, &length) && qdb_heartbeat_decode(buf, length, &beat));
	CHECK(beat.known_commit.timeline == 7 && beat.known_commit.lsn == 900);
	CHECK(qdb_heartbeat_decode(buf, length - 12, &beat) && beat.known_commit.timeline == 0);
}

static const Test tests[] = {
	TEST(wal_past_a_switch_point_is_not_needed),
	TEST(a_timeline_without_commits_needs_only_its_parent),
	TEST(a_forced_promotion_ends_the_need),
	TEST(a_mark_outside_the_grants),
	TEST(a_tracker_advances_although_it_never_catches_up),
	TEST(a_heartbeat_carries_the_commit_last),
};

int
main(void)
{
	return run_tests(tests, (int) (sizeof(tests) / sizeof(tests[0])));
}
