/*-------------------------------------------------------------------------
 *
 * test_backup.c
 *		Unit tests of the schedule of backups and of their record in the state.
 *
 *-------------------------------------------------------------------------
 */
#include <stdio.h>
#include <string.h>

#include "core/backup/backup.h"
#include "core/backup/errand.h"
#include "fixture.h"

#define SECOND		INT64_C(1000000)
#define HOUR		(3600 * SECOND)
#define TODAY		(500000 * HOUR)

static bool
is_due_after(const QdbBackups *backups, int64_t interval_us, int64_t wait_us)
{
	return !qdb_backup_is_due(backups, interval_us, TODAY + wait_us - 1) && qdb_backup_is_due(backups, interval_us, TODAY + wait_us);
}

static void
schedule_follows_the_last_success(void)
{
	QdbBackups	backups = {0};

	CHECK(qdb_backup_is_due(&backups, 2 * TODAY, TODAY));
	CHECK(!qdb_backup_is_due(&backups, 0, TODAY));
	backups.success_us = TODAY;
	CHECK(is_due_after(&backups, HOUR, HOUR));
	CHECK(!qdb_backup_is_due(&backups, 0, 2 * TODAY));
	/* The previous primary's clock was slightly ahead, or wrong. */
	CHECK(!qdb_backup_is_due(&backups, HOUR, TODAY - QDB_BACKUP_CLOCK_SKEW_US));
	CHECK(qdb_backup_is_due(&backups, HOUR, TODAY - QDB_BACKUP_CLOCK_SKEW_US - 1));
}

#define MINUTE		(60 * SECOND)
#define DAY			(24 * HOUR)
#define MIDNIGHT	(TODAY - TODAY % DAY)

/* Minutes from MIDNIGHT to the next backup at 02:30, after one that ended at that minute. */
static int64_t
next_start(int64_t interval_us, int64_t ended)
{
	QdbBackups	backups = {.success_us = MIDNIGHT + ended * MINUTE + 1};
	int64_t		minute = ended + 1;

	while (!qdb_timed_backup_is_due(&backups, interval_us, 150 * MINUTE, MIDNIGHT + minute * MINUTE))
		minute++;
	CHECK(!qdb_timed_backup_is_due(&backups, interval_us, 150 * MINUTE, MIDNIGHT + minute * MINUTE - 1));

	/* A start that was missed stays due. */
	for (int64_t late_us = 0; late_us < 2 * DAY; late_us += 97 * MINUTE)
		CHECK(qdb_timed_backup_is_due(&backups, interval_us, 150 * MINUTE, MIDNIGHT + minute * MINUTE + late_us));
	return minute;
}

static void
schedule_keeps_the_time_of_day(void)
{
	static const int hours[] = {1, 5, 6, 24, 36, 48};
	QdbBackups	backups = {0};

	CHECK(next_start(DAY, 60) == 150);
	CHECK(next_start(DAY, 150) == 1440 + 150);
	CHECK(next_start(DAY, 1400) == 1440 + 150);
	CHECK(next_start(7 * DAY, 200) == 7 * 1440 + 150);
	CHECK(next_start(6 * HOUR, 200) == 510);
	CHECK(next_start(5 * HOUR, 1360) == 1440 + 150);

	/* The alert for overdue backups relies on this. */
	for (size_t i = 0; i < sizeof(hours) / sizeof(hours[0]); i++)
	{
		for (int ended = 0; ended < 1440; ended += 50)
			CHECK(next_start(hours[i] * HOUR, ended) - ended <= hours[i] * 60);
	}

	/* The first backup, retries and wrong clocks do not wait for the time of day. */
	CHECK(qdb_timed_backup_is_due(&backups, DAY, 150 * MINUTE, MIDNIGHT));
	CHECK(!qdb_timed_backup_is_due(&backups, 0, 150 * MINUTE, MIDNIGHT));
	backups.success_us = MIDNIGHT + HOUR;
	CHECK(qdb_timed_backup_is_due(&backups, DAY, 150 * MINUTE, MIDNIGHT));
	CHECK(!qdb_timed_backup_is_due(&backups, 0, 150 * MINUTE, MIDNIGHT + DAY));
	backups = (QdbBackups) {.success_us = MIDNIGHT - 1,.failure_us = MIDNIGHT,.failures = 1};
	CHECK(qdb_timed_backup_is_due(&backups, DAY, 150 * MINUTE, MIDNIGHT + 2 * SECOND));
}

static void
time_of_day_is_parsed(void)
{
	static const char *const invalid[] = {"", "2", "2:30", "02:", "02:3", "24:00", "02:60", "02.30", "02:30:00", "02:30 ",
	"-2:30", "0\377:30"};

	CHECK(qdb_parse_time_of_day("00:00") == 0);
	CHECK(qdb_parse_time_of_day("09:08") == 9 * HOUR + 8 * MINUTE);
	CHECK(qdb_parse_time_of_day("23:59") == DAY - MINUTE);
	for (size_t i = 0; i < sizeof(invalid) / sizeof(invalid[0]); i++)
		CHECK(qdb_parse_time_of_day(invalid[i]) == -1);
}

static void
retries_back_off(void)
{
	QdbBackups	backups = {.success_us = TODAY - 1,.failure_us = TODAY,.failures = 1};

	CHECK(is_due_after(&backups, HOUR, 2 * SECOND));
	CHECK(is_due_after(&backups, 0, 2 * SECOND));
	backups.failures = 4;
	CHECK(is_due_after(&backups, HOUR, 16 * SECOND));
	CHECK(is_due_after(&backups, 10 * SECOND, 10 * SECOND));
	backups.failures = UINT64_MAX;
	CHECK(is_due_after(&backups, HOUR, HOUR / 4));
	CHECK(qdb_backup_is_due(&backups, HOUR, TODAY - HOUR));
}

static void
result(uint64_t run, bool success)
{
	command(QDB_CMD_BACKUP);
	c.number = run;
	c.flag = success;
	c.time_us = TODAY + (int64_t) run;
	strcpy(c.node, "n1");
	strcpy(c.text, success ? "completed" : "exit code 1");
}

static void
results_are_recorded_once(void)
{
	static uint8_t bytes[QDB_STATE_MAX_BYTES];
	static QdbState decoded;
	size_t		n = sizeof(bytes);
	uint64_t	first;

	make_cluster(3);
	first = s.journal_next;
	result(1, true);
	APPLY(QDB_OLD_MEMBERS);
	s.level = 3;
	APPLY(QDB_OK);
	APPLY(QDB_UNCHANGED);
	result(2, true);
	APPLY(QDB_OK);
	CHECK(s.backups.success_us == TODAY + 2 && s.journal_next == first + 1);
	result(3, false);
	APPLY(QDB_OK);
	result(6, false);
	APPLY(QDB_OK);
	result(5, true);
	APPLY(QDB_UNCHANGED);
	CHECK(s.backups.failures == 4 && s.backups.success_us == TODAY + 2 && s.journal_next == first + 2);
	CHECK(qdb_state_encode(&s, bytes, &n) && qdb_state_decode(bytes, n, &decoded));
	CHECK(memcmp(&s.backups, &decoded.backups, sizeof(s.backups)) == 0);
	result(7, true);
	c.time_us = -1;
	APPLY(QDB_BAD_VALUE);
	result(7, true);
	APPLY(QDB_OK);
	CHECK(s.backups.failures == 0 && s.backups.error[0] == '\0' && s.journal_next == first + 3);
}

static void
note(const char *event)
{
	memset(&c, 0, sizeof(c));
	c.type = QDB_CMD_NOTE;
	c.time_us = TODAY;
	snprintf(c.value, sizeof(c.value), "%s", event);
	APPLY(QDB_OK);
}

static void
only_a_success_ends_a_request(void)
{
	uint64_t	run = 0;

	make_cluster(3);
	s.level = 3;
	for (int i = 0; i < QDB_MAX_JOURNAL; i++)
	{
		CHECK(!qdb_backup_is_owed(&s));
		note(i % 2 == 0 ? QDB_BACKUP_NEEDED_EVENT : "archive_gap");
		result(++run, false);
		APPLY(QDB_OK);
		CHECK(qdb_backup_is_owed(&s));
		result(++run, true);
		APPLY(QDB_OK);
	}
}

/* Its repository is new and empty. */
static void
recovered_cluster_has_no_backup(void)
{
	QdbRecovery recovery = {.member = 1,.cluster_id = "new",.cluster_name = "test"};

	make_cluster(3);
	s.level = 3;
	result(1, true);
	APPLY(QDB_OK);
	CHECK(qdb_state_recover(&s, &recovery) == QDB_OK);
	CHECK(qdb_backup_is_due(&s.backups, HOUR, TODAY + 1));
}

static void
verification_follows_its_results(void)
{
	QdbBackups	backups = {0};
	QdbVerified verified = {0};

	CHECK(!qdb_verification_is_due(&verified, &backups, 24 * HOUR, TODAY));
	backups.success_us = TODAY - 1;
	CHECK(qdb_verification_is_due(&verified, &backups, 24 * HOUR, TODAY));
	CHECK(!qdb_verification_is_due(&verified, &backups, 0, TODAY));

	verified.success_us = TODAY;
	CHECK(!qdb_verification_is_due(&verified, &backups, 24 * HOUR, TODAY + 24 * HOUR - 1));
	CHECK(qdb_verification_is_due(&verified, &backups, 24 * HOUR, TODAY + 24 * HOUR));

	verified.failure_us = TODAY;
	CHECK(!qdb_verification_is_due(&verified, &backups, 24 * HOUR, TODAY + HOUR - 1));
	CHECK(qdb_verification_is_due(&verified, &backups, 24 * HOUR, TODAY + HOUR));
	CHECK(qdb_verification_is_due(&verified, &backups, 10, TODAY + 10));
	backups.success_us = TODAY + 1;
	CHECK(qdb_verification_is_due(&verified, &backups, 24 * HOUR, TODAY + 2));

	/* A backup from a clock that is ahead must not cause one verification after the other. */
	backups.success_us = TODAY + HOUR;
	CHECK(!qdb_verification_is_due(&verified, &backups, 24 * HOUR, TODAY + 2));
}

static void
verifier_is_the_cheapest_standby(void)
{
	static const QdbMember witness = {.id = 1,.witness = true,.region = "eu"};
	static const QdbMember far = {.id = 2,.role = QDB_ROLE_REPLICA,.region = "us"};
	static const QdbMember voter = {.id = 3,.role = QDB_ROLE_VOTER,.region = "eu"};
	static const QdbMember replica = {.id = 4,.role = QDB_ROLE_REPLICA,.region = "eu"};
	const QdbMember *const standbys[] = {&witness, &far, &voter, &replica};

	for (int n = 1; n <= 4; n++)
		CHECK(qdb_choose_verifier(standbys, n, "eu", 0) == (n == 1 ? -1 : n - 1));
	CHECK(qdb_choose_verifier(standbys, 4, "eu", replica.id) == 2);
	CHECK(qdb_choose_verifier(standbys, 3, "eu", voter.id) == 1);
	CHECK(qdb_choose_verifier(standbys, 2, "eu", far.id) == 1);
}

static void
errands_are_decoded_strictly(void)
{
	QdbErrand	errand = {.kind = QDB_ERRAND_ENDED,.id = 5,.status = 256};
	uint8_t		buf[QDB_ERRAND_BYTES] = {0};
	uint32_t	length = sizeof(buf);

	CHECK(qdb_errand_encode(&errand, buf, &length) && length == 14 && buf[0] == 1 && buf[1] == 3);
	CHECK(qdb_errand_decode(buf, length, &errand) && errand.id == 5 && errand.status == 256);
	CHECK(!qdb_errand_decode(buf, length - 1, &errand) && !qdb_errand_decode(buf, length + 1, &errand));
	buf[1]++;
	CHECK(!qdb_errand_decode(buf, length, &errand));
	CHECK(!qdb_errand_encode(&(QdbErrand) {.kind = QDB_ERRAND_REQUEST}, buf, &length));
}

static const Test tests[] = {
	TEST(schedule_follows_the_last_success),
	TEST(schedule_keeps_the_time_of_day),
	TEST(time_of_day_is_parsed),
	TEST(retries_back_off),
	TEST(results_are_recorded_once),
	TEST(only_a_success_ends_a_request),
	TEST(recovered_cluster_has_no_backup),
	TEST(verification_follows_its_results),
	TEST(verifier_is_the_cheapest_standby),
	TEST(errands_are_decoded_strictly),
};

int
main(void)
{
	return run_tests(tests, (int) (sizeof(tests) / sizeof(tests[0])));
}
