/*
 * test_pool.c
 *	Test which sessions get a backend, and on which replica.
 */
#include <stdio.h>
#include <string.h>

#include "core/router/admission.h"
#include "core/router/balance.h"
#include "core/router/pool.h"
#include "core/router/ready.h"
#include "core/router/route.h"

#include "fixture.h"

static void
a_pool_admits_in_order(void)
{
	QdbPool		pool = {.used = 1000};

	CHECK(qdb_pool_admits(&pool, false));
	pool = (QdbPool) {.size = 2,.used = 1};
	CHECK(qdb_pool_admits(&pool, false));
	pool.queued = 1;
	CHECK(!qdb_pool_admits(&pool, false) && qdb_pool_admits(&pool, true));
	pool.used = 2;
	CHECK(!qdb_pool_admits(&pool, true));
	pool = (QdbPool) {.used = 50,.connecting = QDB_POOL_MAX_CONNECTING};
	CHECK(qdb_pool_admits(&pool, false));
	pool.size = 100;
	CHECK(!qdb_pool_admits(&pool, true));
}

static void
links_start_a_few_at_a_time(void)
{
	QdbStarts	starts = {.starting = QDB_MIN_STARTS - 1};

	CHECK(qdb_may_start_link(&starts, QDB_NEED_CLIENT));
	starts.starting++;
	CHECK(!qdb_may_start_link(&starts, QDB_NEED_CLIENT) && qdb_may_start_link(&starts, QDB_NEED_AWAITED));
	starts.connecting = starts.starting;
	CHECK(!qdb_may_start_link(&starts, QDB_NEED_AWAITED));
	starts = (QdbStarts) {.starting = 60,.round_trip_us = 30000};
	CHECK(qdb_may_start_link(&starts, QDB_NEED_CLIENT));
	starts = (QdbStarts) {.starting = QDB_MAX_STARTS,.round_trip_us = UINT32_MAX};
	CHECK(!qdb_may_start_link(&starts, QDB_NEED_CLIENT));
}

static void
need_precedes_age(void)
{
	QdbClaim	early = {QDB_NEED_CLIENT, 1};
	QdbClaim	late = {QDB_NEED_CLIENT, INT64_MAX};
	QdbClaim	awaited = {QDB_NEED_AWAITED, INT64_MAX};

	CHECK(qdb_compare_claims(&early, &late) > 0 && qdb_compare_claims(&late, &early) < 0);
	CHECK(qdb_compare_claims(&awaited, &early) > 0 && qdb_compare_claims(&early, &awaited) < 0);
	CHECK(qdb_compare_claims(&late, &late) == 0);
}

static void
links_are_ready_on_likely_successors(void)
{
	static QdbState state = {.nmembers = 4};
	bool		replicas[] = {false, true, true, true};

	for (int i = 0; i < 4; i++)
		state.members[i] = (QdbMember) {.role = i < 3 ? QDB_ROLE_VOTER : QDB_ROLE_REPLICA,.priority = 100};
	for (uint32_t i = 0; i < 4; i++)
		CHECK(qdb_is_likely_successor(&state, replicas, i) == (i == 1 || i == 2));
	state.members[2].priority = 200;
	CHECK(!qdb_is_likely_successor(&state, replicas, 1) && qdb_is_likely_successor(&state, replicas, 2));
	replicas[2] = false;
	CHECK(qdb_is_likely_successor(&state, replicas, 1));
	state.members[1].priority = 0;
	CHECK(!qdb_is_likely_successor(&state, replicas, 1));

	CHECK(qdb_ready_links_wanted(QDB_FEW_SESSIONS, 1000) == 0 && qdb_ready_links_wanted(500, 0) == 0);
	CHECK(qdb_ready_links_wanted(500, 1000) == 500 - QDB_FEW_SESSIONS && qdb_ready_links_wanted(5000, 1000) == 1000);
	CHECK(qdb_ready_links_trend(79, 80) == 1 && qdb_ready_links_trend(90, 80) == 0);
	CHECK(qdb_ready_links_trend(91, 80) == -1);
	CHECK(qdb_ready_links_trend(1, 0) == -1 && qdb_ready_links_trend(0, 0) == 0);
}

static void
only_needed_backends_are_released(void)
{
	QdbPool		pool = {.used = 1000};

	CHECK(!qdb_pool_wants_backend(&pool, INT64_MAX));
	pool = (QdbPool) {.size = 2,.used = 2};
	CHECK(!qdb_pool_wants_backend(&pool, INT64_MAX));
	pool.queued = 1;
	CHECK(qdb_pool_wants_backend(&pool, QDB_POOL_MIN_IDLE_US));
	CHECK(!qdb_pool_wants_backend(&pool, QDB_POOL_MIN_IDLE_US - 1));
	pool.parting = 1;
	CHECK(!qdb_pool_wants_backend(&pool, INT64_MAX));
	pool = (QdbPool) {.size = 2,.used = 3};
	CHECK(qdb_pool_wants_backend(&pool, QDB_POOL_MIN_IDLE_US));
	pool = (QdbPool) {.release_after_us = 5,.used = 1};
	CHECK(qdb_pool_wants_backend(&pool, 5) && !qdb_pool_wants_backend(&pool, 4));
}

static void
busy_sessions_take_turns(void)
{
	QdbPool		pool = {.size = 2,.used = 2,.queued = 1,.longest_wait_us = QDB_POOL_STARVED_US - 1};

	CHECK(!qdb_pool_is_starved(&pool) && !qdb_pool_wants_backend(&pool, 0));
	pool.longest_wait_us++;
	CHECK(qdb_pool_is_starved(&pool) && qdb_pool_wants_backend(&pool, 0));
	pool.used = 1;
	CHECK(!qdb_pool_is_starved(&pool));
}

static void
health_precedes_region_and_load(void)
{
	QdbReadTarget t[] = {
		{0}, {.replica = true,.readers = 3}, {.replica = true,.readers = 2}, {.replica = true,.readers = 2}
	};

	CHECK(qdb_choose_replica(t, 4, 0, 0) == 2 && qdb_choose_replica(t, 4, 0, 3) == 3);
	CHECK(qdb_choose_replica(t, 4, 0xc, 0) == 1 && qdb_choose_replica(t, 4, 0xe, 0) == -1);
	CHECK(qdb_choose_replica(t, 0, 0, 7) == -1);
	t[1].local = true;
	CHECK(qdb_choose_replica(t, 4, 0, 0) == 1);
	t[1].shunned = true;
	CHECK(qdb_choose_replica(t, 4, 0, 0) == 2 && qdb_choose_replica(t, 4, 0xc, 0) == 1);
	CHECK(qdb_choose_rebalance_target(t, 4) == -1);
	t[1].settled = t[2].settled = t[3].settled = t[2].full = true;
	CHECK(qdb_choose_rebalance_target(t, 4) == 3);
}

static int
rebalance(QdbReadTarget *t, uint32_t n)
{
	int			moves = 0;

	for (uint32_t i = 0; i < n && moves < 1000;)
	{
		QdbReadTarget *to = &t[qdb_choose_rebalance_target(t, n)];

		if (t[i].readers == 0 || !qdb_should_rebalance(&t[i], to))
		{
			i++;
			continue;
		}
		t[i].readers--;
		to->readers++;
		moves++;
		i = 0;
	}
	return moves;
}

static void
rebalancing_ends_even(void)
{
	QdbReadTarget t[32] = {{.readers = 5}};

	for (int i = 1; i < 32; i++)
		t[i] = (QdbReadTarget) {.replica = true,.settled = true,.readers = i <= 2 ? 60 : 0};
	CHECK(rebalance(t, 32) <= 118 && t[0].readers == 0);
	for (int i = 1; i < 32; i++)
		CHECK(t[i].readers == 4 || t[i].readers == 5);
	t[30].local = t[31].local = true;
	CHECK(rebalance(t, 32) < 125 && t[30].readers + t[31].readers == 125 && t[30].readers / 2 == 31);
}

static void
notes_have_fixed_bytes(void)
{
	QdbNote		note = {.kind = QDB_NOTE_DATABASE,.database = 5};
	uint8_t		buf[256];
	uint32_t	length = sizeof(buf);

	CHECK(qdb_note_encode(&note, buf, &length) && length == 5 && buf[0] == 22);
	note = (QdbNote) {
		.kind = QDB_NOTE_PARTING,.parting = {true, false, true, 1, 2, 3, "app", 4, 5, {(const uint8_t *) "xy", 2}, true}
	};
	length = sizeof(buf);
	CHECK(qdb_note_encode(&note, buf, &length) && memcmp(buf, "\027\1\0\1", 4) == 0);
	CHECK(!qdb_note_decode(buf, length - 1, &note) && qdb_note_decode(buf, length, &note));
	CHECK(note.parting.role == 2 && note.parting.last_sequence == 5 && note.parting.sequences.length == 2);
	CHECK(strcmp(note.parting.application_name, "app") == 0 && note.parting.superuser);
}

static const Test tests[] = {
	TEST(a_pool_admits_in_order),
	TEST(links_start_a_few_at_a_time),
	TEST(need_precedes_age),
	TEST(links_are_ready_on_likely_successors),
	TEST(only_needed_backends_are_released),
	TEST(busy_sessions_take_turns),
	TEST(health_precedes_region_and_load),
	TEST(rebalancing_ends_even),
	TEST(notes_have_fixed_bytes),
};

int
main(void)
{
	return run_tests(tests, (int) (sizeof(tests) / sizeof(tests[0])));
}
