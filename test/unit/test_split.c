/*
 * test_split.c
 *	Test which requests of a session with the route auto a replica gets, and which of its responses count.
 */
#include <stdio.h>
#include <string.h>

#include "core/router/balance.h"
#include "core/router/lock_log.h"
#include "core/router/replica_functions.h"
#include "core/router/split.h"
#include "core/router/stand_in.h"
#include "core/router/standing.h"

#include "fixture.h"

#define BYTES(text)		((QdbBytes) {(const uint8_t *) (text), sizeof(text)})

static const QdbSplitFacts idle = {.status = 'I',.has_primary = true};
static const QdbSplitFacts in_block = {.status = 'T',.away = true};
static QdbLessons lessons;

static QdbSurvey
query(const char *text)
{
	QdbSurvey	survey = {0};

	CHECK(!qdb_survey_message(&survey, 'Q', (QdbBytes) {(const uint8_t *) text, strlen(text) + 1}, text));
	return survey;
}

static bool
offers(const char *text, QdbSplitFacts facts)
{
	QdbSurvey	survey = query(text);

	return qdb_offers_request(&survey, &facts, &lessons);
}

static void
only_reads_are_offered(void)
{
	CHECK(offers("/* c */ SELECT 1", idle) && offers("(TABLE t)", idle) && offers("begin", idle));
	CHECK(!offers("UPDATE t SET x = 1", idle) && !offers("SET a.b = 1", in_block));
	CHECK(offers("SET LOCAL a.b = 1", in_block) && offers("set /* */ local ROLE r", in_block));
	CHECK(!offers("SET LOCAL a.b = 1", idle) && !offers("SET", in_block));
	CHECK(!offers(";", idle) && offers(";", in_block) && offers("COMMIT", in_block));
	CHECK(!query("COMMIT;").looks && query("COMMIT; TABLE t").looks && query("TABLE t").looks);
	CHECK(!offers("SELECT 1", (QdbSplitFacts) {.status = 'I'}));
	CHECK(!offers("SELECT 1", (QdbSplitFacts) {.status = 'I',.has_primary = true,.is_tied = true}));
	CHECK(!offers("SELECT 1", (QdbSplitFacts) {.status = 'T',.has_primary = true}));
	CHECK(!offers("ROLLBACK", (QdbSplitFacts) {.status = 'E',.away = true}));
	CHECK(!offers("BEGIN", (QdbSplitFacts) {.status = 'I',.has_primary = true,.writing_blocks = QDB_WRITING_BLOCKS}));
}

static void
a_request_must_be_whole(void)
{
	QdbSurvey	survey = {0};
	QdbSurvey	other;

	CHECK(qdb_survey_message(&survey, 'P', BYTES("s\0SELECT 1"), "SELECT 1"));
	CHECK(qdb_survey_message(&survey, 'B', BYTES("\0s"), NULL) && !survey.executes);
	CHECK(qdb_survey_message(&survey, 'E', BYTES(""), NULL) && survey.executes);
	CHECK(qdb_survey_message(&survey, 'C', BYTES("S"), NULL) && qdb_survey_message(&survey, 'C', BYTES("Pp"), NULL));
	CHECK(!qdb_offers_request(&survey, &idle, &lessons));
	other = survey;
	CHECK(!qdb_survey_message(&other, 'C', BYTES("Ss"), NULL) && !other.complete);
	CHECK(!qdb_survey_message(&other, 'B', BYTES("\0unknown"), NULL) && !other.complete);
	CHECK(!qdb_survey_message(&other, 'F', BYTES(""), NULL) && !other.complete);
	CHECK(!qdb_survey_message(&other, 'Q', BYTES("SELECT 1"), "SELECT 1") && !other.complete);
	other.messages = QDB_SPLIT_MESSAGES;
	CHECK(!qdb_survey_message(&other, 'S', BYTES(""), NULL) && !other.complete);
	other = (QdbSurvey) {.bytes = QDB_SPLIT_BYTES};
	CHECK(!qdb_survey_message(&other, 'S', BYTES(""), NULL) && !other.complete);
	CHECK(!qdb_survey_message(&survey, 'S', BYTES(""), NULL) && qdb_offers_request(&survey, &idle, &lessons));
}

static int
skips_after_decline(void)
{
	int			skips = 0;

	qdb_learn(&lessons, query("SELECT f(1, 'a')").key, true);
	while (skips <= QDB_MAX_SKIPS && !offers("SELECT f(-22, 'bc')", idle))
		skips++;
	return skips;
}

static void
declined_statements_are_skipped(void)
{
	for (int skips = QDB_FIRST_SKIPS; skips <= QDB_MAX_SKIPS; skips *= 2)
		CHECK(skips_after_decline() == skips);
	CHECK(skips_after_decline() == QDB_MAX_SKIPS);
	qdb_learn(&lessons, query("SELECT f(1, 'a')").key, false);
	CHECK(skips_after_decline() == QDB_FIRST_SKIPS);
}

static QdbResponseVerdict
judge_note(QdbResponse *response, QdbNote note)
{
	uint8_t		body[256];
	uint32_t	length = sizeof(body);

	CHECK(qdb_note_encode(&note, body, &length));
	return qdb_judge_response(response, QDB_NOTE, length + 5, (QdbBytes) {body, length});
}

static QdbResponseVerdict
judge_error(QdbBytes error)
{
	QdbResponse response = {.vouched = true};
	QdbResponseVerdict verdict = qdb_judge_response(&response, 'E', error.length + 5, error);

	return verdict != QDB_RESPONSE_PENDING ? verdict : qdb_judge_response(&response, 'Z', 6, BYTES(""));
}

static void
a_replica_must_vouch(void)
{
	QdbResponse response = {0};

	CHECK(qdb_judge_response(&response, 'Z', 6, BYTES("")) == QDB_RESPONSE_DECLINED);
	CHECK(judge_note(&response, (QdbNote) {.kind = QDB_NOTE_READING}) == QDB_RESPONSE_PENDING);
	CHECK(qdb_judge_response(&response, 'Z', 6, BYTES("")) == QDB_RESPONSE_ACCEPTED);
	CHECK(judge_note(&response, (QdbNote) {.kind = QDB_NOTE_HOLDS}) == QDB_RESPONSE_PENDING);
	CHECK(judge_note(&response, (QdbNote) {.kind = QDB_NOTE_HOLDS,.holds.pins = QDB_PIN_SEED}) == QDB_RESPONSE_UNFIT);
	CHECK(judge_note(&response, (QdbNote) {.kind = QDB_NOTE_WANT}) == QDB_RESPONSE_UNFIT);
	CHECK(judge_note(&response, (QdbNote) {.kind = QDB_NOTE_LEAVE}) == QDB_RESPONSE_STALLED);
	CHECK(qdb_judge_response(&response, 'D', QDB_HELD_BYTES, BYTES("")) == QDB_RESPONSE_UNFIT);
	CHECK(judge_error(BYTES("VERROR\0C25006\0")) == QDB_RESPONSE_DECLINED);
	CHECK(judge_error(BYTES("VERROR\0C57014\0")) == QDB_RESPONSE_ACCEPTED);
	CHECK(judge_error(BYTES("VFATAL\0C40001\0")) == QDB_RESPONSE_UNFIT);
	CHECK(judge_error(BYTES("VFATAL\0C25P03\0")) == QDB_RESPONSE_FINAL);
}

static void
state_stays_on_the_primary(void)
{
	const uint8_t kinds[] = {QDB_NOTE_SETTINGS, QDB_NOTE_HOLDS, QDB_NOTE_SEEN, QDB_NOTE_SHAPE};

	for (int i = 0; i < 4; i++)
		CHECK(qdb_is_relayed_from_replica(QDB_NOTE, (QdbBytes) {&kinds[i], 1}) == (kinds[i] == QDB_NOTE_SHAPE));
	CHECK(!qdb_is_relayed_from_replica('S', BYTES("")) && qdb_is_relayed_from_replica('D', (QdbBytes) {kinds, 1}));
}

static void
the_floor_follows_the_latest_primary(void)
{
	QdbReadFloor floor = {0};

	qdb_raise_read_floor(&floor, 2, (QdbCommitEnd) {2, 50});
	qdb_raise_read_floor(&floor, 2, (QdbCommitEnd) {2, 40});
	qdb_raise_read_floor(&floor, 1, (QdbCommitEnd) {1, 90});
	CHECK(floor.position.lsn == 50);
	qdb_raise_read_floor(&floor, 3, (QdbCommitEnd) {3, 45});
	CHECK(qdb_has_reached((QdbCommitEnd) {3, 45}, floor.position));
	CHECK(!qdb_has_reached((QdbCommitEnd) {3, 44}, floor.position));
	CHECK(!qdb_has_reached((QdbCommitEnd) {2, 50}, floor.position));
}

static void
what_one_session_has_read_binds_all(void)
{
	QdbReadFloor floor = {0};

	qdb_raise_read_floor(&floor, 2, (QdbCommitEnd) {2, 50});
	qdb_note_shown(&floor, &(QdbReading) {.position = {2, 70},.confirmed = true});
	CHECK(floor.shown.lsn == 70 && floor.position.lsn == 70);
	qdb_note_shown(&floor, &(QdbReading) {.position = {2, 60}});
	qdb_note_shown(&floor, &(QdbReading) {.position = {1, 90}});
	CHECK(floor.shown.lsn == 70 && floor.position.lsn == 70);
	qdb_raise_read_floor(&floor, 2, (QdbCommitEnd) {2, 80});
	CHECK(floor.shown.lsn == 70);
	qdb_raise_read_floor(&floor, 3, (QdbCommitEnd) {3, 55});
	CHECK(floor.shown.lsn == 0 && floor.position.lsn == 55);
}

static void
the_routers_of_a_node_have_one_floor(void)
{
	QdbReadFloor floor = {2, {2, 80}, {2, 60}};

	qdb_merge_read_floors(&floor, &(QdbReadFloor) {2, {2, 70}, {2, 70}});
	qdb_merge_read_floors(&floor, &(QdbReadFloor) {1, {1, 90}, {1, 90}});
	CHECK(floor.position.lsn == 80 && floor.shown.lsn == 70);
	qdb_merge_read_floors(&floor, &(QdbReadFloor) {3, {3, 55}, {3, 50}});
	CHECK(floor.epoch == 3 && floor.position.lsn == 55 && floor.shown.lsn == 50 && floor.shown.timeline == 3);
}

static void
exclusive_locks_are_found(void)
{
	QdbLoggedLock ring[16];
	QdbLockLog	log = {.size = 16,.ring = ring};

	CHECK(!qdb_was_locked_since(&log, (QdbLoggedLock) {1, 7, 0}));
	qdb_log_lock(&log, (QdbLoggedLock) {1, 7, 100});
	qdb_log_lock(&log, (QdbLoggedLock) {1, 8, 90});
	CHECK(qdb_was_locked_since(&log, (QdbLoggedLock) {1, 7, 100}));
	CHECK(!qdb_was_locked_since(&log, (QdbLoggedLock) {1, 7, 101}));
	CHECK(!qdb_was_locked_since(&log, (QdbLoggedLock) {2, 7, 0}));
	CHECK(!qdb_was_locked_since(&log, (QdbLoggedLock) {1, 9, 0}));
	for (uint64_t i = 0; i < log.size; i++)
		qdb_log_lock(&log, (QdbLoggedLock) {1, 8, 200});
	CHECK(qdb_was_locked_since(&log, (QdbLoggedLock) {1, 7, 100}));
	CHECK(!qdb_was_locked_since(&log, (QdbLoggedLock) {1, 7, 201}));
}

static void
only_listed_functions_run(void)
{
	CHECK(qdb_builtin_runs_on_replica("int4pl", 'i') && qdb_builtin_runs_on_replica("drandom", 'v'));
	CHECK(qdb_builtin_runs_on_replica("now", 's') && qdb_builtin_runs_on_replica("timestamptz_trunc", 's'));
	CHECK(qdb_builtin_runs_on_replica("pg_table_is_visible", 's') && !qdb_builtin_runs_on_replica("nowhere", 's'));
	CHECK(!qdb_builtin_runs_on_replica("pg_backend_pid", 's') && !qdb_builtin_runs_on_replica("xid_age", 's'));
	CHECK(!qdb_builtin_runs_on_replica("show_config_by_name", 's'));
	CHECK(!qdb_builtin_runs_on_replica("set_config_by_name", 'v'));
	CHECK(qdb_setting_may_be_local("role") && !qdb_setting_may_be_local("session_authorization"));
	CHECK(qdb_setting_is_always_equal("role") && !qdb_setting_is_always_equal("port"));
	CHECK(!qdb_builtin_runs_on_replica("nextval_oid", 'v') && !qdb_builtin_runs_on_replica("ts_stat1", 'v'));
	CHECK(qdb_library_runs_on_replica("$libdir/x", 'i') && qdb_library_runs_on_replica("$libdir/pg_trgm", 's'));
	CHECK(!qdb_library_runs_on_replica("$libdir/x", 's') && !qdb_library_runs_on_replica("$libdir/pg_trgm", 'v'));
}

static void
the_primary_precedes_a_distant_replica(void)
{
	const QdbReadTarget targets[] = {{.replica = true,.local = true,.shunned = true}, {.replica = true}};

	CHECK(qdb_choose_nearby_replica(targets, 2, true, 0) == -1);
	CHECK(qdb_choose_nearby_replica(targets, 2, false, 0) == 1);
}

static void
a_replica_reports_its_wait(void)
{
	QdbResponse response = {0};

	CHECK(qdb_judge_response(&response, 'S', 20, BYTES("TimeZone\0" "12")) == QDB_RESPONSE_PENDING);
	CHECK(qdb_judge_response(&response, 'S', 20, BYTES(QDB_WAIT_PARAMETER)) == QDB_RESPONSE_PENDING);
	CHECK(response.wait_us == 0);
	(void) qdb_judge_response(&response, 'S', 30, BYTES(QDB_WAIT_PARAMETER "\0" "2500"));
	CHECK(response.wait_us == 2500);
	(void) qdb_judge_response(&response, 'S', 50, BYTES(QDB_WAIT_PARAMETER "\0" "999999999999999999999999"));
	CHECK(response.wait_us >= INT32_MAX);
}

static void
a_response_is_held_while_that_pays(void)
{
	QdbHoldFacts facts = {.length = QDB_SPLIT_BYTES,.budget = 64 * QDB_SPLIT_BYTES};

	CHECK(qdb_keeps_response(&facts));
	facts.length++;
	CHECK(!qdb_keeps_response(&facts));
	facts.is_complete = true;
	CHECK(qdb_keeps_response(&facts));
	facts.is_complete = false;
	facts.elapsed_us = QDB_CHEAP_US + 1;
	CHECK(qdb_keeps_response(&facts));
	facts.used = 30 * QDB_SPLIT_BYTES;
	CHECK(!qdb_keeps_response(&facts));
	facts.used = facts.budget;
	facts.length = QDB_SMALL_BYTES;
	CHECK(qdb_keeps_response(&facts));
}

/* Returns how many of 1,000 reads, one every 50 ms, the replica gets.  Each waits for the rest of its period. */
static int
count_reads(QdbStanding *standing, int64_t *now_us, int64_t period_us, int64_t detour_us)
{
	int			n = 0;

	for (int i = 0; i < 1000; i++, *now_us += 50000)
	{
		int64_t		wait_us = period_us - *now_us % period_us;

		if (qdb_is_paused(standing, *now_us))
			continue;
		n++;
		if (wait_us > QDB_PATIENCE_US)
			qdb_note_stall(standing, *now_us);
		else
			qdb_note_wait(standing, wait_us, detour_us, *now_us);
	}
	return n;
}

static void
a_slow_replica_is_passed_over(void)
{
	QdbStanding standing = {0};
	int64_t		now_us = 1;

	qdb_note_wait(&standing, 10 * QDB_PATIENCE_US, 0, now_us);
	CHECK(!qdb_is_paused(&standing, now_us));
	qdb_note_stall(&standing, now_us);
	qdb_note_stall(&standing, now_us);
	CHECK(qdb_is_paused(&standing, now_us) && !qdb_is_paused_for_long(&standing, now_us));
	CHECK(!qdb_is_paused(&standing, now_us + QDB_FIRST_PAUSE_US));
	CHECK(count_reads(&standing, &now_us, 600000, 0) < 30);
	CHECK(qdb_is_paused_for_long(&standing, standing.paused_until_us - 1));
	CHECK(count_reads(&standing, &now_us, 100000, 0) < 30);
	CHECK(count_reads(&standing, &now_us, 1000, 0) >= 900 && standing.pause_us == 0);
	CHECK(count_reads(&standing, &now_us, 100000, 100000) == 1000);
}

static void
staleness_has_a_bound(void)
{
	CHECK(!qdb_is_too_stale(QDB_STALE_US, 100000) && qdb_is_too_stale(QDB_STALE_US + 1, 100000));
	CHECK(!qdb_is_too_stale(2 * QDB_STALE_US, QDB_STALE_US) && qdb_is_too_stale(-1, QDB_STALE_US));
}

static bool
needs_check(QdbStandInState state, char old_status, QdbReading old, char status, QdbReading reading)
{
	return qdb_needs_check(&state, qdb_compare_readings(old_status, &old, status, &reading));
}

static void
a_recalled_session_asks_the_primary(void)
{
	const QdbReading none = {0};
	const QdbReading one = {.start = 1,.relations = BYTES("abc")};
	const QdbReading other = {.start = 1,.relations = BYTES("abd")};
	const QdbReading next = {.start = 2,.relations = BYTES("abc")};
	const QdbStandInState granted = {.has_block = true,.has_request = true};
	const QdbStandInState recalled = {.checks = QDB_CHECKS_ALL};
	const QdbStandInState stands = {.checks = QDB_CHECKS_ALL,.has_block = true};
	const QdbStandInState subscribes = {.checks = QDB_CHECKS_BLOCKS};

	CHECK(!needs_check(granted, 'T', one, 'T', other) && !needs_check(granted, 'T', one, 'I', one));
	CHECK(needs_check(recalled, 'I', none, 'T', none) && needs_check(recalled, 'I', none, 'I', one));
	CHECK(!needs_check(recalled, 'I', none, 'I', none));
	CHECK(needs_check((QdbStandInState) {.checks = QDB_CHECKS_ALL,.has_request = true}, 'I', none, 'I', none));
	CHECK(!needs_check(stands, 'T', one, 'T', one));
	CHECK(needs_check(stands, 'T', one, 'T', other) && needs_check(stands, 'T', one, 'T', next));
	CHECK(needs_check(stands, 'T', one, 'I', none) && needs_check(stands, 'T', one, 'E', none));
	CHECK(needs_check(subscribes, 'I', none, 'T', one) && !needs_check(subscribes, 'I', none, 'I', one));
}

static void
a_stand_in_follows_its_session(void)
{
	const QdbStandInState none = {0};
	const QdbStandInState block = {.has_block = true};
	const QdbStandInState request = {.has_request = true};

	CHECK(!qdb_stand_in_lags(&none, 'T', true, true) && !qdb_stand_in_lags(&none, 'I', false, false));
	CHECK(qdb_stand_in_lags(&none, 'T', false, false) && qdb_stand_in_lags(&block, 'T', false, false));
	CHECK(!qdb_stand_in_lags(&(QdbStandInState) {.has_block = true,.is_alone = true}, 'T', false, false));
	CHECK(!qdb_stand_in_lags(&block, 'T', true, false));
	CHECK(qdb_stand_in_lags(&block, 'I', true, false) && qdb_stand_in_lags(&block, 'E', true, false));
	CHECK(qdb_stand_in_lags(&(QdbStandInState) {.has_block = true,.is_outdated = true}, 'T', true, false));
	CHECK(!qdb_stand_in_lags(&request, 'I', true, true) && qdb_stand_in_lags(&request, 'I', true, false));
}

/* The result points into a buffer that the next call overwrites. */
static QdbNote
round_trip(QdbNote note)
{
	static uint8_t body[256];
	uint32_t	length = sizeof(body);
	QdbNote		decoded = {0};

	CHECK(qdb_note_encode(&note, body, &length));
	CHECK(!qdb_note_decode(body, length - 1, &decoded) && !qdb_note_decode(body, length + 1, &decoded));
	CHECK(qdb_note_decode(body, length, &decoded) && decoded.kind == note.kind);
	return decoded;
}

static bool
is_refused(QdbNote note)
{
	uint8_t		body[256];
	uint32_t	length = sizeof(body);

	return !qdb_note_encode(&note, body, &length) || !qdb_note_decode(body, length, &note);
}

static bool
same_bytes(QdbBytes a, QdbBytes b)
{
	return a.length == b.length && (a.length == 0 || memcmp(a.data, b.data, a.length) == 0);
}

static bool
same_progress(QdbReaderProgress a, QdbReaderProgress b)
{
	return a.position.timeline == b.position.timeline && a.position.lsn == b.position.lsn &&
		same_bytes(a.relations, b.relations) && same_bytes(a.query, b.query);
}

static bool
same_reading(QdbReading a, QdbReading b)
{
	return a.position.timeline == b.position.timeline && a.position.lsn == b.position.lsn &&
		a.confirmed == b.confirmed && a.start == b.start && a.access == b.access && a.has_queried == b.has_queried &&
		same_bytes(a.relations, b.relations) && same_bytes(a.locals, b.locals) && same_bytes(a.portal, b.portal);
}

static void
the_notes_of_a_stand_in_survive_a_round_trip(void)
{
	const QdbReaderProgress progress = {{3, 70}, BYTES("abcdefg"), BYTES("TABLE t")};
	const QdbRecall recall = {QDB_RECALL_PASSED, QDB_CHECKS_BLOCKS, {3, 90}, true};
	QdbNote		got = round_trip((QdbNote) {.kind = QDB_NOTE_PROGRESS,.progress = progress});

	CHECK(same_progress(got.progress, progress));
	got = round_trip((QdbNote) {.kind = QDB_NOTE_RECALL,.recall = recall});
	CHECK(got.recall.event == recall.event && got.recall.checks == recall.checks && got.recall.rest_can_wait);
	CHECK(got.recall.position.timeline == 3 && got.recall.position.lsn == 90);
	for (int flag = 0; flag < 3; flag++)
	{
		QdbStandIn	sent = {
			.purpose = QDB_STAND_IN_CHECK,.status = 'T',.is_alone = flag == 0,.is_unrepeatable = flag == 1,
			.is_running = flag == 2,.running_us = 50000,.progress = progress,
			.reading = {{3, 60}, flag == 0, -7, QDB_ACCESS_READ_ONLY, flag == 1, BYTES("hij")}
		};

		if (flag == 2)
			sent.reading.locals = BYTES("role");
		if (flag == 1)
			sent.reading.portal = BYTES("rows");
		got = round_trip((QdbNote) {.kind = QDB_NOTE_STAND_IN,.stand_in = sent});
		CHECK(got.stand_in.purpose == sent.purpose && got.stand_in.status == sent.status);
		CHECK(got.stand_in.is_alone == sent.is_alone && got.stand_in.is_unrepeatable == sent.is_unrepeatable);
		CHECK(got.stand_in.is_running == sent.is_running && got.stand_in.running_us == sent.running_us);
		CHECK(same_progress(got.stand_in.progress, progress) && same_reading(got.stand_in.reading, sent.reading));
	}
}

static void
invalid_notes_of_a_stand_in_are_refused(void)
{
	CHECK(!is_refused((QdbNote) {.kind = QDB_NOTE_STAND_IN,.stand_in.status = 'I'}));
	CHECK(is_refused((QdbNote) {.kind = QDB_NOTE_STAND_IN,.stand_in.purpose = QDB_STAND_IN_CHECK + 1}));
	CHECK(is_refused((QdbNote) {.kind = QDB_NOTE_STAND_IN,.stand_in.running_us = -1}));
	CHECK(is_refused((QdbNote) {.kind = QDB_NOTE_STAND_IN,.stand_in.reading.relations = BYTES("ab")}));
	CHECK(is_refused((QdbNote) {.kind = QDB_NOTE_PROGRESS,.progress.relations = BYTES("ab")}));
	CHECK(is_refused((QdbNote) {.kind = QDB_NOTE_RECALL,.recall.event = QDB_RECALL_RELOADED + 1}));
	CHECK(is_refused((QdbNote) {.kind = QDB_NOTE_RECALL,.recall.checks = QDB_CHECKS_ALL + 1}));
}

static const Test tests[] = {
	TEST(only_reads_are_offered),
	TEST(a_request_must_be_whole),
	TEST(declined_statements_are_skipped),
	TEST(a_replica_must_vouch),
	TEST(state_stays_on_the_primary),
	TEST(the_floor_follows_the_latest_primary),
	TEST(what_one_session_has_read_binds_all),
	TEST(the_routers_of_a_node_have_one_floor),
	TEST(exclusive_locks_are_found),
	TEST(a_recalled_session_asks_the_primary),
	TEST(a_stand_in_follows_its_session),
	TEST(the_notes_of_a_stand_in_survive_a_round_trip),
	TEST(invalid_notes_of_a_stand_in_are_refused),
	TEST(only_listed_functions_run),
	TEST(the_primary_precedes_a_distant_replica),
	TEST(a_replica_reports_its_wait),
	TEST(a_response_is_held_while_that_pays),
	TEST(a_slow_replica_is_passed_over),
	TEST(staleness_has_a_bound),
};

int
main(void)
{
	return run_tests(tests, (int) (sizeof(tests) / sizeof(tests[0])));
}
