/*-------------------------------------------------------------------------
 *
 * test_state_epoch.c
 *		Unit tests of the commands that elect a primary.
 *
 *-------------------------------------------------------------------------
 */
#include <stdio.h>
#include <string.h>

#include "core/election/quorum.h"
#include "fixture.h"

static void
apply_needs_init_once(void)
{
	qdb_state_init(&s);
	command(QDB_CMD_NOTE);
	APPLY(QDB_NOT_INITIALIZED);
	init_cluster();
	CHECK(s.membership == 1 && s.epoch == 1 && s.greatest_timeline == 1);
	CHECK(s.system_identifier == 77 && s.members[0].role == QDB_ROLE_VOTER);
	CHECK(qdb_current_grant(&s)->opened && s.settings.lease_ms == 400);
	command(QDB_CMD_INIT);
	strcpy(c.value, "other");
	APPLY(QDB_ALREADY_INITIALIZED);
	command(99);
	APPLY(QDB_MALFORMED);
}

static void
apply_rejects_stale_epoch(void)
{
	make_cluster(3);
	command(QDB_CMD_OPEN_EPOCH);
	c.epoch = 1;
	APPLY(QDB_STALE);
	c.epoch = 3;
	APPLY(QDB_STALE);
	c.epoch = 2;
	APPLY(QDB_OK);
	APPLY(QDB_STALE);
	CHECK(qdb_current_grant(&s) == NULL);
	report(2, 1, 0x5000);
	APPLY(QDB_OK);
	open_epoch();				/* supersedes, and forgets the reports */
	CHECK(s.epoch == 3 && s.nreports == 0);
	report(2, 1, 0x5000);
	c.epoch = 2;
	APPLY(QDB_STALE);
}

static void
reports_are_replaced_by_newer_boots_only(void)
{
	make_cluster(3);
	report(1, 1, 0x5000);
	APPLY(QDB_STALE);			/* no epoch open */
	open_epoch();
	report(1, 1, 0x5000);
	APPLY(QDB_OK);
	APPLY(QDB_UNCHANGED);
	c.report.boot = 2;
	APPLY(QDB_OK);
	c.report.boot = 1;
	APPLY(QDB_STALE);
	c.report.incarnation = 999;
	APPLY(QDB_STALE);
	report(9, 1, 0x5000);
	APPLY(QDB_NO_MEMBER);
	report(2, 2, 0x5000);		/* claims the epoch that has no primary yet */
	APPLY(QDB_BAD_VALUE);
}

static void
election_needs_maximum_report(void)
{
	uint64_t	dead = 2;
	QdbGrant	g;
	char		why[64];

	make_cluster(3);
	open_epoch();
	report(2, 1, 0x6000);
	APPLY(QDB_OK);
	seat(2);
	APPLY(QDB_NO_MAJORITY);
	CHECK(!qdb_choose_seat(&s, anyone, NULL, &g, why, sizeof(why)) && why[0] != '\0');
	report(3, 1, 0x5000);
	APPLY(QDB_OK);
	seat(3);
	APPLY(QDB_NO_MAJORITY);		/* I6 */
	CHECK(!qdb_choose_seat(&s, anyone, &dead, &g, why, sizeof(why)));
	CHECK(qdb_choose_seat(&s, anyone, NULL, &g, why, sizeof(why)) && g.holder == 2);
	seat(2);
	CHECK(memcmp(&c.grant.fork, &g.fork, sizeof(g.fork)) == 0 && c.grant.timeline == g.timeline);
	c.grant.boot = 7;
	APPLY(QDB_STALE);
	seat(2);
	c.grant.timeline = 1;
	APPLY(QDB_STALE);			/* I1 */
	seat(2);
	c.grant.fork--;
	APPLY(QDB_STALE);
	seat(2);
	c.grant.epoch--;
	APPLY(QDB_STALE);
	seat(2);
	APPLY(QDB_OK);
	APPLY(QDB_UNCHANGED);
	CHECK(qdb_current_grant(&s)->holder == 2 && !qdb_current_grant(&s)->opened);
	CHECK(qdb_grant_of_timeline(&s, 2)->epoch == 2);
	report(1, 1, 0x7000);
	APPLY(QDB_STALE);
}

static void
election_ties_go_by_priority_then_id(void)
{
	QdbGrant	g;
	char		why[64];

	make_cluster(3);
	open_epoch();
	for (uint64_t id = 3; id >= 1; id--)
	{
		report(id, 1, 0x6000);
		APPLY(QDB_OK);
	}
	CHECK(qdb_choose_seat(&s, anyone, NULL, &g, why, sizeof(why)) && g.holder == 1);
	s.members[2].priority = 200;
	CHECK(qdb_choose_seat(&s, anyone, NULL, &g, why, sizeof(why)) && g.holder == 3);
	s.settings.auto_failover = false;	/* paused: only the last primary */
	CHECK(qdb_choose_seat(&s, anyone, NULL, &g, why, sizeof(why)) && g.holder == 1);
	s.members[0].priority = 0;
	CHECK(!qdb_choose_seat(&s, anyone, NULL, &g, why, sizeof(why)));
	seat(1);
	APPLY(QDB_NO_MAJORITY);
}

static void
later_epoch_wins_over_longer_log(void)
{
	make_cluster(3);
	open_epoch();
	report(2, 1, 0x6000);
	APPLY(QDB_OK);
	report(3, 1, 0x6000);
	APPLY(QDB_OK);
	seat(2);
	APPLY(QDB_OK);
	open_epoch();
	report(1, 1, 0x9000);
	APPLY(QDB_OK);
	report(2, 2, 0x6100);
	APPLY(QDB_OK);
	seat(1);
	APPLY(QDB_NO_MAJORITY);
	seat(2);
	APPLY(QDB_OK);
	CHECK(s.greatest_timeline == 3 && s.ngrants == 3);
}

static void
election_needs_both_majorities_while_change_open(void)
{
	uint64_t	without_2[] = {1, 3}, both[] = {1, 2};

	make_cluster(2);
	add_member(3);
	APPLY(QDB_OK);
	set_role(3, QDB_ROLE_VOTER);
	APPLY(QDB_OK);
	CHECK(!qdb_is_majority(&s, without_2, 2));	/* 2 of 3, but 1 of 2 before */
	CHECK(qdb_is_majority(&s, both, 2));
	open_epoch();
	report(1, 1, 0x5000);
	APPLY(QDB_OK);
	report(3, 1, 0x5000);
	APPLY(QDB_OK);
	seat(1);
	APPLY(QDB_NO_MAJORITY);
	report(2, 1, 0x4000);
	APPLY(QDB_OK);
	close_change();
	APPLY(QDB_CHANGE_OPEN);
	seat(1);
	APPLY(QDB_OK);
}

static void
removed_voter_counts_until_the_change_closes(void)
{
	uint64_t	one[] = {1}, both[] = {1, 2};

	make_cluster(3);
	command(QDB_CMD_MEMBER_REMOVE);
	c.member.id = 1;
	c.membership = s.membership;
	APPLY(QDB_HOLDS_SEAT);
	c.member.id = 3;
	c.membership--;
	APPLY(QDB_STALE);
	c.membership++;
	APPLY(QDB_OK);
	CHECK(s.has_removed && s.nmembers == 2);
	CHECK(!qdb_is_majority(&s, one, 1) && qdb_is_majority(&s, both, 2));
	open_epoch();
	report(3, 1, 0x5000);
	APPLY(QDB_OK);				/* it votes in the previous membership */
	report(1, 1, 0x5000);
	APPLY(QDB_OK);
	seat(3);
	APPLY(QDB_NO_MAJORITY);		/* but it cannot win */
	seat(1);
	APPLY(QDB_NO_MAJORITY);		/* nor is it a majority of the two */
	report(2, 1, 0x4000);
	APPLY(QDB_OK);
	seat(1);
	APPLY(QDB_OK);
	close_change();
	APPLY(QDB_OK);
	APPLY(QDB_UNCHANGED);
	CHECK(!s.has_removed && !qdb_is_majority(&s, one, 1));
}

static void
only_the_elected_boot_opens_and_releases(void)
{
	make_cluster(1);
	open_epoch();
	command(QDB_CMD_GATE_OPEN);
	c.grant = s.grants[0];
	APPLY(QDB_STALE);
	report(1, 1, 0x5000);
	APPLY(QDB_OK);
	seat(1);
	APPLY(QDB_OK);
	command(QDB_CMD_GATE_OPEN);
	c.grant = *qdb_current_grant(&s);
	c.grant.boot++;
	APPLY(QDB_STALE);
	c.grant.boot--;
	APPLY(QDB_OK);
	APPLY(QDB_UNCHANGED);
	CHECK(qdb_current_grant(&s)->opened);
	c.type = QDB_CMD_RELEASE;
	APPLY(QDB_OK);
	APPLY(QDB_UNCHANGED);
	CHECK(s.seat_released);
}

/*
 * However many elected nodes fail to open, the last epoch with acknowledged commits stays known
 * and every history leads back to it.  Otherwise no node could be elected.
 */
static void
last_opened_grant_is_never_evicted(void)
{
	uint64_t	own[4] = {1, 1, 1, 1};	/* epoch of a member's last byte */

	make_cluster(3);
	for (int i = 0; i < 500 && !failed; i++)
	{
		uint64_t	winner = next_random() % 3 + 1;

		open_epoch();
		for (uint64_t id = 1; id <= 3; id++)
		{
			if (qdb_grant_of_epoch(&s, own[id]) == NULL)
				own[id] = 1;	/* its WAL tail is discarded */
			report(id, own[id], 0x5000);
			APPLY(QDB_OK);
		}
		s.move.force = true;
		s.move.target = winner;
		seat(winner);
		APPLY(QDB_OK);
		/* Sometimes the node gets as far as writing its epoch record. */
		if (next_random() % 16 == 0)
			own[winner] = s.epoch;
		CHECK(s.grants[0].epoch == 1 && s.grants[0].opened);
		CHECK(s.grants[s.ngrants - 1].epoch == s.epoch && s.ngrants <= QDB_MAX_GRANTS);
		for (uint32_t k = 1; k < s.ngrants; k++)
			CHECK(qdb_grant_of_timeline(&s, s.grants[k].parent_timeline) != NULL &&
				  s.grants[k].epoch > s.grants[k - 1].epoch);
		round_trip_state();
	}
	/* Once one has opened, the older grants are evicted. */
	command(QDB_CMD_GATE_OPEN);
	c.grant = *qdb_current_grant(&s);
	APPLY(QDB_OK);
	open_epoch();
	for (uint64_t id = 1; id <= 2; id++)
	{
		report(id, s.epoch - 1, 0x6000);
		APPLY(QDB_OK);
	}
	seat(2);
	APPLY(QDB_OK);
	CHECK(s.ngrants == QDB_MAX_GRANTS && s.grants[0].epoch > 1);
}

static void
forced_epoch_marks_discarded_wal(void)
{
	make_cluster(3);
	s.level = 3;
	for (uint64_t target = 2; target <= 3; target++)
	{
		open_epoch();
		report(2, 1, 0x6000);
		APPLY(QDB_OK);
		report(3, 1, 0x5000);
		APPLY(QDB_OK);
		s.move.force = true;
		s.move.target = target;
		seat(target);
		APPLY(QDB_OK);
		CHECK(s.forced_epoch == (target == 3 ? s.epoch : 0));
		round_trip_state();
	}
}

static const Test tests[] = {
	TEST(apply_needs_init_once),
	TEST(apply_rejects_stale_epoch),
	TEST(reports_are_replaced_by_newer_boots_only),
	TEST(election_needs_maximum_report),
	TEST(election_ties_go_by_priority_then_id),
	TEST(later_epoch_wins_over_longer_log),
	TEST(election_needs_both_majorities_while_change_open),
	TEST(removed_voter_counts_until_the_change_closes),
	TEST(only_the_elected_boot_opens_and_releases),
	TEST(last_opened_grant_is_never_evicted),
	TEST(forced_epoch_marks_discarded_wal),
};

int
main(void)
{
	return run_tests(tests, (int) (sizeof(tests) / sizeof(tests[0])));
}
