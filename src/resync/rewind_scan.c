/*-------------------------------------------------------------------------
 *
 * rewind_scan.c
 *		What this node's own WAL past the fork has changed.
 *
 * Only pages named by records past the fork have to be fetched.  One that was changed
 * before it, and not after, can differ from the common past in nothing but hint bits of
 * transactions that committed past the fork: either a record past the fork says so
 * (wal_log_hints), or the page was dirty already, and then replay from the checkpoint restores
 * it from its image.  On a node that was a standby a restartpoint may write such a page
 * later, so there the start of replay goes back before all transactions that were in
 * progress at the control file's redo point.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/transam.h"
#include "access/xact.h"
#include "access/xlog.h"
#include "access/xlog_internal.h"
#include "access/xlogrecovery.h"
#include "base/datadir/floor.h"
#include "failover/failover.h"
#include "failover/file_changes.h"
#include "resync/rewind.h"
#include "miscadmin.h"

#define SHOW_BYTES	(1024 * 1024)

static QdbWalPath *
path_of(TimeLineID timeline)
{
	QdbWalPath *path = qdb_local_wal_path(timeline);

	if (path == NULL)
		qdb_rewind_impossible("could not read the history of timeline %u", timeline);
	return path;
}

/*
 * No grant describes the timelines that are older than the cluster, so a node
 * on one of them is rewound even if it is only behind.  It then needs the
 * source's WAL from the end of its own.
 */
static void
move_fork_to_own_end(QdbRewind *rewind, const QdbHistory *source)
{
	XLogRecPtr	end = qdb_last_record_end(rewind->own_path, rewind->own.checkPoint, PG_UINT64_MAX);

	if (end == InvalidXLogRecPtr)
		qdb_rewind_impossible("the checkpoint at %X/%X is no longer available", LSN_FORMAT_ARGS(rewind->own.checkPoint));
	if (end >= rewind->fork)
		return;
	rewind->fork = end;
	for (int i = 0; i < source->nparts && source->parts[i].begin < end; i++)
		rewind->fork_timeline = source->parts[i].timeline;
}

/* The histories are compared by the numbers of their timelines. */
static void
refuse_namesake(const QdbRewind *rewind)
{
	QdbEndOfWal end;
	char		why[QDB_REASON_SIZE];

	if (!qdb_end_of_wal_again(rewind->state, &end, why))
		ereport(ERROR, (errmsg("%s", why)));
	if (qdb_replayed_namesake(rewind->state, rewind->grant, &end))
		qdb_rewind_impossible("this node and the primary have different timelines with the number %u", end.replayed_timeline);
}

void
qdb_rewind_find_fork(QdbRewind *rewind)
{
	const QdbHistory *source = &rewind->history;
	TimeLineID	replayed;

	refuse_namesake(rewind);
	(void) GetXLogReplayRecPtr(&replayed);
	rewind->own_timeline = qdb_newest_timeline(replayed);
	rewind->own_path = path_of(rewind->own_timeline);
	if (!qdb_rewind_fork(rewind->own_path->history.parts, rewind->own_path->history.nparts,
						 source->parts, source->nparts, &rewind->fork_timeline, &rewind->fork))
		qdb_rewind_impossible("timeline %u has no common ancestor with the primary's timeline %u",
							  rewind->own_timeline, rewind->welcome.timeline);
	/* I10: the fork is one that the promised epoch's history names. */
	if (rewind->fork_timeline != rewind->welcome.timeline)
	{
		XLogRecPtr	limit;

		if (rewind->fork_timeline >= rewind->state->grants[0].timeline &&
			(!qdb_history_limit(rewind->state, rewind->grant, rewind->fork_timeline, &limit) ||
			 limit < rewind->fork))
			qdb_rewind_impossible("switch point %X/%X of timeline %u is not in the history of epoch "
								  UINT64_FORMAT, LSN_FORMAT_ARGS(rewind->fork),
								  rewind->fork_timeline, rewind->epoch);
	}
	rewind->source_fork = rewind->fork;
	if (rewind->fork_timeline < rewind->state->grants[0].timeline)
		move_fork_to_own_end(rewind, source);
	for (int i = 0; i < source->nparts - 1; i++)
	{
		if (source->parts[i].timeline == rewind->fork_timeline)
			rewind->source_fork = source->parts[i].end;
	}
}

/* The greatest transaction id with these low bits that is before next. */
static uint64
full_xid(TransactionId xid, FullTransactionId next)
{
	uint64		epoch = EpochFromFullTransactionId(next);

	if (xid > XidFromFullTransactionId(next) && epoch > 0)
		epoch--;
	return epoch << 32 | xid;
}

/* Did this node write the WAL past the fork itself, as primary? */
static bool
was_primary(const QdbRewind *rewind)
{
	TimeLineID	timeline = rewind->own_timeline;
	const QdbGrant *grant;

	for (int i = 0; i < rewind->own_path->history.nparts; i++)
	{
		if (rewind->own_path->history.parts[i].end > rewind->fork)
		{
			timeline = rewind->own_path->history.parts[i].timeline;
			break;
		}
	}
	grant = qdb_grant_of_timeline(rewind->state, timeline);
	return grant != NULL && grant->holder == rewind->self.member &&
		timeline == rewind->own_timeline;
}

/* A checkpoint record that replay may start at? */
static bool
take_checkpoint(QdbRewind *rewind, XLogReaderState *reader, const QdbRewindLimits *limits)
{
	uint8		info = XLogRecGetInfo(reader) & ~XLR_INFO_MASK;
	QdbCheckpointView view;
	CheckPoint	checkpoint;

	if (XLogRecGetRmid(reader) != RM_XLOG_ID ||
		(info != XLOG_CHECKPOINT_SHUTDOWN && info != XLOG_CHECKPOINT_ONLINE) ||
		XLogRecGetDataLen(reader) < sizeof(checkpoint))
		return false;
	memcpy(&checkpoint, XLogRecGetData(reader), sizeof(checkpoint));
	view.end = reader->EndRecPtr;
	view.redo = checkpoint.redo;
	view.full_page_writes = checkpoint.fullPageWrites;
	view.next_xid = U64FromFullTransactionId(checkpoint.nextXid);
	if (!qdb_rewind_may_start(&view, limits))
		return false;
	rewind->checkpoint = checkpoint;
	rewind->checkpoint_lsn = reader->ReadRecPtr;
	return true;
}

/* Walks back from the newest record that could do. */
void
qdb_rewind_find_checkpoint(QdbRewind *rewind)
{
	XLogReaderState *reader = qdb_wal_reader(rewind->own_path);
	QdbRewindLimits limits = {
		.fork = rewind->fork,
		.own_redo = rewind->own.checkPointCopy.redo,
		.source_redo = rewind->source.checkPointCopy.redo
	};
	XLogRecPtr	position = rewind->own.checkPoint;
	char	   *message;

	if (!was_primary(rewind) && TransactionIdIsNormal(rewind->own.checkPointCopy.oldestActiveXid))
		limits.oldest_xid = full_xid(rewind->own.checkPointCopy.oldestActiveXid,
									 rewind->own.checkPointCopy.nextXid);
	if (position >= rewind->fork)
		position = qdb_record_start(rewind->fork);
	for (;;)
	{
		CHECK_FOR_INTERRUPTS();
		XLogBeginRead(reader, position);
		if (XLogReadRecord(reader, &message) == NULL)
			qdb_rewind_impossible("WAL at %X/%X, before switch point %X/%X, is no longer available",
								  LSN_FORMAT_ARGS(position), LSN_FORMAT_ARGS(rewind->fork));
		if (take_checkpoint(rewind, reader, &limits))
			break;
		position = XLogRecGetPrev(reader);
		if (position == InvalidXLogRecPtr)
			qdb_rewind_impossible("no checkpoint before switch point %X/%X is available",
								  LSN_FORMAT_ARGS(rewind->fork));
	}
	XLogBeginRead(reader, rewind->checkpoint.redo);
	if (XLogReadRecord(reader, &message) == NULL)
		qdb_rewind_impossible("WAL at redo point %X/%X is no longer available",
							  LSN_FORMAT_ARGS(rewind->checkpoint.redo));
	qdb_wal_reader_free(reader);
}

/* ---- the map ---- */

static QdbDivergedRelation *
note_relation(QdbRewind *rewind, const RelFileLocator * node)
{
	bool		found;
	QdbDivergedRelation *relation = hash_search(rewind->relations, node, HASH_ENTER, &found);

	if (!found)
	{
		relation->recreated = false;
		relation->cut = InvalidBlockNumber;
	}
	return relation;
}

static void
note_block(QdbRewind *rewind, const RelFileLocator * node, BlockNumber block)
{
	QdbSegmentKey key;
	QdbDivergedSegment *segment;
	uint32		bit = block % RELSEG_SIZE;
	bool		found;

	memset(&key, 0, sizeof(key));
	key.node = *node;
	key.segment = block / RELSEG_SIZE;
	segment = hash_search(rewind->segments, &key, HASH_ENTER, &found);
	if (!found)
		segment->bits = palloc0(RELSEG_SIZE / 8);
	segment->bits[bit / 8] |= 1 << bit % 8;
}

static void
note_change(const QdbFileChange *change, void *arg)
{
	QdbRewind  *rewind = arg;
	QdbDivergedRelation *relation;

	if (change->kind == QDB_DATABASE_CREATED || change->kind == QDB_DATABASE_DROPPED)
	{
		QdbDatabaseKey key = {change->locator.spcOid, change->locator.dbOid};

		(void) hash_search(rewind->databases, &key, HASH_ENTER, NULL);
		return;
	}
	relation = note_relation(rewind, &change->locator);
	if (!change->main_fork)
		return;
	if (change->kind == QDB_BLOCK_WRITTEN)
		note_block(rewind, &change->locator, change->block);
	else if (change->kind == QDB_RELATION_TRUNCATED)
		relation->cut = Min(relation->cut, change->block);
	else
		relation->recreated = true; /* or dropped, which replay may still do: it is fetched, whatever is here now */
}

/* Records that matter otherwise than by their changes of relation files. */
static void
note_special(QdbRewind *rewind, XLogReaderState *record)
{
	RmgrId		rmid = XLogRecGetRmid(record);
	uint8		info = XLogRecGetInfo(record) & ~XLR_INFO_MASK;
	char	   *data = XLogRecGetData(record);

	rewind->changed_maps |= rmid == RM_RELMAP_ID || rmid == RM_DBASE_ID;
	if (rmid == RM_XLOG_ID && info == XLOG_FPW_CHANGE)
	{
		bool		on;

		memcpy(&on, data, sizeof(on));
		if (!on)
			qdb_rewind_impossible("full_page_writes was turned off after the timeline switch point");
	}
	else if (rmid != RM_DBASE_ID && rmid != RM_SMGR_ID && rmid != RM_XACT_ID &&
			 (XLogRecGetInfo(record) & XLR_SPECIAL_REL_UPDATE) != 0)
		qdb_rewind_impossible("WAL record at %X/%X modifies relation files in an unrecognized way",
							  LSN_FORMAT_ARGS(record->ReadRecPtr));
}

static HTAB *
make_table(const char *name, Size key, Size entry)
{
	HASHCTL		ctl = {.keysize = key,.entrysize = entry,.hcxt = CurrentMemoryContext};

	return hash_create(name, 256, &ctl, HASH_ELEM | HASH_BLOBS | HASH_CONTEXT);
}

/* How much of it is read, of what startup has replayed. */
static void
show_scanned(const QdbRewind *rewind)
{
	XLogRecPtr	replayed = GetXLogReplayRecPtr(NULL);
	uint64		total = replayed > rewind->fork ? replayed - rewind->fork : 0;
	uint64		done = rewind->own_end - rewind->fork;

	qdb_set_progress(QDB_REWIND_SCAN, done, Max(done, total));
}

/* WAL past the end of its timeline was discarded without being replayed. */
static void
require_wal(const QdbRewind *rewind, TimeLineID timeline, XLogRecPtr position)
{
	const QdbTimelinePart *part = qdb_history_find(&rewind->own_path->history, timeline);

	if (part != NULL && rewind->own_end < Min(position, part->end))
		qdb_rewind_impossible("this node had WAL up to %X/%X, but its WAL is only readable up to %X/%X",
							  LSN_FORMAT_ARGS(position), LSN_FORMAT_ARGS(rewind->own_end));
}

/* Records after a damaged one may have changed pages that the rewind would not fetch. */
static void
require_true_end(const QdbRewind *rewind)
{
	TimeLineID	timeline;
	XLogRecPtr	flushed;

	if (rewind->own_path->read_error != 0)
		qdb_rewind_impossible("could not read this node's WAL: %s", strerror(rewind->own_path->read_error));
	require_wal(rewind, rewind->own.minRecoveryPointTLI, rewind->own.minRecoveryPoint);
	if (qdb_read_floor(&timeline, &flushed))
		require_wal(rewind, timeline, flushed);
	else if (errno != 0)
		ereport(ERROR, (errcode_for_file_access(), errmsg("could not read file \"%s\": %m", QDB_FLOOR_FILE)));
}

/* From the fork to the true end: startup may still replay what it has not yet. */
void
qdb_rewind_scan(QdbRewind *rewind)
{
	XLogReaderState *reader = qdb_wal_reader(rewind->own_path);
	XLogRecPtr	shown = rewind->fork;

	rewind->relations = make_table("diverged relations", sizeof(RelFileLocator), sizeof(QdbDivergedRelation));
	rewind->segments = make_table("diverged blocks", sizeof(QdbSegmentKey), sizeof(QdbDivergedSegment));
	rewind->databases = make_table("new databases", sizeof(QdbDatabaseKey), sizeof(QdbDatabaseKey));
	rewind->lost.lost = qdb_lost_begin();
	rewind->own_end = rewind->fork;
	XLogBeginRead(reader, qdb_record_start(rewind->fork));
	while (qdb_read_record(reader, PG_UINT64_MAX))
	{
		note_special(rewind, reader);
		qdb_visit_file_changes(reader, note_change, rewind);
		qdb_lost_count(rewind->lost.lost, reader);
		rewind->own_end = reader->EndRecPtr;
		if (rewind->own_end - shown >= SHOW_BYTES)
		{
			shown = rewind->own_end;
			show_scanned(rewind);
		}
	}
	qdb_wal_reader_free(reader);
	require_true_end(rewind);
	if (rewind->own_end < GetXLogReplayRecPtr(NULL))
		qdb_rewind_impossible("this node has replayed WAL up to %X/%X, but its WAL is only readable up to %X/%X",
							  LSN_FORMAT_ARGS(GetXLogReplayRecPtr(NULL)), LSN_FORMAT_ARGS(rewind->own_end));
}
