/*-------------------------------------------------------------------------
 *
 * clone_lost.c
 *		Save and report the diverged WAL that a member's clone discards.
 *
 * A member is cloned if it cannot be rewound, often because WAL is missing.
 * That can be the first part of its own diverged WAL, so the report covers
 * whatever is left.
 *
 * Process: quantadb resync.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/xlog.h"
#include "access/xlog_internal.h"
#include "access/xlogrecovery.h"
#include "base/datadir/datadir.h"
#include "failover/lost.h"
#include "miscadmin.h"
#include "resync/clone.h"
#include "server/replay.h"
#include "storage/fd.h"

/* The first record at or after the switch point, or InvalidXLogRecPtr.  Segments are removed oldest first. */
static XLogRecPtr
find_first_record(XLogReaderState *reader, XLogRecPtr fork, XLogRecPtr replayed)
{
	XLogRecPtr	from = fork;
	XLogRecPtr	first;

	while ((first = qdb_find_next_record(reader, from)) == InvalidXLogRecPtr)
	{
		from += wal_segment_size - XLogSegmentOffset(from, wal_segment_size);
		if (from >= replayed)
			break;
		CHECK_FOR_INTERRUPTS();
	}
	return first;
}

/* Counts the records from the switch point on.  Returns false if there are none. */
static bool
scan_diverged_wal(QdbLostWal *wal, QdbWalPath *own, XLogRecPtr fork, XLogRecPtr replayed)
{
	XLogReaderState *reader = qdb_wal_reader(own);
	XLogRecPtr	first = find_first_record(reader, fork, replayed);

	wal->lost = qdb_lost_begin();
	wal->start = wal->end = first == qdb_record_start(fork) ? fork : first;
	while (first != InvalidXLogRecPtr && qdb_read_record(reader, PG_UINT64_MAX))
	{
		qdb_lost_count(wal->lost, reader);
		wal->end = reader->EndRecPtr;
	}
	qdb_wal_reader_free(reader);
	if (wal->end == wal->start)
		qdb_raise_read_error(own);
	return wal->end > wal->start;
}

static const char *
save_lost(const QdbClone *clone)
{
	QdbLostWal	wal = {.epoch = clone->welcome.epoch};
	QdbWalPath *own;
	QdbHistory	source;
	TimeLineID	timeline;
	XLogRecPtr	replayed = GetXLogReplayRecPtr(&timeline);
	XLogRecPtr	fork;

	if (replayed == InvalidXLogRecPtr)
		return "";
	wal.timeline = qdb_newest_timeline(timeline);
	wal.path = own = qdb_wal_path(XLOGDIR, qdb_require_history(wal.timeline));
	if (!qdb_history_read_in(QDB_CLONE_DIR "/" XLOGDIR, clone->welcome.timeline, &source))
		ereport(ERROR, (errmsg("could not read the history of timeline %u", clone->welcome.timeline)));
	if (!qdb_rewind_fork(own->history.parts, own->history.nparts, source.parts, source.nparts, &timeline, &fork) ||
		!scan_diverged_wal(&wal, own, fork, replayed))
		return "";
	if (wal.start != fork)
		wal.remark = psprintf("incomplete: the WAL from %X/%X to %X/%X had already been removed",
							  LSN_FORMAT_ARGS(fork), LSN_FORMAT_ARGS(wal.start));
	else if (wal.end < replayed || own->read_error != 0)
		wal.remark = psprintf("incomplete: the WAL after %X/%X could not be read", LSN_FORMAT_ARGS(wal.end));
	wal.summary_only = qdb_least_free_space() < wal.end - wal.start + 2 * (uint64) wal_segment_size + QDB_MIN_FREE_SPACE;
	qdb_lost_save(&wal, false);
	ereport(LOG,
			(errmsg("[failover] Clone discards diverged WAL from %X/%X to %X/%X", LSN_FORMAT_ARGS(fork), LSN_FORMAT_ARGS(wal.end)),
			 errhint("The view quantadb_lost_writes on this node reports the discarded commits.")));
	return pstrdup(wal.folder);
}

/* A clone is the last way to repair a node, so it continues without the report, as a trim does. */
const char *
qdb_clone_save_lost(const QdbClone *clone)
{
	MemoryContext context = CurrentMemoryContext;
	const char *volatile directory = "";

	if (clone->joining || clone->self.witness)
		return "";
	PG_TRY();
	{
		directory = save_lost(clone);
	}
	PG_CATCH();
	{
		const ErrorData *error = qdb_take_error(context);

		AtEOXact_Files(false);
		ereport(WARNING, (errmsg("[failover] could not save the WAL that the clone discards: %s", error->message)));
	}
	PG_END_TRY();
	return directory;
}
