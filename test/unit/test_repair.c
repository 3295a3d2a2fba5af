/*-------------------------------------------------------------------------
 *
 * test_repair.c
 *		Unit tests of self-repair: replacements, and votes that follow a list.
 *
 *-------------------------------------------------------------------------
 */
#include <stdio.h>
#include <string.h>

#include "core/bootstrap/voter_plan.h"
#include "core/state/level.h"
#include "core/wire/peer.h"
#include "core/election/replace.h"
#include "core/rules.h"
#include "fixture.h"

bool		qdb_rule_off[QDB_NCORE_RULES];

static QdbLeaderView view;
static QdbVoters list;
static QdbListStep step;
static QdbState before;
static char why[QDB_REASON_SIZE];
static char hint[QDB_REASON_SIZE];

static QdbMember *
member(uint64_t id)
{
	return (QdbMember *) qdb_member_by_id(&s, id);
}

static QdbPeerView *
peer(uint64_t id)
{
	return (QdbPeerView *) qdb_peer_in(&view, id);
}

/* The leader sees all members connected and caught up, with its own list. */
static void
look(uint64_t leader)
{
	memset(&view, 0, sizeof(view));
	view.self = leader;
	for (uint32_t i = 0; i < s.nmembers; i++)
		view.peers[view.npeers++] = (QdbPeerView) {.member = s.members[i].id,.connected = true,.able = true,
			.caught_up = true,.raft_voter = s.members[i].role == QDB_ROLE_VOTER,
			.voters_digest = qdb_voters_digest(&list)};
}

static void
lose(uint64_t id, int64_t silent_us)
{
	peer(id)->connected = peer(id)->caught_up = false;
	peer(id)->silent_us = silent_us;
	peer(id)->heard_us = NOW - silent_us;
}

/* Member i is on host "hi", and member 1 is the primary. */
static void
start(uint64_t voters, uint64_t replicas, const char *listed)
{
	make_cluster(voters);
	for (uint64_t id = voters + 1; id <= voters + replicas; id++)
	{
		add_member(id);
		APPLY(QDB_OK);
		member(id)->role = QDB_ROLE_REPLICA;
	}
	for (uint32_t i = 0; i < s.nmembers; i++)
	{
		snprintf(s.members[i].host, QDB_HOST_SIZE, "h%u", i + 1);
		s.members[i].http_port = 8432;
	}
	s.level = QDB_LEVEL;
	s.grants[0].opened = true;
	CHECK(qdb_read_voters(listed, 8432, &list, why));
	look(2);
}

static void
replace(uint64_t old, uint8_t role)
{
	uint64_t	token = 100 + s.journal_next;

	add_token(token, role);
	APPLY(QDB_OK);
	c.type = QDB_CMD_MEMBER_REPLACE;
	c.member = *member(old);
	c.member.id = s.next_member_id;
	c.member.incarnation = 2 * token;
	c.number = old;
	c.membership = s.membership;
	before = s;
}

#define REFUSED(result)	do { APPLY(result); CHECK(memcmp(&before, &s, sizeof(s)) == 0); } while (0)

static const QdbJournalEntry *
last_entry(void)
{
	return &s.journal[(s.journal_next - 2) % QDB_MAX_JOURNAL];
}

static void
a_replaced_voter_returns_as_a_learner(void)
{
	uint64_t	survivors[] = {1, 2};
	uint64_t	with_successor[] = {1, 4};

	start(3, 0, "");
	replace(3, QDB_ROLE_VOTER);
	APPLY(QDB_OK);
	CHECK(member(3) == NULL && s.change_open && s.has_removed && s.membership == before.membership + 1);
	CHECK(member(4)->role == QDB_ROLE_LEARNER && member(4)->alone && strcmp(member(4)->name, "n3") == 0);
	CHECK(qdb_is_majority(&s, survivors, 2) && !qdb_is_majority(&s, with_successor, 2));
	CHECK(qdb_find_token(&s, &c.token, 0) == NULL && strcmp(last_entry()->event, "replace") == 0);
	round_trip_state();
	APPLY(QDB_UNCHANGED);
}

static void
a_replacement_respects_the_state(void)
{
	start(3, 0, "");
	replace(1, QDB_ROLE_VOTER);
	REFUSED(QDB_HOLDS_SEAT);
	replace(3, QDB_ROLE_REPLICA);
	REFUSED(QDB_NOT_VOTER);
	replace(3, QDB_ROLE_VOTER);
	c.token.secret_hash[1] = 1;
	REFUSED(QDB_BAD_TOKEN);
	replace(3, QDB_ROLE_VOTER);
	c.number = 2;
	REFUSED(QDB_DUPLICATE_NAME);
	replace(3, QDB_ROLE_VOTER);
	c.membership--;
	REFUSED(QDB_STALE);
	replace(3, QDB_ROLE_VOTER);
	before.level = s.level = 2;
	REFUSED(QDB_OLD_MEMBERS);
	s.level = QDB_LEVEL;
	open_epoch();
	replace(3, QDB_ROLE_VOTER);
	REFUSED(QDB_CHANGE_OPEN);

	/* Two voters must not become one. */
	start(2, 0, "");
	replace(2, QDB_ROLE_VOTER);
	REFUSED(QDB_CHANGE_OPEN);
}

static void
one_voter_is_replaced_at_a_time(void)
{
	start(5, 0, "");
	replace(5, QDB_ROLE_VOTER);
	APPLY(QDB_OK);
	close_change();
	APPLY(QDB_OK);
	replace(4, QDB_ROLE_VOTER);
	REFUSED(QDB_CHANGE_OPEN);
	qdb_explain_replacement(&s, member(4), QDB_CHANGE_OPEN, why);
	CHECK(strstr(why, "node \"n5\" must first catch up") != NULL);

	/* The successor can itself be replaced, and passes on its claim to a vote. */
	replace(6, QDB_ROLE_VOTER);
	APPLY(QDB_OK);
	CHECK(member(7)->alone && !s.change_open);
	set_role(7, QDB_ROLE_VOTER);
	APPLY(QDB_OK);
	close_change();
	APPLY(QDB_OK);
	replace(4, QDB_ROLE_WITNESS);
	APPLY(QDB_OK);
	CHECK(member(8)->witness && member(8)->alone);
}

static void
a_replica_is_replaced_in_a_full_cluster(void)
{
	start(3, QDB_MAX_MEMBERS - 3, "");
	replace(4, QDB_ROLE_ROUTER);
	APPLY(QDB_OK);
	CHECK(!s.change_open && member(33)->router && member(33)->role == QDB_ROLE_REPLICA && !member(33)->alone);
	round_trip_state();
}

static void
the_leader_replaces_only_an_absent_member(void)
{
	QdbMember	moved;

	start(3, 0, "");
	replace(3, QDB_ROLE_VOTER);
	lose(3, QDB_ABSENT_US - 1);
	CHECK(qdb_judge_replacement(&s, &view, &c) == QDB_DUPLICATE_NAME);
	lose(3, QDB_ABSENT_US);
	CHECK(qdb_judge_replacement(&s, &view, &c) == QDB_OK);
	lose(1, 0);
	CHECK(qdb_judge_replacement(&s, &view, &c) == QDB_NO_MAJORITY);
	qdb_explain_replacement(&s, member(3), QDB_NO_MAJORITY, why);
	CHECK(strstr(why, "quantadb_recover()") != NULL);

	moved = *member(3);
	strcpy(moved.host, "H3");
	moved.sql_port++;
	CHECK(qdb_same_address(&moved, member(3)));
	moved.raft_port++;
	CHECK(!qdb_same_address(&moved, member(3)) && !qdb_same_address(member(2), member(3)));
}

static bool
has_step(void)
{
	return qdb_follow_list(&s, &view, &list, &step);
}

/* Checks the next step and applies it. */
static void
expect_role(uint64_t id, uint8_t role)
{
	CHECK(has_step() && step.command.type == QDB_CMD_MEMBER_ROLE);
	CHECK(step.command.member.id == id && step.command.member.role == role);
	c = step.command;
	APPLY(QDB_OK);
	if (s.change_open)
	{
		CHECK(!has_step());
		close_change();
		APPLY(QDB_OK);
	}
	peer(id)->raft_voter = role == QDB_ROLE_VOTER;
}

static void
a_list_needs_a_majority_and_a_member(void)
{
	start(3, 2, "h1, h2, h4");
	peer(1)->voters_digest = 0;
	CHECK(qdb_list_in_force(&s, &view, &list));
	lose(3, 0);
	CHECK(!qdb_list_in_force(&s, &view, &list));
	start(3, 0, "a, b, h1:8433");
	CHECK(!qdb_list_in_force(&s, &view, &list));
	start(3, 0, "");
	CHECK(!qdb_list_in_force(&s, &view, &list));
}

static void
votes_are_given_before_they_are_taken(void)
{
	start(3, 1, "h1, h2, h4");
	s.settings.auto_failover = false;
	CHECK(!has_step());
	s.settings.auto_failover = true;
	expect_role(4, QDB_ROLE_LEARNER);
	peer(4)->caught_up = false;
	CHECK(!has_step());
	peer(4)->caught_up = true;
	expect_role(4, QDB_ROLE_VOTER);
	peer(4)->raft_voter = false;
	CHECK(!has_step());
	peer(4)->raft_voter = true;
	expect_role(3, QDB_ROLE_REPLICA);
	CHECK(!has_step());
}

static void
a_learner_waits_only_for_one_that_is_catching_up(void)
{
	start(1, 2, "h1, h2, h3");
	look(1);
	expect_role(2, QDB_ROLE_LEARNER);
	expect_role(3, QDB_ROLE_LEARNER);
	peer(3)->caught_up = false;
	CHECK(!has_step());
	lose(3, 0);
	expect_role(2, QDB_ROLE_VOTER);
}

static void
an_unusable_list_takes_no_vote(void)
{
	start(3, 0, "h1, mistyped");
	CHECK(!has_step());
	start(4, 0, "h1, h2, h3/witness");
	member(1)->priority = member(2)->priority = 0;
	member(3)->witness = true;
	CHECK(!has_step());

	/* Nor does it keep the successor of an unlisted voter from voting. */
	start(3, 0, "h1, h2, mistyped");
	replace(3, QDB_ROLE_VOTER);
	APPLY(QDB_OK);
	CHECK(!qdb_list_denies_vote(&s, &list, member(4)));
	member(4)->alone = false;
	CHECK(qdb_list_denies_vote(&s, &list, member(4)));
	close_change();
	APPLY(QDB_OK);
	look(2);
	expect_role(4, QDB_ROLE_REPLICA);
}

static void
the_live_majority_is_kept(void)
{
	start(5, 0, "h1, h2, h3");
	lose(5, 0);
	lose(3, 0);
	expect_role(5, QDB_ROLE_REPLICA);
	peer(2)->caught_up = false;
	CHECK(!has_step());
	peer(2)->caught_up = true;
	expect_role(4, QDB_ROLE_REPLICA);
}

static void
the_highest_name_loses_its_vote_first(void)
{
	start(5, 0, "h1, h2, h3");
	expect_role(5, QDB_ROLE_REPLICA);
	expect_role(4, QDB_ROLE_REPLICA);
}

static void
the_leader_and_the_primary_move_first(void)
{
	start(5, 0, "h3, h4, h5");
	peer(3)->voters_digest = 0;
	CHECK(has_step() && step.leader == 4 && step.command.type == QDB_CMD_NONE);
	look(4);
	expect_role(2, QDB_ROLE_REPLICA);
	peer(3)->able = false;
	member(5)->priority++;
	CHECK(has_step() && step.command.type == QDB_CMD_MOVE && step.command.member.id == 5);
	c = step.command;
	APPLY(QDB_OK);
	CHECK(!s.move.force && !has_step());
}

static void
failed_switchovers_are_repeated_ever_more_slowly(void)
{
	QdbSwitchoverPace pace = {0};
	int64_t		now = NOW;

	start(3, 0, "h2, h3");
	for (int64_t seconds = 10; seconds < 10000; seconds *= 2)
	{
		CHECK(qdb_pace_switchover(&pace, &s, now));
		s.epoch++;				/* the old primary is elected again */
		now += (seconds < 3600 ? seconds : 3600) * 1000 * MS;
		CHECK(!qdb_pace_switchover(&pace, &s, now - 1));
	}
	s.membership++;
	CHECK(qdb_pace_switchover(&pace, &s, now - 1));
}

static void
every_majority_keeps_the_ca_key(void)
{
	start(1, 2, "h1, h2, h3");
	look(1);
	peer(2)->lacks_ca_key = peer(3)->lacks_ca_key = true;
	expect_role(2, QDB_ROLE_LEARNER);
	expect_role(3, QDB_ROLE_LEARNER);
	expect_role(2, QDB_ROLE_VOTER);
	CHECK(!has_step());
	peer(1)->lacks_ca_key = true;
	CHECK(has_step());			/* there is no key to wait for */
	peer(1)->lacks_ca_key = peer(2)->lacks_ca_key = false;
	expect_role(3, QDB_ROLE_VOTER);

	start(4, 0, "h1, h2, h3");
	peer(2)->lacks_ca_key = peer(3)->lacks_ca_key = true;
	CHECK(!has_step());
	peer(3)->lacks_ca_key = false;
	expect_role(4, QDB_ROLE_REPLICA);
}

/* Would the voters that lack the CA's key be a majority, and so unable to admit a member? */
static bool
majority_lacks_ca_key(void)
{
	uint64_t	ids[QDB_MAX_MEMBERS] = {0};
	size_t		n = 0;

	for (uint32_t i = 0; i < s.nmembers; i++)
		if (peer(s.members[i].id)->lacks_ca_key)
			ids[n++] = s.members[i].id;
	return qdb_is_majority(&s, ids, n);
}

/*
 * Take the leader's steps until the votes match the list.  Only the founder has
 * the key at first, and a voter fetches it after a random delay.  Returns false
 * if there was a majority without the key on the way.
 */
static bool
follow_with_late_keys(uint32_t hosts, uint64_t nodes)
{
	char		listed[64] = "h1";

	for (uint64_t id = 2; id <= nodes; id++)
		if (hosts & (1U << id))
			snprintf(listed + strlen(listed), sizeof(listed) - strlen(listed), ", h%d", (int) id);
	CHECK(qdb_read_voters(listed, 8432, &list, why));
	for (;;)
	{
		uint64_t	fetching = 0;

		for (uint64_t id = 1; id <= nodes; id++)
			if (member(id)->role == QDB_ROLE_VOTER && peer(id)->lacks_ca_key && (fetching == 0 || next_random() % 2 == 0))
				fetching = id;
		if (fetching != 0 && (!has_step() || next_random() % 4 == 0))
			peer(fetching)->lacks_ca_key = false;
		else if (!has_step())
			break;
		else
		{
			expect_role(step.command.member.id, step.command.member.role);
			if (failed || majority_lacks_ca_key())
				return false;
		}
	}
	for (uint64_t id = 2; id <= nodes; id++)
		CHECK((member(id)->role == QDB_ROLE_VOTER) == ((hosts & (1U << id)) != 0));
	return true;
}

/* In each schedule a cluster grows from one voter to a random list, and then follows another. */
static int
count_schedules_that_lose_the_key(void)
{
	const uint64_t nodes = 7;
	int			lost = 0;

	for (int i = 0; i < 300; i++)
	{
		start(1, nodes - 1, "h1");
		look(1);
		for (uint64_t id = 2; id <= nodes; id++)
			peer(id)->lacks_ca_key = true;
		lost += !follow_with_late_keys(next_random(), nodes) || !follow_with_late_keys(next_random(), nodes);
	}
	return lost;
}

static void
no_schedule_loses_the_ca_key(void)
{
	CHECK(count_schedules_that_lose_the_key() == 0);
}

static void
without_its_rule_the_ca_key_is_lost(void)
{
	qdb_rule_off[QDB_RULE_CA_KEY] = true;
	CHECK(count_schedules_that_lose_the_key() > 0);
	qdb_rule_off[QDB_RULE_CA_KEY] = false;
}

static void
a_voter_whose_entry_was_taken_is_removed(void)
{
	start(3, 1, "h1, h2, h3");
	strcpy(member(4)->host, "h3");
	lose(3, QDB_ABSENT_US);
	expect_role(4, QDB_ROLE_LEARNER);
	peer(4)->caught_up = false;
	CHECK(!has_step());
	peer(4)->caught_up = true;
	expect_role(4, QDB_ROLE_VOTER);
	lose(3, QDB_ABSENT_US - 1);
	CHECK(!has_step());
	lose(3, QDB_ABSENT_US);
	CHECK(has_step() && step.command.type == QDB_CMD_MEMBER_REMOVE && step.command.member.id == 3);
	c = step.command;
	APPLY(QDB_OK);

	/* If both are absent, either could be the one that returns. */
	start(6, 0, "h1, h2, h3, h4, h5");
	strcpy(member(6)->host, "h5");
	lose(5, QDB_ABSENT_US);
	lose(6, QDB_ABSENT_US);
	CHECK(!has_step());
}

static void
an_unlisted_witness_is_removed(void)
{
	start(3, 0, "h1, h2");
	member(3)->witness = true;
	CHECK(has_step() && strcmp(step.command.text, "the witness no longer votes because the node is not in quantadb.voters") == 0);
	expect_role(3, QDB_ROLE_REPLICA);
	peer(3)->raft_voter = true;
	CHECK(!has_step());
	peer(3)->raft_voter = false;
	CHECK(has_step() && step.command.type == QDB_CMD_MEMBER_REMOVE && step.command.member.id == 3);
}

static void
only_unlisted_nonvoters_are_forgotten(void)
{
	start(3, 4, "h1, h2, h4");
	member(6)->router = member(6)->witness = true;
	lose(3, 90000 * MS);
	lose(4, 90000 * MS);
	CHECK(qdb_longest_absent(&s, &view, &list, 1) == NULL);
	lose(5, 20000 * MS);
	lose(6, 30000 * MS);
	lose(7, 25000 * MS);
	CHECK(qdb_longest_absent(&s, &view, &list, QDB_ABSENT_US) == member(6));
	CHECK(qdb_longest_absent(&s, &view, &list, 30001 * MS) == NULL);
	s.settings.auto_failover = false;
	CHECK(qdb_longest_absent(&s, &view, &list, QDB_ABSENT_US) == NULL);
}

static void
roles_against_the_list_are_refused(void)
{
	start(3, 1, "h1, h2, h3");
	CHECK(qdb_role_contradicts_list(&list, member(3), QDB_ROLE_REPLICA, why, hint) && strstr(hint, "Remove") != NULL);
	CHECK(qdb_role_contradicts_list(&list, member(4), QDB_ROLE_VOTER, why, hint) && strstr(hint, "Add") != NULL);
	CHECK(!qdb_role_contradicts_list(&list, member(3), QDB_ROLE_VOTER, why, hint));
	CHECK(!qdb_role_contradicts_list(&list, member(4), QDB_ROLE_REPLICA, why, hint));
}

static void
heartbeats_carry_the_digest(void)
{
	static QdbHeartbeat beat = {.level = QDB_LEVEL,.voters_digest = UINT64_MAX - 1};
	static QdbHeartbeat got;
	uint8_t		buf[QDB_PEER_MAX_BYTES] = {0};
	uint32_t	length = sizeof(buf);

	CHECK(qdb_heartbeat_encode(&beat, buf, &length));
	CHECK(qdb_heartbeat_decode(buf, length + 3, &got) && got.voters_digest == beat.voters_digest);
	CHECK(qdb_heartbeat_decode(buf, length - 8, &got) && got.voters_digest == 0);
}

static const Test tests[] = {
	TEST(a_replaced_voter_returns_as_a_learner),
	TEST(a_replacement_respects_the_state),
	TEST(one_voter_is_replaced_at_a_time),
	TEST(a_replica_is_replaced_in_a_full_cluster),
	TEST(the_leader_replaces_only_an_absent_member),
	TEST(a_list_needs_a_majority_and_a_member),
	TEST(votes_are_given_before_they_are_taken),
	TEST(a_learner_waits_only_for_one_that_is_catching_up),
	TEST(an_unusable_list_takes_no_vote),
	TEST(the_live_majority_is_kept),
	TEST(the_highest_name_loses_its_vote_first),
	TEST(the_leader_and_the_primary_move_first),
	TEST(failed_switchovers_are_repeated_ever_more_slowly),
	TEST(every_majority_keeps_the_ca_key),
	TEST(no_schedule_loses_the_ca_key),
	TEST(without_its_rule_the_ca_key_is_lost),
	TEST(a_voter_whose_entry_was_taken_is_removed),
	TEST(an_unlisted_witness_is_removed),
	TEST(only_unlisted_nonvoters_are_forgotten),
	TEST(roles_against_the_list_are_refused),
	TEST(heartbeats_carry_the_digest),
};

int
main(void)
{
	return run_tests(tests, (int) (sizeof(tests) / sizeof(tests[0])));
}
