/*-------------------------------------------------------------------------
 *
 * test_regions.c
 *		Unit tests of the choice of a region's relay, and of the summary of regions.
 *
 *-------------------------------------------------------------------------
 */
#include <stdio.h>
#include <string.h>

#include "core/wire/peer.h"
#include "core/wal/region_relay.h"
#include "core/region/region_status.h"
#include "fixture.h"

#define N			4			/* members 1 to N; 0 stands for the primary */
#define RATE		100			/* WAL written in each step of 100 ms */

/* A member of a standby region. */
typedef struct Node
{
	QdbRelayChoice choice;
	QdbRelayNode beat;			/* what the others last heard of it */
	uint64_t	source;
	uint64_t	end;
	uint64_t	speed;			/* most WAL that it receives in a step */
	int			waited;			/* steps without a stream from its source */
	bool		down;
	bool		pinned;
	bool		manual;
} Node;

static Node nodes[N + 1];
static int64_t now;
static uint64_t epoch;
static int	steps_with_extra_streams;
static int	most_streams;
static int	missed_beats;		/* percent */

static void
begin(void)
{
	memset(nodes, 0, sizeof(nodes));
	for (int i = 0; i <= N; i++)
	{
		nodes[i].end = 1000;
		nodes[i].speed = 100 * RATE;
	}
	now = NOW;
	epoch = 7;
	missed_beats = 0;
}

static bool
is_streaming(uint64_t i)
{
	const Node *source = &nodes[nodes[i].source];

	return !nodes[i].down && !source->down && source->source == 0;
}

static QdbRelayNode
describe(uint64_t i)
{
	return (QdbRelayNode)
	{
		.member = i,.following = !nodes[i].down,.direct = is_streaming(i) && nodes[i].source == 0,
			.manual = nodes[i].manual,.pinned = nodes[i].pinned,.claims = nodes[i].choice.relay == i,.wal_end = nodes[i].end
	};
}

static int
count_streams(void)
{
	int			n = 0;

	for (int i = 1; i <= N; i++)
		n += describe(i).direct;
	return n;
}

static void
decide(uint64_t self)
{
	Node	   *node = &nodes[self];
	QdbRelayView view = {.now_us = now,.beat_us = 100 * MS,.epoch = epoch,.self = self,.primary_end = nodes[0].end,.nnodes = N};

	for (uint64_t i = 1; i <= N; i++)
		view.nodes[i - 1] = i == self ? describe(i) : nodes[i].beat;
	node->source = qdb_relay_choose(&node->choice, &view);

	/* In place of qdb_upstream_choose(). */
	if (!is_streaming(self) && ++node->waited > 20)
		node->source = 0;
	else if (is_streaming(self))
		node->waited = 0;
}

static void
run(int seconds)
{
	steps_with_extra_streams = most_streams = 0;
	for (int step = 0; step < 10 * seconds; step++)
	{
		now += 100 * MS;
		nodes[0].end += RATE;
		for (int i = 1; i <= N; i++)
		{
			uint64_t	offered = nodes[nodes[i].source].end;

			if (is_streaming(i) && offered > nodes[i].end)
				nodes[i].end = offered < nodes[i].end + nodes[i].speed ? offered : nodes[i].end + nodes[i].speed;
			if (rand() % 100 >= missed_beats)
				nodes[i].beat = describe(i);
		}
		for (int i = 1; i <= N; i++)
		{
			if (!nodes[i].down && !nodes[i].manual)
				decide(i);
		}
		steps_with_extra_streams += count_streams() > 1;
		most_streams = count_streams() > most_streams ? count_streams() : most_streams;
	}
}

/* The only node that streams from the primary, if all others stream from it; otherwise 0. */
static uint64_t
sole_relay(void)
{
	uint64_t	relay = 0;

	for (int i = 1; i <= N; i++)
	{
		if (!nodes[i].down && !is_streaming(i))
			return 0;
		if (describe(i).direct)
			relay = i;
	}
	return count_streams() == 1 ? relay : 0;
}

static void
restart(int i)
{
	nodes[i] = (Node) {.end = nodes[i].end,.speed = nodes[i].speed};
}

static void
a_region_chooses_one_relay_and_keeps_it(void)
{
	begin();
	run(1);
	CHECK(sole_relay() == 1);
	run(600);
	CHECK(sole_relay() == 1 && steps_with_extra_streams == 0);
}

static void
a_failed_relay_is_replaced_for_good(void)
{
	begin();
	run(10);
	nodes[1].down = true;
	run(1);
	CHECK(most_streams == 0);	/* it may only be reconnecting */
	run(3);
	CHECK(sole_relay() == 2);
	restart(1);
	run(60);
	CHECK(sole_relay() == 2);
}

static void
a_restarted_node_waits_for_heartbeats(void)
{
	QdbRelayChoice choice = {0};
	QdbRelayView view = {.now_us = NOW,.beat_us = 100 * MS,.epoch = 7,.self = 1,.nnodes = 2};
	QdbRelayView alone;

	view.nodes[0] = (QdbRelayNode) {.member = 1,.following = true,.direct = true};
	view.nodes[1] = (QdbRelayNode) {.member = 2};
	alone = view;
	CHECK(qdb_relay_choose(&choice, &view) == 0 && choice.relay == 0);
	view.nodes[1] = (QdbRelayNode) {.member = 2,.following = true,.direct = true,.claims = true};
	CHECK(qdb_relay_choose(&choice, &view) == 2);

	/* But not for a node that is down. */
	memset(&choice, 0, sizeof(choice));
	(void) qdb_relay_choose(&choice, &alone);
	alone.now_us += QDB_RELAY_PERIOD_US;
	CHECK(qdb_relay_choose(&choice, &alone) == 0 && choice.relay == 1);
}

static void
a_slow_relay_is_replaced(void)
{
	for (uint64_t speed = 0; speed < RATE; speed += RATE / 2)
	{
		begin();
		run(10);
		nodes[1].speed = speed;
		run(25);
		CHECK(sole_relay() == 2 && most_streams == 2);
		CHECK(nodes[4].end + 2 * RATE >= nodes[0].end);
		nodes[1].speed = 100 * RATE;
		run(600);
		CHECK(sole_relay() == 2 && steps_with_extra_streams == 0);
	}
}

static void
a_slow_network_rarely_gets_a_second_stream(void)
{
	begin();
	for (int i = 1; i <= N; i++)
		nodes[i].speed = RATE / 2;

	/* While the lag is near the threshold, each crossing can start a trial. */
	run(60);
	run(1200);
	CHECK(nodes[4].choice.relay == 1 && most_streams == 2);
	CHECK(steps_with_extra_streams <= 1200);	/* a tenth */
}

static void
a_node_that_streams_anyway_is_preferred(void)
{
	begin();
	run(10);
	nodes[3].pinned = true;
	run(2);
	CHECK(sole_relay() == 3);
	nodes[4].pinned = true;
	run(2);
	CHECK(count_streams() == 2 && nodes[1].source == 3 && nodes[4].source == 0);

	/* Unless it lags. */
	nodes[3].speed = nodes[4].speed = 0;
	run(25);
	CHECK(nodes[2].source == 1 && nodes[3].source == 0 && nodes[4].source == 0);
}

static void
a_node_with_its_own_upstream_is_never_the_relay(void)
{
	begin();
	nodes[1].manual = true;
	run(2);
	CHECK(nodes[2].source == 0 && nodes[3].source == 2 && nodes[4].source == 2);
}

/* A failover can discard WAL, so positions of an earlier epoch mean nothing. */
static void
a_new_epoch_forgets_positions(void)
{
	begin();
	run(60);
	epoch++;
	for (int i = 0; i <= N; i++)
	{
		nodes[i].end = 1000;
		nodes[i].source = 0;
	}
	run(1);
	run(10);
	CHECK(sole_relay() != 0 && steps_with_extra_streams == 0);
}

static void
any_history_ends_with_one_stream(void)
{
	for (unsigned seed = 1; seed <= 300; seed++)
	{
		begin();
		srand(seed);
		missed_beats = 70;
		for (int round = 0; round < 20; round++)
		{
			int			i = 1 + rand() % N;

			if (nodes[i].down)
				restart(i);
			else
				nodes[i].down = rand() % 3 == 0;
			nodes[i].speed = rand() % 3 == 0 ? (uint64_t) (rand() % RATE) : 100 * RATE;
			nodes[i].pinned = rand() % 5 == 0;
			run(rand() % 8);
		}
		for (int i = 1; i <= N; i++)
		{
			nodes[i].speed = 100 * RATE;
			nodes[i].pinned = false;
			if (nodes[i].down)
				restart(i);
		}
		missed_beats = 30;
		run(30);
		run(130);
		CHECK(sole_relay() != 0 && steps_with_extra_streams == 0);
	}
}

static void
heartbeats_carry_the_choice(void)
{
	static QdbHeartbeat beat = {.level = 3,.chosen_upstream = 5};
	static QdbHeartbeat got;
	uint8_t		buf[QDB_PEER_MAX_BYTES] = {0};
	uint32_t	length = sizeof(buf);

	CHECK(qdb_heartbeat_encode(&beat, buf, &length));
	CHECK(qdb_heartbeat_decode(buf, length, &got) && got.chosen_upstream == 5 && got.voters_digest == 0);
	CHECK(qdb_heartbeat_decode(buf, length - 8, &got) && got.chosen_upstream == 0);
}

static void
regions_are_summarized(void)
{
	static const QdbMember m[] = {
		{.id = 1,.region = "eu",.role = QDB_ROLE_VOTER},
		{.id = 2,.region = "us",.role = QDB_ROLE_REPLICA},
		{.id = 3,.region = "us",.role = QDB_ROLE_REPLICA},
		{.id = 4,.region = "us",.role = QDB_ROLE_REPLICA},
		{.id = 5,.region = "us",.role = QDB_ROLE_REPLICA},
		{.id = 6,.region = "ap",.role = QDB_ROLE_VOTER,.witness = true},
		{.id = 7,.region = "",.role = QDB_ROLE_VOTER},
	};
	const QdbRegionNode known[] = {
		{&m[0], true, NULL, 0, 0, 0},
		{&m[1], true, &m[0], 900, 90, 7},
		{&m[2], true, &m[0], 300, 30, 5},
		{&m[3], true, &m[2], 400, 40, 9},
		{&m[4], false, NULL, -1, -1, -1},
		{&m[5], true, &m[0], 0, 0, 3},
		{&m[6], true, &m[0], 0, 0, 1},
	};
	QdbRegionStatus r[7];

	CHECK(qdb_summarize_regions(known, 7, 1, r) == 3);
	CHECK(strcmp(r[0].name, "ap") == 0 && strcmp(r[0].role, "no_data") == 0 && r[0].voters == 1);
	CHECK(r[0].streams == 1 && r[0].active_nodes == 0 && r[0].relay == NULL && r[0].lag_bytes < 0);
	CHECK(strcmp(r[1].name, "eu") == 0 && strcmp(r[1].role, "primary") == 0 && r[1].streams == 0);
	CHECK(strcmp(r[2].role, "standby") == 0 && r[2].nodes == 4 && r[2].voters == 0 && r[2].active_nodes == 3);
	CHECK(r[2].streams == 2 && r[2].relay == &m[2]);
	CHECK(r[2].lag_bytes == 300 && r[2].lag_us == 30 && r[2].seen_ago_us == 5);
	CHECK(qdb_summarize_regions(&known[4], 1, 1, r) == 1 && r[0].lag_us < 0 && r[0].seen_ago_us < 0);
	CHECK(qdb_summarize_regions(&known[6], 1, 7, r) == 0);
}

static const Test tests[] = {
	TEST(a_region_chooses_one_relay_and_keeps_it),
	TEST(a_failed_relay_is_replaced_for_good),
	TEST(a_restarted_node_waits_for_heartbeats),
	TEST(a_slow_relay_is_replaced),
	TEST(a_slow_network_rarely_gets_a_second_stream),
	TEST(a_node_that_streams_anyway_is_preferred),
	TEST(a_node_with_its_own_upstream_is_never_the_relay),
	TEST(a_new_epoch_forgets_positions),
	TEST(any_history_ends_with_one_stream),
	TEST(heartbeats_carry_the_choice),
	TEST(regions_are_summarized),
};

int
main(void)
{
	return run_tests(tests, (int) (sizeof(tests) / sizeof(tests[0])));
}
