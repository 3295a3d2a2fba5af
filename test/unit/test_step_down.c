/*-------------------------------------------------------------------------
 *
 * test_step_down.c
 *		Unit tests of the evidence against a primary, the choice to step down, and the back-off.
 *
 *-------------------------------------------------------------------------
 */
#include <stdio.h>
#include <string.h>

#include "core/election/step_down.h"
#include "core/election/symptoms.h"
#include "fixture.h"

#define SECOND		INT64_C(1000000)
#define STALL		(10 * SECOND)

static int64_t
watch_volume(QdbVolumeWatch *watch, QdbVolumeSigns *signs, int seconds)
{
	int64_t		unusable_us = 0;

	for (int i = 0; i < 10 * seconds; i++)
	{
		signs->now_us += 100 * MS;
		unusable_us = qdb_watch_volume(watch, signs);
		signs->outcome = QDB_PROBE_UNDECIDED;
		signs->progressed = false;
	}
	return unusable_us;
}

static void
one_damaged_page_does_not_condemn_a_volume(void)
{
	CHECK(qdb_judge_reads(1, 1, false) == QDB_PROBE_UNDECIDED);
	CHECK(qdb_judge_reads(1, 1, true) == QDB_PROBE_PASSED);
	CHECK(qdb_judge_reads(16, 3, true) == QDB_PROBE_PASSED);
	CHECK(qdb_judge_reads(16, 4, true) == QDB_PROBE_FAILED);
	CHECK(qdb_judge_reads(2, 2, true) == QDB_PROBE_FAILED);
	CHECK(qdb_judge_reads(0, 0, false) == QDB_PROBE_PASSED);
}

static void
a_volume_fails_until_a_probe_passes(void)
{
	QdbVolumeWatch watch = {0};
	QdbVolumeSigns signs = {.now_us = NOW,.outcome = QDB_PROBE_FAILED};

	CHECK(watch_volume(&watch, &signs, 11) >= STALL);
	signs.progressed = true;
	CHECK(watch_volume(&watch, &signs, 1) >= STALL);
	signs.outcome = QDB_PROBE_PASSED;
	CHECK(watch_volume(&watch, &signs, 1) == 0);
}

static void
a_slow_volume_does_not_hang(void)
{
	QdbVolumeWatch watch = {0};
	QdbVolumeSigns signs = {.now_us = NOW,.running = 4};

	for (int i = 0; i < 100; i++)
	{
		signs.progressed = true;
		CHECK(watch_volume(&watch, &signs, 8) < STALL);
	}
	signs.now_us += 60 * SECOND;	/* the whole node was stopped */
	CHECK(watch_volume(&watch, &signs, 1) < STALL);
	CHECK(watch_volume(&watch, &signs, 2) >= STALL);
	signs.running = 1;
	CHECK(watch_volume(&watch, &signs, 1) == 0);
}

static void
writes_may_hang_for_longer(void)
{
	QdbVolumeWatch watch = {0};
	QdbVolumeSigns signs = {.now_us = NOW,.running = 4,.writing = true};

	CHECK(watch_volume(&watch, &signs, 29) < STALL);
	CHECK(watch_volume(&watch, &signs, 2) >= STALL);
}

static bool
awaits_after(QdbReceiverActivity activity, uint64_t step)
{
	QdbReceiverWatch watch = {0};
	bool		awaits = false;

	for (int i = 0; i < 100; i++)
		awaits = qdb_watch_receiver(&watch, NOW + i * 100 * MS, activity, 1000 + i * step);
	return awaits;
}

static void
only_an_idle_receiver_awaits_wal(void)
{
	CHECK(awaits_after(QDB_RECEIVER_WAITING, 0));
	CHECK(!awaits_after(QDB_RECEIVER_WAITING, 1));
	CHECK(!awaits_after(QDB_RECEIVER_BUSY, 0));
	CHECK(!awaits_after(QDB_RECEIVER_BLOCKED, 0));
}

static void
an_outage_is_no_packet_loss(void)
{
	QdbLinkWatch link = {0};
	uint64_t	delivered = 0;
	uint32_t	lost = 0;

	while (lost < 100)
		qdb_watch_link(&link, delivered, ++lost);
	qdb_watch_link(&link, ++delivered, lost);
	CHECK(!link.lossy && qdb_link_is_clean(&link));
	for (int i = 0; i < 32; i++)
		qdb_watch_link(&link, ++delivered, lost += i % 4 == 0);
	CHECK(link.lossy && !qdb_link_is_clean(&link));
	for (int i = 0; i < 32; i++)
		qdb_watch_link(&link, ++delivered, lost);
	CHECK(!link.lossy && qdb_link_is_clean(&link));
}

static void
loss_matters_only_with_interruptions(void)
{
	QdbLossWatch watch = {0};
	int64_t		now_us = NOW;

	for (int i = 0; i < 200; i++)
		CHECK(qdb_watch_loss(&watch, now_us += 100 * MS, false, i % 2 == 0) == 0 && !qdb_loss_does_harm(&watch));
	for (int i = 0; i < 200; i++)
		(void) qdb_watch_loss(&watch, now_us += 100 * MS, true, i > 50 && i < 150);
	CHECK(!qdb_loss_does_harm(&watch));
	CHECK(qdb_watch_loss(&watch, now_us + 100 * MS, true, true) >= STALL && qdb_loss_does_harm(&watch));
}

static QdbLeaderView view;
static QdbPeerFitness fitness[QDB_MAX_MEMBERS];

static void
begin(uint64_t n)
{
	make_cluster(n);
	view = (QdbLeaderView) {.self = 1,.npeers = n};
	for (uint64_t i = 0; i < n; i++)
	{
		view.peers[i] = (QdbPeerView) {.member = i + 1,.connected = true,.able = true,.streaming = true,.wal_end = 100};
		fitness[i] = (QdbPeerFitness) {.well_connected = true};
	}
}

static bool
steps_down(QdbTrouble trouble)
{
	return qdb_others_do_better(&s, &view, fitness, trouble, 200, 100);
}

static void
a_successor_must_be_better(void)
{
	begin(3);
	CHECK(steps_down(QDB_TROUBLE_STORAGE));
	view.peers[1].why_not = QDB_STORAGE_WHY;
	CHECK(steps_down(QDB_TROUBLE_STORAGE));
	fitness[2].failing = true;
	CHECK(!steps_down(QDB_TROUBLE_STORAGE) && !steps_down(QDB_TROUBLE_LOGINS));
	CHECK(steps_down(QDB_TROUBLE_WAL));

	begin(3);
	view.peers[1].streaming = false;
	CHECK(!steps_down(QDB_TROUBLE_LOGINS));

	begin(3);
	CHECK(steps_down(QDB_TROUBLE_PACKET_LOSS));
	view.peers[2].streaming = fitness[2].awaits_wal = false;
	view.peers[2].sidelined = true;
	CHECK(!steps_down(QDB_TROUBLE_PACKET_LOSS));
	view.peers[2].sidelined = false;
	fitness[1].well_connected = fitness[2].well_connected = false;
	CHECK(!steps_down(QDB_TROUBLE_PACKET_LOSS));

	begin(3);
	s.settings.async = true;
	CHECK(!steps_down(QDB_TROUBLE_STORAGE));
}

static void
stalled_standbys_cause_no_step_down(void)
{
	begin(3);
	CHECK(!steps_down(QDB_TROUBLE_COMMITS));
	fitness[1].awaits_wal = true;
	CHECK(!steps_down(QDB_TROUBLE_COMMITS));
	fitness[2].awaits_wal = true;
	CHECK(steps_down(QDB_TROUBLE_COMMITS));

	begin(5);
	fitness[1].awaits_wal = fitness[2].awaits_wal = true;
	CHECK(!steps_down(QDB_TROUBLE_COMMITS));
	view.peers[3].wal_end = 200;
	CHECK(steps_down(QDB_TROUBLE_COMMITS));
}

static void
record(const char *event, const char *text, int64_t time_us)
{
	command(QDB_CMD_NOTE);
	c.time_us = time_us;
	snprintf(c.value, sizeof(c.value), "%s", event);
	snprintf(c.text, sizeof(c.text), "%s", text);
	APPLY(QDB_OK);
}

static void
the_delay_doubles_across_primaries(void)
{
	static const int64_t seconds[] = {0, 30, 60, 120, 240, 480, 960, 1920, 1920, 1920};
	int64_t		unix_us = 1000000 * SECOND;
	char		text[QDB_REASON_SIZE];

	make_cluster(3);
	for (uint32_t i = 0; i < sizeof(seconds) / sizeof(seconds[0]); i++)
	{
		uint32_t	count = qdb_count_step_downs(&s, QDB_TROUBLE_LOGINS, unix_us, STALL);
		int64_t		delay_us = qdb_step_down_delay_us(count, STALL);

		CHECK(count == i && delay_us == seconds[i] * SECOND);
		for (int k = 0; k < QDB_MAX_JOURNAL; k++)
			record("sick", QDB_STORAGE_WHY, unix_us);
		qdb_describe_step_down(text, QDB_LOGINS_WHY ": no library", qdb_number_step_down(count, delay_us, STALL));
		record("release", text, unix_us += delay_us);
		record("release", "switchover", unix_us);
	}
	CHECK(qdb_count_step_downs(&s, QDB_TROUBLE_STORAGE, unix_us, STALL) == 0);
	CHECK(qdb_count_step_downs(&s, QDB_TROUBLE_LOGINS, unix_us + 7200 * SECOND, STALL) == 0);

	/* A primary that has lasted begins a new series. */
	qdb_describe_step_down(text, QDB_LOGINS_WHY, qdb_number_step_down(10, 7200 * SECOND, STALL));
	record("release", text, unix_us);
	CHECK(qdb_count_step_downs(&s, QDB_TROUBLE_LOGINS, unix_us, STALL) == 1);
}

static const Test tests[] = {
	TEST(one_damaged_page_does_not_condemn_a_volume),
	TEST(a_volume_fails_until_a_probe_passes),
	TEST(a_slow_volume_does_not_hang),
	TEST(writes_may_hang_for_longer),
	TEST(only_an_idle_receiver_awaits_wal),
	TEST(an_outage_is_no_packet_loss),
	TEST(loss_matters_only_with_interruptions),
	TEST(a_successor_must_be_better),
	TEST(stalled_standbys_cause_no_step_down),
	TEST(the_delay_doubles_across_primaries),
};

int
main(void)
{
	return run_tests(tests, (int) (sizeof(tests) / sizeof(tests[0])));
}
