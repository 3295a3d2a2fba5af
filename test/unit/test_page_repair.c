/*
 * test_page_repair.c
 *	Test the messages and decisions of page repair.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "core/repair/length.h"
#include "core/repair/page_error.h"
#include "core/repair/page_repair.h"

#include "fixture.h"

#define PEERS	6

static bool
names(const char *text, int count, int index, QdbPageId page)
{
	QdbPageId	pages[QDB_PAGES_IN_ERROR];

	return qdb_pages_in_error(text, 1000, pages) == count &&
		(count == 0 || qdb_page_id_compare(&pages[index], &page) == 0);
}

static void
errors_name_pages_in_any_word_order(void)
{
	QdbPageId	page = {{1663, 5, 16384, 0}, 2007};
	QdbPageId	map = {{20, 5, 9, 2}, 7};
	QdbPageId	shared = {{1664, 0, 1260, 0}, 3000};

	CHECK(names("invalid page in block 2007 of relation base/5/16384", 1, 0, page));
	CHECK(names("database\xe3\x83\xb3" "base/5/16384\xe3\x81\xae" "2007", 1, 0, page));
	CHECK(names("2 invalid pages among blocks 2007..2010 of relation \"base/5/16384\"", 3, 1, page));
	CHECK(names("block 2007 in file \"base/5/16384.2\": 0 of 8192 1 2 3", 4, 0, page));
	CHECK(names("7 pg_tblspc/20/PG_15_202209061/5/9_vm. 99999999999999999999999", 1, 0, map));
	CHECK(names("could not open file \"global/1260.3\"", 1, 0, shared));
	CHECK(names("block 1 of relation base/5/t3_16384", 0, 0, page));
	CHECK(names("block 1 of relation base/0/1", 0, 0, page));
	CHECK(names("pg_tblspc/20/PG_", 0, 0, page));
}

static void
a_copy_fits_its_frame(void)
{
	static QdbPageMessage sent = {QDB_PAGE_COPY, 1, {{1663, 5, 9, 0}, 7}, 2, 300, {1, 2, 3}};
	static QdbPageMessage received;
	uint8_t		buf[QDB_PAGE_MESSAGE_BYTES];
	uint32_t	length = sizeof(buf);

	CHECK(qdb_page_message_encode(&sent, buf, &length) && length == sizeof(buf));
	CHECK(length <= qdb_frame_max_length(QDB_FRAME_PAGE));
	CHECK(qdb_page_message_decode(buf, length, &received) && memcmp(&sent, &received, sizeof(sent)) == 0);
	CHECK(!qdb_page_message_decode(buf, length - 1, &received));
	buf[1] = QDB_PAGE_NOT_YET + 1;
	CHECK(!qdb_page_message_decode(buf, length - QDB_PAGE_BYTES, &received));
}

static void
a_header_travels_without_its_page(void)
{
	static QdbPageMessage sent = {QDB_PAGE_HEADER, 1, {{1663, 5, 9, 0}, 7}, 2, 300};
	static QdbPageMessage received;
	uint8_t		buf[64];
	uint32_t	length = sizeof(buf);

	memset(sent.bytes, 1, sizeof(sent.bytes));
	CHECK(qdb_page_message_encode(&sent, buf, &length) && qdb_page_message_decode(buf, length, &received));
	CHECK(received.bytes[QDB_PAGE_HEADER_BYTES - 1] == 1 && received.bytes[QDB_PAGE_HEADER_BYTES] == 0);
}

static void
a_copy_needs_both_positions(void)
{
	QdbPagePosition own = {2, false, 199, 200, 10};
	QdbPageCase page = {QDB_STORED_INVALID, true, 2, 100, 200, true, 50};

	CHECK(qdb_can_serve_page(&own, 2, 199) && !qdb_can_serve_page(&own, 2, 200) && !qdb_can_serve_page(&own, 1, 9));
	CHECK(qdb_next_repair_step(&page, &own, PEERS) == QDB_REPAIR_AWAIT_REPLAY);
	own.complete = 200;
	CHECK(qdb_next_repair_step(&page, &own, PEERS) == QDB_REPAIR_WRITE_COPY);
	own.timeline = 3;
	CHECK(qdb_next_repair_step(&page, &own, PEERS) == QDB_REPAIR_START_OVER);
	own.timeline = 0;
	CHECK(qdb_next_repair_step(&page, &own, PEERS) == QDB_REPAIR_AWAIT_PRIMARY);
	own.timeline = 2;
	page.copy_lsn = 101;
	CHECK(qdb_next_repair_step(&page, &own, PEERS) == QDB_REPAIR_START_OVER);
}

static void
zeros_need_every_member(void)
{
	QdbPagePosition own = {2, false, 200, 200, 10};
	QdbPageCase page = {QDB_STORED_INVALID, false, 2, 100, 200,.empty = 2};

	CHECK(qdb_next_repair_step(&page, &own, PEERS) == QDB_REPAIR_ASK);
	CHECK(qdb_next_repair_step(&page, &own, 0) == QDB_REPAIR_ASK);
	page.empty = PEERS;
	CHECK(qdb_next_repair_step(&page, &own, PEERS) == QDB_REPAIR_WRITE_ZEROS);
	own.complete = 199;
	CHECK(qdb_next_repair_step(&page, &own, PEERS) == QDB_REPAIR_AWAIT_REPLAY);
	page.had_contents = true;
	CHECK(qdb_next_repair_step(&page, &own, PEERS) == QDB_REPAIR_ASK);
}

static void
an_empty_page_is_damaged_only_if_the_copy_is_older(void)
{
	QdbPagePosition own = {2, true, 200, 200, 50};
	QdbPageCase page = {QDB_STORED_ZERO, false, 2, 100, 200, true, 50};

	CHECK(qdb_next_repair_step(&page, &own, PEERS) == QDB_REPAIR_WRITE_COPY);
	page.state = QDB_STORED_MISSING;
	page.copy_lsn = 51;
	CHECK(qdb_next_repair_step(&page, &own, PEERS) == QDB_REPAIR_GIVE_UP);
	own.is_primary = false;
	CHECK(qdb_next_repair_step(&page, &own, PEERS) == QDB_REPAIR_CLONE);
	page.awaits_second = true;
	CHECK(qdb_next_repair_step(&page, &own, PEERS) == QDB_REPAIR_ASK);
	page.awaits_second = false;
	page.empty = 2;
	CHECK(qdb_next_repair_step(&page, &own, PEERS) == QDB_REPAIR_DISMISS);
	page.empty = 0;
	page.copy_lsn = 1;
	CHECK(qdb_next_repair_step(&page, &own, PEERS) == QDB_REPAIR_DISMISS);
	page.copy_lsn = 101;
	CHECK(qdb_next_repair_step(&page, &own, PEERS) == QDB_REPAIR_GIVE_UP);
}

static void
an_empty_file_is_created_at_the_position_of_the_answer(void)
{
	QdbPagePosition own = {2, false, 199, 200, 10};
	QdbPageCase page = {QDB_STORED_NO_FILE, false, 2, 100, 200,.empty = 2};

	CHECK(qdb_next_repair_step(&page, &own, PEERS) == QDB_REPAIR_DISMISS);
	page.needs_file = true;
	CHECK(qdb_next_repair_step(&page, &own, PEERS) == QDB_REPAIR_AWAIT_REPLAY);
	own.complete = 200;
	CHECK(qdb_next_repair_step(&page, &own, PEERS) == QDB_REPAIR_CREATE_FILE);
	page.use = QDB_FILE_UNASKED;
	CHECK(qdb_next_repair_step(&page, &own, PEERS) == QDB_REPAIR_ASK_CATALOG);
}

static void
a_missing_block_is_not_dismissed_too_early(void)
{
	QdbPagePosition own = {2, false, 199, 200, 10};
	QdbPageCase page = {QDB_STORED_MISSING, false, 2, 100, 200,.empty = 2,.keeps_sessions_out = true};

	CHECK(qdb_next_repair_step(&page, &own, PEERS) == QDB_REPAIR_AWAIT_REPLAY);
	own.complete = 200;
	CHECK(qdb_next_repair_step(&page, &own, PEERS) == QDB_REPAIR_DISMISS);
	page.may_continue = true;
	CHECK(qdb_next_repair_step(&page, &own, PEERS) == QDB_REPAIR_NEXT_BLOCK);
	page.state = QDB_STORED_ZERO;
	CHECK(qdb_next_repair_step(&page, &own, PEERS) == QDB_REPAIR_DISMISS);
}

static bool
has_lost(QdbLength length, uint32_t from, uint32_t upto, bool is_unexplained)
{
	return length.lost_from == from && length.lost_upto == upto && length.is_unexplained == is_unexplained;
}

static void
only_a_file_that_the_catalog_names_is_short(void)
{
	QdbPagePosition own = {2, false, 200, 200, 10};
	QdbPageCase page = {QDB_STORED_MISSING, false, 2, 100, 200, true, 50,.use = QDB_FILE_UNASKED};

	CHECK(qdb_next_repair_step(&page, &own, PEERS) == QDB_REPAIR_ASK_CATALOG);
	page.use = QDB_FILE_ORPHANED;
	CHECK(qdb_next_repair_step(&page, &own, PEERS) == QDB_REPAIR_DISMISS);
	page.use = QDB_FILE_UNSETTLED;
	CHECK(qdb_next_repair_step(&page, &own, PEERS) == QDB_REPAIR_GIVE_UP);
	page.use = QDB_FILE_UNFINISHED;
	CHECK(qdb_next_repair_step(&page, &own, PEERS) == QDB_REPAIR_DISMISS);
	page.was_measured = true;
	CHECK(qdb_next_repair_step(&page, &own, PEERS) == QDB_REPAIR_CLONE);

	/* Without a primary. */
	own.timeline = 0;
	page.use = QDB_FILE_UNASKED;
	CHECK(qdb_next_repair_step(&page, &own, PEERS) == QDB_REPAIR_ASK_CATALOG);
	page.use = QDB_FILE_ORPHANED;
	CHECK(qdb_next_repair_step(&page, &own, PEERS) == QDB_REPAIR_DISMISS);
	page.use = QDB_FILE_NEEDED;
	CHECK(qdb_next_repair_step(&page, &own, PEERS) == QDB_REPAIR_AWAIT_PRIMARY);
}

static void
a_copy_that_has_missed_a_write_is_not_used(void)
{
	QdbPagePosition own = {2, false, 200, 200, 10};
	QdbPageCase page = {QDB_STORED_INVALID, true, 2, 100, 200, true, 50,.own_lsn = 60};

	CHECK(qdb_next_repair_step(&page, &own, PEERS) == QDB_REPAIR_ASK);
	CHECK(qdb_rank_copy(&page, 60) == QDB_COPY_NEWER && qdb_rank_copy(&page, 50) == QDB_COPY_SAME);
	CHECK(qdb_rank_copy(&page, 40) == QDB_COPY_OLDER && qdb_rank_copy(&page, 101) == QDB_COPY_UNRELATED);
	page.is_confirmed = true;
	CHECK(qdb_next_repair_step(&page, &own, PEERS) == QDB_REPAIR_WRITE_COPY);
	page.is_confirmed = false;
	page.awaits_second = true;
	page.own_lsn = 50;
	CHECK(qdb_next_repair_step(&page, &own, PEERS) == QDB_REPAIR_WRITE_COPY);
	page.own_lsn = 0;
	CHECK(qdb_next_repair_step(&page, &own, PEERS) == QDB_REPAIR_ASK);
	page.awaits_second = false;
	CHECK(qdb_next_repair_step(&page, &own, PEERS) == QDB_REPAIR_WRITE_COPY);
}

static QdbLength
at_start(QdbLength length, uint32_t blocks, uint64_t measured, uint64_t completed)
{
	qdb_check_length(&length, blocks, &(QdbRedoPoints) {measured, completed, completed});
	return length;
}

static void
a_start_expects_only_durable_blocks(void)
{
	QdbLength	length = {.blocks = 10};

	qdb_renew_length(&length, 20, &(QdbRedoPoints) {100, 200, 100});
	qdb_renew_length(&length, 25, &(QdbRedoPoints) {200, 200, 100});
	CHECK(has_lost(at_start(length, 10, 200, 100), 0, 0, false));
	CHECK(has_lost(at_start(length, 9, 200, 100), 9, 10, true));
	CHECK(has_lost(at_start(length, 20, 200, 200), 0, 0, false));
	CHECK(has_lost(at_start(length, 10, 200, 200), 10, 20, true));
	CHECK(has_lost(at_start(length, 10, 200, 300), 10, 20, false));

	/* The second checkpoint has not ended either. */
	qdb_renew_length(&length, 30, &(QdbRedoPoints) {200, 300, 100});
	CHECK(has_lost(at_start(length, 10, 300, 100), 0, 0, false));
}

static void
lost_blocks_are_kept_until_they_are_explained(void)
{
	QdbLength	length = at_start((QdbLength) {.blocks = 20}, 5, 100, 100);

	/* Replay has extended the file with zeros. */
	length = at_start(length, 30, 100, 200);
	qdb_renew_length(&length, 30, &(QdbRedoPoints) {100, 200, 200});
	CHECK(has_lost(length, 5, 20, true));
	qdb_explain_blocks(&length, 6);
	CHECK(has_lost(length, 5, 6, true));
	qdb_explain_blocks(&length, 5);
	CHECK(has_lost(length, 0, 0, false));
	qdb_renew_length(&length, 7, &(QdbRedoPoints) {200, 200, 200});
	CHECK(has_lost(length, 7, 30, false));
}

static void
wal_brings_old_lengths_up_to_date(void)
{
	QdbLength	length = {.blocks = 10,.earlier = 10};

	qdb_extend_length(&length, 20);
	qdb_extend_length(&length, 3);
	CHECK(has_lost(at_start(length, 10, 200, 200), 10, 20, true));
	qdb_shorten_length(&length, 5);
	qdb_shorten_length(&length, 8);
	CHECK(has_lost(at_start(length, 5, 200, 200), 0, 0, false));
	CHECK(has_lost(at_start(length, 4, 200, 200), 4, 5, true));
}

static const Test tests[] = {
	TEST(errors_name_pages_in_any_word_order),
	TEST(a_copy_fits_its_frame),
	TEST(a_header_travels_without_its_page),
	TEST(a_copy_needs_both_positions),
	TEST(zeros_need_every_member),
	TEST(an_empty_page_is_damaged_only_if_the_copy_is_older),
	TEST(an_empty_file_is_created_at_the_position_of_the_answer),
	TEST(a_missing_block_is_not_dismissed_too_early),
	TEST(only_a_file_that_the_catalog_names_is_short),
	TEST(a_copy_that_has_missed_a_write_is_not_used),
	TEST(a_start_expects_only_durable_blocks),
	TEST(lost_blocks_are_kept_until_they_are_explained),
	TEST(wal_brings_old_lengths_up_to_date),
};

int
main(void)
{
	return run_tests(tests, (int) (sizeof(tests) / sizeof(tests[0])));
}
