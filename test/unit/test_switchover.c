/*-------------------------------------------------------------------------
 *
 * test_switchover.c
 *		Unit tests of the drain, and of the rules for carrying LISTEN and advisory locks.
 *
 *-------------------------------------------------------------------------
 */
#include <stdio.h>
#include <string.h>

#include "core/router/carry.h"
#include "core/router/drain.h"
#include "fixture.h"

static QdbDrain drain;
static int64_t grace_ms;

static void
begin_drain(int64_t grace, bool shutdown)
{
	grace_ms = grace;
	qdb_drain_begin(&drain, 0, shutdown);
}

/* Returns the stage that the drain reaches at this time, with one session. */
static QdbDrainStage
stage_at(int64_t ms, QdbActivity activity, bool predates_drain)
{
	QdbDrainCensus census = {0};

	qdb_drain_count(&census, activity, predates_drain);
	while (qdb_drain_advance(&drain, &census, ms * MS, grace_ms * MS))
		continue;
	return drain.stage;
}

static void
idle_sessions_cost_no_time(void)
{
	begin_drain(2000, false);
	CHECK(stage_at(0, QDB_ACTIVITY_IDLE, true) == QDB_DRAIN_DONE);
}

static void
an_open_repeatable_transaction_gets_the_grace_without_blocking(void)
{
	begin_drain(2000, false);
	CHECK(stage_at(1999, QDB_ACTIVITY_REPEATABLE, true) == QDB_DRAIN_WATCH);
	CHECK(stage_at(2000, QDB_ACTIVITY_REPEATABLE, true) == QDB_DRAIN_DONE);

	begin_drain(5000, false);
	CHECK(stage_at(2000, QDB_ACTIVITY_REPEATABLE, true) == QDB_DRAIN_BLOCK);
	CHECK(stage_at(4999, QDB_ACTIVITY_REPEATABLE, true) == QDB_DRAIN_BLOCK);
	CHECK(stage_at(5000, QDB_ACTIVITY_REPEATABLE, true) == QDB_DRAIN_DONE);
}

static void
a_later_transaction_gets_the_whole_grace_too(void)
{
	for (QdbActivity activity = QDB_ACTIVITY_REPEATABLE; activity <= QDB_ACTIVITY_UNREPEATABLE; activity++)
	{
		begin_drain(2000, false);
		CHECK(stage_at(1500, QDB_ACTIVITY_REPEATABLE, true) == QDB_DRAIN_WATCH);
		CHECK(stage_at(1600, activity, false) == QDB_DRAIN_BLOCK && stage_at(3599, activity, false) == QDB_DRAIN_BLOCK);
		CHECK(stage_at(3600, activity, false) == QDB_DRAIN_DONE);
	}
}

static void
an_unrepeatable_transaction_blocks_others_until_it_ends(void)
{
	begin_drain(2000, false);
	CHECK(stage_at(0, QDB_ACTIVITY_UNREPEATABLE, true) == QDB_DRAIN_BLOCK);
	CHECK(stage_at(1998, QDB_ACTIVITY_UNREPEATABLE, true) == QDB_DRAIN_BLOCK);
	CHECK(stage_at(1999, QDB_ACTIVITY_IDLE, true) == QDB_DRAIN_DONE);
}

static void
a_shutdown_blocks_at_once(void)
{
	begin_drain(2000, true);
	CHECK(stage_at(0, QDB_ACTIVITY_REPEATABLE, true) == QDB_DRAIN_BLOCK);
	CHECK(stage_at(1999, QDB_ACTIVITY_REPEATABLE, true) == QDB_DRAIN_BLOCK);
	CHECK(stage_at(2000, QDB_ACTIVITY_UNREPEATABLE, true) == QDB_DRAIN_DONE);
}

static void
a_lock_holder_gives_up_before_a_rival_can_lock(void)
{
	int64_t		limit_us = qdb_carry_limit_us(0);

	CHECK(qdb_pins_are_carried(QDB_PIN_LOCK) && !qdb_pins_are_carried(QDB_PIN_LOCK | QDB_PIN_CURSOR) && !qdb_pins_are_carried(0));
	CHECK(!qdb_carry_has_expired(QDB_PIN_LOCK, limit_us, 0, 30000) && qdb_carry_has_expired(QDB_PIN_LOCK, limit_us + 1, 0, 30000));
	CHECK(!qdb_carry_has_expired(QDB_PIN_LISTEN, limit_us + 1, 0, 30000) && qdb_carry_has_expired(QDB_PIN_LISTEN, 30001 * MS, 0, 30000));
}

static const Test tests[] = {
	TEST(idle_sessions_cost_no_time),
	TEST(an_open_repeatable_transaction_gets_the_grace_without_blocking),
	TEST(a_later_transaction_gets_the_whole_grace_too),
	TEST(an_unrepeatable_transaction_blocks_others_until_it_ends),
	TEST(a_shutdown_blocks_at_once),
	TEST(a_lock_holder_gives_up_before_a_rival_can_lock),
};

int
main(void)
{
	return run_tests(tests, (int) (sizeof(tests) / sizeof(tests[0])));
}
