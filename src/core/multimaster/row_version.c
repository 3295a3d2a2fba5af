/*-------------------------------------------------------------------------
 *
 * row_version.c
 *		Versions of rows that are written in several regions, and their merge.
 *
 *-------------------------------------------------------------------------
 */
#include "core/multimaster/row_version.h"

#include <string.h>

#include "core/rules.h"
#include "core/wire/walk.h"

static const QdbRegionEntry no_entry;

static const QdbRegionEntry *
find_entry(const QdbRowVersion *version, const char *region)
{
	for (uint32_t i = 0; i < version->nentries; i++)
		if (strcmp(version->entries[i].region, region) == 0)
			return &version->entries[i];
	return &no_entry;
}

/* Find or insert the entry of a region; NULL if there is no room. */
static QdbRegionEntry *
make_entry(QdbRowVersion *version, const char *region)
{
	uint32_t	i = 0;
	QdbRegionEntry *entry;

	while (i < version->nentries && strcmp(version->entries[i].region, region) < 0)
		i++;
	entry = &version->entries[i];
	if (i < version->nentries && strcmp(entry->region, region) == 0)
		return entry;
	if (version->nentries == QDB_MAX_ROW_REGIONS || strlen(region) >= QDB_NAME_SIZE)
		return NULL;
	memmove(entry + 1, entry, (version->nentries - i) * sizeof(*entry));
	version->nentries++;
	*entry = no_entry;
	strcpy(entry->region, region);
	return entry;
}

static QdbWriteStamp
make_stamp(const char *region, int64_t clock)
{
	QdbWriteStamp stamp = {.clock = clock};

	strcpy(stamp.region, region);
	return stamp;
}

static bool
is_greater(const QdbWriteStamp *a, const QdbWriteStamp *b)
{
	return a->clock > b->clock ||
		QDB_KEEPS(QDB_MERGE_REGION_BREAKS_TIE, a->clock == b->clock && strcmp(a->region, b->region) > 0);
}

static bool
has_seen(const QdbRowVersion *version, const QdbWriteStamp *write)
{
	return find_entry(version, write->region)->clock >= write->clock;
}

static int64_t
clock_after(int64_t previous, int64_t now)
{
	if (now < QDB_FIRST_WRITE_CLOCK)
		now = QDB_FIRST_WRITE_CLOCK;
	return now > previous ? now : previous + 1;
}

static QdbWriteStamp
greatest_write(const QdbRowVersion *version)
{
	const QdbRegionEntry *best = &no_entry;

	/* The entries are sorted, so the greater region wins a tie. */
	for (uint32_t i = 0; i < version->nentries; i++)
		if (version->entries[i].clock > 0 && version->entries[i].clock >= best->clock)
			best = &version->entries[i];
	return make_stamp(best->region, best->clock);
}

/* The greatest delete of a version that the other one, if any, lacks. */
static QdbWriteStamp
greatest_delete(const QdbRowVersion *version, const QdbRowVersion *other)
{
	const QdbRegionEntry *best = &no_entry;

	for (uint32_t i = 0; i < version->nentries; i++)
	{
		const QdbRegionEntry *entry = &version->entries[i];
		int64_t		known = other != NULL ? find_entry(other, entry->region)->deleted : 0;

		if (entry->deleted > known && entry->deleted >= best->deleted)
			best = entry;
	}
	return make_stamp(best->region, best->deleted);
}

QdbWriteStamp
qdb_version_winner(const QdbRowVersion *version)
{
	if (!QDB_KEEPS(QDB_DELETE_NAMED_WINNER, version->delete_wins))
		return greatest_write(version);
	if (!version->live)
		return greatest_delete(version, NULL);
	return make_stamp(version->source, find_entry(version, version->source)->clock);
}

int64_t
qdb_version_counter(const QdbRowVersion *version, uint32_t counter)
{
	uint64_t	sum = 0;

	for (uint32_t i = 0; i < version->nentries; i++)
		sum += version->entries[i].added.sums[counter] - version->entries[i].canceled.sums[counter];
	return (int64_t) sum;
}

void
qdb_version_empty(QdbRowVersion *version, uint32_t ncounters)
{
	version->live = false;
	version->delete_wins = false;
	version->source[0] = '\0';
	version->ncounters = ncounters;
	version->nentries = 0;
}

void
qdb_version_initial(QdbRowVersion *version, const char *region, int64_t clock,
					uint32_t ncounters, const int64_t *counters)
{
	qdb_version_empty(version, ncounters);
	version->live = true;
	make_entry(version, region)->clock = clock;
	if (ncounters > 0)
	{
		QdbTotals  *totals = &make_entry(version, "")->added;

		totals->clock = 1;
		for (uint32_t i = 0; i < ncounters; i++)
			totals->sums[i] = (uint64_t) counters[i];
	}
}

void
qdb_version_forget_writes(QdbRowVersion *version)
{
	version->live = false;
	for (uint32_t i = 0; i < version->nentries; i++)
		version->entries[i].clock = version->entries[i].deleted = 0;
}

void
qdb_version_set_delete_wins(QdbRowVersion *version, bool delete_wins)
{
	QdbWriteStamp winner;

	if (version->delete_wins == delete_wins)
		return;
	winner = qdb_version_winner(version);
	version->delete_wins = delete_wins;
	strcpy(version->source, winner.region);
	for (uint32_t i = 0; i < version->nentries; i++)
	{
		QdbRegionEntry *entry = &version->entries[i];

		entry->deleted = delete_wins && !version->live && strcmp(entry->region, winner.region) == 0 ? winner.clock : 0;
	}
}

void
qdb_version_forget_totals(QdbRowVersion *version, uint32_t ncounters)
{
	version->ncounters = ncounters;
	for (uint32_t i = 0; i < version->nentries; i++)
		version->entries[i].added = version->entries[i].canceled = no_entry.added;
}

/* A name that leaves no room for the suffix is cut, by up to three more bytes if it ends within a character. */
bool
qdb_writer_is_of(const char *writer, const char *region)
{
	size_t		length = strlen(writer);
	size_t		stem = length - QDB_WRITER_SUFFIX_LENGTH;

	if (length <= QDB_WRITER_SUFFIX_LENGTH || writer[stem] != '#' || strcmp(writer, region) == 0)
		return strcmp(writer, region) == 0;
	return strncmp(writer, region, stem) == 0 && (region[stem] == '\0' || length + 4 >= QDB_NAME_SIZE);
}

static void
cancel_totals(QdbRowVersion *version)
{
	for (uint32_t i = 0; i < version->nentries; i++)
		version->entries[i].canceled = version->entries[i].added;
}

bool
qdb_version_restart(QdbRowVersion *version, const char *region, int64_t clock, int64_t now, const int64_t *counters)
{
	QdbRegionEntry *own;

	if (!version->live)
		cancel_totals(version);
	for (uint32_t i = 0; i < version->nentries; i++)
		version->entries[i].clock = version->entries[i].deleted;
	if ((own = make_entry(version, region)) == NULL)
		return false;
	own->clock = clock;
	strcpy(version->source, region);
	version->live = true;
	return qdb_version_count(version, region, now, counters);
}

bool
qdb_version_write(QdbRowVersion *version, const char *region, int64_t now, bool live)
{
	int64_t		greatest = greatest_write(version).clock;
	QdbRegionEntry *own = make_entry(version, region);

	if (own == NULL)
		return false;
	own->clock = clock_after(QDB_KEEPS(QDB_MERGE_CLOCK_ABOVE, true) ? greatest : own->clock, now);
	if (live && !version->live)
		cancel_totals(version);
	version->live = live;
	strcpy(version->source, region);
	if (version->delete_wins && !live)
		own->deleted = own->clock;
	return true;
}

bool
qdb_version_count(QdbRowVersion *version, const char *region, int64_t now, const int64_t *counters)
{
	QdbRegionEntry *own = NULL;

	for (uint32_t i = 0; i < version->ncounters; i++)
	{
		uint64_t	difference = (uint64_t) counters[i] - (uint64_t) qdb_version_counter(version, i);

		if (difference == 0)
			continue;
		if (own == NULL && (own = make_entry(version, region)) == NULL)
			return false;
		own->added.sums[i] += difference;
	}
	if (own != NULL)
		own->added.clock = clock_after(own->added.clock, now);
	return true;
}

/* Keep the later totals.  Only initial values can differ under one clock. */
static bool
merge_totals(QdbTotals *local, const QdbTotals *incoming, uint32_t ncounters)
{
	uint32_t	i = 0;

	if (incoming->clock < local->clock)
		return false;
	if (incoming->clock == local->clock)
	{
		while (i < ncounters && incoming->sums[i] == local->sums[i])
			i++;
		if (i == ncounters || (int64_t) incoming->sums[i] < (int64_t) local->sums[i])
			return false;
	}
	*local = *incoming;
	return true;
}

/* The latest increment of the live version that the deleted one lacks. */
static QdbWriteStamp
unseen_increment(const QdbRowVersion *live, const QdbRowVersion *deleted)
{
	const QdbRegionEntry *latest = &no_entry;

	for (uint32_t i = 0; i < live->nentries; i++)
	{
		const QdbRegionEntry *entry = &live->entries[i];

		if (entry->region[0] != '\0' && entry->added.clock > latest->added.clock &&
			entry->added.clock > find_entry(deleted, entry->region)->added.clock)
			latest = entry;
	}
	return make_stamp(latest->region, latest->added.clock);
}

/*
 * If deletes win, the clocks decide only between two rows that have seen the same
 * deletes.  Correct the result for all other cases.
 */
static void
judge_deletes(const QdbRowVersion *local, const QdbRowVersion *incoming, QdbMergeResult *result)
{
	QdbWriteStamp ours = qdb_version_winner(local);
	QdbWriteStamp theirs = qdb_version_winner(incoming);
	QdbWriteStamp we_missed = greatest_delete(incoming, local);
	QdbWriteStamp they_missed = greatest_delete(local, incoming);
	bool		ours_stays = local->live && we_missed.clock == 0;
	bool		theirs_stays = incoming->live && they_missed.clock == 0;
	bool		wins = theirs_stays || (local->live && !ours_stays);

	if (ours_stays && theirs_stays)
		return;
	result->incoming_wins = wins;
	result->same_write = false;
	result->concurrent = wins ? local->live && !has_seen(incoming, &ours) : incoming->live && !has_seen(local, &theirs);
	result->loser = !result->concurrent ? make_stamp("", 0) : wins ? ours : theirs;
	if (ours_stays || theirs_stays)
	{
		result->winner = wins ? theirs : ours;
		return;
	}
	result->winner = wins ? we_missed : incoming->live ? they_missed : ours;
	result->both_lose = QDB_KEEPS(QDB_DELETE_BOTH_LOSE, local->live && incoming->live);
	if (QDB_KEEPS(QDB_DELETE_BOTH_REPORTED, result->both_lose))
	{
		result->second_loser = theirs;
		result->second_winner = they_missed;
	}
}

/* Decide between the two versions, before they are merged. */
static void
judge(const QdbRowVersion *local, const QdbRowVersion *incoming, QdbMergeResult *result)
{
	QdbWriteStamp ours = qdb_version_winner(local);
	QdbWriteStamp theirs = qdb_version_winner(incoming);
	bool		known = has_seen(local, &theirs);
	bool		wins = !known && (!QDB_KEEPS(QDB_MERGE_GREATEST_WINS, true) || is_greater(&theirs, &ours));

	if (!QDB_KEEPS(QDB_MERGE_KEEP_DELETED, true) && !local->live)
		wins = true;
	memset(result, 0, sizeof(*result));
	result->incoming_wins = wins;
	result->concurrent = !known && (QDB_KEEPS(QDB_MERGE_VECTOR, true) ? !has_seen(incoming, &ours) : !wins);
	result->same_write = ours.clock == theirs.clock && strcmp(ours.region, theirs.region) == 0;
	result->initial_differs = memcmp(find_entry(local, "")->added.sums, find_entry(incoming, "")->added.sums,
									 local->ncounters * sizeof(uint64_t)) != 0;
	result->winner = wins ? theirs : ours;
	if (result->concurrent)
		result->loser = wins ? ours : theirs;
	if (QDB_KEEPS(QDB_DELETE_WINS, local->delete_wins))
		judge_deletes(local, incoming, result);
	if (result->incoming_wins && local->live && !incoming->live)
		result->lost_increment = unseen_increment(local, incoming);
	else if (!result->incoming_wins && !local->live && incoming->live)
		result->lost_increment = unseen_increment(incoming, local);
}

/*
 * A region's totals can wrap around while the counter does not, so they prove nothing.  But the merged value is
 * ours + theirs - common, where "common" is the value of what both sides had.  If the merged value has wrapped around,
 * solving that for "common" gives a value out of range.  Two overflows on the way cancel each other.
 */
static bool
has_wrapped(int64_t ours, int64_t theirs, int64_t merged)
{
	int64_t		sum;
	int64_t		common;
	bool		first = __builtin_add_overflow(ours, theirs, &sum);

	return first != __builtin_sub_overflow(sum, merged, &common);
}

bool
qdb_version_merge(QdbRowVersion *local, const QdbRowVersion *incoming, QdbMergeResult *result)
{
	int64_t		before[QDB_MAX_COUNTERS];

	for (uint32_t i = 0; i < local->ncounters; i++)
		before[i] = qdb_version_counter(local, i);
	judge(local, incoming, result);
	for (uint32_t i = 0; i < incoming->nentries; i++)
	{
		const QdbRegionEntry *theirs = &incoming->entries[i];
		QdbRegionEntry *ours = make_entry(local, theirs->region);

		if (ours == NULL)
			return false;
		if (theirs->clock > ours->clock)
		{
			ours->clock = theirs->clock;
			result->changed = true;
		}
		if (theirs->deleted > ours->deleted && (QDB_KEEPS(QDB_DELETE_ALL_KEPT, true) || result->incoming_wins))
		{
			ours->deleted = theirs->deleted;
			result->changed = true;
		}
		if (QDB_KEEPS(QDB_MERGE_REGION_TOTALS, true) || result->incoming_wins)
		{
			result->changed |= merge_totals(&ours->added, &theirs->added, local->ncounters);
			result->changed |= merge_totals(&ours->canceled, &theirs->canceled, local->ncounters);
		}
	}
	if (result->incoming_wins)
	{
		local->live = incoming->live && !result->both_lose;
		strcpy(local->source, incoming->source);
		result->changed = true;
	}
	for (uint32_t i = 0; i < local->ncounters && local->live; i++)
		result->overflows |= has_wrapped(before[i], qdb_version_counter(incoming, i), qdb_version_counter(local, i));
	return true;
}

/* The limit leaves room for every later write. */
static void
walk_clock(QdbWalker *w, int64_t *clock)
{
	qdb_walk_i64(w, clock);
	w->bad |= *clock < 0 || *clock > INT64_MAX / 2;
}

static void
walk_totals(QdbWalker *w, QdbTotals *totals, uint32_t ncounters)
{
	if (ncounters == 0)
		return;
	walk_clock(w, &totals->clock);
	for (uint32_t i = 0; i < ncounters && totals->clock != 0; i++)
		qdb_walk_u64(w, &totals->sums[i]);
}

static void
walk_version(QdbWalker *w, void *fields)
{
	QdbRowVersion *version = fields;
	uint8_t		format = version->delete_wins ? QDB_DELETE_WINS_FORMAT : QDB_ROW_VERSION_FORMAT;
	uint32_t	ncounters;
	uint32_t	nentries;
	bool		written = false;

	qdb_walk_u8(w, &format);
	if (!w->writing)
		version->delete_wins = format == QDB_DELETE_WINS_FORMAT;
	qdb_walk_bool(w, &version->live);
	if (version->delete_wins && version->live)
		qdb_walk_text(w, version->source, sizeof(version->source));
	ncounters = qdb_walk_short_count(w, &version->ncounters, QDB_MAX_COUNTERS);
	nentries = qdb_walk_short_count(w, &version->nentries, QDB_MAX_ROW_REGIONS);
	for (uint32_t i = 0; i < nentries; i++)
	{
		QdbRegionEntry *entry = &version->entries[i];

		if (!w->writing)
			*entry = no_entry;
		qdb_walk_text(w, entry->region, sizeof(entry->region));
		walk_clock(w, &entry->clock);
		if (version->delete_wins)
			walk_clock(w, &entry->deleted);
		w->bad |= entry->deleted > entry->clock;
		walk_totals(w, &entry->added, ncounters);
		walk_totals(w, &entry->canceled, ncounters);
		w->bad |= i > 0 && strcmp(entry[-1].region, entry->region) >= 0;
		written |= entry->clock > 0;
	}
	w->bad |= (format != QDB_ROW_VERSION_FORMAT && format != QDB_DELETE_WINS_FORMAT) || !written;
	w->bad = w->bad || (version->delete_wins && qdb_version_winner(version).clock == 0);
}

bool
qdb_version_encode(const QdbRowVersion *version, uint8_t *buf, uint32_t *len)
{
	return qdb_encode(walk_version, version, buf, len);
}

/* Unused entries are not cleared; this runs for every row. */
bool
qdb_version_decode(const uint8_t *buf, uint32_t len, QdbRowVersion *version)
{
	return qdb_decode(walk_version, buf, len, version, offsetof(QdbRowVersion, entries));
}
