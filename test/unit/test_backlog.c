/*-------------------------------------------------------------------------
 *
 * test_backlog.c
 *		Unit tests of the rate of replay, the estimate of a failover, its limit, and the readiness for a switchover.
 *
 *-------------------------------------------------------------------------
 */
#include <stdio.h>
#include <string.h>

#include "core/backlog/meter.h"
#include "core/backlog/prefetch.h"
#include "core/backlog/throttle.h"
#include "core/election/readiness.h"
#include "core/election/rehearse.h"
#include "core/wire/peer.h"
#include "fixture.h"

#define SECOND		(1000 * INT64_C(1000))
#define MB			(1024 * UINT64_C(1024))
#define END			(1000 * MB)
#define TICK		(10 * MS)
#define NEAR(value, expected)	((value) > (expected) * 0.9 && (value) < (expected) * 1.1)

static QdbRehearsalNode nodes[5];
static QdbSuccessors view;
static QdbReplayMeter meter;
static QdbReplaySample sample;
static QdbThrottle throttle;
static char why[QDB_REASON_SIZE];

/* Node 1 is the primary.  The others are current, and can replay 1 MB per second. */
static void
begin(int n)
{
	make_cluster(n);
	s.settings.failover_ms = 500;
	s.grants[0].lease_ms = 400;
	for (int i = 0; i < n; i++)
		nodes[i] = (QdbRehearsalNode) {i + 1, true, "", END, 0, NULL, i > 0, {END, i > 0 ? MB : 0, 0, true}};
	view = qdb_view_successors(&s, nodes, n);
	meter = (QdbReplayMeter) {0};
	sample = (QdbReplaySample) {NOW, END, END};
	throttle = (QdbThrottle) {0};
}

/* WAL arrives at one rate, and is replayed at up to the other. */
static QdbPace
run(int64_t us, uint64_t arriving, uint64_t rate)
{
	QdbPace		pace = {0};

	for (; us > 0; us -= TICK)
	{
		sample.time_us += TICK;
		sample.replayed += rate / 100;
		if (sample.replayed > sample.end)
			sample.replayed = sample.end;
		sample.end += arriving / 100;
		pace = qdb_measure_pace(&meter, &sample);
	}
	return pace;
}

static void
only_a_busy_replay_is_measured(void)
{
	QdbPace		pace;

	begin(3);
	pace = run(60 * SECOND, 0, 50 * MB);
	CHECK(!pace.measured && pace.rate == MB && pace.stalled_ms == 0);
	pace = run(5 * SECOND, 10 * MB, 50 * MB);
	CHECK(!pace.measured && NEAR(pace.rate, 10 * MB));
	pace = run(SECOND, MB, 100000);
	CHECK(pace.measured && pace.rate < MB);
	pace = run(2 * SECOND, MB, 100000);
	CHECK(NEAR(pace.rate, 100000));
	pace = run(600 * SECOND, 0, 100000);
	CHECK(pace.measured && NEAR(pace.rate, 100000) && pace.replayed == sample.end);
	CHECK(NEAR(run(SECOND, 5 * MB, 50 * MB).rate, 5 * MB));
}

static void
a_stall_counts_while_it_lasts(void)
{
	QdbPace		pace;

	begin(3);
	pace = run(30 * SECOND, 1000, 0);
	CHECK(NEAR(pace.stalled_ms, 30000) && qdb_replay_time_us(&pace, sample.end) > 29 * SECOND);
	pace = run(SECOND, 0, MB);
	CHECK(pace.stalled_ms == 0 && !pace.measured && pace.rate == MB);
}

static void
a_pause_or_half_a_record_is_no_stall(void)
{
	QdbPace		pace;

	begin(3);
	sample.held = true;
	pace = run(30 * SECOND, MB, 0);
	CHECK(pace.held && pace.stalled_ms == 0 && !pace.measured && pace.rate == 32 * MB);
	sample.held = false;
	run(3 * SECOND, 0, 2 * MB);
	sample.held = true;
	pace = run(30 * SECOND, MB, 0);
	CHECK(pace.measured && NEAR(pace.rate, 2 * MB));

	begin(3);
	sample.end += 4000;
	sample.may_lack_rest = true;
	CHECK(run(30 * SECOND, 0, 0).stalled_ms == 0);
}

static void
the_best_successor_counts(void)
{
	QdbEstimate estimate;

	begin(3);
	estimate = qdb_estimate_failover(&view);
	CHECK(estimate.successor == 2 && estimate.failover_us == 500 * MS && estimate.backlog_bytes == 0);
	nodes[1].pace.replayed -= 30 * MB;
	nodes[1].pace.rate = 100 * MB;
	nodes[2].pace.replayed -= 20 * MB;
	nodes[2].pace.rate = 10 * MB;
	estimate = qdb_estimate_failover(&view);
	CHECK(estimate.successor == 3 && estimate.failover_us == 2500 * MS && estimate.backlog_bytes == 20 * MB);
	nodes[1].pace.replayed = nodes[2].pace.replayed;
	CHECK(qdb_estimate_failover(&view).successor == 2);
	nodes[1].pace = nodes[2].pace = (QdbPace) {.replayed = 1,.rate = 1};
	nodes[1].wal_end = UINT64_MAX / 2;
	CHECK(qdb_estimate_failover(&view).failover_us > 3600 * SECOND);
}

static bool
both_name(uint64_t successor)
{
	QdbRehearsal rehearsal;

	qdb_rehearse(&s, nodes, 3, 3, &rehearsal);
	return rehearsal.chosen == successor && qdb_estimate_failover(&view).successor == successor;
}

static void
a_drained_node_is_the_last_resort(void)
{
	begin(3);
	s.members[1].drained_us = 1;
	CHECK(both_name(3));
	nodes[2].pace.replayed = END - 64 * MB;
	CHECK(both_name(3) && qdb_estimate_failover(&view).backlog_bytes == 64 * MB);
	nodes[2].pace.replayed--;
	CHECK(both_name(2));
	nodes[2].pace.replayed = END;
	nodes[2].why_not = "its disk is full";
	CHECK(both_name(2));
	nodes[2].why_not = "";
	s.members[2].drained_us = 1;
	CHECK(both_name(2));
}

static void
some_nodes_are_no_successors(void)
{
	for (int kind = 0; kind < 4; kind++)
	{
		begin(5);
		nodes[1].pace.replayed = nodes[2].pace.replayed = nodes[3].pace.replayed = END - 10 * MB;
		CHECK(qdb_estimate_failover(&view).successor == 5);
		s.members[4].witness = kind == 0;
		s.members[4].priority = kind == 1 ? 0 : 100;
		s.members[4].role = kind == 2 ? QDB_ROLE_REPLICA : QDB_ROLE_VOTER;
		nodes[4].why_not = kind == 3 ? "its disk is full" : "";
		CHECK(qdb_estimate_failover(&view).failover_us == 10500 * MS);
	}
}

static void
the_backlog_ends_with_the_wal_that_survives(void)
{
	begin(3);
	s.settings.async = true;
	nodes[0].wal_end += 50 * MB;
	CHECK(qdb_estimate_failover(&view).backlog_bytes == 0);
	s.members[2].witness = true;
	nodes[2].wal_end += 5 * MB;
	CHECK(qdb_estimate_failover(&view).backlog_bytes == 5 * MB);
	nodes[2].streaming = false;
	CHECK(qdb_estimate_failover(&view).backlog_bytes == 0);
}

static void
there_may_be_no_estimate(void)
{
	begin(3);
	nodes[2].connected = false;
	CHECK(qdb_estimate_failover(&view).failover_us == -1);
	CHECK(qdb_adjust_throttle(&throttle, &view, 2 * END, SECOND, NOW) == QDB_WRITERS_UNLIMITED);
	begin(3);
	nodes[2].pace.rate = 0;
	CHECK(qdb_estimate_failover(&view).successor == 0);
	begin(3);
	view.primary = 0;
	CHECK(qdb_estimate_failover(&view).successor == 0);
}

/* Returns the highest estimate.  Node 2 replays at that rate, and node 3 not at all. */
static int64_t
overload(int64_t us, uint64_t writing, uint64_t rate, QdbWriters *writers)
{
	int64_t		highest = 0;

	for (; us > 0; us -= TICK)
	{
		QdbPace		pace = run(TICK, throttle.allowed == 0 || sample.end <= throttle.allowed ? writing : 0, rate);

		if (sample.time_us % (100 * MS) == 0)
		{
			nodes[0].wal_end = nodes[1].wal_end = nodes[2].wal_end = sample.end;
			nodes[1].pace = pace;
			nodes[2].pace.rate = 1;
		}
		*writers = qdb_adjust_throttle(&throttle, &view, sample.end, 5 * SECOND, sample.time_us);
		if (qdb_estimate_failover(&view).failover_us > highest)
			highest = qdb_estimate_failover(&view).failover_us;
	}
	return highest;
}

static void
writers_get_the_rate_of_replay(void)
{
	QdbWriters	writers;
	uint64_t	before;

	begin(3);
	overload(5 * SECOND, MB, 10 * MB, &writers);
	CHECK(writers == QDB_WRITERS_FREE && sample.end - END > 4.9 * MB);
	CHECK(overload(20 * SECOND, 50 * MB, 10 * MB, &writers) <= 5 * SECOND);
	before = sample.end;
	CHECK(overload(20 * SECOND, 50 * MB, 10 * MB, &writers) <= 5 * SECOND);
	CHECK(NEAR(sample.end - before, 200 * MB));

	/* After replay has become slower, writers get a share while the backlog shrinks. */
	overload(5 * SECOND, 50 * MB, MB, &writers);
	before = sample.end;
	overload(20 * SECOND, 50 * MB, MB, &writers);
	CHECK(writers == QDB_WRITERS_SLOWED && NEAR(sample.end - before, 5 * MB));
	overload(60 * SECOND, 50 * MB, MB, &writers);
	CHECK(overload(20 * SECOND, 50 * MB, MB, &writers) <= 5 * SECOND);
}

static void
a_stopped_replay_releases_writers(void)
{
	QdbWriters	writers;

	begin(3);
	overload(5 * SECOND, 50 * MB, MB, &writers);
	overload(9 * SECOND, 50 * MB, 0, &writers);
	CHECK(writers == QDB_WRITERS_SLOWED && throttle.allowed < sample.end);
	overload(2 * SECOND, 50 * MB, 0, &writers);
	CHECK(writers == QDB_WRITERS_RELEASED && throttle.allowed == 0);
	overload(SECOND, 50 * MB, MB, &writers);
	CHECK(writers == QDB_WRITERS_SLOWED && throttle.allowed + MB > sample.end);
	CHECK(qdb_adjust_throttle(&throttle, &view, sample.end, 0, NOW) == QDB_WRITERS_UNLIMITED && throttle.allowed == 0);
}

static void
a_high_estimate_is_a_problem(void)
{
	begin(3);
	CHECK(!qdb_failover_is_slow(&s, -1, 0) && !qdb_failover_is_slow(&s, 30 * SECOND, 0));
	CHECK(qdb_failover_is_slow(&s, 31 * SECOND, 0) && !qdb_failover_is_slow(&s, 31 * SECOND, 60 * SECOND));
	CHECK(qdb_failover_is_slow(&s, 8 * SECOND, 5 * SECOND) && !qdb_failover_is_slow(&s, SECOND, MS));
}

static void
a_switchover_needs_a_quick_target(void)
{
	QdbPreparation preparation = {.target = 2,.mark = END,.redo = END};
	QdbRehearsal rehearsal;

	begin(3);
	CHECK(qdb_judge_readiness(&view, &preparation, why) == QDB_READY);
	nodes[1].pace.replayed -= 100;
	CHECK(qdb_judge_readiness(&view, &preparation, why) == QDB_NOT_READY);
	nodes[1].pace.held = true;
	CHECK(qdb_judge_readiness(&view, &preparation, why) == QDB_READY);
	nodes[1].pace.held = false;
	preparation.late = true;
	CHECK(qdb_judge_readiness(&view, &preparation, why) == QDB_READY);
	nodes[1].pace.replayed = END - 3 * MB;
	CHECK(qdb_judge_readiness(&view, &preparation, why) == QDB_NOT_READY && strstr(why, "about 3 s") != NULL);
	qdb_rehearse(&s, nodes, 3, 2, &rehearsal);
	CHECK(rehearsal.failover_us == 3500 * MS && rehearsal.switchover_us == 3 * SECOND);
	CHECK(strstr(rehearsal.why_not, "would be refused") != NULL && rehearsal.chosen == 3);
	CHECK(!qdb_target_is_near(END, END - 65 * MB, END, why));
	CHECK(!qdb_target_is_near(END - 5 * MB, END - 5 * MB, END, why));
}

static void
a_switchover_needs_a_prompt_majority(void)
{
	begin(5);
	nodes[2].connected = nodes[3].streaming = false;
	nodes[4].lag_us = 60 * SECOND;
	CHECK(qdb_switchover_is_short(&view, 2, why));
	nodes[4].wal_end -= 100 * MB;
	CHECK(!qdb_switchover_is_short(&view, 2, why));
}

static void
a_switchover_waits_for_a_checkpoint(void)
{
	QdbPreparation preparation = {.target = 2,.mark = END,.redo = END - 100 * MB};

	begin(3);
	CHECK(qdb_judge_readiness(&view, &preparation, why) == QDB_NEEDS_CHECKPOINT);
	preparation.asked_at = END - 2 * MB;
	CHECK(qdb_judge_readiness(&view, &preparation, why) == QDB_AWAITS_CHECKPOINT);
	preparation.asked_ago_us = 3 * SECOND;
	CHECK(qdb_judge_readiness(&view, &preparation, why) == QDB_READY);
	nodes[2].connected = false;
	preparation.late = true;
	CHECK(qdb_judge_readiness(&view, &preparation, why) == QDB_AWAITS_CHECKPOINT && strstr(why, "try again") != NULL);
	preparation.retried = true;
	CHECK(qdb_judge_readiness(&view, &preparation, why) == QDB_READY);
	preparation.retried = false;
	preparation.redo = preparation.asked_at;
	CHECK(qdb_judge_readiness(&view, &preparation, why) == QDB_READY);
}

static void
a_heartbeat_carries_the_pace(void)
{
	static QdbHeartbeat beat = {.level = 4,.pace = {7, 8, 9, false, true}};
	static QdbHeartbeat got;
	uint8_t		buf[QDB_PEER_MAX_BYTES];
	uint32_t	length = sizeof(buf);

	CHECK(qdb_heartbeat_encode(&beat, buf, &length) && qdb_heartbeat_decode(buf, length, &got));
	CHECK(got.pace.replayed == 7 && got.pace.rate == 8 && got.pace.stalled_ms == 9);
	CHECK(!got.pace.measured && got.pace.held);
	CHECK(qdb_heartbeat_decode(buf, length - 22, &got) && !qdb_pace_is_known(&got.pace));
}

static void
the_best_of_blocked_successors_ends_its_queries(void)
{
	begin(3);
	nodes[1].pace = (QdbPace) {END - 3 * MB, MB, 0, true, true};
	nodes[2].pace = (QdbPace) {END - 2 * MB, MB, 0, true, true};
	CHECK(qdb_unblock_after_us(&view, 3, 5 * SECOND) == 200 * MS);
	CHECK(qdb_unblock_after_us(&view, 2, 5 * SECOND) == 3 * SECOND);
	CHECK(qdb_unblock_after_us(&view, 3, 0) == -1);

	/* That is before writers wait, but not for a backlog that is far within the limit. */
	CHECK(qdb_adjust_throttle(&throttle, &view, END, 5 * SECOND, NOW) == QDB_WRITERS_FREE);
	CHECK(qdb_unblock_after_us(&view, 3, 10 * SECOND) == -1);

	nodes[1].pace.held = false;
	CHECK(qdb_unblock_after_us(&view, 3, 5 * SECOND) == -1);
	nodes[1].why_not = "is being cloned";
	CHECK(qdb_unblock_after_us(&view, 3, 5 * SECOND) == 200 * MS);
	CHECK(qdb_unblock_after_us(&view, 2, 5 * SECOND) == -1);
}

/*
 * Replays for a second on a disk with these limits, and flushes WAL each millisecond unless flush_us is 0.  A flush
 * waits for the queue.  Returns the reads that are then in progress.
 */
static double
reads_in_progress(QdbPrefetch *prefetch, int references_per_read, double latency_us, double reads_per_second,
				  int64_t flush_us)
{
	QdbReplayWork work = prefetch->began;
	double		reads = (double) work.reads;
	double		in_progress = 0;

	for (int ms = 0; ms < 1000; ms++)
	{
		int			depth = prefetch->depth != 0 ? prefetch->depth : QDB_LEAST_PREFETCH;
		double		rate;
		int64_t		queue_us;

		in_progress = references_per_read > 4 ? 4.0 * depth / references_per_read : depth;
		rate = in_progress * 1e6 / latency_us;
		reads += (rate < reads_per_second ? rate : reads_per_second) / 1000;
		queue_us = rate < reads_per_second ? 0 : (int64_t) (in_progress * 1e6 / reads_per_second - latency_us);
		work = (QdbReplayWork) {
			work.time_us + 1000, (int64_t) (reads * references_per_read), (int64_t) reads,
			work.flushes + (flush_us > 0), work.flushing_us + (flush_us > 0 ? flush_us + queue_us : 0)
		};
		(void) qdb_adjust_prefetch(prefetch, work);
	}
	return in_progress;
}

static void
prefetching_is_as_deep_as_the_disk_can_use(void)
{
	for (int references = 1; references <= 16; references *= 2)
	{
		QdbPrefetch prefetch = {0};

		(void) reads_in_progress(&prefetch, references, 3000, 1e6, 0);
		CHECK(prefetch.depth > QDB_MOST_PREFETCH * 3 / 4 && prefetch.depth <= QDB_MOST_PREFETCH);

		/* A flush of WAL waits behind these reads. */
		CHECK(reads_in_progress(&prefetch, references, 1000, 3000, 0) / 3000 <= 0.011);
	}
}

static void
prefetching_yields_to_commits(void)
{
	QdbPrefetch prefetch = {0};

	/* 40 reads keep this disk busy.  At first there is no time to compare a flush with. */
	for (int second = 0; second < 5; second++)
	{
		double		in_progress = reads_in_progress(&prefetch, 1, 1000, 40000, 1000);

		CHECK(second == 0 || (in_progress >= 30 && in_progress <= 60));
	}

	/* Flushes become slower for another reason, and then end, as in a failover. */
	CHECK(reads_in_progress(&prefetch, 1, 1000, 40000, 3000) >= 30);
	CHECK(reads_in_progress(&prefetch, 1, 1000, 40000, 0) >= 150);

	/* This disk has room for all reads. */
	CHECK(reads_in_progress(&prefetch, 1, 1000, 1e6, 1000) > QDB_MOST_PREFETCH * 3 / 4);
}

static void
prefetching_is_left_alone_without_misses(void)
{
	QdbPrefetch prefetch = {0};

	(void) reads_in_progress(&prefetch, 1000, 1, 1000, 0);
	CHECK(prefetch.depth == 0);
}

static void
pages_in_order_are_requested_together(void)
{
	QdbPageRun	run = {0};
	uint32_t	upto = 0;
	uint32_t	first;
	int			requests = 0;

	/* Every other block is read twice, and now and then a block elsewhere. */
	for (uint32_t block = 1000; block < 2000; block += 2)
	{
		CHECK(block < 1010 || block < upto);
		if (qdb_continue_run(&run, block, &first))
		{
			CHECK(upto == 0 || first == upto);
			upto = first + QDB_RUN_BLOCKS;
			requests++;
		}
		CHECK(!qdb_continue_run(&run, block, &first));
		CHECK(block % 10 != 8 || !qdb_continue_run(&run, block * 7, &first));
	}
	CHECK(requests <= 1000 / QDB_RUN_BLOCKS + 2);
	for (uint32_t i = 1; i < 1000; i++)
		CHECK(!qdb_continue_run(&run, i * 7919 % 100000, &first));
}

static const Test tests[] = {
	TEST(only_a_busy_replay_is_measured),
	TEST(a_stall_counts_while_it_lasts),
	TEST(a_pause_or_half_a_record_is_no_stall),
	TEST(the_best_successor_counts),
	TEST(a_drained_node_is_the_last_resort),
	TEST(some_nodes_are_no_successors),
	TEST(the_backlog_ends_with_the_wal_that_survives),
	TEST(there_may_be_no_estimate),
	TEST(writers_get_the_rate_of_replay),
	TEST(a_stopped_replay_releases_writers),
	TEST(the_best_of_blocked_successors_ends_its_queries),
	TEST(prefetching_is_as_deep_as_the_disk_can_use),
	TEST(prefetching_yields_to_commits),
	TEST(prefetching_is_left_alone_without_misses),
	TEST(pages_in_order_are_requested_together),
	TEST(a_high_estimate_is_a_problem),
	TEST(a_switchover_needs_a_quick_target),
	TEST(a_switchover_needs_a_prompt_majority),
	TEST(a_switchover_waits_for_a_checkpoint),
	TEST(a_heartbeat_carries_the_pace),
};

int
main(void)
{
	return run_tests(tests, (int) (sizeof(tests) / sizeof(tests[0])));
}
