/*-------------------------------------------------------------------------
 *
 * test_wal_check.c
 *		Unit tests of the WAL checker, on generated WAL with small pages.
 *
 *-------------------------------------------------------------------------
 */
#include <stdio.h>
#include <string.h>

#include "core/state/state.h"
#include "core/wal/check.h"
#include "core/wire/frame.h"
#include "fixture.h"

#define PAGE		256
#define SEGMENT		1024
#define SIZE		(16 * SEGMENT)
#define OVERWRITE	8

static const QdbWalFormat format = {77, SEGMENT, PAGE, 0xD110, 15, OVERWRITE};

static uint8_t wal[SIZE];
static bool matters[SIZE];		/* recovery fails if this byte changes */
static bool is_end[SIZE];		/* of a record */
static uint64_t at;
static uint64_t last;

static void
put_page_header(uint16_t flags, uint32_t remaining)
{
	bool		first = at % SEGMENT == 0;
	QdbWalPageHeader header = {0xD110, flags | (first ? QDB_WAL_LONG_HEADER : 0), 3, at, remaining, 77, SEGMENT, PAGE};
	size_t		size = first ? 40 : 24;

	memcpy(wal + at, &header, size);
	for (size_t i = 0; i < size; i++)
		matters[at++] = i != 2 && (i < 16 || i >= 24 || (i < 20 && remaining != 0));
}

/* An abandoned record is written only to the end of its first page. */
static void
put_record(uint32_t length, uint8_t info, bool abandoned)
{
	uint8_t		record[3 * SEGMENT];
	QdbWalRecordHeader header = {length, 5, last, info, 0, 0};

	for (uint32_t i = 0; i < length; i++)
		record[i] = (uint8_t) (i * 7 + length);
	header.crc = qdb_crc32c(qdb_crc32c(0, record + 24, length - 24), &header, 20);
	memcpy(record, &header, 24);
	if (at % PAGE == 0)
		put_page_header(0, 0);
	if (!abandoned)
		last = at;
	for (uint32_t i = 0; i < length; i++)
	{
		if (at % PAGE == 0 && abandoned)
		{
			put_page_header(OVERWRITE, 0);
			return;
		}
		if (at % PAGE == 0)
			put_page_header(QDB_WAL_CONTINUES, length - i);
		matters[at] = !abandoned;
		wal[at++] = record[i];
	}
	while (at % (info == QDB_WAL_SWITCH ? SEGMENT : 8) != 0)
		wal[at++] = 0xEE;
	is_end[at] = true;
}

static void
generate(uint32_t shift)
{
	memset(matters, 0, sizeof(matters));
	memset(is_end, 0, sizeof(is_end));
	at = SEGMENT;
	last = 8;
	put_record(24 + shift, 0, false);
	for (uint32_t length = 24; length < 90; length += 9)
		put_record(length, 0, false);
	put_record(24, QDB_WAL_SWITCH, false);
	put_record(2 * SEGMENT + shift, 0, false);
	put_record(2 * PAGE, 0, true);
	put_record(42, 0xD0, false);
	put_record(34, 0, false);
}

static QdbWalCheck
begin(void)
{
	QdbWalCheck check;

	qdb_wal_check_begin(&check, &format, SEGMENT);
	check.timeline = 3;
	return check;
}

static bool
feed(QdbWalCheck *check, size_t step)
{
	while (check->position < at &&
		   qdb_wal_check(check, wal + check->position, step < at - check->position ? step : at - check->position))
		;
	return qdb_wal_check_flushed(check);
}

static void
valid_wal_passes_in_any_pieces(void)
{
	for (uint32_t shift = 0; shift < SEGMENT; shift += 7)
	{
		QdbWalCheck check;

		generate(shift);
		for (size_t step = 1; step < SIZE; step *= 3)
		{
			check = begin();
			CHECK(feed(&check, step) && check.end == at && check.last == last);
		}

		/* A flush at the end of a page is acknowledged in full. */
		for (check = begin(); check.position + PAGE <= at;)
			CHECK(qdb_wal_check(&check, wal + check.position, PAGE) && check.safe == check.position);
	}
}

static void
no_record_from_a_flipped_bit_on_is_safe(void)
{
	for (uint32_t shift = 0; shift < 64; shift += 8)
	{
		generate(shift);
		for (uint64_t bit = SEGMENT * 8; bit < at * 8; bit++)
		{
			QdbWalCheck check = begin();
			uint64_t	end = bit / 8 + 1;

			if (!matters[bit / 8])
				continue;
			while (!is_end[end])
				end++;
			wal[bit / 8] ^= 1 << bit % 8;
			CHECK(!feed(&check, PAGE) && check.end <= bit / 8 && check.safe < end);
			wal[bit / 8] ^= 1 << bit % 8;
			qdb_wal_check_retry(&check);
			CHECK(feed(&check, SIZE) && check.end == at);
		}
	}
}

static void
a_check_can_begin_inside_a_record(void)
{
	generate(0);
	for (uint64_t page = 2 * SEGMENT; page < at; page += PAGE)
	{
		QdbWalCheck check;

		qdb_wal_check_seek(&check, &format, page);
		check.timeline = 3;
		CHECK(feed(&check, PAGE) && check.end == at);
	}
}

static void
a_stale_record_is_refused(void)
{
	QdbWalCheck check = begin();
	uint64_t	end;

	generate(0);
	end = at;
	last -= SEGMENT;
	put_record(34, 0, false);
	CHECK(!feed(&check, PAGE) && check.end == end);
}

static void
records_are_taken_one_by_one(void)
{
	for (uint32_t shift = 0; shift < SEGMENT; shift += 7)
	{
		QdbWalCheck check = begin();
		uint64_t	previous = 0;

		generate(shift);
		while (check.error == NULL && check.position < at)
		{
			CHECK(qdb_wal_header_is_valid(&check, check.position / PAGE * PAGE, wal + check.position / PAGE * PAGE));
			if (!qdb_wal_check_record(&check, wal + check.position, PAGE - check.position % PAGE))
				continue;
			CHECK(check.position == check.end && (previous == 0 || check.record.previous == previous));
			previous = check.last;
		}
		CHECK(check.error == NULL && check.end == at && check.last == last);
		CHECK(!qdb_wal_header_is_valid(&check, 2 * SEGMENT, wal + SEGMENT));
	}
}

static const Test tests[] = {
	TEST(valid_wal_passes_in_any_pieces),
	TEST(no_record_from_a_flipped_bit_on_is_safe),
	TEST(a_check_can_begin_inside_a_record),
	TEST(a_stale_record_is_refused),
	TEST(records_are_taken_one_by_one),
};

int
main(void)
{
	return run_tests(tests, (int) (sizeof(tests) / sizeof(tests[0])));
}
