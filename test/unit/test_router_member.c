/*
 * test_router_member.c
 *	Unit tests of router members, which have no vote, no WAL and no tables.
 */
#include <stdio.h>
#include <string.h>

#include "core/state/level.h"
#include "core/election/membership.h"
#include "core/election/quorum.h"
#include "fixture.h"

static void
raise_level(uint32_t level)
{
	command(QDB_CMD_LEVEL);
	c.number = level;
	c.member.id = s.next_member_id;
	APPLY(QDB_OK);
}

/* Members 1 to 3 are voters, and member 4 is a router member. */
static void
make_cluster_with_router(void)
{
	make_cluster(3);
	raise_level(QDB_LEVEL);
	add_token(4, QDB_ROLE_ROUTER);
	APPLY(QDB_OK);
	command(QDB_CMD_MEMBER_ADD);
	c.member.id = 4;
	c.member.incarnation = 200;
	c.member.priority = 100;
	strcpy(c.member.name, "r");
	c.token.id = 4;
	c.token.secret_hash[0] = 4;
	APPLY(QDB_OK);
}

static void
old_members_cannot_have_a_router(void)
{
	make_cluster(3);
	raise_level(2);
	add_token(4, QDB_ROLE_ROUTER);
	APPLY(QDB_OLD_MEMBERS);
}

static void
router_never_votes(void)
{
	uint64_t	with_router[] = {1, 4};
	uint64_t	voters[] = {1, 2};

	make_cluster_with_router();
	CHECK(!qdb_is_majority(&s, with_router, 2));
	CHECK(qdb_is_majority(&s, voters, 2));
	CHECK(!qdb_may_hold_seat(&s, 4));
	set_role(4, QDB_ROLE_LEARNER);
	APPLY(QDB_BAD_VALUE);
	set_role(4, QDB_ROLE_VOTER);
	APPLY(QDB_BAD_VALUE);
}

static void
role_changes_are_refused(void)
{
	char		why[QDB_REASON_SIZE];
	char		hint[QDB_REASON_SIZE];
	char		warning[QDB_REASON_SIZE];
	QdbMemberWish wish = {.member = 4};

	make_cluster_with_router();
	for (wish.role = QDB_ROLE_REPLICA; wish.role < QDB_ROLE_ROUTER; wish.role++)
	{
		CHECK(!qdb_wish_is_done(&s, &wish));
		CHECK(qdb_plan_wish(&s, &wish, &c, why, hint, warning) == QDB_BAD_VALUE);
	}
	CHECK(qdb_wish_is_done(&s, &wish));
	wish.member = 2;
	CHECK(!qdb_wish_is_done(&s, &wish));
	CHECK(qdb_plan_wish(&s, &wish, &c, why, hint, warning) == QDB_BAD_VALUE);
}

static void
router_survives_a_snapshot(void)
{
	static uint8_t bytes[QDB_STATE_MAX_BYTES];
	static QdbState decoded;
	size_t		n = sizeof(bytes);

	make_cluster_with_router();
	CHECK(qdb_state_encode(&s, bytes, &n) && qdb_state_decode(bytes, n, &decoded));
	CHECK(qdb_member_by_id(&decoded, 4)->router && memcmp(&s, &decoded, sizeof(s)) == 0);
}

static const Test tests[] = {
	TEST(old_members_cannot_have_a_router),
	TEST(router_never_votes),
	TEST(role_changes_are_refused),
	TEST(router_survives_a_snapshot),
};

int
main(void)
{
	return run_tests(tests, (int) (sizeof(tests) / sizeof(tests[0])));
}
