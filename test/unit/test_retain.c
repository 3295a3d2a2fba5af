/*-------------------------------------------------------------------------
 *
 * test_retain.c
 *		Unit tests of WAL retention, and of the choice between rewind and clone.
 *
 *-------------------------------------------------------------------------
 */
#include <stdio.h>
#include <string.h>

#include "core/wal/lead.h"
#include "core/wal/rewind.h"
#include "core/wal/retain.h"
#include "core/state/state.h"
#include "fixture.h"

static void
wal_is_kept_for_the_slowest(void)
{
	uint64_t	needs[3] = {500, 300, 400};

	CHECK(qdb_retain_from(needs, 3, 1000, 900, QDB_NO_BOUND) == 300);
	CHECK(qdb_retain_from(needs, 3, 1000, 600, QDB_NO_BOUND) == 400);
	CHECK(qdb_retain_from(needs, 0, 1000, 600, QDB_NO_BOUND) == 1000);
	/* For a member that has not reported, only the limit releases WAL. */
	needs[1] = 0;
	CHECK(qdb_retain_from(needs, 3, 1000, 2000, QDB_NO_BOUND) == 0);
	CHECK(qdb_retain_from(needs, 3, 1000, 600, QDB_NO_BOUND) == 400);
	/* What the quorum needs is kept beyond the limit, but nothing before that. */
	CHECK(qdb_retain_from(needs, 3, 1000, 600, 100) == 100);
	CHECK(qdb_retain_from(needs, 3, 1000, 600, 900) == 400);

	CHECK(qdb_retain_needs(0, 0, false, 0) == 0);
	CHECK(qdb_retain_needs(0, 70, false, 0) == 70);
	CHECK(qdb_retain_needs(50, 70, true, 60) == 70);
	/* A disconnected member keeps its position, or the switch point if that is earlier. */
	CHECK(qdb_retain_needs(50, 70, false, 60) == 50);
	CHECK(qdb_retain_needs(70, 70, false, 60) == 60);
	CHECK(qdb_retain_needs(70, 0, true, 60) == 70);

	/* An old restartpoint matters only to a member that may have diverged. */
	CHECK(qdb_needs_to_return(10, 90, true, 60) == 90);
	CHECK(qdb_needs_to_return(10, 60, false, 60) == 60);
	CHECK(qdb_needs_to_return(10, 61, false, 60) == 10);
	CHECK(qdb_needs_to_return(10, 0, true, 60) == 10);

	/* A position of replay says only that the WAL does not end earlier. */
	CHECK(qdb_known_wal_end(20, 20, 90) == 90);
	CHECK(qdb_known_wal_end(95, 95, 90) == 95);
	CHECK(qdb_known_wal_end(0, 0, 90) == 90);
	CHECK(qdb_known_wal_end(20, 20, 0) == 0);
	CHECK(qdb_known_wal_end(20, 0, 0) == 0);
	CHECK(qdb_known_wal_end(30, 20, 0) == 30);
}

static void
rejoin_falls_back_to_a_clone(void)
{
	QdbLadder	ladder = {.now_us = 10};

	CHECK(qdb_ladder_rung(&ladder) == QDB_RUNG_WAIT);
	ladder.diverged = true;
	CHECK(qdb_ladder_rung(&ladder) == QDB_RUNG_REWIND);
	ladder.not_before_us = 11;
	CHECK(qdb_ladder_rung(&ladder) == QDB_RUNG_WAIT);
	ladder.not_before_us = 0;
	ladder.rewinds = QDB_REWIND_TRIES;
	CHECK(qdb_ladder_rung(&ladder) == QDB_RUNG_CLONE);
	ladder.rewinds = 0;
	ladder.failures = QDB_REWIND_FAILURES;
	CHECK(qdb_ladder_rung(&ladder) == QDB_RUNG_CLONE);
	ladder.failures = 0;
	ladder.rewind_useless = true;
	CHECK(qdb_ladder_rung(&ladder) == QDB_RUNG_CLONE);
	ladder.rewind_useless = ladder.diverged = false;
	ladder.lacks_wal = true;
	CHECK(qdb_ladder_rung(&ladder) == QDB_RUNG_CLONE);
}

static void
unarchived_wal_is_kept_while_there_is_room(void)
{
	QdbWalRoom	room = {.volume_bytes = 1000,.free_bytes = 101,.min_free_bytes = 10,.max_wal_bytes = 20};

	CHECK(qdb_retain_unarchived(400, 100, 500, &room) == 100);
	CHECK(qdb_retain_unarchived(400, 450, 500, &room) == 400);
	CHECK(qdb_retain_unarchived(400, 0, 500, &room) == 400);
	room.slot_limit = 700;
	CHECK(qdb_retain_unarchived(400, 100, 500, &room) == 400);
	CHECK(qdb_retain_unarchived(400, 200, 500, &room) == 200);
	room.free_bytes = 100;
	CHECK(qdb_retain_unarchived(400, 200, 500, &room) == 400);
	room.volume_bytes = 200;
	CHECK(qdb_retain_unarchived(400, 200, 500, &room) == 200);
	room.free_bytes = 50;
	CHECK(qdb_retain_unarchived(400, 200, 500, &room) == 400);
}

static const Test tests[] = {
	TEST(wal_is_kept_for_the_slowest),
	TEST(unarchived_wal_is_kept_while_there_is_room),
	TEST(rejoin_falls_back_to_a_clone),
};

int
main(void)
{
	return run_tests(tests, (int) (sizeof(tests) / sizeof(tests[0])));
}
