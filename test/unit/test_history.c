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

static void
lines_are_parsed_as_in_recovery(void)
{
	uint32_t	timeline;
	uint64_t	end;

	CHECK(qdb_parse_history_line(" 7\t1/A0\treason\n", &timeline, &end, NULL) == QDB_LINE_ENTRY);
	CHECK(timeline == 7 && end == 0x1000000A0);
	CHECK(qdb_parse_history_line("19\tFFFFFFFF/9A\treason\n", &timeline, &end, NULL) == QDB_LINE_ENTRY);
	CHECK(timeline == 19 && end == 0xFFFFFFFF0000009A);
	CHECK(qdb_parse_history_line("123456789\t0x1/00000001f\treason\n", &timeline, &end, NULL) == QDB_LINE_ENTRY);
	CHECK(timeline == 123456789 && end == 0x10000001F);
	CHECK(qdb_parse_history_line("7\t1/\treason\n", &timeline, &end, NULL) == QDB_LINE_MALFORMED);
	CHECK(qdb_parse_history_line(" # 7\t1/A0\n", &timeline, &end, NULL) == QDB_LINE_COMMENT);
	CHECK(qdb_parse_history_line("", &timeline, &end, NULL) == QDB_LINE_COMMENT);
	CHECK(qdb_parse_history_line("7\t1\n", &timeline, &end, NULL) == QDB_LINE_MALFORMED);
	CHECK(qdb_judge_history(&granted, 4, OF_4 "\0\0", sizeof(OF_4) + 1) == QDB_HISTORY_MALFORMED);
}

/* Returns the timelines as decimal digits.  A segment has 100 bytes. */
static unsigned
holders(QdbHistory history, uint64_t position)
{
	const QdbTimelinePart *part = NULL;
	unsigned	digits = 0;

	while ((part = qdb_segment_holder(&history, position, 100, part)) != NULL)
		digits = digits * 10 + part->timeline;
	return digits;
}

static void
each_segment_has_its_files(void)
{
	QdbTimelinePart parts[] = {{1, 0, 150}, {2, 150, 170}, {4, 170, 400}, {5, 400, UINT64_MAX}};
	QdbHistory	history = {.parts = parts,.nparts = 4};

	CHECK(holders(history, 99) == 1);
	CHECK(holders(history, 100) == 421 && holders(history, 199) == 421);
	CHECK(holders(history, 200) == 4 && holders(history, 399) == 4);
	CHECK(holders(history, 400) == 54 && holders(history, 500) == 5);
	CHECK(holders(qdb_history_from(&history, 2), 100) == 42);
	CHECK(holders(qdb_history_from(&history, 2), 0) == 2);
	CHECK(holders(qdb_history_from(&history, 3), 100) == 0);
	CHECK(qdb_timeline_at(&history, 149) == &parts[0] && qdb_timeline_at(&history, 150) == &parts[1]);
}

/* Timeline 3 left its parent later than timeline 4 did. */
static void
an_abandoned_timeline_has_no_bytes(void)
{
	QdbTimelinePart parts[] = {{2, 0, 390}, {3, 390, 150}, {4, 150, UINT64_MAX}};
	QdbHistory	history = {.parts = parts,.nparts = 3};

	CHECK(qdb_timeline_at(&history, 149)->timeline == 2);
	CHECK(qdb_timeline_at(&history, 150)->timeline == 4 && qdb_timeline_at(&history, 390)->timeline == 4);
	CHECK(holders(history, 0) == 2 && holders(history, 100) == 42 && holders(history, 300) == 4);
}

static void
the_grants_give_a_history(void)
{
	QdbTimelinePart parts[QDB_MAX_GRANTS + 1];
	QdbHistory	history = qdb_granted_history(&granted, 4, parts);
	const QdbTimelinePart *parent = qdb_history_parent(&history);

	CHECK(history.nparts == 3 && qdb_history_find(&history, 3) == NULL);
	CHECK(parent->timeline == 2 && parent->begin == 0x3000100 && parent->end == 0x100000050);
	CHECK(qdb_history_tip(&history)->begin == 0x100000050 && qdb_history_tip(&history)->end == UINT64_MAX);
	history = qdb_granted_history(&granted, 9, parts);
	CHECK(qdb_history_parent(&history) == NULL && qdb_history_tip(&history)->timeline == 9);
}

static const Test tests[] = {
	TEST(lines_are_parsed_as_in_recovery),
	TEST(each_segment_has_its_files),
	TEST(an_abandoned_timeline_has_no_bytes),
	TEST(the_grants_give_a_history),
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
