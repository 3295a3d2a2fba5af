/*-------------------------------------------------------------------------
 *
 * test_region_swap.c
 *		Unit tests of the region swap: its plan, its refusals and its steps.
 *
 *-------------------------------------------------------------------------
 */
#include <stdio.h>
#include <string.h>

#include "core/state/level.h"
#include "core/region/region_swap.h"
#include "fixture.h"

#define FOR_LONG	(INT64_C(3600) * 1000 * MS)

static QdbLeaderView view;
static QdbSwapStep step;
static uint32_t down;			/* one bit for each member id */
static uint32_t keyless;		/* the same for members without the CA key */
static char why[QDB_REASON_SIZE];
static char hint[QDB_REASON_SIZE];

static QdbMember *
member(uint64_t id)
{
	return (QdbMember *) qdb_member_by_id(&s, id);
}

static void
look(void)
{
	memset(&view, 0, sizeof(view));
	view.now_us = NOW;
	view.self = qdb_current_grant(&s)->holder;
	for (uint32_t i = 0; i < s.nmembers; i++)
	{
		bool		up = (down >> s.members[i].id & 1) == 0;

		view.peers[view.npeers++] = (QdbPeerView) {.member = s.members[i].id,.connected = up,.able = true,
			.caught_up = up,.streaming = up,.raft_voter = s.members[i].role == QDB_ROLE_VOTER,
			.lacks_ca_key = (keyless >> s.members[i].id & 1) != 0};
	}
}

/* One letter for each member is its region.  The first members are voters, and member 1 is the primary. */
static void
start(uint64_t voters, const char *regions)
{
	make_cluster(voters);
	s.grants[0].opened = true;
	for (uint64_t id = voters + 1; id <= strlen(regions); id++)
	{
		add_member(id);
		APPLY(QDB_OK);
		member(id)->role = QDB_ROLE_REPLICA;
	}
	for (uint32_t i = 0; i < s.nmembers; i++)
		s.members[i].region[0] = regions[i];
	s.level = QDB_LEVEL;
	down = keyless = 0;
	look();
}

static void
ask(const char *region)
{
	command(QDB_CMD_SWAP);
	strcpy(c.value, region);
	c.number = s.swap.number;
}

/* Takes steps until there is none.  Returns "+" and "-" for votes, ">" for switchovers and "!" for reversals. */
static const char *
run(int64_t blocked_us, size_t limit)
{
	static char trace[64];

	trace[0] = '\0';
	for (int i = 0; i < 25 && strlen(trace) < limit; i++)
	{
		size_t		n = strlen(trace);

		look();
		qdb_next_swap_step(&s, &view, blocked_us, &step);
		if (step.command.type == QDB_CMD_NONE)
			break;
		c = step.command;
		APPLY(QDB_OK);
		round_trip_state();
		if (c.type == QDB_CMD_SWAP)
			strcat(trace, "!");
		else if (c.type == QDB_CMD_MOVE)
		{
			s.grants[0].holder = s.move.target;
			memset(&s.move, 0, sizeof(s.move));
			snprintf(trace + n, sizeof(trace) - n, ">%d", (int) c.member.id);
		}
		else if (s.change_open)
		{
			snprintf(trace + n, sizeof(trace) - n, "%c%d", c.member.role == QDB_ROLE_VOTER ? '+' : '-', (int) c.member.id);
			close_change();
			APPLY(QDB_OK);
		}
	}
	return trace;
}

static bool
swaps(const char *region, const char *expected)
{
	ask(region);
	APPLY(QDB_OK);
	return strcmp(run(0, SIZE_MAX), expected) == 0 && !s.swap.active;
}

static bool
is_refused(const char *region, const char *text)
{
	return qdb_judge_swap(&s, &view, region, why, hint) > QDB_UNCHANGED && strstr(why, text) != NULL && hint[0] != '\0';
}

static void
a_swap_goes_there_and_back(void)
{
	start(3, "aaabbb");
	CHECK(swaps("b", "+4+5>4+6-1-2-3"));
	CHECK(swaps("a", "+1+2>1+3-4-5-6"));
	start(1, "ab");
	CHECK(swaps("b", "+2>2-1"));
}

static void
a_swap_chooses_its_voters(void)
{
	/* The witness at a third site keeps its vote, and data nodes come before a witness. */
	start(3, "aacbbbb");
	member(3)->witness = member(4)->witness = true;
	member(7)->priority = 200;
	CHECK(swaps("b", "+7+5>7-1-2"));

	/* A replica of the old region stays one, despite its priority. */
	start(3, "aaaabbb");
	member(4)->priority = 200;
	CHECK(swaps("b", "+5+6>5+7-1-2-3"));
	CHECK(swaps("a", "+1+2>1+3-5-6-7"));

	/* A cluster that spans regions keeps its voters. */
	start(3, "aabb");
	CHECK(swaps("b", ">3"));
}

static void
a_swap_is_refused(void)
{
	start(3, "aaabbb");
	CHECK(qdb_judge_swap(&s, &view, "a", why, hint) == QDB_UNCHANGED);
	CHECK(is_refused("c", "does not exist") && is_refused("", "does not exist"));
	view.peers[4].streaming = false;
	CHECK(is_refused("b", "\"n5\" of region \"b\" is not streaming"));
	view.peers[0].wal_end = 2 * QDB_SWAP_MAX_LAG;
	CHECK(is_refused("b", "128 MB behind"));
	view.peers[3].connected = false;
	CHECK(is_refused("b", "unreachable"));
	member(4)->drained_us = member(5)->drained_us = member(6)->drained_us = 1;
	CHECK(is_refused("b", "can become primary"));
	member(4)->drained_us = member(5)->drained_us = member(6)->drained_us = 0;
	member(4)->priority = member(5)->priority = member(6)->priority = 0;
	CHECK(is_refused("b", "can become primary"));
	member(6)->router = true;
	CHECK(is_refused("b", "too small"));
	member(2)->region[0] = '\0';
	CHECK(is_refused("b", "is in no region"));
}

static void
a_blocked_swap_is_undone(void)
{
	start(3, "aaabbb");
	ask("b");
	APPLY(QDB_OK);
	CHECK(strcmp(run(0, 4), "+4+5") == 0);
	down = 1 << 4 | 1 << 5 | 1 << 6;
	CHECK(run(0, SIZE_MAX)[0] == '\0' && strstr(step.obstacle, "unreachable") != NULL);
	CHECK(strcmp(run(FOR_LONG, SIZE_MAX), "!-4-5") == 0 && !s.swap.active && member(6)->role == QDB_ROLE_REPLICA);

	start(3, "aaabbb");
	ask("b");
	APPLY(QDB_OK);
	s.swap.switchovers = 3;
	CHECK(strcmp(run(0, SIZE_MAX), "+4+5!-4-5") == 0 && !s.swap.active);
}

static void
a_swap_leaves_a_region_with_a_failed_voter(void)
{
	start(3, "aaabbb");
	down = 1 << 3;
	CHECK(swaps("b", "-3+4>4+5+6-1-2"));
}

static void
a_swap_waits_for_the_ca_key(void)
{
	start(3, "aaabbb");
	keyless = 1 << 4 | 1 << 5 | 1 << 6;
	ask("b");
	APPLY(QDB_OK);
	CHECK(strcmp(run(0, SIZE_MAX), "+4+5>4+6") == 0 && strstr(step.obstacle, "CA key") != NULL);
	keyless = 1 << 6;
	CHECK(strcmp(run(0, SIZE_MAX), "-1-2-3") == 0 && !s.swap.active);

	/* The key never arrives. */
	start(3, "aaabbb");
	keyless = 1 << 4 | 1 << 5 | 1 << 6;
	ask("b");
	APPLY(QDB_OK);
	CHECK(strcmp(run(FOR_LONG, SIZE_MAX), "+4+5>4+6!>1-4-5-6") == 0 && !s.swap.active);

	/* With an external CA, no member has it. */
	start(3, "aaabbb");
	keyless = UINT32_MAX;
	CHECK(swaps("b", "+4+5>4+6-1-2-3"));
}

static void
a_swap_moves_to_the_region_of_a_listed_witness(void)
{
	QdbVoters	list = {.n = 3};

	start(3, "aabbb");
	member(3)->witness = true;
	for (uint32_t i = 0; i < s.nmembers; i++)
		s.members[i].http_port = (uint16_t) (8001 + i);
	for (uint32_t i = 0; i < list.n; i++)
	{
		strcpy(list.entries[i].address.host, s.members[i].host);
		list.entries[i].address.port = s.members[i].http_port;
	}
	CHECK(swaps("b", "+4>4+5-1-2") && qdb_swap_suspends_list(&s, &list));

	/* The witness now counts as one of that region's votes. */
	look();
	CHECK(is_refused("a", "too small"));
	list.entries[0].address.port = member(4)->http_port;
	strcpy(list.entries[0].address.host, member(4)->host);
	CHECK(!qdb_swap_suspends_list(&s, &list));
}

static void
steps_of_a_reversed_swap_are_stale(void)
{
	QdbCommand	old;

	start(3, "aaabbbc");
	ask("b");
	APPLY(QDB_OK);
	APPLY(QDB_UNCHANGED);
	run(0, 2);
	look();
	qdb_next_swap_step(&s, &view, 0, &step);
	old = step.command;
	set_role(5, QDB_ROLE_VOTER);
	APPLY(QDB_CHANGE_OPEN);
	ask("c");
	APPLY(QDB_MOVE_OPEN);
	ask("a");
	APPLY(QDB_OK);
	c = old;
	APPLY(QDB_STALE);
	CHECK(strcmp(run(0, SIZE_MAX), "-4") == 0 && !s.swap.active);
}

int
main(void)
{
	static const Test tests[] = {
		TEST(a_swap_goes_there_and_back),
		TEST(a_swap_chooses_its_voters),
		TEST(a_swap_is_refused),
		TEST(a_blocked_swap_is_undone),
		TEST(a_swap_leaves_a_region_with_a_failed_voter),
		TEST(a_swap_waits_for_the_ca_key),
		TEST(a_swap_moves_to_the_region_of_a_listed_witness),
		TEST(steps_of_a_reversed_swap_are_stale),
	};

	return run_tests(tests, sizeof(tests) / sizeof(tests[0]));
}
