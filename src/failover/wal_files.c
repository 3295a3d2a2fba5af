/*-------------------------------------------------------------------------
 *
 * wal_files.c
 *		Files below pg_wal and signal files, touched without ereport(ERROR).
 *
 * PostgreSQL's own helpers raise errors, FATAL or PANIC on a failed fsync; here a
 * failure is a LOG line and a result, because the callers run in the
 * postmaster's crash cycle or below the coordinator's library callbacks.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "access/xlog.h"
#include "access/xlog_internal.h"
#include "common/file_perm.h"
#include "base/datadir/file.h"
#include "base/datadir/listing.h"
#include "failover/wal_files.h"
#include "storage/fd.h"

bool
qdb_fsync_path(const char *path, bool is_directory)
{
	int			fd = open(path, (is_directory ? O_RDONLY : O_RDWR) | PG_BINARY | O_CLOEXEC);
	bool		ok;

	if (fd < 0)
	{
		ereport(LOG, (errcode_for_file_access(),
					  errmsg("[failover] could not open \"%s\": %m", path)));
		return false;
	}
	ok = pg_fsync(fd) == 0;
	if (!ok)
		ereport(LOG, (errcode_for_file_access(),
					  errmsg("[failover] could not fsync \"%s\": %m", path)));
	close(fd);
	return ok;
}

/* The directory part of path, "." if it has none. */
static void
directory_of(const char *path, char *directory)
{
	char	   *slash;

	strlcpy(directory, path, MAXPGPATH);
	slash = strrchr(directory, '/');
	if (slash)
		*slash = '\0';
	else
		strlcpy(directory, ".", MAXPGPATH);
}

bool
qdb_place_file(const char *path, const char *content)
{
	char		temp[MAXPGPATH];
	char		directory[MAXPGPATH];

	snprintf(temp, sizeof(temp), "%s.qdbtmp", path);
	directory_of(path, directory);
	if (qdb_put_file(temp, content, strlen(content), true, -1) && rename(temp, path) == 0)
		return qdb_fsync_path(directory, true);
	ereport(LOG, (errcode_for_file_access(),
				  errmsg("[failover] could not write \"%s\": %m", path)));
	(void) unlink(temp);
	return false;
}

/* Something in pg_wal changed its name or went, and that may not be on the disk yet. */
static bool wal_folder_dirty = true;

void
qdb_note_wal_folder(void)
{
	wal_folder_dirty = true;
}

bool
qdb_sync_wal_folder(void)
{
	if (wal_folder_dirty && !qdb_fsync_path(XLOGDIR, true))
		return false;
	wal_folder_dirty = false;
	return true;
}

bool
qdb_remove_file(const char *path)
{
	qdb_note_wal_folder();
	if (unlink(path) == 0 || errno == ENOENT)
		return true;
	ereport(LOG, (errcode_for_file_access(),
				  errmsg("[failover] could not remove \"%s\": %m", path)));
	return false;
}

bool
qdb_discard_wal(const char *path)
{
	char		target[MAXPGPATH];

	if (mkdir(QDB_DISCARDED_DIR, pg_dir_create_mode) == 0 || errno == EEXIST)
	{
		qdb_note_wal_folder();
		snprintf(target, sizeof(target), QDB_DISCARDED_DIR "/%s", path + strlen(XLOGDIR) + 1);
		if (rename(path, target) == 0)
			return true;
	}
	/* Also where pg_wal is on a file system of its own. */
	return qdb_remove_file(path);
}

bool
qdb_copy_cut(const char *from, const char *to, uint32 keep, bool sync)
{
	char		block[XLOG_BLCKSZ];
	int			in = open(from, O_RDONLY | PG_BINARY | O_CLOEXEC);
	int			out = open(to, O_WRONLY | O_CREAT | O_TRUNC | PG_BINARY | O_CLOEXEC, pg_file_create_mode);
	bool		ok = in >= 0 && out >= 0;

	for (uint32 offset = 0; ok && offset < keep; offset += sizeof(block))
	{
		ssize_t		length = Min(sizeof(block), keep - offset);

		ok = pg_pread(in, block, length, offset) == length &&
			pg_pwrite(out, block, length, offset) == length;
	}
	ok = ok && ftruncate(out, wal_segment_size) == 0 && (!sync || pg_fsync(out) == 0);
	if (!ok)
		ereport(LOG, (errcode_for_file_access(),
					  errmsg("[failover] could not copy \"%s\": %m", from)));
	if (in >= 0)
		close(in);
	if (out >= 0)
		close(out);
	return ok;
}

bool
qdb_visit_wal_files(QdbWalFileVisit visit, void *arg)
{
	QdbListing	dir = {XLOGDIR, QDB_LOG_FAILURE};
	bool		ok = true;

	while (ok && qdb_next_name(&dir))
	{
		TimeLineID	timeline = 0;
		XLogSegNo	segno = 0;

		if (IsTLHistoryFileName(dir.name))
		{
			if (sscanf(dir.name, "%08X", &timeline) == 1)
				ok = visit(dir.path, timeline, 0, true, arg);
		}
		else if (IsXLogFileName(dir.name))
		{
			XLogFromFileName(dir.name, &timeline, &segno, wal_segment_size);
			ok = visit(dir.path, timeline, segno, false, arg);
		}
	}
	return qdb_end_listing(&dir) && ok;
}

/* Finds the newest real history file.  One that cannot be read may be real. */
static bool
find_newest_real(const char *path, TimeLineID timeline, XLogSegNo segno, bool history, void *arg)
{
	TimeLineID *newest = arg;
	QdbHistory	parsed;

	if (!history || timeline <= *newest)
		return true;
	if (!qdb_history_read(timeline, &parsed) || !parsed.placeholder)
		*newest = timeline;
	qdb_history_free(&parsed);
	return true;
}

static bool
remove_placeholder_above(const char *path, TimeLineID timeline, XLogSegNo segno, bool history, void *arg)
{
	TimeLineID *newest = arg;
	QdbHistory	parsed;
	bool		ok = true;

	if (!history || timeline <= *newest)
		return true;
	if (!qdb_history_read(timeline, &parsed))
		return false;
	if (parsed.placeholder)
		ok = qdb_remove_file(path);
	qdb_history_free(&parsed);
	return ok;
}

bool
qdb_sweep_placeholders(void)
{
	TimeLineID	newest = 0;

	return qdb_visit_wal_files(find_newest_real, &newest) &&
		qdb_visit_wal_files(remove_placeholder_above, &newest) &&
		qdb_sync_wal_folder();
}

/* A timeline without bytes between parent and fork is no difference. */
bool
qdb_history_contradicts(const QdbHistory *history, const QdbGrant *grant)
{
	return qdb_history_parent(history) != NULL &&
		(qdb_history_tip(history)->begin != grant->fork ||
		 qdb_timeline_at(history, grant->fork - 1)->timeline != grant->parent_timeline);
}

bool
qdb_history_fits(const QdbGrant *grant, char *why)
{
	QdbHistory	history;
	bool		fits;

	if (!qdb_history_read(grant->timeline, &history))
	{
		snprintf(why, QDB_REASON_SIZE, "could not read the history file of timeline %u", grant->timeline);
		return false;
	}
	fits = qdb_history_parent(&history) != NULL && !qdb_history_contradicts(&history, grant);
	if (!fits)
		snprintf(why, QDB_REASON_SIZE, "timeline %u does not branch off at %X/%X of timeline %u",
				 grant->timeline, LSN_FORMAT_ARGS(grant->fork), grant->parent_timeline);
	qdb_history_free(&history);
	return fits;
}

/* Not durable: who needs that does more. */
bool
qdb_touch(const char *path)
{
	int			fd = open(path, O_WRONLY | O_CREAT | PG_BINARY | O_CLOEXEC, pg_file_create_mode);

	if (fd < 0)
	{
		ereport(LOG, (errcode_for_file_access(),
					  errmsg("[failover] could not create \"%s\": %m", path)));
		return false;
	}
	close(fd);
	return true;
}

bool
qdb_secure_boot(void)
{
	if (qdb_file_presence(STANDBY_SIGNAL_FILE) == QDB_PRESENT)
		return qdb_fsync_path(STANDBY_SIGNAL_FILE, false) && qdb_fsync_path(".", true);
	return qdb_place_file(STANDBY_SIGNAL_FILE, "");
}
