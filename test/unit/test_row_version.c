/*-------------------------------------------------------------------------
 *
 * test_row_version.c
 *		Simulate regions that write one row with the rules of core/multimaster/row_version.c.
 *
 * Each seed gives one schedule of writes, deletes, increments and copies, with
 * skewed clocks, and with messages delivered in any order and repeatedly.  The
 * test keeps its own record of which write has seen which.  It also removes
 * each rule in turn, and then expects a violation.  Regions are also restored
 * from an earlier state, and continue as new writers.  Each schedule also runs
 * for a table in which deletes win.
 *
 *-------------------------------------------------------------------------
 */
#include <stdio.h>
#include <string.h>

#include "core/multimaster/row_version.h"
#include "core/rules.h"
#include "fixture.h"

#define REGIONS		3
#define STEPS		40
#define SEEDS		2000
#define BIT(n)		(UINT64_C(1) << (n))

bool		qdb_rule_off[QDB_NROW_VERSION_RULES];

/* A region's copy of the row.  A message is a snapshot of one. */
typedef struct Copy
{
	QdbRowVersion version;
	int			write;			/* whose values the row has; 0: none */
	uint64_t	seen;			/* a bit for each write that has reached it */
} Copy;

static const char *const names[REGIONS] = {"ap", "eu", "us"};
static bool restored_keeps_name = false;
static bool delete_wins = false;
static uint64_t random_state;
static struct
{
	Copy		regions[REGIONS];
	Copy		messages[STEPS];
	int			nmessages;
	char		writers[REGIONS][QDB_NAME_SIZE];
	int			nwrites;
	uint64_t	seen_by[STEPS + 1]; /* what each write had seen */
	QdbWriteStamp stamps[STEPS + 1];
	uint64_t	deletes;		/* if they win; no row has their values then */
	uint64_t	replaced;		/* writes that a client has overwritten */
	uint64_t	reported;		/* writes that were reported as lost */
	int64_t		increments;
	const char *violation;
}			world;

static uint32_t
draw(uint32_t n)
{
	random_state = random_state * 6364136223846793005u + 1442695040888963407u;
	return (uint32_t) (random_state >> 33) % n;
}

static void
require(bool condition, const char *violation)
{
	if (!condition && world.violation == NULL)
		world.violation = violation;
}

static int
write_of(const QdbWriteStamp *stamp)
{
	for (int w = 1; w <= world.nwrites; w++)
		if (world.stamps[w].clock == stamp->clock && strcmp(world.stamps[w].region, stamp->region) == 0)
			return w;
	return 0;
}

static void
note_conflict(int lost, const QdbWriteStamp *loser, const QdbWriteStamp *winner)
{
	int			won = write_of(winner);

	require(lost != 0 && lost == write_of(loser) && won != 0, "a conflict names the wrong write");
	require(!(world.seen_by[lost] & BIT(won)) && !(world.seen_by[won] & BIT(lost)),
			"a later write was reported as a conflict");
	world.reported |= BIT(lost);
}

/* If deletes win, the row is the greatest write that has seen all of them; 0 if there is none. */
static int
survivor(uint64_t seen)
{
	int			best = 0;

	for (int w = 1; w <= world.nwrites; w++)
	{
		int64_t		ahead = world.stamps[w].clock - world.stamps[best].clock;

		if ((seen & ~world.deletes & BIT(w)) && (seen & world.deletes & ~world.seen_by[w]) == 0 &&
			(ahead > 0 || (ahead == 0 && strcmp(world.stamps[w].region, world.stamps[best].region) > 0)))
			best = w;
	}
	return best;
}

static void
deliver(const Copy *message, Copy *copy)
{
	uint8_t		bytes[QDB_ROW_VERSION_MAX_BYTES];
	uint32_t	length = sizeof(bytes);
	QdbRowVersion incoming;
	QdbMergeResult result;

	CHECK(qdb_version_encode(&message->version, bytes, &length) && qdb_version_decode(bytes, length, &incoming));
	CHECK(qdb_version_merge(&copy->version, &incoming, &result));
	if (result.concurrent)
		note_conflict(result.incoming_wins ? copy->write : message->write, &result.loser, &result.winner);
	if (result.second_loser.clock != 0)
		note_conflict(message->write, &result.second_loser, &result.second_winner);
	if (result.incoming_wins)
		copy->write = message->write;
	copy->seen |= message->seen;
	if (delete_wins && !copy->version.live)
		copy->write = 0;
	require(!delete_wins || copy->write == survivor(copy->seen), "the row is not the one that the deletes leave");
}

static void
write_row(int region, int64_t now, bool live)
{
	Copy	   *copy = &world.regions[region];

	CHECK(qdb_version_write(&copy->version, world.writers[region], now, live));
	world.replaced |= BIT(copy->write);
	copy->write = ++world.nwrites;
	world.seen_by[copy->write] = copy->seen;
	copy->seen |= BIT(copy->write);
	for (uint32_t i = 0; i < copy->version.nentries; i++)
		if (strcmp(copy->version.entries[i].region, world.writers[region]) == 0)
			world.stamps[copy->write].clock = copy->version.entries[i].clock;
	strcpy(world.stamps[copy->write].region, world.writers[region]);
	if (delete_wins && !live)
	{
		world.deletes |= BIT(copy->write);
		copy->write = 0;
	}
}

/* The messages that the region has sent remain, so all of its writes survive in the others. */
static void
restore(int region, int64_t time)
{
	world.regions[region] = world.messages[draw((uint32_t) world.nmessages)];
	if (!restored_keeps_name)
		snprintf(world.writers[region], QDB_NAME_SIZE, "%s#%08x", names[region], (unsigned) time);
}

static void
step(int64_t time, bool deletes)
{
	int			region = (int) draw(REGIONS);
	Copy	   *copy = &world.regions[region];
	int64_t		now = QDB_FIRST_WRITE_CLOCK + time / 4 + draw(4) * (region + 1);
	uint32_t	action = draw(8);

	if (world.nmessages > 0 && draw(20) == 0)
		restore(region, time);
	if (action < 4 && world.nmessages > 0)
	{
		deliver(&world.messages[draw((uint32_t) world.nmessages)], copy);
		return;
	}
	if (!copy->version.live || action == 4)
		write_row(region, now, true);
	else if (action == 5 && deletes)
		write_row(region, now, false);
	else if (action == 6)
	{
		int64_t		value = qdb_version_counter(&copy->version, 0) + 1;

		CHECK(qdb_version_count(&copy->version, world.writers[region], now, &value));
		world.increments++;
	}
	world.messages[world.nmessages++] = *copy;
}

static bool
same_bytes(const QdbRowVersion *a, const QdbRowVersion *b)
{
	uint8_t		bytes[2][QDB_ROW_VERSION_MAX_BYTES];
	uint32_t	lengths[2] = {sizeof(bytes[0]), sizeof(bytes[1])};

	return qdb_version_encode(a, bytes[0], &lengths[0]) && qdb_version_encode(b, bytes[1], &lengths[1]) &&
		lengths[0] == lengths[1] && memcmp(bytes[0], bytes[1], lengths[0]) == 0;
}

static const char *
simulate(uint64_t seed)
{
	const Copy *first = &world.regions[0];
	bool		deletes = seed % 2 == 0;

	memset(&world, 0, sizeof(world));
	random_state = seed;
	for (int i = 0; i < REGIONS; i++)
	{
		qdb_version_empty(&world.regions[i].version, 1);
		qdb_version_set_delete_wins(&world.regions[i].version, delete_wins);
		strcpy(world.writers[i], names[i]);
	}
	for (int time = 0; time < STEPS; time++)
		step(time, deletes);
	for (int i = 0; i < REGIONS; i++)
	{
		const Copy *copy = &world.regions[i];
		int			start = (int) draw((uint32_t) world.nmessages);

		for (int m = 0; m < world.nmessages; m++)
			deliver(&world.messages[(start + m) % world.nmessages], &world.regions[i]);
		require(copy->write == first->write && copy->version.live == first->version.live, "the rows differ");
		require(qdb_version_counter(&copy->version, 0) == qdb_version_counter(&first->version, 0), "the counters differ");
		require(same_bytes(&copy->version, &first->version), "the versions differ");
	}
	require(deletes || qdb_version_counter(&first->version, 0) == world.increments, "an increment was lost");
	for (int w = 1; w <= world.nwrites; w++)
	{
		require(!(world.seen_by[w] & BIT(first->write)), "a write lost against one that it had seen");
		require(w == first->write || ((world.replaced | world.reported | world.deletes) & BIT(w)),
				"a write was lost silently");
	}
	return world.violation;
}

static void
regions_converge_and_report_every_lost_write(void)
{
	for (uint64_t seed = 1; seed <= SEEDS && !failed; seed++)
	{
		const char *violation = simulate(seed);

		if (violation != NULL)
			printf("# seed %d: %s\n", (int) seed, violation);
		CHECK(violation == NULL);
	}
}

static void
a_delete_wins_against_every_concurrent_write(void)
{
	delete_wins = true;
	regions_converge_and_report_every_lost_write();
	delete_wins = false;
}

static void
each_removed_merge_rule_is_detected(void)
{
	for (int rule = 0; rule < QDB_NROW_VERSION_RULES; rule++)
	{
		const char *violation = NULL;
		int			seed = 0;

		delete_wins = rule >= QDB_NMERGE_RULES;
		qdb_rule_off[rule] = true;
		while (violation == NULL && seed < SEEDS)
			violation = simulate((uint64_t) ++seed);
		qdb_rule_off[rule] = delete_wins = false;
		printf("# without rule %d, seed %d: %s\n", rule, seed, violation != NULL ? violation : "no violation");
		CHECK(violation != NULL);
	}
}

static void
the_largest_version_fits_and_no_more(void)
{
	int64_t		counters[QDB_MAX_COUNTERS] = {0};
	uint8_t		bytes[QDB_ROW_VERSION_MAX_BYTES];
	uint32_t	length = sizeof(bytes);
	char		region[QDB_NAME_SIZE];
	QdbRowVersion version;

	qdb_version_empty(&version, QDB_MAX_COUNTERS);
	qdb_version_set_delete_wins(&version, true);
	for (int i = 0; i < QDB_MAX_ROW_REGIONS; i++)
	{
		snprintf(region, sizeof(region), "%063d", i);
		counters[0] = INT64_MAX - i;
		CHECK(qdb_version_write(&version, region, 0, true) && qdb_version_count(&version, region, 0, counters));
		CHECK(qdb_version_counter(&version, 0) == counters[0]);
	}
	CHECK(qdb_version_write(&version, region, 0, false) && qdb_version_write(&version, region, 0, true));
	CHECK(qdb_version_counter(&version, 0) == 0);
	CHECK(qdb_version_encode(&version, bytes, &length));
	CHECK(!qdb_version_write(&version, "one more", 0, true));
}

static void
damaged_versions_are_decoded_strictly(void)
{
	for (uint64_t seed = 1; seed <= SEEDS; seed++)
	{
		uint8_t		bytes[QDB_ROW_VERSION_MAX_BYTES];
		uint8_t		again[QDB_ROW_VERSION_MAX_BYTES];
		uint32_t	length = sizeof(bytes);
		uint32_t	again_length = sizeof(again);
		QdbRowVersion decoded;

		delete_wins = seed % 40 >= 20;
		simulate(seed % 20);
		delete_wins = false;
		random_state = seed;
		CHECK(qdb_version_encode(&world.regions[0].version, bytes, &length));
		CHECK(!qdb_version_decode(bytes, draw(length), &decoded));
		bytes[draw(length)] = (uint8_t) draw(256);
		if (qdb_version_decode(bytes, length, &decoded))
			CHECK(qdb_version_encode(&decoded, again, &again_length) && again_length == length && memcmp(bytes, again, length) == 0);
	}
}

static void
a_restored_region_must_be_a_new_writer(void)
{
	const char *violation = NULL;

	restored_keeps_name = true;
	for (uint64_t seed = 1; seed <= SEEDS && violation == NULL; seed++)
		violation = simulate(seed);
	restored_keeps_name = false;
	CHECK(violation != NULL);
}

static void
writers_belong_to_their_region(void)
{
	char		region[QDB_NAME_SIZE] = "";
	char		writer[QDB_NAME_SIZE];

	CHECK(qdb_writer_is_of("eu", "eu") && qdb_writer_is_of("eu#0123abcd", "eu") && qdb_writer_is_of("a#0123abcd", "a#0123abcd"));
	CHECK(!qdb_writer_is_of("eu#0123abcd", "eu2") && !qdb_writer_is_of("eu2#0123abcd", "eu") && !qdb_writer_is_of("", "eu"));
	memset(region, 'r', sizeof(region) - 1);
	snprintf(writer, sizeof(writer), "%.54s#0123abcd", region);
	CHECK(qdb_writer_is_of(writer, region));
}

static void
sharing_again_counts_each_increment_once(void)
{
	QdbRowVersion peer;
	QdbRowVersion local;
	QdbRowVersion again;
	QdbMergeResult result;

	qdb_version_initial(&peer, "us", 1, 1, (int64_t[]) {10});
	CHECK(qdb_version_write(&peer, "us", 0, true) && qdb_version_count(&peer, "us", 0, (int64_t[]) {110}));
	local = peer;
	CHECK(qdb_version_restart(&local, "eu#00000001", 1, 0, (int64_t[]) {115}));
	CHECK(qdb_version_count(&peer, "us", 0, (int64_t[]) {111}));
	CHECK(qdb_version_merge(&local, &peer, &result));
	CHECK(result.concurrent && result.incoming_wins && !result.initial_differs && qdb_version_counter(&local, 0) == 116);
	CHECK(qdb_version_merge(&local, &peer, &result) && result.same_write && !result.changed);

	/* A region that was loaded with the sum has another initial value. */
	qdb_version_initial(&local, "ap", 1, 1, (int64_t[]) {111});
	CHECK(qdb_version_merge(&local, &peer, &result) && result.concurrent && result.initial_differs);

	/* Two regions insert a deleted key again while the table is not shared. */
	CHECK(qdb_version_write(&peer, "us", 0, false));
	local = again = peer;
	CHECK(qdb_version_restart(&local, "eu#00000002", 1, 0, (int64_t[]) {1}) && qdb_version_restart(&again, "us#00000002", 1, 0, (int64_t[]) {2}));
	CHECK(qdb_version_merge(&local, &again, &result) && qdb_version_counter(&local, 0) == 3);
	CHECK(qdb_version_write(&peer, "us", 0, true));

	/* A row that is missing comes back with any write. */
	qdb_version_forget_writes(&local);
	CHECK(qdb_version_merge(&local, &peer, &result) && result.incoming_wins && !result.concurrent && local.live);
	qdb_version_forget_totals(&local, 2);
	CHECK(local.ncounters == 2 && qdb_version_counter(&local, 0) == 0 && qdb_version_winner(&local).clock == result.winner.clock);
}

static void
sharing_again_keeps_the_deletes(void)
{
	QdbRowVersion deleted;
	QdbRowVersion updated;
	QdbRowVersion local;
	QdbMergeResult result;

	/* The option is turned on after a delete. */
	qdb_version_initial(&deleted, "eu", 1, 0, NULL);
	updated = deleted;
	CHECK(qdb_version_write(&deleted, "eu", 0, false) && qdb_version_write(&updated, "us", INT64_C(1) << 40, true));
	qdb_version_set_delete_wins(&deleted, true);
	qdb_version_set_delete_wins(&updated, true);
	CHECK(qdb_version_merge(&deleted, &updated, &result) && result.concurrent && !deleted.live);

	/* A row that was inserted while the table was not shared has seen that delete. */
	local = deleted;
	CHECK(qdb_version_restart(&local, "eu#00000001", 1, 0, NULL));
	CHECK(qdb_version_merge(&local, &deleted, &result) && !result.concurrent && local.live);
	CHECK(qdb_version_merge(&local, &updated, &result) && !result.incoming_wins);

	/* A row that is missing comes back with any write. */
	qdb_version_forget_writes(&local);
	CHECK(qdb_version_merge(&local, &updated, &result) && result.incoming_wins && local.live);

	/* Without the option, the key stays deleted. */
	qdb_version_set_delete_wins(&deleted, false);
	qdb_version_initial(&local, "us#00000001", 1, 0, NULL);
	CHECK(qdb_version_merge(&local, &deleted, &result) && !local.live);
}

static void
versions_without_the_option_keep_their_bytes(void)
{
	static const uint8_t expected[] = {1, 0, 0, 1, 2, 0, 101, 117, 0, 0, 0, 0, 1, 0, 0, 0};
	uint8_t		bytes[QDB_ROW_VERSION_MAX_BYTES];
	uint32_t	length = sizeof(bytes);
	QdbRowVersion version;

	qdb_version_initial(&version, "eu", 1, 0, NULL);
	CHECK(qdb_version_write(&version, "eu", 0, false) && qdb_version_encode(&version, bytes, &length));
	CHECK(length == sizeof(expected) && memcmp(bytes, expected, length) == 0);
}

/* Two regions set a counter concurrently. */
static bool
overflows(int64_t initial, int64_t ours, int64_t theirs)
{
	QdbRowVersion local;
	QdbRowVersion peer;
	QdbMergeResult result;

	qdb_version_initial(&local, "eu", 1, 1, &initial);
	peer = local;
	CHECK(qdb_version_count(&local, "eu", 0, &ours) && qdb_version_count(&peer, "us", 0, &theirs));
	CHECK(qdb_version_merge(&local, &peer, &result));
	return result.overflows;
}

static void
a_merge_notices_exactly_the_sums_out_of_range(void)
{
	const int64_t values[] = {
		INT64_MIN, INT64_MIN + 1, INT64_MIN / 2, -1, 0, 1, INT64_MAX / 2 + 1, INT64_MAX - 1, INT64_MAX
	};
	const int	n = (int) (sizeof(values) / sizeof(values[0]));

	for (int i = 0; i < n * n * n; i++)
	{
		int64_t		initial = values[i % n];
		int64_t		ours = values[i / n % n];
		int64_t		theirs = values[i / n / n];
		__int128_t	sum = (__int128_t) ours + theirs - initial;

		CHECK(overflows(initial, ours, theirs) == (sum < INT64_MIN || sum > INT64_MAX));
	}
}

static const Test tests[] = {
	TEST(regions_converge_and_report_every_lost_write),
	TEST(a_delete_wins_against_every_concurrent_write),
	TEST(each_removed_merge_rule_is_detected),
	TEST(a_restored_region_must_be_a_new_writer),
	TEST(writers_belong_to_their_region),
	TEST(sharing_again_counts_each_increment_once),
	TEST(a_merge_notices_exactly_the_sums_out_of_range),
	TEST(sharing_again_keeps_the_deletes),
	TEST(versions_without_the_option_keep_their_bytes),
	TEST(the_largest_version_fits_and_no_more),
	TEST(damaged_versions_are_decoded_strictly),
};

int
main(void)
{
	return run_tests(tests, (int) (sizeof(tests) / sizeof(tests[0])));
}
