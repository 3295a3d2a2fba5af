/*-------------------------------------------------------------------------
 *
 * test_drained.c
 *		Unit tests of drains: their refusals, elections, and the switchovers of a drained primary.
 *
 *-------------------------------------------------------------------------
 */
#include <stdio.h>
#include <string.h>

#include "core/drain/drained.h"
#include "core/state/level.h"
#include "core/wire/peer.h"
#include "fixture.h"

#define SECOND		INT64_C(1000000)
#define UNIX		(1700000000 * SECOND)

static QdbLeaderView v;
static char why[QDB_REASON_SIZE];
static char hint[QDB_REASON_SIZE];

static void
drain(uint64_t member, bool flag)
{
	command(QDB_CMD_DRAIN);
	c.member.id = member;
	c.flag = flag;
}

/* Three healthy voters, as the primary n1 sees them. */
static void
begin(void)
{
	make_cluster(3);
	s.level = QDB_LEVEL;
	s.grants[0].opened = true;
	v = (QdbLeaderView) {.now_us = NOW,.unix_us = UNIX,.self = 1,.npeers = 3,.epoch_seen_us = NOW};
	for (uint64_t i = 0; i < 3; i++)
		v.peers[i] = (QdbPeerView) {.member = i + 1,.connected = true,.heard_us = NOW,.able = true,.boot = 1};
	v.peers[1].streaming = v.peers[2].streaming = true;
}

static bool
is_refused(int member, const char *text)
{
	return qdb_judge_drain(&s, &v, &s.members[member - 1], why, hint) != QDB_OK && strstr(why, text) != NULL;
}

static void
a_drain_needs_the_level_and_survives_a_snapshot(void)
{
	begin();
	s.level = 5;
	drain(2, true);
	APPLY(QDB_OLD_MEMBERS);
	s.level = 6;
	APPLY(QDB_OK);
	APPLY(QDB_UNCHANGED);
	round_trip_state();
	CHECK(decoded.members[1].drained_us == c.time_us && decoded.members[2].drained_us == 0);
	command(QDB_CMD_MEMBER_REMOVE);
	c.member.id = 2;
	c.membership = s.membership;
	APPLY(QDB_OK);
	round_trip_state();
	CHECK(memcmp(&s.removed, &decoded.removed, sizeof(s.removed)) == 0 && s.members[1].drained_us == 0);
	drain(2, false);
	APPLY(QDB_NO_MEMBER);
}

/* Level 5 was in use before drains.  Its bytes are those of level 4, except for the number itself. */
static void
a_snapshot_of_level_5_has_no_drains(void)
{
	static uint8_t old[QDB_STATE_MAX_BYTES];
	size_t		length;
	size_t		at = 0;

	begin();
	s.level = 3;
	length = round_trip_state();
	memcpy(old, bytes, length);
	s.level = 4;
	length = round_trip_state();
	while (old[at] == bytes[at])
		at++;
	memcpy(old, bytes, length);
	old[at] = 5;
	CHECK(qdb_state_decode(old, length, &decoded) && decoded.level == 5 && decoded.nmembers == 3);
	s.level = 5;
	CHECK(round_trip_state() == length && memcmp(old, bytes, length) == 0);
	drain(2, true);
	APPLY(QDB_OLD_MEMBERS);
}

static void
what_cannot_work_is_refused(void)
{
	begin();
	s.members[2].witness = true;
	CHECK(is_refused(3, "is a witness"));
	drain(3, true);
	APPLY(QDB_BAD_VALUE);
	v.peers[1].connected = false;
	CHECK(is_refused(1, "\"n2\" is not connected"));
	v.peers[1].connected = true;
	s.settings.auto_failover = false;
	CHECK(is_refused(1, "paused"));
	s.settings.auto_failover = true;
	s.move.target = 2;
	CHECK(is_refused(2, "in progress"));
	s.move.target = 0;
	CHECK(!is_refused(1, "") && !is_refused(2, ""));

	/* Two requests can pass at the same time, on different members. */
	drain(2, true);
	APPLY(QDB_OK);
	CHECK(is_refused(1, "only candidate"));
	drain(1, true);
	APPLY(QDB_LAST_VOTER);
	CHECK(qdb_judge_move(&s, &v, 2, true, why, hint) == QDB_DRAINED);
	command(QDB_CMD_MOVE);
	c.epoch = s.epoch;
	c.member.id = 2;
	APPLY(QDB_DRAINED);
	s.members[2].router = true;
	s.members[2].role = QDB_ROLE_REPLICA;
	CHECK(!is_refused(3, ""));
}

static uint64_t
winner(void)
{
	QdbAction	action = qdb_failover_decide(&s, &v);

	return action.kind == QDB_ACT_SEAT ? action.member : 0;
}

static void
a_drained_node_wins_only_against_a_faulty_one(void)
{
	const uint64_t end = 100 * 1024 * 1024;

	begin();
	s.members[1].priority = 200;
	drain(2, true);
	APPLY(QDB_OK);
	v.self = 2;
	v.peers[0].connected = false;
	open_epoch();
	for (uint64_t member = 2; member <= 3; member++)
	{
		report(member, 1, end);
		APPLY(QDB_OK);
	}
	v.peers[1].replayed = end;
	v.peers[2].replayed = end / 2;
	CHECK(winner() == 3);
	v.peers[2].replayed = end / 4;
	CHECK(winner() == 2);
	v.peers[2].replayed = end;
	s.members[2].priority = 300;
	v.peers[2].why_not = "a locale is missing";
	CHECK(winner() == 2);
	v.peers[2].able = false;
	CHECK(winner() == 2);
}

static void
a_drain_costs_no_asynchronous_commit(void)
{
	begin();
	s.settings.async = true;
	s.settings.max_lag_bytes = 1000000;
	drain(1, true);
	APPLY(QDB_OK);
	v.peers[0].wal_end = 0x3000;
	open_epoch();
	for (uint64_t member = 1; member <= 3; member++)
	{
		report(member, 1, member == 1 ? 0x3000 : 0x2000);
		APPLY(QDB_OK);
	}
	CHECK(qdb_failover_decide(&s, &v).kind == QDB_ACT_DONATE);

	/* The time for the transfer is over. */
	v.epoch_seen_us -= s.settings.open_ms * INT64_C(1000) * 3 / 4;
	CHECK(winner() == 1);
}

/* Returns the target of a switchover that is planned after this time, and lets it fail. */
static uint64_t
attempt(int64_t after_us)
{
	uint64_t	target;

	v.unix_us += after_us;
	if (!qdb_plan_handover(&s, &v, &c, why))
		return 0;
	target = c.member.id;
	c.time_us = v.unix_us;
	APPLY(QDB_OK);
	CHECK(!qdb_plan_handover(&s, &v, &c, why));
	command(QDB_CMD_MOVE);
	c.epoch = s.epoch;
	APPLY(QDB_OK);
	return target;
}

static void
failed_switchovers_alternate_and_slow_down(void)
{
	begin();
	s.members[2].priority = 200;
	drain(1, true);
	APPLY(QDB_OK);
	s.operations.restart.active = true;
	CHECK(attempt(0) == 0 && strstr(why, "rolling restart") != NULL);
	s.operations.restart.active = false;
	CHECK(attempt(0) == 3);
	CHECK(attempt(4 * SECOND) == 0 && attempt(SECOND) == 2);
	CHECK(attempt(9 * SECOND) == 0 && attempt(SECOND) == 3);
	for (int i = 0; i < 40; i++)
		CHECK(attempt(320 * SECOND) != 0);
	CHECK(attempt(-3600 * SECOND) != 0);
	for (int flag = 0; flag <= 1; flag++)
	{
		drain(1, flag);
		APPLY(QDB_OK);
	}
	CHECK(attempt(0) == 3);
}

static void
a_heartbeat_carries_what_remains(void)
{
	static QdbHeartbeat beat = {.level = QDB_LEVEL,.drain = {true, "it is the primary"}};
	static QdbHeartbeat got;
	uint8_t		buf[QDB_PEER_MAX_BYTES];
	uint32_t	length = sizeof(buf);

	CHECK(qdb_heartbeat_encode(&beat, buf, &length) && qdb_heartbeat_decode(buf, length, &got));
	CHECK(memcmp(&got.drain, &beat.drain, sizeof(beat.drain)) == 0);
}

static void
a_voter_on_which_commits_depend_is_not_drained(void)
{
	begin();
	v.peers[2].streaming = false;
	CHECK(is_refused(2, "because node \"n3\"") && is_refused(1, "because node \"n3\"") && !is_refused(3, ""));
	v.peers[2].streaming = true;
	v.peers[2].connected = false;
	CHECK(is_refused(2, "commits depend"));
	s.members[2].role = QDB_ROLE_REPLICA;
	CHECK(!is_refused(2, ""));
}

static const Test tests[] = {
	TEST(a_voter_on_which_commits_depend_is_not_drained),
	TEST(a_drain_needs_the_level_and_survives_a_snapshot),
	TEST(a_snapshot_of_level_5_has_no_drains),
	TEST(what_cannot_work_is_refused),
	TEST(a_drained_node_wins_only_against_a_faulty_one),
	TEST(a_drain_costs_no_asynchronous_commit),
	TEST(failed_switchovers_alternate_and_slow_down),
	TEST(a_heartbeat_carries_what_remains),
};

int
main(void)
{
	return run_tests(tests, (int) (sizeof(tests) / sizeof(tests[0])));
}
