/*-------------------------------------------------------------------------
 *
 * test_archive.c
 *		Unit tests of what may go into the archive.
 *
 *-------------------------------------------------------------------------
 */
#include <stdio.h>
#include <string.h>

#include "core/wal/archive.h"
#include "fixture.h"

#define SEG			UINT64_C(0x1000000)

/* Epoch 5 on timeline 6 out of 3 at 2.5 segments; 4 never accepted writes, 5 did. */
static QdbArchiveView
set_up(void)
{
	qdb_state_init(&s);
	s.epoch = 5;
	s.ngrants = 4;
	s.grants[0] = (QdbGrant) {.epoch = 1,.timeline = 3,.fork = 0x1000,.opened = true};
	s.grants[1] = (QdbGrant) {.epoch = 2,.timeline = 4,.parent_timeline = 3,.fork = 2 * SEG};
	s.grants[2] = (QdbGrant) {.epoch = 3,.timeline = 5,.parent_timeline = 3,.fork = 2 * SEG,.opened = true};
	s.grants[3] = (QdbGrant) {.epoch = 5,.timeline = 6,.parent_timeline = 3,.fork = 2 * SEG + SEG / 2,.opened = true};
	return (QdbArchiveView) {.open_epoch = 5,.quorum_epoch = 5,.quorum_lsn = 5 * SEG,.archived = SEG};
}

static QdbArchiveVerdict
judge(const QdbArchiveView *view, const char *name)
{
	QdbArchiveFile file;

	if (!qdb_archive_file_parse(name, SEG, &file))
		return (QdbArchiveVerdict) -1;
	return qdb_judge_archive(&s, view, &file);
}

static void
archive_takes_what_a_quorum_has(void)
{
	QdbArchiveView view = set_up();

	CHECK(judge(&view, "000000060000000000000004") == QDB_ARCHIVE_NOW);
	CHECK(judge(&view, "000000060000000000000005") == QDB_ARCHIVE_WAIT);
	view.quorum_epoch = 3;
	CHECK(judge(&view, "000000060000000000000004") == QDB_ARCHIVE_WAIT);
	view.quorum_epoch = 5;
	view.open_epoch = 0;		/* fenced, or a replica */
	CHECK(judge(&view, "000000060000000000000004") == QDB_ARCHIVE_WAIT);
	CHECK(judge(&view, "00000006.history") == QDB_ARCHIVE_WAIT);
	view.open_epoch = 3;		/* a later epoch has begun */
	CHECK(judge(&view, "000000060000000000000004") == QDB_ARCHIVE_WAIT);
}

static void
a_stopping_primary_still_needs_the_quorum(void)
{
	QdbArchiveView view = set_up();

	s.epoch = 6;				/* it has released its seat */
	s.epoch_open = true;
	CHECK(judge(&view, "000000060000000000000004") == QDB_ARCHIVE_WAIT);
	view.stopping = true;
	CHECK(judge(&view, "000000060000000000000004") == QDB_ARCHIVE_NOW);
	CHECK(judge(&view, "000000060000000000000005") == QDB_ARCHIVE_WAIT);
	CHECK(judge(&view, "000000050000000000000002") == QDB_ARCHIVE_NEVER);

	s.epoch_open = false;
	s.grants[s.ngrants++] = (QdbGrant) {.epoch = 6,.timeline = 7,.parent_timeline = 6,.fork = 5 * SEG};
	CHECK(judge(&view, "000000060000000000000004") == QDB_ARCHIVE_NOW);
	s.grants[4].fork--;			/* by force */
	CHECK(judge(&view, "000000060000000000000004") == QDB_ARCHIVE_WAIT);
	s.grants[4].fork++;
	s.grants[4].opened = true;
	CHECK(judge(&view, "000000060000000000000004") == QDB_ARCHIVE_WAIT);
}

static void
the_quorum_ends_with_a_segment(void)
{
	const uint64_t ids[] = {1, 2, 3};

	(void) set_up();
	s.nmembers = 3;
	for (int i = 0; i < 3; i++)
		s.members[i] = (QdbMember) {.id = ids[i],.role = QDB_ROLE_VOTER};
	CHECK(qdb_last_quorum_lsn(&s, ids, 2, 3, SEG + 1, SEG) == 0);
	CHECK(qdb_last_quorum_lsn(&s, ids, 1, 3, SEG + 1, SEG) == 2 * SEG);
	CHECK(qdb_last_quorum_lsn(&s, ids, 1, 2, 2 * SEG, SEG) == 2 * SEG);
	s.members[1].role = QDB_ROLE_LEARNER;
	CHECK(qdb_last_quorum_lsn(&s, ids, 1, 2, SEG + 1, SEG) == 0);
}

static void
archive_never_takes_discarded_wal(void)
{
	QdbArchiveView view = set_up();

	CHECK(judge(&view, "000000030000000000000001") == QDB_ARCHIVE_NOW);
	CHECK(judge(&view, "000000030000000000000000") == QDB_ARCHIVE_NEVER);	/* already archived */
	CHECK(judge(&view, "000000030000000000000002") == QDB_ARCHIVE_NEVER);	/* past the switch point */
	CHECK(judge(&view, "000000030000000000000002.partial") == QDB_ARCHIVE_NOW);
	CHECK(judge(&view, "000000030000000000000003.partial") == QDB_ARCHIVE_NEVER);
	CHECK(judge(&view, "000000050000000000000002") == QDB_ARCHIVE_NEVER);	/* an abandoned timeline */
	CHECK(judge(&view, "00000005.history") == QDB_ARCHIVE_NEVER);
	CHECK(judge(&view, "00000006.history") == QDB_ARCHIVE_NOW);
	CHECK(judge(&view, "000000020000000000000002") == QDB_ARCHIVE_NOW); /* before the cluster */
	CHECK(judge(&view, "000000060000000000000004.00000028.backup") == QDB_ARCHIVE_NOW);
}

/*
 * Run more failovers than the state keeps grants, one every quarter of a segment.  An evicted
 * grant must not be mistaken for history that predates the cluster.
 */
static void
archive_remembers_more_than_the_grants(void)
{
	QdbArchiveView view = set_up();
	QdbArchiveFile file;

	s.ngrants = QDB_MAX_GRANTS;
	for (uint32_t i = 0; i < QDB_MAX_GRANTS; i++)
		s.grants[i] = (QdbGrant) {.epoch = 10 + i,.timeline = 12 + i,.parent_timeline = 11 + i,.fork = 2 * SEG + SEG / 4 * i,.opened = true};
	s.epoch = view.open_epoch = view.quorum_epoch = 9 + QDB_MAX_GRANTS;
	view.quorum_lsn = 100 * SEG;
	/* Timeline 5 was abandoned; 4 ended in the third segment. */
	CHECK(judge(&view, "000000050000000000000002") == QDB_ARCHIVE_NEVER);
	CHECK(judge(&view, "00000005.history") == QDB_ARCHIVE_NEVER);
	CHECK(qdb_archive_file_parse("000000040000000000000002", SEG, &file));
	CHECK(qdb_archive_asks_history(&s, &file));
	file.history_end = 2 * SEG + SEG / 2;
	CHECK(qdb_judge_archive(&s, &view, &file) == QDB_ARCHIVE_NEVER);
	file.kind = QDB_ARCHIVE_PARTIAL;
	CHECK(qdb_judge_archive(&s, &view, &file) == QDB_ARCHIVE_NEVER);
	CHECK(qdb_archive_file_parse("000000040000000000000001", SEG, &file));
	file.history_end = 2 * SEG + SEG / 2;
	CHECK(qdb_judge_archive(&s, &view, &file) == QDB_ARCHIVE_NOW);
	view.archived = 2 * SEG;
	CHECK(qdb_judge_archive(&s, &view, &file) == QDB_ARCHIVE_NEVER);
	CHECK(qdb_archive_file_parse("0000000C0000000000000002", SEG, &file));
	CHECK(!qdb_archive_asks_history(&s, &file));	/* the oldest that is kept */
}

static void
archive_fills_gaps_only(void)
{
	(void) set_up();
	CHECK(qdb_archive_is_gap(&s, 6, 4));
	CHECK(!qdb_archive_is_gap(&s, 6, 5));	/* its primary may have archived it */
	CHECK(!qdb_archive_is_gap(&s, 6, 3));
	CHECK(!qdb_archive_is_gap(&s, 6, 6));
	CHECK(!qdb_archive_is_gap(&s, 9, 8));
}

static void
archived_position_ends_where_the_histories_part(void)
{
	(void) set_up();
	CHECK(qdb_archived_in_history(&s, 9 * SEG, 6) == 9 * SEG);
	CHECK(qdb_archived_in_history(&s, 9 * SEG, 7) == 9 * SEG);
	CHECK(qdb_archived_in_history(&s, SEG, 3) == SEG);
	CHECK(qdb_archived_in_history(&s, 9 * SEG, 3) == 2 * SEG + SEG / 2);
	CHECK(qdb_archived_in_history(&s, 9 * SEG, 0) == 2 * SEG + SEG / 2);
	CHECK(qdb_archived_in_history(&s, 9 * SEG, 5) == 2 * SEG);
	s.ngrants = 1;
	CHECK(qdb_archived_in_history(&s, 9 * SEG, 0) == 9 * SEG);
}

static void
abandoned_timeline_keeps_its_partial_segment(void)
{
	QdbArchiveView view = set_up();

	CHECK(qdb_archive_is_abandoned(&s, 6, 5));
	CHECK(!qdb_archive_is_abandoned(&s, 6, 4) && !qdb_archive_is_abandoned(&s, 6, 3));
	s.grants[1].fork++;			/* never opened, so it has archived nothing */
	CHECK(judge(&view, "000000030000000000000002.partial") == QDB_ARCHIVE_NOW);
	s.grants[2].fork++;
	CHECK(judge(&view, "000000030000000000000002.partial") == QDB_ARCHIVE_NEVER);
}

/* The holder of timeline 4 comes back with the file of its promotion, and that of 6 has archived its own. */
static void
only_the_last_promotion_has_a_partial_segment(void)
{
	QdbArchiveView view = set_up();

	s.grants[1].fork++;
	s.grants[s.ngrants++] = (QdbGrant) {.epoch = 6,.timeline = 7,.parent_timeline = 6,.fork = 5 * SEG + 8};
	s.epoch = view.open_epoch = view.quorum_epoch = 6;
	CHECK(judge(&view, "000000030000000000000002.partial") == QDB_ARCHIVE_NEVER);
	CHECK(judge(&view, "000000060000000000000005.partial") == QDB_ARCHIVE_NOW);
}

static void
archive_parses_file_names(void)
{
	static const char *const bad[] = {"", "0000000", "00000001", "00000000.history", "00000001.histor", "xlogtemp.12",
		"00000001000000000000000", "0000000100000000000001FF1", "000000010000000000000100", "000000010000000000000001.par",
		"00000001000000000000000a", "000000010000000000000001.0000028.backup"};
	QdbArchiveFile file;

	for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++)
		CHECK(!qdb_archive_file_parse(bad[i], SEG, &file));
	CHECK(qdb_archive_file_parse("0000000A00000002000000FF", SEG, &file));
	CHECK(file.timeline == 10 && file.begin == UINT64_C(0x2FF000000) && file.end == UINT64_C(0x300000000));
}

static const Test tests[] = {
	TEST(archive_takes_what_a_quorum_has),
	TEST(a_stopping_primary_still_needs_the_quorum),
	TEST(the_quorum_ends_with_a_segment),
	TEST(archive_never_takes_discarded_wal),
	TEST(archive_remembers_more_than_the_grants),
	TEST(archive_fills_gaps_only),
	TEST(archived_position_ends_where_the_histories_part),
	TEST(abandoned_timeline_keeps_its_partial_segment),
	TEST(only_the_last_promotion_has_a_partial_segment),
	TEST(archive_parses_file_names),
};

int
main(void)
{
	return run_tests(tests, (int) (sizeof(tests) / sizeof(tests[0])));
}
