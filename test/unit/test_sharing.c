/*
 * test_sharing.c
 *	Test the decisions and the notes of shared backends.
 */
#include <stdio.h>
#include <string.h>

#include "core/router/pool.h"
#include "core/router/route.h"
#include "core/router/sharing.h"
#include "core/state/state.h"

#include "fixture.h"

#define STRING(text)	((QdbBytes) {(const uint8_t *) (text), sizeof(text)})

static QdbPlacement
place(bool has_vacant, uint32_t backlog, uint32_t nruns, uint32_t ncores)
{
	return qdb_place_request(&(QdbChoices) {true, has_vacant, has_vacant, backlog, nruns, ncores});
}

static void
brief_requests_keep_few_backends_awake(void)
{
	CHECK(place(true, 0, 0, 1) == QDB_PLACE_IN_NEW_RUN && place(true, 0, 8, 2) == QDB_PLACE_IN_NEW_RUN);
	CHECK(place(true, 1, 1, 2) == QDB_PLACE_IN_RUN && place(true, 1, 3, 8) == QDB_PLACE_IN_NEW_RUN);
	CHECK(place(true, 1, 4, 8) == QDB_PLACE_IN_RUN && place(false, 1, 1, 8) == QDB_PLACE_IN_RUN);
	CHECK(place(true, QDB_RUN_DEPTH, 1, 2) == QDB_PLACE_IN_NEW_RUN);
	CHECK(place(true, QDB_RUN_DEPTH, 2, 2) == QDB_PLACE_SOON);
	CHECK(place(false, QDB_RUN_DEPTH, 1, 2) == QDB_PLACE_NOWHERE && place(false, 0, 0, 2) == QDB_PLACE_NOWHERE);
}

static void
other_requests_get_a_link(void)
{
	CHECK(qdb_place_request(&(QdbChoices) {false, true, true, 1, 1, 2}) == QDB_PLACE_ON_LINK);
	CHECK(qdb_place_request(&(QdbChoices) {false, false, false, 1, 1, 2}) == QDB_PLACE_NOWHERE);
	CHECK(qdb_place_request(&(QdbChoices) {true, true, false, 0, 0, 2}) == QDB_PLACE_ON_LINK);
}

static void
a_session_is_slow_after_two_slow_leases(void)
{
	uint8_t		slowness = qdb_update_slowness(0, 5000);

	CHECK(slowness < QDB_SLOW && qdb_update_slowness(slowness, 20) == 0);
	for (int i = 0; i < 300; i++)
		CHECK((slowness = qdb_update_slowness(slowness, UINT32_MAX)) == QDB_SLOW);
	CHECK(qdb_update_slowness(slowness, 20) == 0);
}

static void
waits_are_short(void)
{
	CHECK(!qdb_run_is_stalled(1, 999) && qdb_run_is_stalled(1, 1000));
	CHECK(!qdb_run_is_stalled(QDB_RUN_DEPTH, 1000) && qdb_run_is_stalled(QDB_RUN_DEPTH, 5000));
	CHECK(qdb_may_collect_requests(8, 1000000));
	CHECK(!qdb_may_collect_requests(1, 1000000) && !qdb_may_collect_requests(8, 100));
}

static void
groups_settle_on_equal_shares(void)
{
	CHECK(qdb_group_must_yield(1, 0, QDB_POOL_MIN_IDLE_US) && !qdb_group_must_yield(9, 0, QDB_POOL_MIN_IDLE_US - 1));
	CHECK(!qdb_group_must_yield(0, 0, QDB_POOL_STARVED_US));
	for (uint32_t ours = 2; ours < 20; ours++)
	{
		for (uint32_t theirs = 0; theirs < 20; theirs++)
			CHECK(!qdb_group_must_yield(ours, theirs, INT64_MAX) ||
				!qdb_group_must_yield(theirs + 1, ours - 1, INT64_MAX));
	}
}

static void
plans_depend_on_unknown_settings_and_the_clock(void)
{
	CHECK(qdb_effect_on_plans("TimeZone") == QDB_AFFECTS_ANY_PLAN &&
		qdb_effect_on_plans("new") == QDB_AFFECTS_ANY_PLAN);
	CHECK(qdb_effect_on_plans("role") == QDB_AFFECTS_NAMES &&
		qdb_effect_on_plans("lock_timeout") == QDB_AFFECTS_NO_PLAN);
	CHECK(qdb_has_dynamic_records("r RECORD; BEGIN EXECUTE(q) INTO r") && !qdb_has_dynamic_records("r record; executed"));
	CHECK(qdb_mentions_clock("SELECT 'now'::date") && qdb_mentions_clock("$$ Tomorrow 10:00$$"));
	CHECK(qdb_mentions_clock("'[yesterday,today)'") && !qdb_mentions_clock("today + 1"));
	CHECK(!qdb_mentions_clock("SELECT $1, now(), known, now_at FROM snow") && !qdb_mentions_clock(""));
}

static bool
round_trip(const QdbNote *sent, QdbNote *got)
{
	static uint8_t bytes[1024];
	uint32_t	length = sizeof(bytes);

	return qdb_note_encode(sent, bytes, &length) && qdb_note_decode(bytes, length, got);
}

static void
notes_survive_a_round_trip(void)
{
	QdbNote		sent = {.kind = QDB_NOTE_SWITCH};
	QdbNote		got;

	sent.change = (QdbSwitch) {
		QDB_SWITCH_SESSION, 7, 8, STRING("::1"), STRING("40000"), STRING("shop"), 2, 300, true, false, true, true,
		{3, 90}, {4, 91}, STRING("settings"), 5, 16384, STRING("values")
	};
	CHECK(round_trip(&sent, &got) && got.change.lease == 7 && got.change.client_pid == 8 && got.change.job == 300);
	CHECK(got.change.lacks_statements && !got.change.resend && got.change.has_moved && got.change.seen.lsn == 91);
	CHECK(strcmp((const char *) got.change.application_name.data, "shop") == 0 && got.change.last_sequence == 16384);
	sent.change.kind = QDB_SWITCH_LOGIN;
	CHECK(round_trip(&sent, &got) && got.change.host.length == 4 && got.change.settings.length == 0);
	sent.change.host.length--;
	CHECK(!round_trip(&sent, &got));
	sent = (QdbNote) {.kind = QDB_NOTE_VACANCY,.vacancy = {9, 20, 500, false, true}};
	CHECK(round_trip(&sent, &got) && got.vacancy.profile == 9 && got.vacancy.idle_timeout_ms == 500);
	CHECK(!got.vacancy.retires && got.vacancy.can_log_in);
}

/* A backend sends these bytes from a signal handler, without the encoder. */
static void
a_refusal_is_three_bytes(void)
{
	static const uint8_t leave[] = {QDB_NOTE_LEAVE, 0, 0};
	QdbNote		got;

	CHECK(qdb_note_decode(leave, sizeof(leave), &got) && !got.leave.began && !got.leave.has_receipt);
}

static const Test tests[] = {
	TEST(brief_requests_keep_few_backends_awake),
	TEST(other_requests_get_a_link),
	TEST(a_session_is_slow_after_two_slow_leases),
	TEST(waits_are_short),
	TEST(groups_settle_on_equal_shares),
	TEST(plans_depend_on_unknown_settings_and_the_clock),
	TEST(notes_survive_a_round_trip),
	TEST(a_refusal_is_three_bytes),
};

int
main(void)
{
	return run_tests(tests, (int) (sizeof(tests) / sizeof(tests[0])));
}
