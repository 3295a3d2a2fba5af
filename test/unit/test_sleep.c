/*-------------------------------------------------------------------------
 *
 * test_sleep.c
 *		Unit tests of the decisions to stop an idle cluster and to start it again.
 *
 *-------------------------------------------------------------------------
 */
#include <stdio.h>
#include <string.h>

#include "core/election/failover.h"
#include "core/sleep/history.h"
#include "core/sleep/sleep.h"
#include "core/wal/retain.h"
#include "fixture.h"

#define SECOND		INT64_C(1000000)
#define TIMEOUT		(120 * SECOND)
#define EPOCH		7
#define ALL			7			/* three members */

static QdbSleeper sleeper;
static QdbSleepView view;

static QdbSleepAction
step(QdbCommandState command)
{
	view.now_us++;
	view.command = command;
	return qdb_advance_sleeper(&sleeper, &view);
}

static bool
waits_in(QdbSleepPhase phase, QdbCommandState command)
{
	return step(command) == QDB_SLEEP_WAIT && sleeper.phase == phase;
}

/* Takes an idle cluster up to that phase. */
static void
reach(QdbSleepPhase phase)
{
	view = (QdbSleepView) {.now_us = SECOND,.timeout_us = TIMEOUT,.can_wake = true,.held = true,.serving_epoch = EPOCH};
	view.members = view.present = ALL;
	sleeper = qdb_resume_sleeper(QDB_NO_WAKE_OWED, 0, 0, view.now_us);
	for (QdbSleepPhase next = QDB_HOLDING; next <= phase; next++)
	{
		view.members_gone = next >= QDB_ASLEEP;
		view.present = view.members_gone ? 0 : ALL;
		view.serving_epoch = view.members_gone ? 0 : EPOCH;
		view.active_us = next == QDB_WAKING;
		CHECK((step(next == QDB_ASLEEP ? QDB_COMMAND_SUCCEEDED : QDB_COMMAND_NONE) == QDB_RUN_SLEEP_COMMAND) ==
			  (next == QDB_STOPPING));
		CHECK(sleeper.phase == next && qdb_sleeper_holds(&sleeper, &view));
		CHECK((sleeper.record != QDB_NO_WAKE_OWED) == (next >= QDB_STOPPING));
	}
}

static void
stop_needs_the_hold_and_all_seals(void)
{
	reach(QDB_HOLDING);
	view.held = false;
	CHECK(waits_in(QDB_HOLDING, QDB_COMMAND_NONE));
	reach(QDB_SEALING);
	view.idleness = QDB_IDLE_SOON;
	CHECK(waits_in(QDB_SEALING, QDB_COMMAND_NONE));
	view.now_us += QDB_SEALING_US;
	CHECK(waits_in(QDB_AWAKE, QDB_COMMAND_NONE) && !qdb_sleeper_holds(&sleeper, &view));
}

static void
anything_ends_the_preparation(void)
{
	for (int i = 0; i < 8; i++)
	{
		reach(i < 4 ? QDB_HOLDING : QDB_SEALING);
		view.active_us += i % 4 == 0;
		view.idleness = i % 4 == 1 ? QDB_NOT_IDLE : QDB_IDLE;
		view.serving_epoch += i % 4 == 2;
		view.can_wake = i % 4 != 3;
		CHECK(waits_in(QDB_AWAKE, QDB_COMMAND_NONE) && sleeper.record == QDB_NO_WAKE_OWED);
	}
}

static void
request_waits_for_the_stop(void)
{
	reach(QDB_STOPPING);
	view.active_us++;
	CHECK(waits_in(QDB_STOPPING, QDB_COMMAND_RUNNING) && waits_in(QDB_STOPPING, QDB_COMMAND_SUCCEEDED));
	view.members_gone = true;
	view.serving_epoch = 0;
	CHECK(waits_in(QDB_ASLEEP, QDB_COMMAND_NONE) && waits_in(QDB_WAKING, QDB_COMMAND_NONE));
	CHECK(step(QDB_COMMAND_NONE) == QDB_RUN_WAKE_COMMAND);
}

static void
failed_stop_is_undone(void)
{
	for (int late = 0; late < 2; late++)
	{
		reach(QDB_STOPPING);
		view.now_us += late * TIMEOUT;
		CHECK(waits_in(QDB_WAKING, late ? QDB_COMMAND_SUCCEEDED : QDB_COMMAND_FAILED));
		CHECK(step(QDB_COMMAND_NONE) == QDB_RUN_WAKE_COMMAND && qdb_sleeper_holds(&sleeper, &view));
		view.idleness = QDB_NOT_IDLE;
		CHECK(waits_in(QDB_AWAKE, QDB_COMMAND_SUCCEEDED) && sleeper.stop_failed);
		view.now_us += TIMEOUT;
		CHECK(waits_in(QDB_AWAKE, QDB_COMMAND_NONE) && sleeper.record == QDB_NO_WAKE_OWED);
	}
}

static void
late_stop_is_undone(void)
{
	for (int sleeps_again = 0; sleeps_again < 2; sleeps_again++)
	{
		reach(QDB_STOPPING);
		CHECK(waits_in(QDB_STOPPING, QDB_COMMAND_SUCCEEDED));
		view.now_us += QDB_STOP_PATIENCE_US;
		view.active_us++;
		CHECK(waits_in(QDB_WAKING, QDB_COMMAND_NONE) && step(QDB_COMMAND_NONE) == QDB_RUN_WAKE_COMMAND);
		CHECK(waits_in(QDB_AWAKE, QDB_COMMAND_SUCCEEDED) && sleeper.stop_failed);
		if (sleeps_again)
			CHECK(waits_in(QDB_HOLDING, QDB_COMMAND_NONE));
		view.serving_epoch = view.present = 0;
		CHECK(waits_in(QDB_AWAKE, QDB_COMMAND_NONE));
		view.now_us += QDB_WAKE_PATIENCE_US;
		CHECK(step(QDB_COMMAND_NONE) == QDB_RUN_WAKE_COMMAND);
	}
}

static void
client_does_not_wait_for_commands_that_hang(void)
{
	reach(QDB_STOPPING);
	view.serving_epoch = 0;
	view.present = 4;
	view.now_us += QDB_STOP_PATIENCE_US;
	CHECK(waits_in(QDB_STOPPING, QDB_COMMAND_RUNNING));
	view.active_us++;
	CHECK(step(QDB_COMMAND_RUNNING) == QDB_CANCEL_COMMAND);
	CHECK(waits_in(QDB_WAKING, QDB_COMMAND_FAILED) && sleeper.stop_failed);
	CHECK(step(QDB_COMMAND_NONE) == QDB_RUN_WAKE_COMMAND);

	/* The wake command hangs too, after it has started the others. */
	view.now_us += QDB_WAKE_PATIENCE_US;
	view.serving_epoch = EPOCH + 1;
	view.present = ALL;
	CHECK(waits_in(QDB_WAKING, QDB_COMMAND_RUNNING) && !qdb_sleeper_holds(&sleeper, &view));

	/* Or they were still shutting down. */
	view.serving_epoch = 0;
	view.present = 4;
	view.now_us += QDB_STOP_PATIENCE_US;
	CHECK(step(QDB_COMMAND_RUNNING) == QDB_CANCEL_COMMAND && waits_in(QDB_WAKING, QDB_COMMAND_FAILED));
	view.now_us += QDB_WAKE_FIRST_RETRY_US;
	CHECK(step(QDB_COMMAND_NONE) == QDB_RUN_WAKE_COMMAND && waits_in(QDB_WAKING, QDB_COMMAND_RUNNING));

	/* After a complete stop, a slow wake command has all of its time. */
	reach(QDB_WAKING);
	view.now_us += QDB_STOP_PATIENCE_US;
	CHECK(waits_in(QDB_WAKING, QDB_COMMAND_RUNNING));
}

static void
stopped_member_does_not_block_a_majority(void)
{
	/* A server exits again before there is a primary. */
	reach(QDB_WAKING);
	view.present = 1;
	CHECK(waits_in(QDB_WAKING, QDB_COMMAND_SUCCEEDED));
	view.present = 0;
	view.now_us += QDB_WAKE_PATIENCE_US;
	CHECK(step(QDB_COMMAND_NONE) == QDB_RUN_WAKE_COMMAND);

	/* An administrator stops the two that have served. */
	view.present = 3;
	view.serving_epoch = EPOCH + 1;
	CHECK(waits_in(QDB_AWAKE, QDB_COMMAND_SUCCEEDED));
	view.serving_epoch = view.present = 0;
	view.now_us += TIMEOUT;
	CHECK(waits_in(QDB_AWAKE, QDB_COMMAND_NONE));

	/* One of them runs again, and needs the third. */
	view.present = 1;
	CHECK(waits_in(QDB_AWAKE, QDB_COMMAND_NONE));
	view.now_us += QDB_WAKE_LAST_RETRY_US;
	CHECK(step(QDB_COMMAND_NONE) == QDB_RUN_WAKE_COMMAND);
}

static void
clients_are_served_if_both_commands_fail(void)
{
	reach(QDB_STOPPING);
	CHECK(waits_in(QDB_WAKING, QDB_COMMAND_FAILED) && step(QDB_COMMAND_NONE) == QDB_RUN_WAKE_COMMAND);
	CHECK(waits_in(QDB_WAKING, QDB_COMMAND_FAILED) && !qdb_sleeper_holds(&sleeper, &view));
	CHECK(sleeper.record == QDB_MAY_BE_STOPPED);
	view.now_us += TIMEOUT;
	CHECK(waits_in(QDB_AWAKE, QDB_COMMAND_NONE) && sleeper.record == QDB_NO_WAKE_OWED);
}

static void
failed_wake_is_repeated(void)
{
	reach(QDB_WAKING);
	for (uint32_t i = 1; i < 100; i++)
	{
		CHECK(step(QDB_COMMAND_NONE) == QDB_RUN_WAKE_COMMAND && waits_in(QDB_WAKING, QDB_COMMAND_FAILED));
		CHECK(waits_in(QDB_WAKING, QDB_COMMAND_NONE) && sleeper.failures == i && qdb_sleeper_holds(&sleeper, &view));
		view.now_us += i == 1 ? QDB_WAKE_FIRST_RETRY_US : QDB_WAKE_LAST_RETRY_US;
	}

	/* A majority has started, and one machine stays away. */
	view.serving_epoch = EPOCH + 1;
	view.present = 3;
	CHECK(waits_in(QDB_AWAKE, QDB_COMMAND_NONE) && !qdb_sleeper_holds(&sleeper, &view));
	CHECK(step(QDB_COMMAND_NONE) == QDB_RUN_WAKE_COMMAND && sleeper.failures == 99);
	view.present = ALL;
	CHECK(waits_in(QDB_AWAKE, QDB_COMMAND_RUNNING) && sleeper.record == QDB_NO_WAKE_OWED);
	CHECK(waits_in(QDB_AWAKE, QDB_COMMAND_SUCCEEDED) && sleeper.record == QDB_NO_WAKE_OWED && sleeper.failures == 0);
}

static void
wake_is_owed_to_every_member(void)
{
	/* The members were started by a command that succeeds, by one that hangs, or by hand. */
	for (int i = 0; i < 3; i++)
	{
		reach(i < 2 ? QDB_WAKING : QDB_ASLEEP);
		view.present = 3;
		view.serving_epoch = EPOCH + 1;
		CHECK(waits_in(QDB_AWAKE, i == 0 ? QDB_COMMAND_SUCCEEDED : i == 1 ? QDB_COMMAND_RUNNING : QDB_COMMAND_NONE));
		view.now_us += QDB_WAKE_LAST_RETRY_US;
		CHECK(step(QDB_COMMAND_NONE) == QDB_RUN_WAKE_COMMAND && sleeper.failures == (i == 0));

		/* An administrator stops one of the two. */
		view.present = 1;
		CHECK(waits_in(QDB_AWAKE, QDB_COMMAND_NONE));

		view.present = 3;
		sleeper = qdb_resume_sleeper(sleeper.record, sleeper.epoch, view.active_us, view.now_us);
		view.now_us += QDB_WAKE_FIRST_RETRY_US;
		CHECK(step(QDB_COMMAND_NONE) == QDB_RUN_WAKE_COMMAND);
	}
}

static void
client_does_not_wait_for_an_incomplete_stop(void)
{
	reach(QDB_STOPPING);
	CHECK(waits_in(QDB_STOPPING, QDB_COMMAND_SUCCEEDED));
	view.now_us += QDB_STOP_PATIENCE_US;
	CHECK(waits_in(QDB_STOPPING, QDB_COMMAND_NONE));
	view.login_us++;
	CHECK(waits_in(QDB_WAKING, QDB_COMMAND_NONE));
}

static void
failing_logins_end_only_one_attempt(void)
{
	reach(QDB_SEALING);
	view.login_us++;
	CHECK(waits_in(QDB_AWAKE, QDB_COMMAND_NONE) && waits_in(QDB_HOLDING, QDB_COMMAND_NONE));
	view.login_us++;
	CHECK(waits_in(QDB_SEALING, QDB_COMMAND_NONE) && step(QDB_COMMAND_NONE) == QDB_RUN_SLEEP_COMMAND);
	view.members_gone = true;
	view.serving_epoch = 0;
	CHECK(waits_in(QDB_ASLEEP, QDB_COMMAND_SUCCEEDED) && waits_in(QDB_ASLEEP, QDB_COMMAND_NONE));
	view.login_us++;
	CHECK(waits_in(QDB_WAKING, QDB_COMMAND_NONE));
}

static void
note(const char *event, int64_t time_us)
{
	command(QDB_CMD_NOTE);
	strcpy(c.value, event);
	c.time_us = time_us;
	APPLY(QDB_OK);
}

/* Returns the number of entries that the election adds. */
static uint64_t
elect(uint64_t winner, const char *cause)
{
	uint64_t	before = s.journal_next;

	command(QDB_CMD_OPEN_EPOCH);
	c.epoch = s.epoch + 1;
	strcpy(c.value, cause);
	APPLY(QDB_OK);
	for (uint64_t member = 1; member <= 3; member++)
	{
		report(member, s.epoch - 1, 0x2000);
		APPLY(QDB_OK);
	}
	seat(winner);
	APPLY(QDB_OK);
	c.type = QDB_CMD_GATE_OPEN;
	APPLY(QDB_OK);
	return s.journal_next - before;
}

static void
only_an_ordinary_wake_is_quiet(void)
{
	make_cluster(3);
	note(QDB_SLEPT_EVENT, 1);
	CHECK(elect(1, QDB_WAKE_ELECTION) == 8);
	s.level = QDB_QUIET_WAKE_LEVEL;
	note(QDB_SLEPT_EVENT, 1);
	CHECK(elect(1, QDB_WAKE_ELECTION) == 0 && elect(1, QDB_WAKE_ELECTION) == 8);
	note(QDB_SLEPT_EVENT, 1);
	CHECK(elect(1, "") == 8);
	note(QDB_SLEPT_EVENT, 1);
	CHECK(elect(2, QDB_WAKE_ELECTION) == 4);
	note(QDB_SLEPT_EVENT, 1);
	note(QDB_WOKE_EVENT, 1);
	CHECK(elect(2, QDB_WAKE_ELECTION) == 8);
}

static void
wake_waits_for_the_last_primary(void)
{
	QdbLeaderView v = {.now_us = NOW,.leader_since_us = NOW - 10 * SECOND,.self = 2,.npeers = 3};

	make_cluster(3);
	v.peers[0] = (QdbPeerView) {.member = 1,.gone = true};
	for (uint64_t i = 1; i < 3; i++)
		v.peers[i] = (QdbPeerView) {.member = i + 1,.connected = true,.heard_us = NOW,.able = true,.boot = 1};
	CHECK(qdb_failover_decide(&s, &v).kind == QDB_ACT_OPEN_EPOCH);
	note(QDB_SLEPT_EVENT, 1);
	CHECK(qdb_failover_decide(&s, &v).kind == QDB_ACT_NONE);
	v.leader_since_us = NOW - 20 * SECOND;
	CHECK(qdb_failover_decide(&s, &v).kind == QDB_ACT_OPEN_EPOCH);
	v.leader_since_us = NOW;
	note(QDB_WAKE_FAILED_EVENT, 1);
	CHECK(qdb_failover_decide(&s, &v).kind == QDB_ACT_OPEN_EPOCH);

	/* It has started, and has not reported yet. */
	note(QDB_SLEPT_EVENT, 1);
	open_epoch();
	for (uint64_t member = 2; member <= 3; member++)
	{
		report(member, 1, 0x2000);
		APPLY(QDB_OK);
	}
	v.peers[0] = (QdbPeerView) {.member = 1,.connected = true,.heard_us = NOW,.boot = 2};
	v.epoch_seen_us = NOW - 200 * MS;
	CHECK(qdb_failover_decide(&s, &v).kind == QDB_ACT_NONE);
	v.peers[0].connected = false;
	CHECK(qdb_failover_decide(&s, &v).kind == QDB_ACT_NONE);
	v.epoch_seen_us = NOW - 5 * SECOND;
	CHECK(qdb_failover_decide(&s, &v).kind == QDB_ACT_SEAT);
}

static bool
is_owed_after_wake_of(int64_t length_us)
{
	note(QDB_WOKE_EVENT, s.last_open_us);
	note(QDB_SLEPT_EVENT, s.last_open_us + length_us);
	s.last_open_us += 1000 * SECOND;
	return qdb_autovacuum_is_owed(&s, 60 * SECOND, s.last_open_us + SECOND);
}

static void
short_wakes_add_up_for_autovacuum(void)
{
	int			wakes = 1;

	make_cluster(1);
	CHECK(!is_owed_after_wake_of(30 * SECOND) && is_owed_after_wake_of(30 * SECOND));
	CHECK(!qdb_autovacuum_is_owed(&s, 60 * SECOND, s.last_open_us + 66 * SECOND));
	CHECK(!is_owed_after_wake_of(65 * SECOND));
	while (wakes < QDB_MAX_JOURNAL && !is_owed_after_wake_of(MS))
		wakes++;
	CHECK(wakes == QDB_MAX_JOURNAL / 2);
}

static void
wake_that_starts_nothing_is_repeated(void)
{
	reach(QDB_WAKING);
	CHECK(waits_in(QDB_WAKING, QDB_COMMAND_SUCCEEDED) && waits_in(QDB_WAKING, QDB_COMMAND_NONE));
	view.now_us += QDB_WAKE_PATIENCE_US;
	CHECK(step(QDB_COMMAND_NONE) == QDB_RUN_WAKE_COMMAND && waits_in(QDB_WAKING, QDB_COMMAND_SUCCEEDED));
	CHECK(sleeper.failures == 0 && qdb_sleeper_holds(&sleeper, &view));
	view.now_us += TIMEOUT;
	CHECK(waits_in(QDB_AWAKE, QDB_COMMAND_NONE) && sleeper.failures == 1);
	CHECK(step(QDB_COMMAND_NONE) == QDB_RUN_WAKE_COMMAND);
	view.serving_epoch = EPOCH + 1;
	view.present = ALL;
	(void) step(QDB_COMMAND_NONE);
	(void) step(QDB_COMMAND_NONE);
	CHECK(sleeper.failures == 0);
}

static void
administrator_ends_the_sleep(void)
{
	for (QdbSleepPhase phase = QDB_STOPPING; phase <= QDB_WAKING; phase++)
	{
		reach(phase);
		view.can_wake = false;
		view.active_us++;
		CHECK(waits_in(QDB_AWAKE, QDB_COMMAND_NONE) && sleeper.record == QDB_NO_WAKE_OWED);
	}
	reach(QDB_ASLEEP);
	view.serving_epoch = EPOCH + 1;
	view.present = ALL;
	CHECK(waits_in(QDB_AWAKE, QDB_COMMAND_NONE) && sleeper.record == QDB_NO_WAKE_OWED);

	/* This primary has never stopped. */
	reach(QDB_ASLEEP);
	view.serving_epoch = EPOCH;
	CHECK(waits_in(QDB_WAKING, QDB_COMMAND_NONE) && step(QDB_COMMAND_NONE) == QDB_RUN_WAKE_COMMAND);
}

static void
crash_resumes_from_the_record(void)
{
	for (QdbSleepPhase phase = QDB_AWAKE; phase <= QDB_WAKING; phase++)
	{
		reach(phase);
		sleeper = qdb_resume_sleeper(sleeper.record, sleeper.epoch, view.active_us, view.now_us);
		CHECK(sleeper.phase == (phase < QDB_STOPPING ? QDB_AWAKE : phase == QDB_ASLEEP ? QDB_ASLEEP : QDB_WAKING));
	}
}

static void
only_fresh_reports_count(void)
{
	QdbSleepMessage good;
	const char *why;

	reach(QDB_SEALING);
	good = (QdbSleepMessage) {true, true, sleeper.since_us, view.now_us, QDB_IDLE, SECOND};
	CHECK(qdb_judge_sleep_report(&sleeper, &good, SECOND, view.now_us, &why) == QDB_IDLE);
	CHECK(qdb_judge_sleep_report(&sleeper, &good, SECOND + 1, view.now_us, &why) == QDB_NOT_IDLE);
	for (int i = 0; i < 4; i++)
	{
		QdbSleepMessage report = good;

		report.is_report = i != 0;
		report.seal = i != 1;
		report.round -= i == 2;
		CHECK(qdb_judge_sleep_report(&sleeper, &report, SECOND, view.now_us + (i == 3) * (QDB_SLEEP_REPORT_US + 1),
									 &why) == QDB_IDLE_SOON);
	}
}

static void
message_survives_encoding(void)
{
	QdbSleepMessage message = {true, true, 1, 2, QDB_NOT_IDLE, 3, "why"};
	QdbSleepMessage read;
	uint8_t		buf[512];
	uint32_t	length = sizeof(buf);

	CHECK(qdb_sleep_message_encode(&message, buf, &length) && length == 33);
	CHECK(qdb_sleep_message_decode(buf, length, &read) && read.idle_us == 3 && strcmp(read.why, "why") == 0);
	for (uint32_t i = 0; i < length; i++)
		CHECK(!qdb_sleep_message_decode(buf, i, &read));
	buf[19]++;
	CHECK(!qdb_sleep_message_decode(buf, length, &read));
}

static void
state_keeps_the_cluster_awake(void)
{
	static QdbState idle = {.nmembers = 2,.members = {{.id = 1}, {.id = 2,.router = true}},.epoch = 1,.ngrants = 1,
	.grants = {{.epoch = 1,.holder = 1,.opened = true}},.settings.auto_failover = true};
	static QdbState state;

	CHECK(qdb_why_state_is_busy(&idle, 2, SECOND) == NULL && qdb_why_state_is_busy(&idle, 3, SECOND) != NULL);
	for (int i = 0; i < 8; i++)
	{
		state = idle;
		state.grants[0].opened = i != 0;
		state.move.target = i == 1;
		state.settings.auto_failover = i != 2;
		state.change_open = i == 3;
		state.swap.active = i == 4;
		state.links.links[5].port = i == 5;
		state.links.tokens[5].id = i == 6;
		state.seat_released = i == 7;
		CHECK(qdb_why_state_is_busy(&state, 2, SECOND) != NULL);
	}
}

static void
only_unneeded_segments_are_superseded(void)
{
	CHECK(qdb_last_segment_is_superseded(100, 110, 3, 111, 16));
	CHECK(!qdb_last_segment_is_superseded(100, 110, 2, 111, 16));
	CHECK(!qdb_last_segment_is_superseded(100, 110, 3, 110, 16));
	CHECK(!qdb_last_segment_is_superseded(100, 110, 3, 0, 16));
	CHECK(!qdb_last_segment_is_superseded(90, 110, 3, 111, 16));
}

static void
only_old_history_files_are_superseded(void)
{
	CHECK(qdb_history_file_is_superseded(110, QDB_MAX_GRANTS + 1, 111));
	CHECK(!qdb_history_file_is_superseded(110, QDB_MAX_GRANTS, 111));
	CHECK(!qdb_history_file_is_superseded(110, QDB_MAX_GRANTS + 1, 110));
	CHECK(!qdb_history_file_is_superseded(110, QDB_MAX_GRANTS + 1, 0));
}

static const Test tests[] = {
	TEST(stop_needs_the_hold_and_all_seals),
	TEST(anything_ends_the_preparation),
	TEST(request_waits_for_the_stop),
	TEST(failed_stop_is_undone),
	TEST(late_stop_is_undone),
	TEST(client_does_not_wait_for_commands_that_hang),
	TEST(stopped_member_does_not_block_a_majority),
	TEST(clients_are_served_if_both_commands_fail),
	TEST(failed_wake_is_repeated),
	TEST(wake_is_owed_to_every_member),
	TEST(client_does_not_wait_for_an_incomplete_stop),
	TEST(failing_logins_end_only_one_attempt),
	TEST(only_an_ordinary_wake_is_quiet),
	TEST(wake_waits_for_the_last_primary),
	TEST(short_wakes_add_up_for_autovacuum),
	TEST(wake_that_starts_nothing_is_repeated),
	TEST(administrator_ends_the_sleep),
	TEST(crash_resumes_from_the_record),
	TEST(only_fresh_reports_count),
	TEST(message_survives_encoding),
	TEST(state_keeps_the_cluster_awake),
	TEST(only_unneeded_segments_are_superseded),
	TEST(only_old_history_files_are_superseded),
};

int
main(void)
{
	return run_tests(tests, (int) (sizeof(tests) / sizeof(tests[0])));
}
