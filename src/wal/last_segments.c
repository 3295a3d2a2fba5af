/*-------------------------------------------------------------------------
 *
 * last_segments.c
 *		Give each ended timeline its last segment back, for a WAL summarizer that needs it.
 *
 * Such a summarizer begins at every start with the oldest timeline in pg_wal, and never gets past a later one whose
 * last segment is missing (postgres.md 144).  PostgreSQL then keeps all WAL, and a promotion that archives waits for
 * the summarizer.  The segment is missing if a promotion has renamed it for the archive, or if superseded.c removed
 * it while summarize_wal was off.  The next timeline begins with a copy, so the bytes are still there.
 *
 * Process: streamer.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include <unistd.h>

#include "access/xlog.h"
#include "access/xlog_internal.h"
#include "access/xlogarchive.h"
#include "access/xlogrecovery.h"
#include "server/summarizer.h"
#include "storage/fd.h"

#include "base/datadir/datadir.h"
#include "base/datadir/file.h"
#include "base/datadir/listing.h"
#include "wal/streamer.h"

/* PostgreSQL removes files with this prefix after a crash. */
#define NEW_PATH		XLOGDIR "/xlogtemp.summarizer"
#define CHUNK_BYTES		(128 * 1024)

/* The copies must not take the space that the server needs more urgently. */
#define SPARE_BYTES		((uint64) 256 << 20)

static bool
has_segment(TimeLineID timeline, XLogSegNo segment, char path[MAXPGPATH])
{
	XLogFilePath(path, timeline, segment, wal_segment_size);
	return qdb_file_exists(path);
}

/* Returns the lowest timeline of the history that has a segment, or 0. */
static TimeLineID
oldest_timeline_in_wal(const QdbHistory *history)
{
	QdbListing	dir = {XLOGDIR};
	TimeLineID	oldest = 0;

	while (qdb_next_name(&dir))
	{
		TimeLineID	timeline;
		XLogSegNo	segment;

		if (!IsXLogFileName(dir.name))
			continue;
		XLogFromFileName(dir.name, &timeline, &segment, wal_segment_size);
		if ((oldest == 0 || timeline < oldest) && qdb_history_find(history, timeline) != NULL)
			oldest = timeline;
	}
	return oldest;
}

/* Writes a whole segment, which has zeros after the first "length" bytes of the source.  Returns false with errno. */
static bool
write_copy(int from, int to, int length)
{
	static char chunk[CHUNK_BYTES];

	for (int offset = 0; offset < wal_segment_size; offset += CHUNK_BYTES)
	{
		int			wanted = Max(0, Min(CHUNK_BYTES, length - offset));

		memset(chunk, 0, sizeof(chunk));
		errno = EIO;
		if (read(from, chunk, wanted) != wanted)
			return false;
		errno = ENOSPC;
		if (write(to, chunk, sizeof(chunk)) != sizeof(chunk))
			return false;
	}
	return true;
}

static void
copy_last_segment(const QdbTimelinePart *part, const char *source)
{
	XLogSegNo	segment = part->end / wal_segment_size;
	char		name[MAXFNAMELEN];
	char		path[MAXPGPATH];
	int			from;
	int			to;

	XLogFileName(name, part->timeline, segment, wal_segment_size);
	XLogFilePath(path, part->timeline, segment, wal_segment_size);
	if (qdb_free_space(XLOGDIR) < SPARE_BYTES + ((uint64) qdb_min_free_space_mb << 20) + wal_segment_size)
		ereport(ERROR,
				(errcode(ERRCODE_DISK_FULL),
				 errmsg("not enough disk space for file \"%s\", which the WAL summarizer needs", path),
				 errhint("Free some space, turn off \"summarize_wal\", or install the current minor release of PostgreSQL.")));
	from = OpenTransientFile(source, O_RDONLY | PG_BINARY);
	to = from < 0 ? -1 : OpenTransientFile(NEW_PATH, O_WRONLY | O_CREAT | O_TRUNC | PG_BINARY);
	if (to < 0 || !write_copy(from, to, (int) (part->end % wal_segment_size)))
		ereport(ERROR, (errcode_for_file_access(), errmsg("could not copy file \"%s\" to \"%s\": %m", source, path)));
	CloseTransientFile(from);
	CloseTransientFile(to);

	/* The archive must not get a segment that its timeline did not complete. */
	XLogArchiveForceDone(name);
	(void) durable_rename(NEW_PATH, path, ERROR);

	/* A checkpoint may have recycled the source meanwhile. */
	if (segment <= XLogGetLastRemovedSegno())
		qdb_discard_file(path);
}

/* Returns true if it has written the segment. */
static bool
restore_last_segment(const QdbHistory *history, const QdbTimelinePart *part)
{
	XLogSegNo	segment = part->end / wal_segment_size;
	char		path[MAXPGPATH];

	if (part->end % wal_segment_size == 0 || has_segment(part->timeline, segment, path))
		return false;
	for (const QdbTimelinePart *later = part + 1; later <= qdb_history_tip(history); later++)
	{
		if (later->begin / wal_segment_size != segment)
			break;
		if (has_segment(later->timeline, segment, path))
		{
			copy_last_segment(part, path);
			return true;
		}
	}
	return false;
}

/* Commits wait meanwhile, so a call writes at most one segment.  Can throw errors. */
void
qdb_restore_last_segments(void)
{
	static TimeLineID done_for = 0;
	static bool restored_before = false;
	TimeLineID	current = 0;
	TimeLineID	oldest;
	QdbHistory	history;
	bool		restored = false;

	if (!qdb_summarizer_needs_own_segments())
	{
		done_for = 0;
		return;
	}
	if (RecoveryInProgress())
		(void) GetXLogReplayRecPtr(&current);
	else
		current = GetWALInsertionTimeLine();
	if (current == done_for || current == 0)
		return;
	history = qdb_require_history(current);
	oldest = oldest_timeline_in_wal(&history);
	for (int i = 0; i < history.nparts - 1 && oldest != 0 && !restored; i++)
	{
		if (history.parts[i].timeline >= oldest)
			restored = restore_last_segment(&history, &history.parts[i]);
	}
	if (!restored)
		done_for = current;
	if (!restored && restored_before)
		qdb_restart_summarizer();
	restored_before = restored;
	qdb_history_free(&history);
}
