/*-------------------------------------------------------------------------
 *
 * test_rewind.c
 *		Unit tests of a rewind's divergence point, replay start and changed segments.
 *
 *-------------------------------------------------------------------------
 */
#include <stdio.h>
#include <string.h>

#include "core/wal/database_copy.h"
#include "core/wal/rewind.h"
#include "core/state/state.h"
#include "fixture.h"

static void
fork_is_the_end_of_the_common_history(void)
{
	const QdbTimelinePart one[] = {{1, 0, UINT64_MAX}};
	const QdbTimelinePart two[] = {{1, 0, 100}, {2, 100, UINT64_MAX}};
	const QdbTimelinePart three[] = {{1, 0, 100}, {3, 100, UINT64_MAX}};
	const QdbTimelinePart later[] = {{1, 0, 300}, {4, 300, UINT64_MAX}};
	const QdbTimelinePart other[] = {{7, 0, UINT64_MAX}};
	uint32_t	timeline;
	uint64_t	fork;

	CHECK(qdb_rewind_fork(one, 1, two, 2, &timeline, &fork) && timeline == 1 && fork == 100);
	CHECK(qdb_rewind_fork(two, 2, three, 2, &timeline, &fork) && timeline == 1 && fork == 100);
	CHECK(qdb_rewind_fork(later, 2, two, 2, &timeline, &fork) && timeline == 1 && fork == 100);
	CHECK(!qdb_rewind_fork(other, 1, two, 2, &timeline, &fork));
	CHECK(!qdb_rewind_fork(one, 1, one, 1, &timeline, &fork));
}

static void
replay_starts_before_what_either_side_needs(void)
{
	const QdbRewindLimits limits = {.fork = 1000,.own_redo = 500,.source_redo = 600,.oldest_xid = 50};
	QdbCheckpointView view = {.end = 900,.redo = 400,.full_page_writes = true,.next_xid = 50};

	CHECK(qdb_rewind_may_start(&view, &limits));
	view.end = 1001;
	CHECK(!qdb_rewind_may_start(&view, &limits));
	view.end = 1000;
	view.redo = 501;			/* I12 */
	CHECK(!qdb_rewind_may_start(&view, &limits));
	view.redo = 500;
	view.next_xid = 51;
	CHECK(!qdb_rewind_may_start(&view, &limits));
	view.next_xid = 1;
	view.full_page_writes = false;
	CHECK(!qdb_rewind_may_start(&view, &limits));
}

static void
segments_change_as_their_sizes_say(void)
{
	QdbSegmentView view = {.exists = true,.local_size = 80,.source_size = 80,.cut_block = QDB_NO_BLOCK};
	QdbSegmentChange change = qdb_rewind_segment(&view, 8);

	CHECK(!change.whole && !change.truncate && change.tail_from == QDB_NO_BLOCK && change.nblocks == 10);
	view.source_size = 96;
	view.local_size = 84;		/* a partially written block */
	change = qdb_rewind_segment(&view, 8);
	CHECK(!change.truncate && change.tail_from == 10 && change.nblocks == 12);
	view.source_size = 40;
	change = qdb_rewind_segment(&view, 8);
	CHECK(change.truncate && change.tail_from == QDB_NO_BLOCK);
	view.source_size = 80;
	view.cut_block = 3;
	change = qdb_rewind_segment(&view, 8);
	CHECK(change.tail_from == 3);
	view.recreated = true;
	CHECK(qdb_rewind_segment(&view, 8).whole);
	view.recreated = view.exists = false;
	CHECK(qdb_rewind_segment(&view, 8).whole);
}

/*
 * Database 5 is copied at LSN 100.  Then come: c, a checkpoint that began later; e, one that began earlier; f, a forced
 * commit; and digits, which are changes of those databases.
 */
static bool
is_outdated(bool is_move, const char *records)
{
	QdbDatabaseCopy copy = {.lsn = 100,.source = 5,.target = is_move ? 5 : 7};

	for (const char *r = records; *r != '\0'; r++)
		qdb_advance_copy(&copy, &(QdbCopyEvent) {*r == 'c' ? 150 : *r == 'e' ? 50 : 0, *r == 'f',
						 *r <= '9' ? *r - '0' : 0});
	return copy.stage == QDB_COPY_OUTDATED;
}

static void
a_committed_copy_is_outdated_when_its_source_changes(void)
{
	CHECK(is_outdated(false, "cf5") && is_outdated(false, "efc6f65c"));
	CHECK(!is_outdated(false, "cf6cf") && !is_outdated(false, "c5") && !is_outdated(false, "ef5"));
	CHECK(is_outdated(true, "cf"));
	CHECK(!is_outdated(true, "fc5") && !is_outdated(true, "ef"));
}

static const Test tests[] = {
	TEST(fork_is_the_end_of_the_common_history),
	TEST(replay_starts_before_what_either_side_needs),
	TEST(segments_change_as_their_sizes_say),
	TEST(a_committed_copy_is_outdated_when_its_source_changes),
};

int
main(void)
{
	return run_tests(tests, (int) (sizeof(tests) / sizeof(tests[0])));
}
