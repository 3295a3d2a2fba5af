/*-------------------------------------------------------------------------
 *
 * test_home_term.c
 *		Unit tests of the stamps of home tables, and of the decision about a change.
 *
 *-------------------------------------------------------------------------
 */
#include <stdio.h>
#include <string.h>

#include "core/multimaster/home_term.h"
#include "core/state/state.h"
#include "fixture.h"

#define FIRST	"000001-1a2b3c4d-00000000"
#define MOVED	"000001-1a2b3c4d-00000001"
#define FORCED	"000002-00000000-00000000"
#define RIVAL	"000002-ffffffff-00000000"

static QdbHomeVerdict
judge(const char *ours, const char *theirs)
{
	return qdb_judge_home_change(&(QdbMirrorView) {.term = ours}, theirs);
}

static void
stamps_keep_their_bytes(void)
{
	QdbHomeStamp stamp = {FIRST, UINT64_C(0x0102030405060708)};
	uint8_t		encoded[QDB_STAMP_BYTES];

	qdb_encode_home_stamp(&stamp, encoded);
	CHECK(memcmp(encoded, FIRST "\1\2\3\4\5\6\7\10", sizeof(encoded)) == 0);
	memset(&stamp, 'x', sizeof(stamp));
	CHECK(qdb_decode_home_stamp(encoded, sizeof(encoded), &stamp));
	CHECK(strcmp(stamp.term, FIRST) == 0 && stamp.xid == UINT64_C(0x0102030405060708));
	CHECK(!qdb_decode_home_stamp(encoded, sizeof(encoded) - 1, &stamp));
	encoded[3] = '\0';
	CHECK(!qdb_decode_home_stamp(encoded, sizeof(encoded), &stamp));
}

static void
terms_order_the_homes(void)
{
	CHECK(judge(FIRST, FIRST) == QDB_HOME_APPLY);
	CHECK(judge("", FIRST) == QDB_HOME_AWAIT_MOVE);
	CHECK(judge(FIRST, MOVED) == QDB_HOME_AWAIT_MOVE);
	CHECK(judge(MOVED, FORCED) == QDB_HOME_AWAIT_MOVE);
	CHECK(judge(MOVED, FIRST) == QDB_HOME_SKIP);
	CHECK(judge(FORCED, MOVED) == QDB_HOME_LOST);
	CHECK(judge(RIVAL, FORCED) == QDB_HOME_LOST);
}

static void
a_copy_includes_a_change_or_precedes_it(void)
{
	QdbMirrorView mirror = {.term = MOVED,.copy_due = true};

	CHECK(qdb_judge_home_change(&mirror, MOVED) == QDB_HOME_SKIP);
	mirror.copying = true;
	CHECK(qdb_judge_home_change(&mirror, MOVED) == QDB_HOME_AWAIT_COPY);
	mirror.copy_due = false;
	CHECK(qdb_judge_home_change(&mirror, MOVED) == QDB_HOME_APPLY);
	mirror.included = true;
	CHECK(qdb_judge_home_change(&mirror, MOVED) == QDB_HOME_SKIP);

	/* The snapshot says nothing about the transactions of another region. */
	CHECK(qdb_judge_home_change(&mirror, FORCED) == QDB_HOME_AWAIT_MOVE);
}

static const Test tests[] = {
	TEST(stamps_keep_their_bytes),
	TEST(terms_order_the_homes),
	TEST(a_copy_includes_a_change_or_precedes_it),
};

int
main(void)
{
	return run_tests(tests, (int) (sizeof(tests) / sizeof(tests[0])));
}
