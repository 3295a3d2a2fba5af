/*-------------------------------------------------------------------------
 *
 * test_read_lease.c
 *		Unit tests of the leases with which replicas reuse an answer to a strict read.
 *
 *-------------------------------------------------------------------------
 */
#include <stdio.h>
#include <string.h>

#include "core/election/read_lease.h"
#include "core/wire/peer.h"
#include "fixture.h"

#define START	INT64_C(1000000)
#define QUORUM	100

static const QdbAck none[] = {{2, QUORUM}, {3, QUORUM}};
static const QdbAck second[] = {{2, QUORUM + 1}, {3, QUORUM}};
static const QdbAck both[] = {{2, QUORUM + 1}, {3, QUORUM + 1}};

static void
the_quorum_waits_for_each_holder(void)
{
	QdbReadLeases leases = {0};

	CHECK(qdb_end_read_leases(&leases, QUORUM, none, 2, START) == 0);
	CHECK(qdb_grant_read_lease(&leases, 2, START + 5) && qdb_grant_read_lease(&leases, 3, START));
	CHECK(qdb_end_read_leases(&leases, QUORUM, none, 2, START + 10) == START + 5 + QDB_READ_LEASE_US);
	CHECK(qdb_end_read_leases(&leases, QUORUM, second, 2, START + 20) == START + QDB_READ_LEASE_US);
	CHECK(qdb_end_read_leases(&leases, QUORUM, both, 2, START + 30) == 0);
	CHECK(qdb_end_read_leases(&leases, QUORUM + 1, both, 2, START + 40) == 0);
}

static void
a_silent_holder_delays_commits_once(void)
{
	QdbReadLeases leases = {0};
	int64_t		end = START + QDB_READ_LEASE_US;

	CHECK(qdb_grant_read_lease(&leases, 3, START));
	CHECK(qdb_end_read_leases(&leases, QUORUM, second, 1, START) == end);
	CHECK(!qdb_grant_read_lease(&leases, 3, end - 1));
	CHECK(qdb_end_read_leases(&leases, QUORUM, second, 1, end - 1) == end);
	CHECK(qdb_end_read_leases(&leases, QUORUM, second, 1, end) == 0);
	CHECK(qdb_end_read_leases(&leases, QUORUM, second, 1, end + 1) == 0);
	CHECK(!qdb_grant_read_lease(&leases, 3, end + 900000) && qdb_grant_read_lease(&leases, 2, end + 1));
	CHECK(qdb_grant_read_lease(&leases, 3, end + 1000000));
}

static void
an_expired_lease_costs_nothing(void)
{
	QdbReadLeases leases = {0};

	for (uint64_t member = 2; member < 3 * QDB_MAX_MEMBERS; member++)
	{
		int64_t		now = START * (int64_t) member;

		CHECK(qdb_grant_read_lease(&leases, member, now));
		CHECK(qdb_end_read_leases(&leases, QUORUM, none, 2, now + 2 * QDB_READ_LEASE_US) == 0);
		CHECK(qdb_grant_read_lease(&leases, member, now + 2 * QDB_READ_LEASE_US));
		CHECK(qdb_end_read_leases(&leases, QUORUM, none, 2, now + 4 * QDB_READ_LEASE_US) == 0);
	}
}

/* Each commit takes 1 ms, and would wait for as long again. */
static void
a_slow_holder_takes_a_tenth_of_the_time(void)
{
	QdbReadLeases leases = {0};
	int64_t		waited = 0;

	for (int64_t now = START; now < 2 * START; now += 1000)
	{
		(void) qdb_grant_read_lease(&leases, 3, now);
		if (qdb_end_read_leases(&leases, QUORUM, second, 2, now) == 0)
			continue;
		now += 1000;
		waited += 1000;
		CHECK(qdb_end_read_leases(&leases, QUORUM, both, 2, now) == 0);
	}
	CHECK(waited > START / 12 && waited < START / 9);
}

static void
the_replica_gives_up_first(void)
{
	CHECK(qdb_read_lease_is_valid(START, QUORUM, QUORUM, START + QDB_READ_LEASE_US / 2));
	CHECK(!qdb_read_lease_is_valid(START, QUORUM, QUORUM, START + QDB_READ_LEASE_US * 95 / 100));
	CHECK(!qdb_read_lease_is_valid(START, QUORUM, QUORUM + 1, START));
	CHECK(!qdb_read_lease_is_valid(0, QUORUM, QUORUM, 1));
	CHECK(!qdb_former_read_leases_are_over(START, START + QDB_READ_LEASE_US - 1));
	CHECK(qdb_former_read_leases_are_over(START, START + QDB_READ_LEASE_US));
}

static void
rare_and_distant_reads_ask_for_none(void)
{
	CHECK(qdb_read_lease_is_useful(QDB_READ_LEASE_US, 1000));
	CHECK(!qdb_read_lease_is_useful(100000, 1000) && !qdb_read_lease_is_useful(QDB_READ_LEASE_US, 8000));
}

/* Release 0.5.0 knows only the short forms. */
static void
the_messages_grow_only_for_a_lease(void)
{
	for (int64_t asked_us = 0; asked_us <= 1; asked_us++)
	{
		QdbRead		read = {.ticket = 1,.epoch = 2,.asked_us = asked_us,.acknowledged = 7};
		QdbRead		got;
		uint8_t		buf[QDB_PEER_MAX_BYTES];
		uint32_t	length = sizeof(buf);

		CHECK(qdb_read_request_encode(&read, buf, &length) && length == (asked_us ? 32 : 16));
		CHECK(qdb_read_request_decode(buf, length, &got) && got.asked_us == asked_us &&
			got.acknowledged == (asked_us ? 7 : 0));
		length = sizeof(buf);
		CHECK(qdb_read_answer_encode(&read, buf, &length) && length == (asked_us ? 33 : 25));
		CHECK(qdb_read_answer_decode(buf, length, &got) && got.asked_us == asked_us);
	}
}

static const Test tests[] = {
	TEST(the_quorum_waits_for_each_holder),
	TEST(a_silent_holder_delays_commits_once),
	TEST(an_expired_lease_costs_nothing),
	TEST(a_slow_holder_takes_a_tenth_of_the_time),
	TEST(the_replica_gives_up_first),
	TEST(rare_and_distant_reads_ask_for_none),
	TEST(the_messages_grow_only_for_a_lease),
};

int
main(void)
{
	return run_tests(tests, (int) (sizeof(tests) / sizeof(tests[0])));
}
