/*
 * test_witness.c
 *	Unit tests of witnesses, which vote but have no tables.
 */
#include <stdio.h>
#include <string.h>

#include "core/state/level.h"
#include "core/election/membership.h"
#include "core/election/quorum.h"
#include "core/election/witness.h"
#include "fixture.h"

/* Voters 1 and 2 are data nodes.  Member 3 is a witness that starts as a learner. */
static void
make_cluster_with_witness(void)
{
	make_cluster(2);
	command(QDB_CMD_LEVEL);
	c.number = QDB_LEVEL;
	c.member.id = 3;
	APPLY(QDB_OK);
	add_token(3, QDB_ROLE_WITNESS);
	APPLY(QDB_OK);
	command(QDB_CMD_MEMBER_ADD);
	c.member.id = 3;
	c.member.incarnation = 200;
	c.member.priority = 100;
	strcpy(c.member.name, "w");
	c.token.id = 3;
	c.token.secret_hash[0] = 3;
	APPLY(QDB_OK);
	CHECK(qdb_member_by_id(&s, 3)->witness && qdb_member_by_id(&s, 3)->role == QDB_ROLE_LEARNER);
	set_role(3, QDB_ROLE_VOTER);
	APPLY(QDB_OK);
	close_change();
	APPLY(QDB_OK);
}

static void
old_members_cannot_have_a_witness(void)
{
	make_cluster(2);
	add_token(3, QDB_ROLE_WITNESS);
	CHECK(qdb_command_level(&c) > s.level);
	CHECK(qdb_state_apply(&s, &c) != QDB_OK);
}

static void
witness_votes_but_is_never_primary(void)
{
	uint64_t	both[] = {1, 3};

	make_cluster_with_witness();
	CHECK(qdb_is_majority(&s, both, 2));
	CHECK(qdb_may_hold_seat(&s, 2));
	CHECK(!qdb_may_hold_seat(&s, 3));
	s.move.target = 3;
	CHECK(!qdb_may_hold_seat(&s, 3));
}

static void
witness_starts_where_all_others_have_wal(void)
{
	QdbFollower followers[] = {{2, true, 1, 500}, {3, true, 1, 0}};

	make_cluster_with_witness();
	CHECK(qdb_find_member_behind(&s, followers, 2, 1, 1, 500) == 0);
	CHECK(qdb_find_member_behind(&s, followers, 2, 1, 1, 501) == 2);
	CHECK(qdb_find_member_behind(&s, followers, 0, 1, 1, 500) == 2);
	followers[0].promised = 2;	/* possibly on another timeline */
	CHECK(qdb_find_member_behind(&s, followers, 2, 1, 1, 500) == 2);
	followers[0] = (QdbFollower)
	{
		2, false, 1, 500
	};
	CHECK(qdb_find_member_behind(&s, followers, 2, 1, 1, 500) == 2);
	/* A learner does not count: it receives all available WAL before it votes. */
	s.members[1].role = QDB_ROLE_LEARNER;
	CHECK(qdb_find_member_behind(&s, followers, 2, 1, 1, 500) == 0);
}

static void
witness_vote_is_requested_by_either_name(void)
{
	QdbMemberWish w = {3, false, QDB_ROLE_WITNESS, true};

	make_cluster_with_witness();
	CHECK(qdb_wish_is_done(&s, &w));
	w.role = QDB_ROLE_VOTER;
	CHECK(qdb_wish_is_done(&s, &w));
	w = (QdbMemberWish)
	{
		2, false, QDB_ROLE_WITNESS, true
	};
	CHECK(!qdb_wish_is_done(&s, &w));
}

static void
witness_serves_wal_from_its_oldest_segment(void)
{
	CHECK(qdb_is_before_kept_wal(2047, 2500, 1024));
	CHECK(!qdb_is_before_kept_wal(2048, 2500, 1024));
	CHECK(!qdb_is_before_kept_wal(9000, 2500, 1024));
	CHECK(!qdb_is_before_kept_wal(0, 2500, 1024));
	CHECK(!qdb_is_before_kept_wal(100, 0, 1024));
}

static void
replay_counts_only_where_there_are_tables(void)
{
	const QdbAck acks[] = {{1, 900}, {2, 100}, {3, 900}};

	make_cluster_with_witness();
	CHECK(qdb_quorum_lsn(&s, acks, 3) == 900 && qdb_applied_lsn(&s, acks, 3) == 100);
	make_cluster(3);
	CHECK(qdb_applied_lsn(&s, acks, 3) == 900);
}

static void
witness_keeps_what_a_voter_lacks(void)
{
	QdbAck		voters[] = {{1, 9000}, {2, 8000}};

	make_cluster_with_witness();
	CHECK(qdb_witness_keeps_from(&s, voters, 2, 7000, 100) == 7000);
	CHECK(qdb_witness_keeps_from(&s, voters, 2, 8500, 100) == 7900);
	voters[1].lsn = 0;
	CHECK(qdb_witness_keeps_from(&s, voters, 2, 8500, 100) == 0);
	s.settings.async = true;
	CHECK(qdb_witness_keeps_from(&s, voters, 2, 8500, 100) == 8500);
}

static void
witness_releases_commits_within_half_of_its_limit(void)
{
	const QdbAck acks[] = {{1, 9000}, {3, 9000}, {2, 8800}};
	QdbAck		voter = {2, 5000};

	make_cluster_with_witness();
	CHECK(qdb_witness_limit(&voter, 1, 0, 4000, 2000, 100).lsn == 6000);
	CHECK(qdb_witness_limit(&voter, 1, 0, 5100, 2000, 100).lsn == 5000);
	CHECK(qdb_witness_limit(&voter, 0, 0, 4000, 2000, 100).lsn == UINT64_MAX);
	voter.lsn = 0;
	CHECK(qdb_witness_limit(&voter, 1, 0, 4000, 2000, 100).lsn == 5000);
	CHECK(qdb_witness_limit(&voter, 1, 3000, 4000, 2000, 100).lsn == 5000);
	CHECK(qdb_witness_limit(&voter, 1, 4500, 4000, 2000, 100).lsn == 5500);
	CHECK(qdb_quorum_within_limit(&s, acks, 2, 6000) == 6000);
	CHECK(qdb_quorum_within_limit(&s, acks, 3, 6000) == 8800);
}

static void
wal_beyond_a_switch_point_is_not_counted_on(void)
{
	QdbGrant	grant = {.epoch = 4,.fork = 100};
	QdbStoredWal stored = {0};

	qdb_note_stored(&stored, &grant, true, 900);
	qdb_note_stored(&stored, &grant, false, 0);
	qdb_note_stored(&stored, NULL, false, 0);
	CHECK(stored.end == 900);
	grant = (QdbGrant) {.epoch = 5,.fork = 800};
	qdb_note_stored(&stored, &grant, false, 950);
	CHECK(stored.end == 800);
}

static const Test tests[] = {
	TEST(replay_counts_only_where_there_are_tables),
	TEST(witness_keeps_what_a_voter_lacks),
	TEST(witness_releases_commits_within_half_of_its_limit),
	TEST(wal_beyond_a_switch_point_is_not_counted_on),
	TEST(witness_serves_wal_from_its_oldest_segment),
	TEST(old_members_cannot_have_a_witness),
	TEST(witness_votes_but_is_never_primary),
	TEST(witness_starts_where_all_others_have_wal),
	TEST(witness_vote_is_requested_by_either_name),
};

int
main(void)
{
	return run_tests(tests, (int) (sizeof(tests) / sizeof(tests[0])));
}
