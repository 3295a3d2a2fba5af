/*-------------------------------------------------------------------------
 *
 * test_state_members.c
 *		Unit tests of the commands that change the membership.
 *
 *-------------------------------------------------------------------------
 */
#include <stdio.h>
#include <string.h>

#include "core/election/quorum.h"
#include "fixture.h"

/* A removed member stops, but with two voters both are needed to close the change. */
static void
second_voter_hands_its_vote_back_first(void)
{
	uint64_t	one[] = {1};

	make_cluster(2);
	command(QDB_CMD_MEMBER_REMOVE);
	c.member.id = 2;
	c.membership = s.membership;
	APPLY(QDB_CHANGE_OPEN);
	set_role(2, QDB_ROLE_REPLICA);
	APPLY(QDB_OK);
	close_change();
	APPLY(QDB_OK);
	command(QDB_CMD_MEMBER_REMOVE);
	c.member.id = 2;
	c.membership = s.membership;
	APPLY(QDB_OK);
	CHECK(s.nmembers == 1 && qdb_is_majority(&s, one, 1));
	for (uint64_t id = 0; id <= s.next_member_id; id++)
		CHECK(qdb_member_was_removed(&s, id) == (id == 2));
}

static void
one_membership_change_at_a_time(void)
{
	make_cluster(3);
	add_member(4);
	APPLY(QDB_OK);
	CHECK(s.members[3].role == QDB_ROLE_LEARNER && !s.change_open);
	set_role(4, QDB_ROLE_VOTER);
	c.membership = 1;
	APPLY(QDB_STALE);
	set_role(1, QDB_ROLE_LEARNER);
	APPLY(QDB_HOLDS_SEAT);
	set_role(3, QDB_ROLE_LEARNER);
	c.member.incarnation = 500; /* came back without its data */
	APPLY(QDB_OK);
	CHECK(s.members[2].incarnation == 500 && s.change_open);
	set_role(4, QDB_ROLE_VOTER);
	APPLY(QDB_CHANGE_OPEN);
	command(QDB_CMD_MEMBER_REMOVE);
	c.member.id = 3;
	c.membership = s.membership;
	APPLY(QDB_CHANGE_OPEN);		/* still votes in the previous membership */
	c.member.id = 4;
	APPLY(QDB_OK);				/* a learner can be removed at once */
	close_change();
	APPLY(QDB_OK);
	open_epoch();
	set_role(2, QDB_ROLE_LEARNER);
	APPLY(QDB_CHANGE_OPEN);
}

static const Test tests[] = {
	TEST(second_voter_hands_its_vote_back_first),
	TEST(one_membership_change_at_a_time),
};

int
main(void)
{
	return run_tests(tests, (int) (sizeof(tests) / sizeof(tests[0])));
}
