/*-------------------------------------------------------------------------
 *
 * test_upgrade.c
 *		The freeze, the decision and the abort of a major upgrade (I22).
 *
 *-------------------------------------------------------------------------
 */
#include <stdio.h>
#include <string.h>

#include "core/backup/backup.h"
#include "core/state/level.h"
#include "core/config/restart.h"
#include "core/upgrade/upgrade.h"
#include "fixture.h"

#define END		0x5000

static void
step(uint8_t type, uint64_t member, uint32_t value)
{
	command(type);
	c.number = 1;
	c.member.id = member;
	c.grant.parent_timeline = 15;
	c.grant.timeline = 18;
	c.grant.lease_ms = value;
}

static void
prepare(void)
{
	make_cluster(3);
	s.level = QDB_LEVEL;
	for (uint64_t member = 1; member <= 3; member++)
	{
		step(QDB_CMD_UPGRADE_START, 1, 0);
		APPLY(QDB_STALE);
		step(QDB_CMD_UPGRADE_READY, member, 1000 * (uint32_t) member);
		APPLY(QDB_OK);
	}
}

static void
upgrade_and_rolling_restart_exclude_each_other(void)
{
	prepare();
	command(QDB_CMD_RESTART);
	c.number = 1;
	strcpy(c.value, QDB_RESTART_BEGIN);
	APPLY(QDB_UPGRADING);
	s.upgrade.phase = QDB_UPGRADE_IDLE;
	CHECK(qdb_upgrade_obstacle(&s) == NULL);
	APPLY(QDB_OK);
	CHECK(qdb_upgrade_obstacle(&s) != NULL);
}

static void
an_abandoned_attempt_is_aborted(void)
{
	const int64_t minute = 60 * 1000;

	prepare();
	CHECK(!qdb_upgrade_lacks_node(&s) && qdb_upgrade_abandoned(&s, 23 * 60 * minute, 0) == NULL);
	CHECK(qdb_upgrade_abandoned(&s, 25 * 60 * minute, 0) != NULL);
	s.lost[0] = 3;
	CHECK(qdb_upgrade_abandoned(&s, 60 * minute, 4 * minute) == NULL && qdb_upgrade_abandoned(&s, 60 * minute, 6 * minute) != NULL);
	s.upgrade.phase = QDB_UPGRADE_SWITCHING;
	CHECK(qdb_upgrade_abandoned(&s, 25 * 60 * minute, 6 * minute) == NULL);
}

static void
an_attempt_gives_way_to_an_earlier_swap(void)
{
	prepare();
	CHECK(qdb_upgrade_conflict(&s) == NULL && qdb_upgrade_overdue(&s, 9000) == NULL);
	s.swap.active = true;
	CHECK(qdb_upgrade_conflict(&s) != NULL && qdb_upgrade_obstacle(&s) != NULL && qdb_upgrade_overdue(&s, 0) != NULL);
	step(QDB_CMD_UPGRADE_ABORT, 1, 0);
	APPLY(QDB_OK);
	CHECK(qdb_upgrade_overdue(&s, 9000) == NULL);
}

static void
release(void)
{
	step(QDB_CMD_UPGRADE_FREEZE, 1, 0);
	c.grant = *qdb_current_grant(&s);
	c.report.end_lsn = END;
	APPLY(QDB_OK);
	open_epoch();
	for (uint64_t member = 1; member <= 3; member++)
	{
		report(member, 1, END);
		APPLY(QDB_OK);
	}
}

static void
stage_two(void)
{
	prepare();
	step(QDB_CMD_UPGRADE_START, 1, 0);
	APPLY(QDB_OK);
	release();
	step(QDB_CMD_UPGRADE_STAGED, 2, 7);
	APPLY(QDB_BAD_VALUE);
	for (uint64_t member = 1; member <= 2; member++)
	{
		step(QDB_CMD_UPGRADE_STAGED, member, 7);
		APPLY(QDB_OK);
		APPLY(QDB_UNCHANGED);
	}
}

static void
a_frozen_cluster_elects_nobody(void)
{
	stage_two();
	CHECK(s.upgrade.phase == QDB_UPGRADE_FROZEN && round_trip_state() > 0);
	seat(2);
	APPLY(QDB_UPGRADING);
	CHECK(qdb_upgrade_overdue(&s, 1000) == NULL && qdb_upgrade_overdue(&s, 1001) != NULL);
}

static void
an_abort_precedes_the_last_report(void)
{
	stage_two();
	step(QDB_CMD_UPGRADE_ABORT, 1, 0);
	APPLY(QDB_OK);
	step(QDB_CMD_UPGRADE_STAGED, 3, 7);
	APPLY(QDB_STALE);
	CHECK(qdb_upgrade_admits(&s, 15) && !qdb_upgrade_admits(&s, 18));
	seat(2);
	APPLY(QDB_OK);
}

static void
the_last_report_decides(void)
{
	stage_two();
	step(QDB_CMD_UPGRADE_STAGED, 3, 8);
	APPLY(QDB_BAD_VALUE);
	step(QDB_CMD_UPGRADE_STAGED, 3, 7);
	APPLY(QDB_OK);
	step(QDB_CMD_UPGRADE_ABORT, 1, 0);
	APPLY(QDB_STALE);
	CHECK(!qdb_upgrade_admits(&s, 15) && qdb_upgrade_admits(&s, 18) && qdb_upgrade_overdue(&s, 9000) == NULL);
	CHECK(qdb_upgrade_began_timeline(&s, 2) && !qdb_upgrade_began_timeline(&s, 1) && round_trip_state() > 0);
	seat(2);
	APPLY(QDB_NO_MAJORITY);
	for (uint64_t member = 1; member <= 2; member++)
	{
		report(member, s.upgrade.decided_epoch, 2 * END);
		APPLY(QDB_OK);
	}
	seat(2);
	APPLY(QDB_OK);
}

static void
a_backup_is_due_after_the_decision(void)
{
	const int64_t now = INT64_C(1800000000000000);

	for (uint64_t failures = 0; failures <= 1; failures++)
	{
		stage_two();
		s.backups.runs = 1 + failures;
		s.backups.failures = failures;
		s.backups.success_us = s.backups.failure_us = now;
		CHECK(!qdb_backup_is_due(&s.backups, 1000, now));
		step(QDB_CMD_UPGRADE_STAGED, 3, 7);
		APPLY(QDB_OK);
		CHECK(qdb_backup_is_due(&s.backups, 1000, now) && s.backups.success_us == 0 && round_trip_state() > 0);
	}
}

static void
a_late_freeze_is_only_a_release(void)
{
	prepare();
	step(QDB_CMD_UPGRADE_START, 1, 0);
	APPLY(QDB_OK);
	step(QDB_CMD_UPGRADE_ABORT, 1, 0);
	APPLY(QDB_OK);
	release();
	seat(2);
	APPLY(QDB_OK);
}

static void
witnesses_must_not_be_needed(void)
{
	prepare();
	s.members[2].witness = true;
	CHECK(qdb_upgrade_obstacle(&s) == NULL);
	s.members[1].witness = true;
	CHECK(qdb_upgrade_obstacle(&s) != NULL);
}

static const Test tests[] = {
	TEST(upgrade_and_rolling_restart_exclude_each_other),
	TEST(an_abandoned_attempt_is_aborted),
	TEST(an_attempt_gives_way_to_an_earlier_swap),
	TEST(a_frozen_cluster_elects_nobody),
	TEST(an_abort_precedes_the_last_report),
	TEST(the_last_report_decides),
	TEST(a_backup_is_due_after_the_decision),
	TEST(a_late_freeze_is_only_a_release),
	TEST(witnesses_must_not_be_needed),
};

int
main(void)
{
	return run_tests(tests, (int) (sizeof(tests) / sizeof(tests[0])));
}
