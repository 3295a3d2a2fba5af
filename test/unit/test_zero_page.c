/*
 * test_zero_page.c
 *	Test the decisions about a page of zeros that a process reads.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "core/repair/page_error.h"
#include "core/repair/page_repair.h"
#include "core/repair/zero_page.h"

#include "fixture.h"

#define POSITION	100
#define FIRST		2
#define SECOND		4
#define BOTH		(FIRST | SECOND)

static const QdbZeroEvidence no_evidence = {false, UINT64_MAX};
static const QdbZeroEvidence all_visible = {true, UINT64_MAX};

static void
add(QdbZeroAnswers *answers, uint32_t member, QdbPageMessageKind kind, uint64_t position, uint64_t lsn)
{
	static QdbPageMessage answer;

	answer.kind = (uint8_t) kind;
	answer.position = position;
	qdb_add_zero_answer(answers, POSITION, member, &answer, lsn, 0);
}

static void
one_current_copy_proves_a_loss(void)
{
	QdbZeroAnswers answers = {0};
	QdbZeroMembers members = {BOTH};

	add(&answers, FIRST, QDB_PAGE_ZERO, POSITION, 0);
	CHECK(qdb_awaits_zero_answer(&answers, &members, 0) && !qdb_zero_page_is_settled(&answers, BOTH));
	CHECK(!qdb_zero_page_is_lost(&answers, &all_visible));
	add(&answers, SECOND, QDB_PAGE_HEADER, POSITION, POSITION);
	CHECK(!qdb_awaits_zero_answer(&answers, &members, 0) && qdb_zero_page_is_settled(&answers, BOTH));
	CHECK(qdb_zero_page_is_lost(&answers, &no_evidence));
}

static void
newer_and_unlogged_contents_prove_nothing(void)
{
	QdbZeroAnswers answers = {0};

	add(&answers, FIRST, QDB_PAGE_COPY, 200, POSITION + 1);
	CHECK(!qdb_zero_page_is_lost(&answers, &no_evidence) && qdb_zero_page_is_lost(&answers, &all_visible));
	add(&answers, SECOND, QDB_PAGE_COPY, 200, QDB_MAX_UNLOGGED_LSN);
	CHECK(!qdb_zero_page_is_lost(&answers, &no_evidence) && qdb_zero_page_is_settled(&answers, BOTH));
}

static void
a_lagging_member_is_awaited_only_if_it_has_contents(void)
{
	QdbZeroAnswers answers = {0};
	QdbZeroMembers members = {FIRST};

	add(&answers, FIRST, QDB_PAGE_EMPTY, 50, 0);
	CHECK(!qdb_awaits_zero_answer(&answers, &members, 0) && !qdb_zero_page_is_settled(&answers, FIRST));
	add(&answers, FIRST, QDB_PAGE_COPY, 60, 55);
	CHECK(qdb_awaits_zero_answer(&answers, &members, 0));
	CHECK(!qdb_awaits_zero_answer(&answers, &members, QDB_ZERO_SILENCE_US));
	CHECK(!qdb_awaits_zero_answer(&answers, &members, 0));
	CHECK(qdb_zero_page_is_lost(&answers, &(QdbZeroEvidence) {false, 60}));
	CHECK(!qdb_zero_page_is_lost(&answers, &(QdbZeroEvidence) {false, 61}));
	add(&answers, FIRST, QDB_PAGE_EMPTY, 70, 0);
	CHECK(!qdb_zero_page_is_lost(&answers, &(QdbZeroEvidence) {false, 60}));
}

static void
a_silent_member_is_awaited_once(void)
{
	QdbZeroAnswers answers = {0};
	QdbZeroMembers members = {BOTH};

	add(&answers, FIRST, QDB_PAGE_NOT_YET, 0, 0);
	CHECK(qdb_awaits_zero_answer(&answers, &members, 0) && members.silent == 0);
	CHECK(qdb_awaits_zero_answer(&answers, &members, QDB_ZERO_SILENCE_US - 1) && members.silent == FIRST);
	CHECK(!qdb_awaits_zero_answer(&answers, &members, QDB_ZERO_SILENCE_US) && members.silent == BOTH);
	add(&answers, SECOND, QDB_PAGE_UNUSABLE, 0, 0);
	CHECK(!qdb_awaits_zero_answer(&answers, &members, 0) && !qdb_zero_page_is_settled(&answers, BOTH));
	CHECK(!qdb_zero_page_is_lost(&answers, &no_evidence) && qdb_zero_page_is_lost(&answers, &all_visible));
}

static void
zeros_that_were_read_are_repaired_from_any_copy(void)
{
	QdbPagePosition own = {2, true, 200, 200, 50};
	QdbPageCase page = {QDB_STORED_ZERO, false, 2, 100, 200,.empty = FIRST,.zeros_were_read = true};

	CHECK(qdb_next_repair_step(&page, &own, BOTH) == QDB_REPAIR_ASK);
	CHECK(qdb_next_repair_step(&page, &own, FIRST) == QDB_REPAIR_DISMISS);
	page.has_copy = true;
	page.copy_lsn = 51;
	CHECK(qdb_next_repair_step(&page, &own, BOTH) == QDB_REPAIR_WRITE_COPY);
}

static void
a_backup_counts_blocks_within_a_segment(void)
{
	QdbPageId	want = {{1663, 5, 16384, 0}, 2007};
	QdbPageId	page;

	CHECK(qdb_page_in_backup_warning("file \"./base/5/16384.2\", block 7: calculated 12 but expected 34", 1000, &page));
	CHECK(qdb_page_id_compare(&page, &want) == 0);
	CHECK(!qdb_page_in_backup_warning("pg_tblspc/../PG_15_1/5/16384\", block 7", 1000, &page));
}

static const Test tests[] = {
	TEST(one_current_copy_proves_a_loss),
	TEST(newer_and_unlogged_contents_prove_nothing),
	TEST(a_lagging_member_is_awaited_only_if_it_has_contents),
	TEST(a_silent_member_is_awaited_once),
	TEST(zeros_that_were_read_are_repaired_from_any_copy),
	TEST(a_backup_counts_blocks_within_a_segment),
};

int
main(void)
{
	return run_tests(tests, (int) (sizeof(tests) / sizeof(tests[0])));
}
