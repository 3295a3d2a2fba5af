/*-------------------------------------------------------------------------
 *
 * test_progress.c
 *		Unit tests of how replay affects an election, and of receiving WAL ahead of replay.
 *
 *-------------------------------------------------------------------------
 */
#include <stdio.h>
#include <string.h>

#include "core/election/progress.h"
#include "core/wal/ahead.h"
#include "core/wire/peer.h"
#include "fixture.h"

#define MB		(1024 * 1024)
#define END		(100 * MB)

static QdbLeaderView v;
static QdbPeerView *const n2 = &v.peers[1];
static QdbPeerView *const n3 = &v.peers[2];

static QdbAction
decide(void)
{
	return qdb_failover_decide(&s, &v);
}

static bool
elects(uint64_t member)
{
	return decide().kind == QDB_ACT_SEAT && decide().member == member;
}

/* n1 is down.  The other two have reported, and have replayed all of their WAL. */
static void
begin_election(uint64_t end_of_n3)
{
	make_cluster(3);
	open_epoch();
	report(2, 1, END);
	APPLY(QDB_OK);
	report(3, 1, end_of_n3);
	APPLY(QDB_OK);
	v = (QdbLeaderView) {.now_us = NOW,.epoch_seen_us = NOW,.patience_ms = 500,.self = 2,.npeers = 3};
	for (uint64_t i = 0; i < 3; i++)
		v.peers[i] = (QdbPeerView) {.member = i + 1,.connected = i > 0,.heard_us = NOW,.able = true,.boot = 1};
	n2->replayed = n2->wal_end = END;
	n3->replayed = n3->wal_end = end_of_n3;
}

/* n2 was elected a minute ago. */
static void
begin_wait(void)
{
	begin_election(END);
	seat(2);
	APPLY(QDB_OK);
	v.epoch_seen_us = NOW - 60000 * MS;
}

static void
most_replayed_wins_a_tie(void)
{
	begin_election(END);
	n3->replayed++;
	CHECK(elects(2));
	n3->replayed--;
	CHECK(elects(2));
	n2->replayed--;
	CHECK(elects(3));
	seat(3);
	APPLY(QDB_OK);

	begin_election(END);
	n2->replayed = MB;
	n3->able = false;
	CHECK(elects(2));
}

static void
a_release_without_the_position_is_not_compared(void)
{
	begin_election(END);
	n2->replayed = 0;
	CHECK(elects(2));
	n2->replayed = MB;
	n3->replayed = 0;
	CHECK(elects(2));
}

static void
priority_and_requests_come_first(void)
{
	begin_election(END);
	s.members[1].priority = 200;
	n2->replayed = END - 16 * MB;
	CHECK(elects(2));
	n2->replayed--;
	CHECK(elects(3));
	s.move.target = 2;
	CHECK(elects(2));
}

static void
a_slow_voter_hands_its_wal_over(void)
{
	begin_election(END - 100);
	n2->replayed = n3->replayed - QDB_CURRENT_BYTES;
	CHECK(elects(2));
	n2->replayed--;
	CHECK(decide().kind == QDB_ACT_DONATE && decide().donor == 2 && decide().member == 3);
	CHECK(strstr(decide().reason, "behind in replay") != NULL);
	n3->replayed += 50;
	CHECK(decide().kind == QDB_ACT_DONATE);
	v.epoch_seen_us = NOW - (int64_t) s.settings.open_ms / 2 * MS;
	CHECK(elects(2));
}

static void
a_needed_voter_that_replays_is_waited_for(void)
{
	char		text[QDB_REASON_SIZE];

	begin_wait();
	n2->replayed = 0;
	n3->why_not = "recovering";
	n3->advanced_us = NOW - MS;
	CHECK(decide().kind == QDB_ACT_NONE && decide().waiting);
	CHECK(qdb_explain_wait(&s, &v, qdb_current_grant(&s), text, sizeof(text)) == 3);
	CHECK(strcmp(text, "n3 has not confirmed the promotion: recovering") == 0);

	n3->advanced_us = NOW - (int64_t) s.settings.open_ms * MS;
	CHECK(decide().kind == QDB_ACT_OPEN_EPOCH && strstr(decide().reason, text) != NULL);
}

static void
other_progress_hides_no_stuck_primary(void)
{
	begin_wait();
	n2->replayed = 0;
	n3->advanced_us = NOW - MS;
	v.peers[0].connected = true;
	CHECK(decide().kind == QDB_ACT_OPEN_EPOCH);
	v.peers[0].sidelined = true;
	CHECK(decide().kind == QDB_ACT_NONE && decide().waiting);
	v.peers[0].connected = false;
	n3->streaming = true;
	CHECK(decide().kind == QDB_ACT_NONE);
	n3->wal_end = END + 1;
	CHECK(decide().kind == QDB_ACT_OPEN_EPOCH);
	n3->wal_end = n2->replayed = END;
	CHECK(decide().kind == QDB_ACT_OPEN_EPOCH);
}

static void
a_winner_that_replays_yields_only_before_its_promotion(void)
{
	begin_wait();
	n2->replayed = n3->replayed = MB;
	n2->advanced_us = NOW - MS;
	CHECK(decide().kind == QDB_ACT_NONE && decide().waiting);
	n3->replayed = END;
	CHECK(decide().kind == QDB_ACT_OPEN_EPOCH && strstr(decide().reason, "n2 is still in recovery") != NULL);
	n2->replayed = END - QDB_CURRENT_BYTES;
	CHECK(decide().kind == QDB_ACT_NONE);
}

static void
only_a_standby_advances(void)
{
	QdbReplayWatch watch = {0};

	qdb_watch_replay(&watch, 10, 20, 1);
	qdb_watch_replay(&watch, 10, 20, 2);
	CHECK(watch.advanced_us == 1);
	qdb_watch_replay(&watch, 10, 30, 3);
	CHECK(watch.advanced_us == 3);
	qdb_watch_replay(&watch, 5, 5, 4);
	qdb_watch_replay(&watch, 0, 40, 5);
	CHECK(watch.advanced_us == 4);
}

static void
an_early_report_needs_a_candidate(void)
{
	make_cluster(3);
	open_epoch();
	report(2, 1, END);
	APPLY(QDB_OK);
	CHECK(qdb_may_report_early(&s, 3) && !qdb_may_report_early(&s, 2));
	s.members[1].priority = 0;
	CHECK(!qdb_may_report_early(&s, 3));
}

static void
the_position_follows_the_known_commit(void)
{
	QdbHeartbeat beat = {.level = 4,.pace.replayed = END};
	uint8_t		buf[QDB_PEER_MAX_BYTES];
	uint32_t	length = sizeof(buf);

	CHECK(qdb_heartbeat_encode(&beat, buf, &length));
	CHECK(qdb_heartbeat_decode(buf, length, &beat) && beat.pace.replayed == END);
	CHECK(qdb_heartbeat_decode(buf, length - 8, &beat) && beat.pace.replayed == 0);
}

static void
receivers_change_only_for_a_reason(void)
{
	QdbReceiverGap gap = {.length_us = 50 * MS,.backlog = true,.no_primary = true,.keeps_requesting = true};

	CHECK(qdb_ahead_is_due(&gap));
	gap.has_tried = true;
	CHECK(!qdb_ahead_is_due(&gap));
	CHECK(!qdb_ahead_is_due(&(QdbReceiverGap) {.length_us = 2000 * MS,.keeps_requesting = true}));
	CHECK(!qdb_ahead_is_due(&(QdbReceiverGap) {.length_us = 50 * MS,.backlog = true}));
	CHECK(!qdb_ahead_is_due(&(QdbReceiverGap) {.length_us = 500 * MS,.no_primary = true}));
	CHECK(qdb_ahead_is_due(&(QdbReceiverGap) {.length_us = 2000 * MS,.has_tried = true}));

	CHECK(!qdb_replay_reads_first(qdb_mark(1, END), qdb_mark(2, END), false));
	CHECK(!qdb_replay_reads_first(qdb_mark(1, END), qdb_mark(1, END + MB), true));
	CHECK(qdb_replay_reads_first(qdb_mark(1, END), qdb_mark(1, END + MB), false));
	CHECK(qdb_replay_reads_first(qdb_mark(1, END), qdb_mark(2, END + MB), true));
	CHECK(qdb_replay_reads_first(qdb_mark(1, END), qdb_mark(1, END + 5 * MB), true));
}

int
main(void)
{
	static const Test tests[] = {
		TEST(most_replayed_wins_a_tie),
		TEST(a_release_without_the_position_is_not_compared),
		TEST(priority_and_requests_come_first),
		TEST(a_slow_voter_hands_its_wal_over),
		TEST(a_needed_voter_that_replays_is_waited_for),
		TEST(other_progress_hides_no_stuck_primary),
		TEST(a_winner_that_replays_yields_only_before_its_promotion),
		TEST(only_a_standby_advances),
		TEST(an_early_report_needs_a_candidate),
		TEST(the_position_follows_the_known_commit),
		TEST(receivers_change_only_for_a_reason),
	};

	return run_tests(tests, sizeof(tests) / sizeof(tests[0]));
}
