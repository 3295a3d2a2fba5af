/*-------------------------------------------------------------------------
 *
 * walread.c
 *		WAL from the files.
 *
 * Nothing here raises errors: a segment that is gone ends one stream, not the
 * worker.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/xlog_internal.h"

#include "base/wal/wal_path.h"
#include "wal/repair.h"
#include "wal/streamer.h"

static QdbWalPath path = {.fd = -1};
static TimeLineID wanted = 0;	/* the timeline that the path is for, or 0 */

void
qdb_stop_reading_wal(void)
{
	qdb_close_wal_file(&path);
	wanted = 0;
}

static const QdbHistory *
served_history(void)
{
	return qdb_seat.epoch != 0 ? &qdb_seat.history : &qdb_store.history;
}

/*
 * At a switch the used part of a segment is copied into the new timeline's file, and the old file may be missing.
 * So the descendants stand in for the timeline.  Its ancestors do not, because they lack its bytes.
 */
static pg_noinline void
switch_timeline(TimeLineID timeline)
{
	qdb_close_wal_file(&path);
	path = qdb_path_along(qdb_history_from(served_history(), timeline));
	wanted = timeline;
}

void
qdb_suspect_sent_wal(XLogRecPtr position, QdbRefusal *why)
{
	qdb_close_wal_file(&path);
	if (!qdb_suspect_wal(position, position + QDB_WAL_CHUNK_BYTES))
		qdb_set_refusal(why, QDB_REFUSED_WAL_REMOVED,
						"the last valid copy of WAL at %X/%X has been removed; re-clone this node",
						LSN_FORMAT_ARGS(position));
	else
		qdb_set_refusal(why, QDB_REFUSED_WAL_DAMAGED,
						"WAL after %X/%X is damaged on the sender, which is repairing it", LSN_FORMAT_ARGS(position));
}

/*
 * Explains a read from "start" that has stopped at "reached".  If it returned all bytes, their file was recycled.
 *
 * Do not reword the messages in this file: members of 0.5.0 search them (core/wire/refusal.h).
 */
static pg_noinline void
explain_failure(QdbWalRead result, XLogRecPtr start, XLogRecPtr reached, QdbRefusal *why)
{
	const QdbHistory *history = served_history();
	char		name[MAXFNAMELEN];

	XLogFileName(name, result == QDB_WAL_END ? wanted : path.timeline, reached / wal_segment_size, wal_segment_size);
	if (result == QDB_WAL_BYTES)
		qdb_set_refusal(why, QDB_REFUSED_WAL_REMOVED, "WAL at %X/%X has been removed; re-clone this node",
						LSN_FORMAT_ARGS(start));
	else if (path.fd >= 0)
		qdb_set_refusal(why, QDB_REFUSED_DATA_DAMAGED, "could not read WAL at %X/%X: %s", LSN_FORMAT_ARGS(reached),
						result == QDB_WAL_END ? "unexpected end of file" : strerror(path.read_error));
	else if (result == QDB_WAL_END)
		qdb_set_refusal(why, QDB_REFUSED_WAL_REMOVED, "WAL segment %s has been removed; re-clone this node", name);
	else
		qdb_set_refusal(why, QDB_REFUSED_DATA_DAMAGED, "could not open file \"" XLOGDIR "/%s\": %s", name,
						strerror(path.read_error));
	qdb_close_wal_file(&path);
	if (history->nparts > 0 && start < (qdb_seat.epoch != 0 ? qdb_seat.flush : qdb_store_flush()) &&
		start / wal_segment_size > XLogGetLastRemovedSegno() && !qdb_segment_was_removed(history, start))
		qdb_suspect_sent_wal(start, why);
}

bool
qdb_read_wal(TimeLineID timeline, XLogRecPtr start, char *buf, size_t count, QdbRefusal *why)
{
	QdbWalRead	result;
	size_t		done;

	if (timeline != wanted)
		switch_timeline(timeline);
	result = qdb_read_wal_bytes(&path, start, buf, count, &done);

	/* The file may have been recycled under us while we read. */
	if (result == QDB_WAL_BYTES && start / wal_segment_size > XLogGetLastRemovedSegno())
		return true;
	explain_failure(result, start, start + done, why);
	return false;
}
