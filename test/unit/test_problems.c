/*-------------------------------------------------------------------------
 *
 * test_problems.c
 *		Unit tests of the list of problems.
 *
 *-------------------------------------------------------------------------
 */
#include <stdio.h>
#include <string.h>

#include "core/problems/judge.h"
#include "core/wire/peer.h"
#include "fixture.h"

#define SECOND		INT64_C(1000000)

static QdbProblemList list;
static QdbState state;
static QdbClusterFacts cluster;

/* Compares the list with words of the form name:member. */
static bool
lists(const char *expected)
{
	char		text[1024] = "";

	for (int i = 0; i < list.n; i++)
		snprintf(text + strlen(text), sizeof(text) - strlen(text), "%s%s:%d", i > 0 ? " " : "",
				 list.items[i].name, (int) list.items[i].member);
	if (strcmp(text, expected) != 0)
		printf("# the list is \"%s\"\n", text);
	return strcmp(text, expected) == 0;
}

static QdbNodeFacts
sound_node(bool primary)
{
	QdbNodeFacts facts = {.member = 1,.name = "n1",.primary = primary,.connection_limit = 100,
	.xids_left = 2000000000,.multixacts_left = 2000000000};

	return facts;
}

static bool
node_has(const QdbNodeFacts *facts, const char *expected)
{
	list.n = 0;
	qdb_judge_node(facts, &list);
	return lists(expected);
}

/* Three voters; the first is the primary, and the second is asked. */
static void
sound_cluster(void)
{
	qdb_state_init(&state);
	state.settings.auto_failover = true;
	cluster = (QdbClusterFacts) {.state = &state,.self = 2,.name = "n2",.unix_us = 100000 * SECOND,
		.coordinator_beats = true,.majority = true,.can_lose = 1,.nmembers = 3};
	for (int i = 0; i < 3; i++)
	{
		state.members[i] = (QdbMember) {.id = i + 1,.role = QDB_ROLE_VOTER,.priority = 100,.sql_port = 5432};
		cluster.members[i] = (QdbMemberFacts) {.member = &state.members[i],.primary = i == 0,.connected = true,
			.state = i == 0 ? "primary" : "replica",.why_not = ""};
	}
}

static bool
cluster_has(const char *verdict, const char *expected)
{
	list.n = 0;
	qdb_judge_cluster(&cluster, &list);
	return lists(expected) && strcmp(qdb_health_verdict(&list), verdict) == 0;
}

static void
a_primary_judges_itself(void)
{
	QdbNodeFacts facts = sound_node(true);

	facts.archive_attempts = 1;
	facts.connections = 89;
	facts.commits = 100;
	facts.slow_commits = 1;
	CHECK(node_has(&facts, ""));
	facts.archive_attempts = 2;
	facts.connections = 90;
	facts.slow_commits = 2;
	facts.xids_left = 1;
	CHECK(node_has(&facts, "xid_wraparound:1 connection_slots:1 archive_failing:1 commits_slow:1"));
	facts = sound_node(true);
	facts.xids_left = facts.multixacts_left = 0;
	facts.failure = "no streams";
	CHECK(node_has(&facts, "commits_stalled:1 xids_exhausted:1 multixact_wraparound:1"));
	facts = sound_node(true);
	facts.refusal = "forming";
	CHECK(node_has(&facts, "writes_refused:1"));
}

static void
an_intended_delay_is_no_lag(void)
{
	QdbNodeFacts facts = sound_node(false);

	facts.replay_lag_us = 6 * SECOND;
	CHECK(node_has(&facts, "standby_slow:1"));
	facts.replay_lag_bytes = QDB_LAG_BYTES + 1;
	CHECK(node_has(&facts, "replay_lag:1"));
	facts.apply_delay_us = 3600 * SECOND;
	facts.replay_lag_us = 3601 * SECOND;
	CHECK(node_has(&facts, ""));
	facts.replay_lag_us = 3630 * SECOND;
	CHECK(node_has(&facts, "replay_lag:1"));
}

static void
members_without_reports_are_judged(void)
{
	sound_cluster();
	state.members[2].priority = 0;
	cluster.members[2].why_not = "quantadb.priority is 0";
	CHECK(cluster_has("healthy", ""));
	cluster.members[1].why_not = "a locale is missing";
	cluster.members[2].state = "follower";
	CHECK(cluster_has("degraded", "not_streaming:3 not_eligible:2"));
	CHECK(strstr(list.items[1].summary, "locale") == NULL && strstr(list.items[1].detail, "locale") != NULL);
	sound_cluster();
	cluster.members[0].failing = true;
	CHECK(cluster_has("unavailable", "commits_stalled:1"));
	cluster.members[0].connected = cluster.members[2].connected = cluster.majority = false;
	CHECK(cluster_has("unavailable", "no_majority:2 no_primary:0 member_unreachable:1 member_unreachable:3"));
	cluster.coordinator_beats = false;
	CHECK(cluster_has("unavailable", "coordinator_stuck:2"));
}

static void
a_forgotten_drain_becomes_a_warning(void)
{
	sound_cluster();
	state.members[2].drained_us = cluster.unix_us - 3599 * SECOND;
	CHECK(cluster_has("healthy", "member_drained:3"));
	cluster.unix_us += SECOND;
	CHECK(cluster_has("degraded", "drained_too_long:3"));
}

static void
an_incomplete_drain_is_not_called_drained(void)
{
	sound_cluster();
	state.members[2].drained_us = cluster.unix_us;
	cluster.members[2].drain_remaining = "it has 2 routed sessions";
	CHECK(cluster_has("healthy", "member_drained:3"));
	CHECK(strstr(list.items[0].summary, " is draining: it has 2 routed sessions") != NULL);
	cluster.unix_us += 3600 * SECOND;
	CHECK(cluster_has("degraded", "drained_too_long:3"));
	CHECK(strstr(list.items[0].summary, "drained") == NULL);
}

static void
old_reports_do_not_mislead(void)
{
	static QdbProblemReport report;

	list.n = 0;
	qdb_add_problem(&list, QDB_PROBLEM_COMMITS_STALLED, 3, NULL, "of a former primary");
	qdb_add_problem(&list, QDB_PROBLEM_PARTITION, 1, NULL, "between n3 and n1");
	qdb_add_problem(&list, QDB_PROBLEM_PARTITION, 9, NULL, "with a removed member");
	qdb_encode_problems(&list, &report);
	sound_cluster();
	cluster.members[2].report = &report;
	CHECK(cluster_has("degraded", "network_partition:1"));
	cluster.members[2].connected = false;
	CHECK(cluster_has("degraded", "member_unreachable:3"));
}

static void
a_fence_counts_once(void)
{
	sound_cluster();
	for (int i = 0; i < 3; i++)
		state.journal[i] = (QdbJournalEntry) {.event = "fence",.time_us = cluster.unix_us - SECOND - i / 2};
	CHECK(cluster_has("healthy", ""));
	state.journal[0].time_us -= SECOND;
	CHECK(cluster_has("degraded", "repeated_fencing:0"));
	cluster.unix_us += 300 * SECOND;
	CHECK(cluster_has("healthy", ""));
}

static void
a_report_keeps_the_most_severe_and_unknown_kinds(void)
{
	static QdbProblemReport report;
	QdbProblem	problem = {.kind = QDB_NPROBLEM_KINDS,.name = "from_the_future",.member = 7};
	uint32_t	whole;
	uint32_t	offset = 0;

	list.n = 0;
	for (int i = 0; i < 2 * QDB_MAX_PROBLEMS; i++)
		qdb_add_problem(&list, QDB_PROBLEM_NETWORK_SLOW, i, "detail", "%300d", i);
	qdb_insert_problem(&list, &problem);
	CHECK(list.n == QDB_MAX_PROBLEMS);
	qdb_encode_problems(&list, &report);
	CHECK(qdb_next_problem(&report, &offset, &problem) && strcmp(problem.name, "from_the_future") == 0);
	CHECK(problem.kind == QDB_NPROBLEM_KINDS && problem.member == 7);
	CHECK(qdb_next_problem(&report, &offset, &problem) && problem.kind == QDB_PROBLEM_NETWORK_SLOW);
	CHECK(strcmp(problem.detail, "detail") == 0);

	/* The sanitizers check that neither a cut nor a changed byte leads outside the report. */
	whole = report.length;
	for (uint32_t i = 0; i < whole; i++)
	{
		report.length = i % 2 == 0 ? i : whole;
		report.bytes[i] ^= 0xff;
		for (offset = 0; qdb_next_problem(&report, &offset, &problem);)
			CHECK(offset <= report.length && problem.severity < QDB_NSEVERITIES);
		report.bytes[i] ^= 0xff;
	}
}

static void
only_notices_linger(void)
{
	static QdbProblemList previous;

	qdb_add_problem(&previous, QDB_PROBLEM_INTERRUPTED, 1, NULL, "a notice");
	qdb_add_problem(&previous, QDB_PROBLEM_REPLAY_LAG, 1, NULL, "a warning");
	list.n = 0;
	qdb_keep_notices(&list, &previous, QDB_NOTICE_US - 1);
	CHECK(lists("member_interrupted:1"));
	list.n = 0;
	qdb_keep_notices(&list, &previous, QDB_NOTICE_US);
	CHECK(lists(""));
}

static QdbPeerWatch watches[2];
static QdbPeerFacts peers[2];
static int64_t now_us;

static void
sound_peers(void)
{
	for (int i = 0; i < 2; i++)
	{
		watches[i] = (QdbPeerWatch) {.member = i + 2};
		peers[i] = (QdbPeerFacts) {"peer", true, true, 1, &watches[i]};
	}
}

/* Ten seconds of heartbeats with these offsets, of which one in ten is late. */
static bool
heartbeats_show(int64_t first_us, int64_t second_us, int64_t late_us, const char *expected)
{
	QdbNodeFacts self = sound_node(false);

	list.n = 0;
	for (int i = 1; i <= 100; i++)
	{
		now_us += SECOND / 10;
		qdb_watch_clock(&watches[0], first_us - (i % 10 == 0 ? late_us : 0), now_us);
		qdb_watch_clock(&watches[1], second_us, now_us);
		if (i % 10 == 0)
			qdb_judge_peers(&self, peers, 2, now_us, &list);
	}
	return lists(expected);
}

static void
a_delay_is_not_a_clock(void)
{
	sound_peers();
	CHECK(heartbeats_show(3600 * SECOND, 0, 0, ""));
	CHECK(heartbeats_show(3600 * SECOND, 0, 2 * SECOND, "network_slow:1"));
	sound_peers();
	CHECK(heartbeats_show(0, 0, 0, ""));
	CHECK(heartbeats_show(30 * SECOND, 0, 0, ""));	/* that peer's clock, not ours */
	CHECK(heartbeats_show(30 * SECOND, 0, 0, ""));
	CHECK(heartbeats_show(90 * SECOND, 60 * SECOND, 0, "clock_unsteady:1"));
}

static void
a_peer_that_has_restarted_is_noticed(void)
{
	sound_peers();
	peers[0].working = false;
	CHECK(heartbeats_show(0, 0, 0, ""));
	peers[0].working = true;
	CHECK(heartbeats_show(0, 0, 0, ""));	/* it has only joined */
	peers[0].boot++;
	peers[1].connected = false;
	CHECK(heartbeats_show(0, 0, 0, "network_partition:3 member_interrupted:2"));
}

static void
a_heartbeat_can_end_before_the_time(void)
{
	static QdbHeartbeat beat = {.level = 4,.unix_us = 77};
	static QdbHeartbeat got;
	uint8_t		buf[QDB_PEER_MAX_BYTES];
	uint32_t	length = sizeof(buf);

	CHECK(qdb_heartbeat_encode(&beat, buf, &length));
	CHECK(qdb_heartbeat_decode(buf, length, &got) && got.unix_us == 77);
	CHECK(qdb_heartbeat_decode(buf, length - 8, &got) && got.unix_us == 0);
}

static void
five_failovers_in_an_hour_are_flapping(void)
{
	sound_cluster();
	for (int i = 0; i < QDB_MAX_FAILOVERS; i++)
		state.facts.failovers_us[i] = cluster.unix_us - SECOND - i;
	CHECK(cluster_has("healthy", "frequent_elections:0") && strstr(list.items[0].summary, "at least 16") != NULL);
	for (int i = 5; i < QDB_MAX_FAILOVERS; i++)
		state.facts.failovers_us[i] -= 3600 * SECOND;
	CHECK(cluster_has("healthy", "frequent_elections:0") && strstr(list.items[0].summary, "were 5") != NULL);
	state.facts.failovers_us[4] -= 3600 * SECOND;
	CHECK(cluster_has("healthy", ""));
}

static bool
certificate_has(int64_t left_s, int64_t lifetime_s, const char *expected)
{
	QdbNodeFacts facts = sound_node(false);

	list.n = 0;
	qdb_judge_certificates(&facts, &(QdbCertificateFacts) {"it", 1000 + left_s, lifetime_s}, 1, 1000 * SECOND, &list);
	return lists(expected);
}

static void
a_certificate_gets_time_to_be_renewed(void)
{
	const int64_t day = 86400;

	CHECK(certificate_has(29 * day, 90 * day, "") && certificate_has(17 * day, 90 * day, "certificate_expiring:1"));
	CHECK(certificate_has(31 * day, 900 * day, "") && certificate_has(29 * day, 900 * day, "certificate_expiring:1"));
	CHECK(certificate_has(day / 4, day, "") && certificate_has(-1, day, "certificate_expired:1"));
}

static const Test tests[] = {
	TEST(five_failovers_in_an_hour_are_flapping),
	TEST(a_certificate_gets_time_to_be_renewed),
	TEST(a_primary_judges_itself),
	TEST(an_intended_delay_is_no_lag),
	TEST(members_without_reports_are_judged),
	TEST(a_forgotten_drain_becomes_a_warning),
	TEST(an_incomplete_drain_is_not_called_drained),
	TEST(old_reports_do_not_mislead),
	TEST(a_fence_counts_once),
	TEST(a_report_keeps_the_most_severe_and_unknown_kinds),
	TEST(only_notices_linger),
	TEST(a_delay_is_not_a_clock),
	TEST(a_peer_that_has_restarted_is_noticed),
	TEST(a_heartbeat_can_end_before_the_time),
};

int
main(void)
{
	return run_tests(tests, (int) (sizeof(tests) / sizeof(tests[0])));
}
