/*-------------------------------------------------------------------------
 *
 * test_switchover.c
 *		Unit tests of the drain, and of the rules for carrying LISTEN and advisory locks.
 *
 *-------------------------------------------------------------------------
 */
#include <stdio.h>
#include <string.h>

#include "core/carry.h"
#include "core/drain.h"
#include "fixture.h"

static QdbDrain drain;

/* Returns the stage that a drain with one session and a grace of 2 s reaches. */
static QdbDrainStage
stage_at(int64_t ms, QdbDrainSession session)
{
	QdbDrainCensus census = {0};

	if (ms == 0)
		drain.stage = QDB_DRAIN_NONE;
	qdb_drain_count(&census, &session);
	while (qdb_drain_advance(&drain, &census, ms * MS, 2000 * MS))
		continue;
	return drain.stage;
}

static void
idle_and_empty_transactions_cost_no_time(void)
{
	CHECK(stage_at(0, (QdbDrainSession) {QDB_ACTIVITY_IDLE}) == QDB_DRAIN_DONE);
	CHECK(stage_at(0, (QdbDrainSession) {QDB_ACTIVITY_PARKED, false, true}) == QDB_DRAIN_DONE);
}

static void
a_parked_session_blocks_others_only_briefly(void)
{
	QdbDrainSession parked = {QDB_ACTIVITY_PARKED, true, true};

	CHECK(stage_at(0, parked) == QDB_DRAIN_WATCH && stage_at(1999, parked) == QDB_DRAIN_WATCH);
	CHECK(stage_at(2000, parked) == QDB_DRAIN_BLOCK_NEW && stage_at(2099, parked) == QDB_DRAIN_BLOCK_NEW);
	CHECK(stage_at(2100, parked) == QDB_DRAIN_DONE);
	parked.predates_drain = false;
	CHECK(stage_at(0, parked) == QDB_DRAIN_BLOCK_NEW);
}

static void
a_statement_is_awaited_unless_it_awaits_a_lock(void)
{
	QdbDrainSession statement = {QDB_ACTIVITY_REPEATABLE};

	CHECK(stage_at(0, statement) == QDB_DRAIN_BLOCK_NEW && stage_at(500, statement) == QDB_DRAIN_BLOCK_PARKED);
	statement.awaits_lock = true;
	CHECK(stage_at(501, statement) == QDB_DRAIN_DONE);
}

static void
an_unrepeatable_transaction_gets_the_grace(void)
{
	QdbDrainSession open = {QDB_ACTIVITY_UNREPEATABLE, true, true, true};

	CHECK(stage_at(0, open) == QDB_DRAIN_BLOCK_NEW && stage_at(1999, open) == QDB_DRAIN_BLOCK_NEW);
	CHECK(stage_at(2000, open) == QDB_DRAIN_DONE);
}

static void
stages_block_in_order(void)
{
	CHECK(!qdb_drain_blocks(QDB_DRAIN_WATCH, QDB_ACTIVITY_IDLE) && qdb_drain_blocks(QDB_DRAIN_BLOCK_NEW, QDB_ACTIVITY_IDLE));
	CHECK(!qdb_drain_blocks(QDB_DRAIN_BLOCK_NEW, QDB_ACTIVITY_PARKED) && qdb_drain_blocks(QDB_DRAIN_BLOCK_PARKED, QDB_ACTIVITY_PARKED));
	CHECK(!qdb_drain_blocks(QDB_DRAIN_DONE, QDB_ACTIVITY_REPEATABLE) && !qdb_drain_blocks(QDB_DRAIN_DONE, QDB_ACTIVITY_UNREPEATABLE));
}

static void
only_the_next_epoch_expects_carried_sessions(void)
{
	memset(&s, 0, sizeof(s));
	s.njournal = 1;
	s.journal[0].epoch = 4;
	strcpy(s.journal[0].event, "release");
	qdb_describe_release(s.journal[0].reason, QDB_REASON_SIZE, "switchover", 12);
	for (s.epoch = 4; s.epoch <= 6; s.epoch++)
		CHECK(qdb_carried_sessions(&s) == (s.epoch == 5 ? 12 : 0));
	s.epoch = 5;
	qdb_describe_release(s.journal[0].reason, QDB_REASON_SIZE, "switchover", 0);
	CHECK(qdb_carried_sessions(&s) == 0);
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
	TEST(idle_and_empty_transactions_cost_no_time),
	TEST(a_parked_session_blocks_others_only_briefly),
	TEST(a_statement_is_awaited_unless_it_awaits_a_lock),
	TEST(an_unrepeatable_transaction_gets_the_grace),
	TEST(stages_block_in_order),
	TEST(only_the_next_epoch_expects_carried_sessions),
	TEST(a_lock_holder_gives_up_before_a_rival_can_lock),
};

int
main(void)
{
	return run_tests(tests, (int) (sizeof(tests) / sizeof(tests[0])));
}
