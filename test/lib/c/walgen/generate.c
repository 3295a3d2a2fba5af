/*
 * generate.c
 *		Generate the timelines and grants of a cluster in memory.
 */
#include "walgen.h"

#include "access/xlogrecord.h"
#include "common/pg_prng.h"
#include "replication/message.h"

#define EPOCH_PREFIX	"quantadb epoch"
#define HEADERS			(SizeOfXLogRecord + SizeOfXLogRecordDataHeaderLong)

static const char *const place_names[PLACES] = {
	"in a page", "before a page", "at a page", "after a page", "before a segment", "at a segment",
	"after a segment", "after a switch", "after a long record"
};
static const char *const past_names[PASTS] = {"one", "two", "skipped", "empty", "three"};
static const char *const future_names[FUTURES] = {"none", "at the end", "ahead", "behind", "from the parent"};
static const char *const tail_names[TAILS] = {
	"none", "half a record", "torn write", "unopened timeline", "half a first segment", "promoted by hand"
};

static Wal *made;
static pg_prng_state prng;

static int
choose(int n)
{
	return pg_prng_uint64_range(&prng, 0, n - 1);
}

static int
header_size(XLogRecPtr page)
{
	return page % SEGMENT == 0 ? SizeOfXLogLongPHD : SizeOfXLogShortPHD;
}

static void
begin_page(Timeline *timeline, uint32 remaining)
{
	XLogLongPageHeader header = (XLogLongPageHeader) (timeline->bytes + (timeline->end - made->base));

	if (timeline->end >= made->base + (MAX_SEGMENTS - 2) * SEGMENT)
		elog(ERROR, "generated WAL is too long");
	header->std.xlp_magic = XLOG_PAGE_MAGIC;
	header->std.xlp_info = remaining > 0 ? XLP_FIRST_IS_CONTRECORD : 0;
	header->std.xlp_tli = timeline->id;
	header->std.xlp_pageaddr = timeline->end;
	header->std.xlp_rem_len = remaining;
	if (timeline->end % SEGMENT == 0)
	{
		header->std.xlp_info |= XLP_LONG_HEADER;
		header->xlp_sysid = GetSystemIdentifier();
		header->xlp_seg_size = wal_segment_size;
		header->xlp_xlog_blcksz = XLOG_BLCKSZ;
	}
	timeline->end += header_size(timeline->end);
}

static void
add_record(Timeline *timeline, RmgrId rmid, uint8 info, const void *data, uint32 length)
{
	uint32		total = length > 0 ? HEADERS + length : SizeOfXLogRecord;
	char	   *bytes = palloc0(total);
	XLogRecord *record = (XLogRecord *) bytes;

	record->xl_tot_len = total;
	record->xl_prev = timeline->nrecords > 0 ? timeline->starts[timeline->nrecords - 1] : made->base - 64;
	record->xl_info = info;
	record->xl_rmid = rmid;
	if (length > 0)
	{
		bytes[SizeOfXLogRecord] = (char) XLR_BLOCK_ID_DATA_LONG;
		memcpy(bytes + SizeOfXLogRecord + 1, &length, sizeof(length));
		memcpy(bytes + HEADERS, data, length);
	}
	INIT_CRC32C(record->xl_crc);
	COMP_CRC32C(record->xl_crc, bytes + SizeOfXLogRecord, total - SizeOfXLogRecord);
	COMP_CRC32C(record->xl_crc, bytes, offsetof(XLogRecord, xl_crc));
	FIN_CRC32C(record->xl_crc);

	if (timeline->end % XLOG_BLCKSZ == 0)
		begin_page(timeline, 0);
	timeline->starts[timeline->nrecords] = timeline->end;
	for (uint32 done = 0, n; done < total; done += n)
	{
		if (timeline->end % XLOG_BLCKSZ == 0)
			begin_page(timeline, total - done);
		n = Min(total - done, XLOG_BLCKSZ - timeline->end % XLOG_BLCKSZ);
		memcpy(timeline->bytes + (timeline->end - made->base), bytes + done, n);
		timeline->end += n;
	}
	timeline->end = TYPEALIGN64(rmid == RM_XLOG_ID && info == XLOG_SWITCH ? SEGMENT : MAXIMUM_ALIGNOF, timeline->end);
	timeline->ends[timeline->nrecords++] = timeline->end;
	pfree(bytes);
}

static void
add_filler(Timeline *timeline, uint32 length)
{
	uint64	   *data = palloc(length + sizeof(uint64));
	uint64		value = pg_prng_uint64(&prng);

	for (uint32 i = 0; i <= length / sizeof(uint64); i++)
		data[i] = value * (i + 1);
	add_record(timeline, RM_XLOG_ID, XLOG_NOOP, data, length);
	pfree(data);
}

static void
fill_to(Timeline *timeline, XLogRecPtr end)
{
	uint32		length = end - timeline->end - HEADERS - choose(MAXIMUM_ALIGNOF);

	for (XLogRecPtr page = TYPEALIGN64(XLOG_BLCKSZ, timeline->end); page < end; page += XLOG_BLCKSZ)
		length -= header_size(page);
	add_filler(timeline, length);
}

/* Adds records, the last of which ends at the next such place. */
static Point
advance(Timeline *timeline, Place place)
{
	XLogRecPtr	boundary;

	add_filler(timeline, 1 + choose(1500));
	boundary = TYPEALIGN64(place < BEFORE_SEGMENT ? XLOG_BLCKSZ : SEGMENT, timeline->end + 256);
	if (place == BEFORE_PAGE || place == BEFORE_SEGMENT)
		fill_to(timeline, boundary - 8);	/* splits the header of the next record */
	else if (place == AT_PAGE || place == AT_SEGMENT)
		fill_to(timeline, boundary);
	else if (place == AFTER_PAGE || place == AFTER_SEGMENT)
		fill_to(timeline, boundary + header_size(boundary) + 8);
	else if (place == AFTER_SWITCH)
		add_record(timeline, RM_XLOG_ID, XLOG_SWITCH, NULL, 0);
	else if (place == AFTER_LONG_RECORD)
		fill_to(timeline, boundary + SEGMENT + XLOG_BLCKSZ + 2000);
	return (Point) {timeline->id, timeline->end};
}

static void
add_grant(TimeLineID id, Point fork)
{
	QdbState   *state = &made->state;

	made->grant = &state->grants[state->ngrants++];
	*made->grant = (QdbGrant) {.epoch = ++state->epoch,.timeline = id,.parent_timeline = fork.timeline,
	.fork = fork.lsn,.holder = 2,.incarnation = 2,.boot = 1};
	state->greatest_timeline = id;
}

static void
open_epoch(Timeline *timeline)
{
	xl_logical_message header = {.prefix_size = sizeof(EPOCH_PREFIX),.message_size = sizeof(xl_qdb_epoch)};
	xl_qdb_epoch epoch = {QDB_EPOCH_FORMAT, timeline->id, made->grant->epoch, 2, 1, 0};
	char		data[SizeOfLogicalMessage + sizeof(EPOCH_PREFIX) + sizeof(epoch)];

	memcpy(data, &header, SizeOfLogicalMessage);
	memcpy(data + SizeOfLogicalMessage, EPOCH_PREFIX, sizeof(EPOCH_PREFIX));
	memcpy(data + SizeOfLogicalMessage + sizeof(EPOCH_PREFIX), &epoch, sizeof(epoch));
	add_record(timeline, RM_LOGICALMSG_ID, XLOG_LOGICAL_MESSAGE, data, sizeof(data));
	timeline->opened = timeline->end;
	made->grant->opened = true;
}

static char *
extend_history(const char *history, Point fork)
{
	return psprintf("%s%s%u\t%X/%X\tno recovery target specified\n", history, history[0] != '\0' ? "\n" : "",
					fork.timeline, LSN_FORMAT_ARGS(fork.lsn));
}

/* What PostgreSQL's promotion writes. */
static void
branch(Timeline *timeline, TimeLineID id, Point fork)
{
	const Timeline *parent = &made->timelines[fork.timeline];
	xl_end_of_recovery record = {.ThisTimeLineID = id,.PrevTimeLineID = fork.timeline};

	*timeline = *parent;
	timeline->id = id;
	timeline->parent = fork.timeline;
	timeline->begin = timeline->end = fork.lsn;
	timeline->history = extend_history(parent->history, fork);
	timeline->bytes = calloc(MAX_SEGMENTS, SEGMENT);
	memcpy(timeline->bytes, parent->bytes, fork.lsn - made->base);
	while (timeline->ends[timeline->nrecords - 1] > fork.lsn)
		timeline->nrecords--;
	add_record(timeline, RM_XLOG_ID, XLOG_END_OF_RECOVERY, &record, sizeof(record));
}

static Timeline *
fail_over(Point fork)
{
	TimeLineID	id = made->state.greatest_timeline + 1;

	add_grant(id, fork);
	branch(&made->timelines[id], id, fork);
	open_epoch(&made->timelines[id]);
	return &made->timelines[id];
}

/* Returns the node's own timeline. */
static Timeline *
generate_past(Past past, Place place)
{
	Timeline   *timeline = &made->timelines[1];
	Point		fork;

	*timeline = (Timeline) {.id = 1,.begin = made->base,.end = made->base,.history = ""};
	timeline->bytes = calloc(MAX_SEGMENTS, SEGMENT);
	made->checkpoint.redo = made->base + SizeOfXLogLongPHD;
	made->checkpoint.ThisTimeLineID = made->checkpoint.PrevTimeLineID = 1;
	made->checkpoint.fullPageWrites = true;
	add_record(timeline, RM_XLOG_ID, XLOG_CHECKPOINT_ONLINE, &made->checkpoint, sizeof(CheckPoint));
	made->first = (Point) {1, timeline->end};
	add_grant(1, (Point) {0, timeline->end});
	open_epoch(timeline);
	if (past == ONE_TIMELINE)
		return timeline;
	if (past == THREE_TIMELINES)
		timeline = fail_over(advance(timeline, choose(AFTER_LONG_RECORD)));
	fork = advance(timeline, place);
	if (past == SKIPPED_TIMELINE || past == EMPTY_TIMELINE)
		add_grant(2, fork);
	timeline = fail_over(fork);
	if (past == EMPTY_TIMELINE)
	{
		made->timelines[2].history = timeline->history;
		timeline->history = extend_history(timeline->history, (Point) {2, fork.lsn});
	}
	return timeline;
}

static void
generate_future(Timeline *own, Place cut_place, Place end_place)
{
	Point		cut = advance(own, cut_place);
	Point		ahead;

	made->common = made->end = advance(own, end_place);
	add_filler(own, 2 * XLOG_BLCKSZ);
	ahead = advance(own, IN_PAGE);
	if (made->tail == UNOPENED_TIMELINE || made->tail == PROMOTED_BY_HAND)
		branch(&made->extra, own->id + 1, made->end);
	if (made->tail == UNOPENED_TIMELINE)
		add_grant(own->id + 1, made->end);
	if (made->future == FORK_BEHIND)
		made->common = cut;
	if (made->future == FORK_FROM_PARENT)
		made->common = (Point) {own->parent, own->begin};
	if (made->future != SAME_PRIMARY)
		advance(fail_over(made->future == FORK_AHEAD ? ahead : made->common), choose(PLACES));
}

static bool
is_possible(Tail tail, Future future)
{
	return !(tail == UNOPENED_TIMELINE && future == SAME_PRIMARY) &&
		!(tail == HALF_FIRST_SEGMENT && future != FORK_AT_END) && !(tail == PROMOTED_BY_HAND && future != FORK_AHEAD);
}

static Point
fork_of(TimeLineID id)
{
	return (Point) {made->timelines[id].parent, made->timelines[id].begin};
}

/*
 * Any 45 consecutive layouts combine each place with each future; the seed chooses the rest.  The caller frees the
 * bytes of the timelines.
 */
Wal *
generate_wal(int layout, uint64 seed, XLogRecPtr base)
{
	Place		fork = layout % PLACES;
	Place		cut = (layout + seed) % PLACES;
	Place		end = (2 * layout + seed / PLACES) % PLACES;
	Past		past;

	pg_prng_seed(&prng, seed * 1000 + layout);
	made = palloc0(sizeof(Wal));
	made->base = base;
	made->state.nmembers = 2;
	made->state.members[0].id = 1;
	made->state.members[1].id = 2;
	made->future = layout % FUTURES;
	past = made->future == FORK_FROM_PARENT ? 1 + choose(PASTS - 1) : choose(PASTS);
	do
		made->tail = choose(TAILS);
	while (!is_possible(made->tail, made->future));
	made->recycled = choose(2);
	made->was_primary = made->future != SAME_PRIMARY && made->tail <= TORN_WRITE && choose(2);
	generate_future(generate_past(past, fork), cut, end);
	made->replayed = choose(3) > 0 ? made->first : made->common;
	made->has_history_copy = choose(2);
	for (Point p = made->end; p.timeline != 0; p = fork_of(p.timeline))
		made->timelines[p.timeline].local_end = p.lsn;
	for (Point p = {made->grant->timeline, PG_UINT64_MAX}; p.timeline != 0; p = fork_of(p.timeline))
		made->timelines[p.timeline].limit = p.lsn;
	made->description = psprintf("timelines: %s, the last begins %s; end: %X/%X on %u, %s; tail: %s%s; "
								 "next switch point: %s, common up to %X/%X; replayed: %X/%X",
								 past_names[past], place_names[fork], LSN_FORMAT_ARGS(made->end.lsn),
								 made->end.timeline, place_names[end], tail_names[made->tail],
								 made->recycled ? ", recycled" : "", future_names[made->future],
								 LSN_FORMAT_ARGS(made->common.lsn), LSN_FORMAT_ARGS(made->replayed.lsn));
	return made;
}
