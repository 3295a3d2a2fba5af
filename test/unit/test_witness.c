/*
 * test_witness.c
 *	A member that votes and has no tables.
 */
#include <stdio.h>
#include <string.h>

#include "core/level.h"
#include "core/membership.h"
#include "core/quorum.h"
#include "core/witness.h"
#include "fixture.h"

/* Voters 1 and 2 with tables, and 3, which begins as a learner. */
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
old_members_are_given_none(void)
{
	make_cluster(2);
	add_token(3, QDB_ROLE_WITNESS);
	CHECK(qdb_command_level(&c) > s.level);
	CHECK(qdb_state_apply(&s, &c) != QDB_OK);
}

static void
it_votes_and_never_has_the_seat(void)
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
it_begins_where_all_others_have_wal(void)
{
	QdbFollower followers[] = {{2, true, 1, 500}, {3, true, 1, 0}};

	make_cluster_with_witness();
	CHECK(qdb_lacks_begin(&s, followers, 2, 1, 1, 500) == 0);
	CHECK(qdb_lacks_begin(&s, followers, 2, 1, 1, 501) == 2);
	CHECK(qdb_lacks_begin(&s, followers, 0, 1, 1, 500) == 2);
	followers[0].promised = 2;	/* on another branch, perhaps */
	CHECK(qdb_lacks_begin(&s, followers, 2, 1, 1, 500) == 2);
	followers[0] = (QdbFollower)
	{
		2, false, 1, 500
	};
	CHECK(qdb_lacks_begin(&s, followers, 2, 1, 1, 500) == 2);
	/* Who has no vote yet gets all that there is first. */
	s.members[1].role = QDB_ROLE_LEARNER;
	CHECK(qdb_lacks_begin(&s, followers, 2, 1, 1, 500) == 0);
}

static void
its_vote_can_be_asked_for_by_either_name(void)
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
it_helps_from_its_oldest_segment_on(void)
{
	CHECK(qdb_is_beyond_help(2047, 2500, 1024));
	CHECK(!qdb_is_beyond_help(2048, 2500, 1024));
	CHECK(!qdb_is_beyond_help(9000, 2500, 1024));
	CHECK(!qdb_is_beyond_help(0, 2500, 1024));
	CHECK(!qdb_is_beyond_help(100, 0, 1024));
}

static const Test tests[] = {
	TEST(it_helps_from_its_oldest_segment_on),
	TEST(old_members_are_given_none),
	TEST(it_votes_and_never_has_the_seat),
	TEST(it_begins_where_all_others_have_wal),
	TEST(its_vote_can_be_asked_for_by_either_name),
};

int
main(void)
{
	return run_tests(tests, (int) (sizeof(tests) / sizeof(tests[0])));
}
