/*-------------------------------------------------------------------------
 *
 * rewind_plan.c
 *		WAL and the control file of a rewind.
 *
 * Replay starts at a common checkpoint, reads the common WAL that is here, and the source's
 * from the fork on, which is staged up to the minimum recovery point: after the plan
 * counts no peer is needed (I11).  That point is the end of the last whole record
 * before the source's flush position: the flush position may lie inside a record whose rest is
 * never written, and then it would never be reached.
 *
 * There is no backup_label: the control file says the same, and replacing it is the
 * one last step.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include <fcntl.h>
#include <unistd.h>

#include "access/xlog.h"
#include "access/xlog_internal.h"
#include "base/datadir/control_file.h"
#include "base/datadir/file.h"
#include "failover/database_copy.h"
#include "resync/rewind.h"
#include "storage/fd.h"
#include "server/wait_event.h"

#define FLUSH_POLL_MS	10

typedef struct WalSink
{
	TimeLineID	timeline;
	XLogSegNo	segno;
	File		file;			/* -1: none */
} WalSink;

static void
wal_name(char *path, const char *folder, TimeLineID timeline, XLogSegNo segno)
{
	char		name[MAXFNAMELEN];

	XLogFileName(name, timeline, segno, wal_segment_size);
	snprintf(path, MAXPGPATH, "%s/%s", folder, name);
}

static void
stage_history(QdbRewind *rewind, TimeLineID timeline, const char *content)
{
	char		name[MAXFNAMELEN];
	char		staged[MAXPGPATH];
	char		path[MAXPGPATH];

	TLHistoryFileName(name, timeline);
	snprintf(staged, sizeof(staged), QDB_REWIND_WAL "/%s", name);
	snprintf(path, sizeof(path), XLOGDIR "/%s", name);
	qdb_stage_text(staged, content);
	qdb_stage_add_put(rewind->stage, staged, path);
}

static void
fetch_history(QdbRewind *rewind, TimeLineID timeline)
{
	char	   *content;

	qdb_rewind_need(rewind, qdb_fetch_history(rewind->fetch, timeline, &content));
	stage_history(rewind, timeline, content);
	pfree(content);
}

/*
 * Stages the source's history file, and those of its ancestors that are missing
 * here.  Any other missing number gets a placeholder, or startup would not see
 * past the gap.
 */
void
qdb_rewind_history(QdbRewind *rewind)
{
	if (rewind->welcome.timeline > 1)
		fetch_history(rewind, rewind->welcome.timeline);
	if (!qdb_history_read_in(QDB_REWIND_WAL, rewind->welcome.timeline, &rewind->history) ||
		qdb_history_parent(&rewind->history) == NULL)
		ereport(ERROR, (errmsg("could not read the source node's history of timeline %u", rewind->welcome.timeline)));
	for (TimeLineID timeline = 2; timeline < rewind->welcome.timeline; timeline++)
	{
		char		path[MAXPGPATH];

		TLHistoryFilePath(path, timeline);
		if (qdb_file_exists(path))
			continue;
		if (qdb_history_find(&rewind->history, timeline) != NULL)
			fetch_history(rewind, timeline);
		else
			stage_history(rewind, timeline, QDB_PLACEHOLDER);
	}
}

/* ---- WAL ---- */

static bool
take_wal(QdbFetch *fetch, const QdbTransferRequest *request, const QdbTransferAnswer *answer, void *arg)
{
	WalSink    *sink = arg;
	XLogSegNo	segno = request->lsn / wal_segment_size;
	char		path[MAXPGPATH];

	if (answer->status != QDB_TRANSFER_OK || answer->length != request->length)
		return qdb_fetch_fail(fetch, "WAL at %X/%X is not available on the source node", LSN_FORMAT_ARGS(request->lsn));
	wal_name(path, QDB_REWIND_WAL, request->timeline, segno);
	if (sink->file < 0 || sink->segno != segno || sink->timeline != request->timeline)
	{
		if (sink->file >= 0)
			FileClose(sink->file);
		sink->segno = segno;
		sink->timeline = request->timeline;
		sink->file = PathNameOpenFile(path, O_RDWR | O_CREAT | PG_BINARY);
		/* What follows the last byte is zero. */
		if (sink->file < 0 || FileTruncate(sink->file, wal_segment_size, qdb_wait_event(QDB_WAIT_RESYNC)) != 0)
			ereport(ERROR, (errcode_for_file_access(), errmsg("could not create file \"%s\": %m", path)));
	}
	if (FileWrite(sink->file, (char *) answer->data, answer->length,
				  request->lsn % wal_segment_size, qdb_wait_event(QDB_WAIT_RESYNC)) != answer->length)
		ereport(ERROR, (errcode_for_file_access(), errmsg("could not write file \"%s\": %m", path)));
	return true;
}

/*
 * I28: if the segment at "from" contains the switch point, stages its beginning from a local copy that is intact.
 * Returns the position from which the source's WAL is needed.
 */
static XLogRecPtr
stage_common_wal(QdbRewind *rewind, TimeLineID timeline, XLogRecPtr from)
{
	const QdbHistory *history = &rewind->own_path->history;

	if (from >= rewind->fork)
		return from;
	for (int i = history->nparts - 1; i >= 0 && history->parts[i].end >= rewind->fork; i--)
	{
		TimeLineID	own = history->parts[i].timeline;
		char		path[MAXPGPATH];
		char		staged[MAXPGPATH];

		wal_name(path, XLOGDIR, own, from / wal_segment_size);
		if (!qdb_segment_reaches(own, rewind->fork))
			continue;
		wal_name(staged, QDB_REWIND_WAL, timeline, from / wal_segment_size);
		if (!qdb_copy_cut(path, staged, rewind->fork - from, false))
			ereport(ERROR, (errcode(ERRCODE_IO_ERROR), errmsg("could not copy file \"%s\"", path)));
		return rewind->fork;
	}
	return from;
}

static void
put_segments(QdbRewind *rewind, TimeLineID timeline, XLogRecPtr from, XLogRecPtr to)
{
	for (XLogSegNo segno = from / wal_segment_size; segno <= (to - 1) / wal_segment_size; segno++)
	{
		char		staged[MAXPGPATH];
		char		path[MAXPGPATH];

		wal_name(staged, QDB_REWIND_WAL, timeline, segno);
		wal_name(path, XLOGDIR, timeline, segno);
		qdb_stage_add_put(rewind->stage, staged, path);
		/* To archive it is the source's business. */
		wal_name(path, XLOGDIR "/archive_status", timeline, segno);
		strlcat(path, ".done", sizeof(path));
		wal_name(staged, QDB_REWIND_WAL, timeline, segno);
		strlcat(staged, ".done", sizeof(staged));
		qdb_stage_text(staged, "");
		qdb_stage_add_put(rewind->stage, staged, path);
	}
}

/* Verifies all WAL that replay will read, local or staged, and returns the end of its last whole record. */
static XLogRecPtr
find_staged_end(QdbRewind *rewind)
{
	QdbWalPath *path = qdb_wal_path(QDB_REWIND_WAL, rewind->history);
	XLogRecPtr	end;
	XLogRecPtr	copy;

	path->fallback = XLOGDIR;
	if (!qdb_wal_is_intact(path, rewind->checkpoint.redo, rewind->end.flush, &end))
		qdb_rewind_impossible("WAL at %X/%X is damaged on %s", LSN_FORMAT_ARGS(end),
							  end < rewind->fork ? "this node" : qdb_member_label(rewind->grant->holder));
	if (end <= qdb_history_tip(&rewind->history)->begin)
		ereport(ERROR, (errmsg("the source node has no WAL record on timeline %u", rewind->welcome.timeline)));
	if ((copy = qdb_find_outdated_copy(path, rewind->checkpoint.redo, end)) != InvalidXLogRecPtr)
		qdb_rewind_impossible(QDB_OUTDATED_COPY_WHY, LSN_FORMAT_ARGS(copy));
	return end;
}

/* What trims own WAL in the plan works with. */
static bool
plan_removal(const char *path, TimeLineID timeline, XLogSegNo segno, bool history, void *arg)
{
	QdbRewind  *rewind = arg;
	XLogRecPtr	limit;
	char		status[MAXPGPATH];
	bool		known = qdb_history_limit(rewind->state, rewind->grant, timeline, &limit);

	if (timeline < rewind->state->grants[0].timeline && timeline != rewind->fork_timeline)
		return true;
	if (timeline == rewind->fork_timeline)
		limit = rewind->source_fork;
	else if (timeline == rewind->welcome.timeline)
		limit = rewind->end.flush;
	else if (!known)
		limit = 0;
	if (history)
	{
		/* One below the source's fills a gap in the numbers. */
		if (timeline > rewind->welcome.timeline)
			qdb_stage_add_remove(rewind->stage, path);
		return true;
	}
	if (segno < limit / wal_segment_size ||
		(segno == limit / wal_segment_size && timeline == rewind->welcome.timeline))
		return true;
	if (segno == limit / wal_segment_size && limit % wal_segment_size != 0)
	{
		char		staged[MAXPGPATH];

		snprintf(staged, sizeof(staged), QDB_REWIND_DIR "/%u", rewind->next_file++);
		if (!qdb_copy_cut(path, staged, limit % wal_segment_size, false))
			ereport(ERROR, (errcode(ERRCODE_IO_ERROR), errmsg("could not copy file \"%s\"", path)));
		qdb_stage_add_put(rewind->stage, staged, path);
	}
	else
		qdb_stage_add_remove(rewind->stage, path);
	snprintf(status, sizeof(status), XLOGDIR "/archive_status/%s.ready", path + strlen(XLOGDIR) + 1);
	qdb_stage_add_remove(rewind->stage, status);
	return true;
}

void
qdb_rewind_wal(QdbRewind *rewind)
{
	const QdbHistory *source = &rewind->history;
	WalSink		sink = {.file = -1};

	qdb_rewind_need(rewind, qdb_fetch_position(rewind->fetch, &rewind->end));

	/* A standby that has supplied pages can be ahead while the primary's flush is in progress. */
	while (rewind->end.flush < rewind->pages.reach && rewind->end.epoch == rewind->epoch)
	{
		qdb_nap(FLUSH_POLL_MS, qdb_wait_event(QDB_WAIT_RESYNC));
		qdb_rewind_need(rewind, qdb_fetch_position(rewind->fetch, &rewind->end));
	}
	if (rewind->end.epoch != rewind->epoch || rewind->end.timeline != rewind->welcome.timeline)
		ereport(ERROR, (errmsg("the source node is in a different epoch")));
	if (!qdb_visit_wal_files(plan_removal, rewind))
		ereport(ERROR, (errcode(ERRCODE_IO_ERROR), errmsg("could not read directory \"%s\"", XLOGDIR)));
	for (int i = 0; i < source->nparts; i++)
	{
		const QdbTimelinePart *part = &source->parts[i];
		XLogRecPtr	from = part->begin - part->begin % wal_segment_size;
		XLogRecPtr	to = Min(part->end, rewind->end.flush);

		if (part->timeline == rewind->fork_timeline)
		{
			/* The segment in which it ends comes with the next timeline. */
			from = rewind->fork - rewind->fork % wal_segment_size;
			to = rewind->source_fork - rewind->source_fork % wal_segment_size;
			if (from >= to)
				continue;
		}
		else if (part->begin < rewind->fork)
			continue;
		from = stage_common_wal(rewind, part->timeline, from);
		rewind->bytes_total += to - from;
		qdb_rewind_need(rewind, qdb_fetch_wal(rewind->fetch, part->timeline, from, to, take_wal, &sink) &&
						qdb_fetch_finish(rewind->fetch));
		put_segments(rewind, part->timeline, from, to);
	}
	if (sink.file >= 0)
		FileClose(sink.file);
	rewind->min_recovery = find_staged_end(rewind);
}

void
qdb_rewind_control(QdbRewind *rewind)
{
	QdbControlImage control;

	memset(&control, 0, sizeof(control));
	qdb_rewind_need(rewind, qdb_fetch_control(rewind->fetch, &control.data));
	if (control.data.system_identifier != rewind->own.system_identifier)
		qdb_rewind_impossible("the source node's control file has a different system identifier");
	/* Most pages stay, and with them what they have. */
	control.data.data_checksum_version = rewind->own.data_checksum_version;
	control.data.state = DB_IN_ARCHIVE_RECOVERY;
	control.data.checkPoint = rewind->checkpoint_lsn;
	control.data.checkPointCopy = rewind->checkpoint;
	control.data.minRecoveryPoint = rewind->min_recovery;
	control.data.minRecoveryPointTLI = rewind->welcome.timeline;
	control.data.backupStartPoint = rewind->checkpoint.redo;
	control.data.backupEndPoint = rewind->min_recovery;
	control.data.backupEndRequired = false;
	control.data.crc = qdb_control_checksum(&control.data);
	if (!qdb_put_file(QDB_REWIND_DIR "/pg_control", &control, sizeof(control), false, -1))
		ereport(ERROR, (errcode_for_file_access(), errmsg("could not write the control file: %m")));
	qdb_stage_add_put(rewind->stage, QDB_REWIND_DIR "/pg_control", XLOG_CONTROL_FILE);
}
