/*-------------------------------------------------------------------------
 *
 * test_history.c
 *		Unit tests of the checks of history files, and of the causes of failed recoveries.
 *
 *-------------------------------------------------------------------------
 */
#include <stdio.h>
#include <string.h>

#include "core/wal/history.h"
#include "core/wal/recovery_failure.h"
#include "fixture.h"

#define ENTRY(timeline, end)	#timeline "\t" end "\t" QDB_HISTORY_REASON "\n"
#define OF_2					ENTRY(1, "0/3000100")
#define OF_4					OF_2 "\n" ENTRY(2, "1/50")

/* Timeline 3 was abandoned. */
static const QdbState granted = {
	.ngrants = 4,
	.grants = {{.epoch = 1,.timeline = 1}, {.epoch = 2,.timeline = 2,.parent_timeline = 1,.fork = 0x3000100},
	{.epoch = 3,.timeline = 3,.parent_timeline = 2,.fork = 0x100000090},
	{.epoch = 4,.timeline = 4,.parent_timeline = 2,.fork = 0x100000050}}
};

static QdbHistoryVerdict
judge(const char *text)
{
	return qdb_judge_history(&granted, 4, text, strlen(text));
}

static void
histories_are_compared_with_the_grants(void)
{
	CHECK(judge(OF_4) == QDB_HISTORY_GOOD);
	CHECK(judge("# comment\n\n" OF_4 ENTRY(3, "1/50")) == QDB_HISTORY_GOOD);
	CHECK(judge(OF_2 ENTRY(2, "1/90") ENTRY(3, "1/50")) == QDB_HISTORY_GOOD);
	CHECK(judge(OF_2 ENTRY(2, "1/98") ENTRY(3, "1/50")) == QDB_HISTORY_OTHER_FORK);
	CHECK(judge(OF_2 ENTRY(3, "1/50")) == QDB_HISTORY_OTHER_FORK);
	CHECK(judge(OF_2) == QDB_HISTORY_OTHER_FORK);
	CHECK(judge(ENTRY(2, "1/50")) == QDB_HISTORY_OTHER_ANCESTRY);
	CHECK(judge(OF_2 "2\t1/50\tno") == QDB_HISTORY_ALTERED);
	CHECK(judge(OF_4 ENTRY(4, "1/50")) == QDB_HISTORY_MALFORMED);
	CHECK(qdb_history_is_acceptable(&granted, 2, false, "#\n", 2));
	CHECK(!qdb_history_is_acceptable(&granted, 4, true, "#\n", 2));
	CHECK(!qdb_history_is_acceptable(&granted, 4, false, OF_2, strlen(OF_2)));
	CHECK(qdb_history_is_acceptable(&granted, 1, true, "", 0));
	CHECK(qdb_history_prefix(OF_4, strlen(OF_4), 2) == strlen(OF_2));
	CHECK(qdb_history_prefix(OF_4, strlen(OF_4), 3) == 0);
}

/* A change of white space is harmless. */
static void
every_flip_and_truncation_is_found(void)
{
	char		text[] = OF_4;

	for (size_t i = 0; i < sizeof(text) - 1; i++)
	{
		CHECK(qdb_judge_history(&granted, 4, text, i) != QDB_HISTORY_GOOD);
		for (int bit = 0; bit < 8; bit++)
		{
			text[i] ^= 1 << bit;
			CHECK(qdb_judge_history(&granted, 4, text, sizeof(text) - 1) != QDB_HISTORY_GOOD ||
				  text[i] == '\v' || text[i] == '\r');
			text[i] ^= 1 << bit;
		}
	}
}

static void
only_damage_leads_to_a_clone(void)
{
	CHECK(qdb_failure_is_damage("XX001", "invalid page in block %u of relation %s"));
	CHECK(qdb_failure_is_damage("58030", "could not read file \"%s\": %m"));
	CHECK(qdb_failure_is_damage("58P01", "could not open directory \"%s\": %m"));
	CHECK(!qdb_failure_is_damage("42501", "could not access status of transaction %u"));
	CHECK(!qdb_failure_is_damage("53100", "could not write file \"%s\": %m"));
	CHECK(!qdb_failure_is_damage("XX000", "resource manager with ID %d not registered"));
	CHECK(!qdb_failure_is_damage("22023", "recovery aborted because of insufficient parameter settings"));
	CHECK(qdb_failure_delay_us(2) == 2 * qdb_failure_delay_us(1));
	CHECK(qdb_failure_delay_us(1000) == qdb_failure_delay_us(7));
}

static void
copies_of_wal_are_found_by_the_grants(void)
{
	const uint32_t segment = 0x1000000;
	uint64_t	end;

	CHECK(qdb_timeline_with_copy(&granted, 4, 1, 0x3000000, segment, &end) == 2 && end == 0x3000100);
	CHECK(qdb_timeline_with_copy(&granted, 4, 2, 0x100000000, segment, &end) == 4 && end == 0x100000050);
	CHECK(qdb_timeline_with_copy(&granted, 4, 1, 0x2000000, segment, &end) == 1);
	CHECK(qdb_timeline_with_copy(&granted, 4, 2, 0x100000050, segment, &end) == 2);
	CHECK(qdb_timeline_with_copy(&granted, 4, 3, 0x100000090, segment, &end) == 3);
	CHECK(qdb_timeline_with_copy(&granted, 5, 1, 0x3000000, segment, &end) == 1);
}

static const Test tests[] = {
	TEST(copies_of_wal_are_found_by_the_grants),
	TEST(histories_are_compared_with_the_grants),
	TEST(every_flip_and_truncation_is_found),
	TEST(only_damage_leads_to_a_clone),
};

int
main(void)
{
	return run_tests(tests, (int) (sizeof(tests) / sizeof(tests[0])));
}
