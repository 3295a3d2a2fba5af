/*-------------------------------------------------------------------------
 *
 * trim.c
 *		Can this node's WAL follow a grant?  Throw away what is past the fork
 *		and not replayed.
 *
 * What startup could read past the fork goes before anything is received (I3): it would
 * replay that, whatever was streamed since (postgres.md 8).  It is saved first; see lost.c.
 *
 * Process: coordinator, in recovery, with the receiver parked.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "access/xlog.h"
#include "access/xlog_internal.h"
#include "access/xlogrecovery.h"
#include "base/datadir/control_file.h"
#include "base/datadir/damage.h"
#include "base/datadir/floor.h"
#include "catalog/pg_control.h"
#include "core/wal/history.h"
#include "failover/failover.h"
#include "failover/lost.h"
#include "failover/wal_files.h"
#include "replication/walreceiver.h"
#include "storage/fd.h"
#include "storage/lwlock.h"
#include "utils/memutils.h"

#define SAVE_TRIES		5
#define DISK_TRIES		5
#define CHECK_BYTES		(16 * XLOG_BLCKSZ)	/* divides a segment */

/* What trim_file works with. */
typedef struct TrimContext
{
	const QdbState *state;
	const QdbGrant *grant;
	TimeLineID	newest_known;	/* of the grant's history, with its file here */
	QdbWalMark	floor;
	bool		trimmed;
	TimeLineID	last_timeline;	/* that startup reads */
	bool		cut_record;		/* startup may wait for the rest of a record
								 * that is gone */
	bool		forgot_timeline;	/* startup may follow a timeline that is
									 * gone */
	QdbLostWal	lost;			/* end 0: nothing to save */
} TrimContext;

/* What an attempt that fails halfway leaves to the next one, which cannot see it in the files. */
static bool restart_due = false;
static bool zeros_unsynced = false; /* after a failed fsync, the next one succeeds without writing them */

/*
 * Segments that were seen to hold nothing from offset on, as they were then: each
 * write, and each rename onto the name, changes ino or ctime.  Where seats move often,
 * many timelines end in one segment, and all their files would be read each time while
 * nobody can write.
 */
#define CLEAN_FILES		64

typedef struct CleanFile
{
	dev_t		dev;
	ino_t		ino;
	struct timespec changed;
	uint32		offset;
} CleanFile;

static CleanFile clean_files[CLEAN_FILES];
static int	next_clean = 0;

static bool
is_known_clean(const struct stat *file, uint32 offset)
{
	for (int i = 0; i < CLEAN_FILES; i++)
	{
		const CleanFile *clean = &clean_files[i];

		if (clean->ino == file->st_ino && clean->dev == file->st_dev && clean->offset == offset &&
			clean->changed.tv_sec == file->st_ctim.tv_sec && clean->changed.tv_nsec == file->st_ctim.tv_nsec)
			return true;
	}
	return false;
}

/* The times of files go by ticks: what was just written could be written again unseen. */
static void
note_clean(const struct stat *file, uint32 offset)
{
	if (file->st_ctim.tv_sec + 2 > time(NULL))
		return;
	clean_files[next_clean] = (CleanFile)
	{
		file->st_dev, file->st_ino, file->st_ctim, offset
	};
	next_clean = (next_clean + 1) % CLEAN_FILES;
}

/*
 * Overwrites a segment with zeroes from offset on, durably.  *changed is set if
 * there was anything else.
 */
static bool
zero_rest(const char *path, uint32 offset, bool *changed)
{
	char		block[CHECK_BYTES];
	uint32		first = offset;
	struct stat before;
	int			fd = open(path, O_RDWR | PG_BINARY | O_CLOEXEC);
	bool		ok = fd >= 0 && fstat(fd, &before) == 0;

	if (ok && is_known_clean(&before, offset))
	{
		close(fd);
		return true;
	}

	/* A file that has lost its end could never be read up to there. */
	if (ok && before.st_size < wal_segment_size)
		ok = ftruncate(fd, wal_segment_size) == 0;
	while (ok && offset < wal_segment_size)
	{
		uint32		length = sizeof(block) - offset % sizeof(block);
		bool		has_data;

		ok = pg_pread(fd, block, length, offset) == length;
		has_data = ok && (block[0] != 0 || memcmp(block, block + 1, length - 1) != 0);
		*changed |= has_data;
		if (has_data || (ok && zeros_unsynced))
		{
			/*
			 * The rest of a recycled segment is megabytes, which most file
			 * systems need not write.
			 */
			if (fallocate(fd, FALLOC_FL_ZERO_RANGE, offset, wal_segment_size - offset) == 0)
				break;
			memset(block, 0, length);
			ok = pg_pwrite(fd, block, length, offset) == length;
		}
		offset += length;
	}
	if (ok)
		ok = pg_fsync(fd) == 0;
	zeros_unsynced |= !ok;
	if (ok && !*changed)
		note_clean(&before, first);
	if (!ok)
		ereport(LOG, (errcode_for_file_access(),
					  errmsg("[failover] could not remove diverged WAL from \"%s\": %m", path)));
	if (fd >= 0)
		close(fd);
	return ok;
}

/* ---- what is thrown away ---- */

/* The first byte of own WAL that the grant's history does not have. */
static bool
find_fork(const TrimContext *trim, const QdbWalPath *own, TimeLineID *timeline, XLogRecPtr *fork)
{
	for (int i = 0; i < own->history.nparts; i++)
	{
		const QdbTimelinePart *part = &own->history.parts[i];
		XLogRecPtr	limit;

		*timeline = part->timeline;
		if (part->timeline < trim->state->grants[0].timeline)
			continue;
		if (!qdb_history_limit(trim->state, trim->grant, part->timeline, &limit))
			limit = part->begin;
		if (limit < part->end)
		{
			*fork = Max(limit, part->begin);
			return limit != PG_UINT64_MAX;
		}
	}
	return false;
}

/* Reads it and writes what it held; raises errors. */
static void
save_tail(TrimContext *trim, XLogReaderState *volatile *reader)
{
	QdbWalPath *own;
	QdbLostWal *lost = &trim->lost;
	TimeLineID	replayed;
	TimeLineID	fork_timeline;
	char	   *message;
	char		text[QDB_REASON_SIZE];

	(void) GetXLogReplayRecPtr(&replayed);
	lost->timeline = qdb_newest_timeline(replayed);
	lost->path = own = qdb_local_wal_path(lost->timeline);
	if (own == NULL)
		ereport(ERROR, (errmsg("could not read the history of timeline %u", lost->timeline)));
	if (!find_fork(trim, own, &fork_timeline, &lost->start))
		return;
	lost->epoch = trim->grant->epoch;
	lost->lost = qdb_lost_begin();
	*reader = qdb_wal_reader(own);
	XLogBeginRead(*reader, qdb_record_start(lost->start));
	while (XLogReadRecord(*reader, &message) != NULL)
	{
		qdb_lost_count(lost->lost, *reader);
		lost->end = (*reader)->EndRecPtr;
	}
	if (own->read_error != 0)
		ereport(ERROR, (errcode(ERRCODE_IO_ERROR), errmsg("could not read WAL: %s", strerror(own->read_error))));
	if (lost->end == InvalidXLogRecPtr)
		return;
	qdb_lost_save(lost, true);
	qdb_lost_describe(lost, fork_timeline, text);
	if (!qdb_place_file(QDB_TRIM_DONE, text))
		ereport(ERROR, (errcode(ERRCODE_IO_ERROR), errmsg("could not write file \"%s\"", QDB_TRIM_DONE)));
}

/* False: why says what stood in the way. */
static bool
save_before_trim(TrimContext *trim, char *why)
{
	MemoryContext old = CurrentMemoryContext;
	MemoryContext context = AllocSetContextCreate(TopMemoryContext, "lost WAL", ALLOCSET_DEFAULT_SIZES);
	XLogReaderState *volatile reader = NULL;
	volatile bool saved = true;

	PG_TRY();
	{
		MemoryContextSwitchTo(context);
		save_tail(trim, &reader);
	}
	PG_CATCH();
	{
		ErrorData  *error = qdb_take_error(context);

		saved = false;
		snprintf(why, QDB_REASON_SIZE, "could not save diverged WAL: %.150s", error->message);
	}
	PG_END_TRY();
	MemoryContextSwitchTo(old);
	if (reader != NULL)
		qdb_wal_reader_free(reader);
	MemoryContextDelete(context);
	trim->lost.lost = NULL;
	trim->lost.path = NULL;
	return saved;
}

/*
 * What cannot be saved is thrown away after some tries: a node does not stay away for
 * a report.
 */
static bool
save_or_give_up(TrimContext *trim, char *why)
{
	static QdbLostWal saved;	/* of this epoch; nothing was received since */
	static int	tries = 0;

	if (saved.epoch != trim->grant->epoch)
	{
		memset(&saved, 0, sizeof(saved));
		saved.epoch = trim->grant->epoch;
		tries = 0;
	}
	if (saved.end != InvalidXLogRecPtr)
	{
		trim->lost = saved;
		return true;
	}
	if (save_before_trim(trim, why))
	{
		if (trim->lost.end != InvalidXLogRecPtr)
			saved = trim->lost;
		return true;
	}
	trim->lost.end = InvalidXLogRecPtr;
	if (++tries < SAVE_TRIES)
		return false;
	ereport(LOG, (errmsg("[failover] %s; discarding the WAL without a copy", why)));
	why[0] = '\0';
	return true;
}

/* Into the folder of what is saved, or away. */
static bool
discard_segment(const TrimContext *trim, const char *path, XLogSegNo segno)
{
	const QdbLostWal *lost = &trim->lost;
	char		target[MAXPGPATH];

	if (lost->end == InvalidXLogRecPtr || lost->folder[0] == '\0' ||
		segno < lost->start / wal_segment_size || segno > (lost->end - 1) / wal_segment_size)
		return qdb_discard_wal(path);
	snprintf(target, sizeof(target), "%s%s", lost->folder, path + strlen(XLOGDIR));
	qdb_note_wal_folder();
	if (rename(path, target) == 0)
		return qdb_fsync_path(lost->folder, true);
	/* pg_wal on a file system of its own. */
	return qdb_copy_cut(path, target, wal_segment_size, true) &&
		qdb_fsync_path(lost->folder, true) && qdb_remove_file(path);
}

/*
 * Does WAL of this place reach the page at that offset of a segment?  Startup gives up a record that
 * is not whole when it reads a page that does not continue it.  In a segment that is not there it
 * waits instead, for WAL that the new timeline may never get to.  That is a segment which goes, and
 * the one after a segment whose last page is reached.  A page that cannot be read may be reached.
 */
static bool
has_page(const char *path, XLogSegNo segno, uint32 offset)
{
	XLogPageHeaderData header;
	int			fd = open(path, O_RDONLY | PG_BINARY | O_CLOEXEC);
	bool		has;

	if (fd < 0)
		return errno != ENOENT;
	has = pg_pread(fd, &header, sizeof(header), offset) != sizeof(header) ||
		(header.xlp_magic == XLOG_PAGE_MAGIC && header.xlp_pageaddr == segno * wal_segment_size + offset);
	close(fd);
	return has;
}

/* Has this node flushed WAL of the grant?  Damage can hide that from the scan, but not from the floor (I29). */
static bool
is_below_floor(const TrimContext *trim, const QdbGrant *grant)
{
	const QdbGrant *flushed = qdb_grant_of_timeline(trim->state, trim->floor.timeline);
	XLogRecPtr	limit;

	return qdb_history_limit(trim->state, flushed, grant->timeline, &limit) && trim->floor.lsn > grant->fork;
}

/*
 * A promotion by hand that ended before its first record leaves a segment, and perhaps a history file
 * with another fork.  Only the floor, or the granted timeline's own history file, vouches for a segment.
 * Returns false if the answer depends on a history file that cannot be read.
 */
static bool
check_namesake(const TrimContext *trim, TimeLineID timeline, bool is_history, bool *suspect)
{
	const QdbGrant *grant = qdb_grant_of_timeline(trim->state, timeline);
	QdbHistory	history;

	*suspect = false;
	if (timeline <= trim->last_timeline || !qdb_grant_has_parent(grant) || is_below_floor(trim, grant))
		return true;
	if (!qdb_history_read(timeline, &history))
		return false;
	*suspect = qdb_history_contradicts(&history, grant) || (!is_history && qdb_history_parent(&history) == NULL);
	qdb_history_free(&history);
	return true;
}

/*
 * I10: only WAL past the forks of the grant's history goes.  Timelines
 * older than the first grant's are left alone.  So is the history file of a dead timeline
 * below a live one that is here: it fills a gap in the numbers, and startup
 * takes the newest.  (The receiver may fetch it again from the primary; to remove it
 * each time would restart recovery for ever.)
 */
static bool
trim_file(const char *path, TimeLineID timeline, XLogSegNo segno, bool history, void *arg)
{
	TrimContext *trim = arg;
	XLogRecPtr	limit;
	bool		changed = false;
	bool		filled;
	bool		namesake;
	bool		ok;

	if (timeline < trim->state->grants[0].timeline)
		return true;
	if (!qdb_history_limit(trim->state, trim->grant, timeline, &limit))
	{
		QdbHistory	parsed;

		if (history)
		{
			if (timeline < trim->newest_known)
				return true;
			if (!qdb_history_read(timeline, &parsed))
				return false;
			changed = !parsed.placeholder;
			qdb_history_free(&parsed);
			if (!changed)
				return true;
			trim->forgot_timeline = true;
		}
	}
	else if (!check_namesake(trim, timeline, history, &namesake))
		return false;
	else if (namesake)
		trim->forgot_timeline |= history;
	else if (history || limit / wal_segment_size > segno)
		return true;
	else if (limit / wal_segment_size == segno && limit % wal_segment_size != 0)
	{
		filled = timeline == trim->last_timeline && has_page(path, segno, wal_segment_size - XLOG_BLCKSZ);
		ok = zero_rest(path, limit % wal_segment_size, &changed);
		trim->cut_record |= changed && filled;
		if (changed)
			ereport(LOG, (errmsg("[failover] removed diverged WAL from \"%s\" after switch point %X/%X",
								 path, LSN_FORMAT_ARGS(limit))));
		trim->trimmed |= changed;
		return ok;
	}
	ereport(LOG, (errmsg("[failover] discarding \"%s\": not in the history of timeline %u",
						 path, trim->grant->timeline)));
	trim->trimmed = true;
	trim->cut_record |= !history && timeline == trim->last_timeline && has_page(path, segno, 0);
	return history ? qdb_discard_wal(path) : discard_segment(trim, path, segno);
}

/*
 * Up to where this node's data are from the WAL, whatever is removed.  A witness has none: from there
 * on recovery begins anew, which only its control file remembers.  Raises errors.
 */
static XLogRecPtr
bound_upto(TimeLineID *timeline)
{
	ControlFileData control;

	if (!qdb_is_witness())
		return GetCurrentReplayRecPtr(timeline);
	if (!qdb_read_control(&control))
		ereport(ERROR, (errmsg("incorrect checksum in control file")));
	*timeline = control.minRecoveryPointTLI;
	return control.minRecoveryPoint;
}

/*
 * Has startup begun to replay what is past the fork?  A record that it is in the middle of counts:
 * what that has removed no replay brings back.  Then why says what is needed.
 */
static bool
replayed_past(const QdbState *state, const QdbGrant *grant, char *why)
{
	TimeLineID	timeline;
	XLogRecPtr	replayed = bound_upto(&timeline);
	XLogRecPtr	limit;

	if (!qdb_history_limit(state, grant, timeline, &limit))
	{
		snprintf(why, QDB_REASON_SIZE,
				 "needs a rewind: replayed timeline %u up to %X/%X, which is not in the history of timeline %u",
				 timeline, LSN_FORMAT_ARGS(replayed), grant->timeline);
		return true;
	}
	if (replayed > limit)
	{
		snprintf(why, QDB_REASON_SIZE,
				 "needs a rewind: replayed timeline %u up to %X/%X, past switch point %X/%X of timeline %u",
				 timeline, LSN_FORMAT_ARGS(replayed), LSN_FORMAT_ARGS(limit), grant->timeline);
		return true;
	}
	return false;
}

/*
 * PostgreSQL remembers up to where the receiver has flushed.  Startup would read on in
 * there, find zeroes, and end the new receiver before that one has fetched the history of
 * the new timeline: again and again, for ever.
 */
static void
forget_received(const QdbState *state, const QdbGrant *grant)
{
	XLogRecPtr	limit;

	SpinLockAcquire(&WalRcv->mutex);
	if (!qdb_history_limit(state, grant, WalRcv->receivedTLI, &limit))
		WalRcv->receivedTLI = 0;	/* the next request sets all anew */
	else if (WalRcv->flushedUpto > limit)
		WalRcv->flushedUpto = WalRcv->latestChunkStart = limit;
	SpinLockRelease(&WalRcv->mutex);
}

/*
 * Has this node replayed a timeline that only has the number of one in the grant's history?  A
 * promotion by hand takes the same number as the next grant.
 */
bool
qdb_replayed_namesake(const QdbState *state, const QdbGrant *grant, const QdbEndOfWal *end)
{
	XLogRecPtr	limit;

	return end->replayed_timeline > end->timeline && qdb_history_limit(state, grant, end->replayed_timeline, &limit);
}

/* Sets the floor and newest_known.  Returns false, with the reason in why, if a file cannot be read. */
static bool
find_known_wal(TrimContext *trim, const QdbEndOfWal *end, char *why)
{
	const QdbState *state = trim->state;
	QdbHistory	newest;
	XLogRecPtr	limit;

	if (!qdb_read_floor(&trim->floor.timeline, &trim->floor.lsn) && errno != 0)
	{
		snprintf(why, QDB_REASON_SIZE, "could not read file \"%s\": %m", QDB_FLOOR_FILE);
		return false;
	}
	if (!qdb_history_read(trim->grant->timeline, &newest))
	{
		snprintf(why, QDB_REASON_SIZE, "could not read the history file of timeline %u", trim->grant->timeline);
		return false;
	}
	if (qdb_history_parent(&newest) != NULL)
		trim->newest_known = trim->grant->timeline;
	else if (qdb_history_limit(state, trim->grant, end->timeline, &limit))
		trim->newest_known = end->timeline;
	qdb_history_free(&newest);
	for (const QdbGrant *grant = state->grants; grant < state->grants + state->ngrants; grant++)
	{
		if (grant->timeline > trim->newest_known && is_below_floor(trim, grant) &&
			qdb_history_limit(state, trim->grant, grant->timeline, &limit))
			trim->newest_known = grant->timeline;
	}
	return true;
}

/* Returns false after a failure, which is logged. */
static bool
trim_files(TrimContext *trim)
{
	bool		ok = qdb_visit_wal_files(trim_file, trim) && qdb_sync_wal_folder();
	XLogRecPtr	limit;

	restart_due |= trim->cut_record || trim->forgot_timeline;

	/* Startup may have read diverged records before damage hid them from the scan. */
	if (trim->trimmed && trim->floor.timeline >= trim->last_timeline)
		restart_due |= !qdb_history_limit(trim->state, trim->grant, trim->floor.timeline, &limit) ||
			trim->floor.lsn > limit;
	if (ok)
		zeros_unsynced = false;
	return ok;
}

static int	disk_errors = 0;	/* since the last trim that succeeded */

/* Call with the errno of a failure.  A clone replaces the files, and so avoids a bad block. */
static int
note_failure(int error)
{
	if (error == EIO && ++disk_errors >= DISK_TRIES)
		qdb_request_clone_for_damage("the disk keeps failing while diverged WAL is removed");
	return -1;
}

static int
match_history(const QdbState *state, const QdbGrant *grant, const QdbEndOfWal *end, char *why)
{
	TrimContext trim = {.state = state,.grant = grant,.last_timeline = end->last_timeline};
	XLogRecPtr	limit;
	bool		tail;

	why[0] = '\0';
	if (!RecoveryInProgress())
	{
		snprintf(why, QDB_REASON_SIZE, "the server is not in recovery");
		return -1;
	}
	if (qdb_replayed_namesake(state, grant, end))
	{
		snprintf(why, QDB_REASON_SIZE, "needs a rewind: replayed timeline %u without its epoch record",
				 end->replayed_timeline);
		return QDB_NEEDS_REWIND;
	}
	tail = !qdb_history_limit(state, grant, end->last_timeline, &limit) || end->last > limit;
	if (tail && !replayed_past(state, grant, why) && !qdb_is_witness() && !qdb_hold_replay())
	{
		snprintf(why, QDB_REASON_SIZE, "waiting for replay to pause before removing diverged WAL");
		return -1;
	}

	/*
	 * From here on replay stands where it is, or there is nothing past the
	 * fork for it.
	 */
	if (replayed_past(state, grant, why))
	{
		qdb_release_replay();
		return QDB_NEEDS_REWIND;
	}

	if (!find_known_wal(&trim, end, why))
		return note_failure(errno);

	/*
	 * The primary that wrote it saves its own, and can say what tables it is
	 * about.
	 */
	if (!qdb_is_witness() && !save_or_give_up(&trim, why))
		return -1;

	if (!qdb_effects.stop_wal_repair())
	{
		snprintf(why, QDB_REASON_SIZE, "waiting for a repair of WAL to stop");
		return -1;
	}

	/* What an earlier epoch began here may go now. */
	SpinLockAcquire(&qdb_shared->mutex);
	qdb_shared->target.begun_timeline = 0;
	SpinLockRelease(&qdb_shared->mutex);

	/*
	 * I3: what startup could read past the fork goes before anything is
	 * received.
	 */
	if (!trim_files(&trim))
	{
		snprintf(why, QDB_REASON_SIZE, "could not remove diverged WAL");
		return note_failure(errno);
	}
	disk_errors = 0;
	if (replayed_past(state, grant, why))	/* somebody has let it go on */
		return QDB_NEEDS_REWIND;
	forget_received(state, grant);

	/*
	 * Startup may hold a record of the tail that it has read and not begun to
	 * replay, and it keeps a timeline that it has adopted: only a new startup
	 * process forgets them.
	 */
	if (tail || restart_due)
	{
		qdb_demote("recovery must restart after diverged WAL was removed");
		snprintf(why, QDB_REASON_SIZE, "the startup process may already have read diverged WAL");
		return -1;
	}

	/*
	 * It was held in an earlier epoch, perhaps, and what was its tail then is
	 * history now.
	 */
	qdb_release_replay();
	qdb_prepare_first_segment(grant, end);
	return trim.trimmed ? 0 : 1;
}

int
qdb_match_history(const QdbState *state, const QdbGrant *grant, const QdbEndOfWal *end, char *why)
{
	int			result;

	if (!qdb_is_witness())
		return match_history(state, grant, end, why);

	/*
	 * Nobody holds startup back there: the checkpointer shall not begin
	 * recovery at a checkpoint that goes meanwhile.
	 */
	LWLockAcquire(ControlFileLock, LW_EXCLUSIVE);
	result = match_history(state, grant, end, why);
	LWLockRelease(ControlFileLock);
	return result;
}
