/*-------------------------------------------------------------------------
 *
 * test_commit_status.c
 *		Unit tests of the choice between copies of pg_xact.
 *
 *-------------------------------------------------------------------------
 */
#include <stdio.h>
#include <string.h>

#include "core/state/state.h"
#include "core/wal/commit_status.h"
#include "fixture.h"

/* Each page has four transactions, the first in the lowest bits. */
#define ALL_COMMITTED	0x55
#define SECOND_ABORTED	0x59
#define SECOND_CRASHED	0x51
#define BLANK			0

static uint32_t xid;

static QdbStatusVerdict
judge(uint8_t source, uint8_t second, uint8_t third, uint32_t first, uint32_t horizon, uint32_t third_horizon)
{
	QdbStatusCopy copies[] = {{&source, first, first + 4}, {&second, first, horizon}, {&third, first, third_horizon}};

	return qdb_judge_status_page(&copies[0], &copies[1], &copies[2], 1, first, &xid);
}

static void
only_final_commits_count(void)
{
	CHECK(judge(SECOND_ABORTED, SECOND_CRASHED, BLANK, 100, 104, 104) == QDB_STATUS_USABLE);
	CHECK(judge(ALL_COMMITTED, SECOND_CRASHED, BLANK, 100, 101, 104) == QDB_STATUS_USABLE);
}

static void
the_third_copy_decides(void)
{
	CHECK(judge(SECOND_ABORTED, ALL_COMMITTED, ALL_COMMITTED, 100, 104, 104) == QDB_STATUS_DAMAGED && xid == 101);
	CHECK(judge(SECOND_ABORTED, ALL_COMMITTED, SECOND_CRASHED, 100, 104, 104) == QDB_STATUS_USABLE);
	CHECK(judge(SECOND_ABORTED, ALL_COMMITTED, ALL_COMMITTED, UINT32_MAX - 3, 0, 0) == QDB_STATUS_DAMAGED);
}

static void
a_third_copy_that_is_old_blank_or_split_does_not(void)
{
	CHECK(judge(SECOND_CRASHED, ALL_COMMITTED, SECOND_CRASHED, 100, 104, 101) == QDB_STATUS_UNDECIDED);
	CHECK(judge(SECOND_CRASHED, ALL_COMMITTED, BLANK, 100, 104, 104) == QDB_STATUS_UNDECIDED);
	CHECK(judge(0x50, ALL_COMMITTED, SECOND_CRASHED, 100, 104, 104) == QDB_STATUS_UNDECIDED);
}

static void
a_blank_page_loses(void)
{
	CHECK(judge(BLANK, ALL_COMMITTED, BLANK, 100, 104, 104) == QDB_STATUS_DAMAGED);
	CHECK(judge(ALL_COMMITTED, BLANK, BLANK, 100, 104, 104) == QDB_STATUS_USABLE);
}

static const Test tests[] = {
	TEST(only_final_commits_count),
	TEST(the_third_copy_decides),
	TEST(a_third_copy_that_is_old_blank_or_split_does_not),
	TEST(a_blank_page_loses),
};

int
main(void)
{
	return run_tests(tests, (int) (sizeof(tests) / sizeof(tests[0])));
}
