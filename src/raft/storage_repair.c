/*-------------------------------------------------------------------------
 *
 * storage_repair.c
 *		Make the Raft files agree with memory, when opening and while running (I31).
 *
 * A loss is recorded before any file is replaced, because the new files look
 * intact.  The last damaged version of each file is kept as NAME.damaged.
 *
 *-------------------------------------------------------------------------
 */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "raft/disk.h"

static bool
fail_on(QdbRaftStorage *s, const char *action, const char *name)
{
	return qdb_raft_storage_fail(s, "could not %s \"%s/%s\": %s", action, s->dir, name, strerror(errno));
}

static bool
remove_file(QdbRaftStorage *s, const char *name)
{
	return unlinkat(s->dir_fd, name, 0) == 0 ? fsync(s->dir_fd) == 0 : errno == ENOENT;
}

static bool
close_file(int fd, bool ok)
{
	int			error = errno;

	close(fd);
	errno = error;
	return ok;
}

static void
put_mark(const QdbRaftStorage *s, uint8_t *buf)
{
	QdbRaftEnd	end = qdb_raft_end_reaches(s->marked, s->lost) ? s->marked : s->lost;
	QdbWriter	w = {buf, MARK_SIZE, 0, false};

	qdb_put_u32(&w, MARK_MAGIC);
	qdb_put_u32(&w, QDB_RAFT_MARK_FORMAT);
	qdb_put_u64(&w, s->id);
	qdb_put_u64(&w, s->term);
	qdb_put_u64(&w, s->vote);
	qdb_put_u64(&w, end.term);
	qdb_put_u64(&w, end.index);
	qdb_put_u32(&w, qdb_crc32c(0, buf, MARK_SIZE - 4));
}

static bool
replace_mark(QdbRaftStorage *s, const char *name)
{
	uint8_t		buf[MARK_SIZE];

	put_mark(s, buf);
	return qdb_raft_replace_file(s->dir_fd, name, buf, sizeof(buf)) || fail_on(s, "write file", name);
}

/* In place, which takes one sync.  If a crash tears the mark, the other files are complete. */
bool
qdb_raft_write_mark(QdbRaftStorage *s, QdbRaftEnd end)
{
	uint8_t		buf[MARK_SIZE];
	int			fd = openat(s->dir_fd, MARK_NAME, O_WRONLY | O_CLOEXEC);

	s->marked = end;
	if (fd < 0)
		return replace_mark(s, MARK_NAME);
	put_mark(s, buf);
	return close_file(fd, qdb_raft_write_at(fd, buf, sizeof(buf), 0) && fdatasync(fd) == 0) ||
		fail_on(s, "write file", MARK_NAME);
}

static bool
store_loss(QdbRaftStorage *s)
{
	if (s->lost.term != 0)
		return replace_mark(s, LOST_NAME);
	return remove_file(s, LOST_NAME) || fail_on(s, "remove file", LOST_NAME);
}

bool
qdb_storage_set_lost(QdbRaftStorage *s, QdbRaftEnd lost)
{
	if (!qdb_storage_sync_meta(s))
		return false;
	s->lost = lost;
	return qdb_raft_write_mark(s, s->marked) && store_loss(s);
}

/* By name, because the directory may have been removed or replaced. */
static bool
open_directory(QdbRaftStorage *s)
{
	int			parent;

	if (s->dir_fd >= 0)
		close(s->dir_fd);
	s->dir_fd = open(s->dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	if (s->dir_fd >= 0)
		return true;
	if (errno != ENOENT || mkdir(s->dir, QDB_RAFT_DIR_MODE) != 0 ||
		(s->dir_fd = open(s->dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC)) < 0)
		return fail_on(s, "open directory", "");
	parent = openat(s->dir_fd, "..", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	return (parent >= 0 && close_file(parent, fsync(parent) == 0)) || fail_on(s, "fsync directory", "..");
}

/* The repair does not depend on this, so a file system without hard links keeps nothing. */
static bool
keep_damaged(QdbRaftStorage *s, const char *name)
{
	char		kept[64];

	snprintf(kept, sizeof(kept), "%s.damaged", name);
	return remove_file(s, kept) && linkat(s->dir_fd, name, s->dir_fd, kept, 0) == 0;
}

/* image NULL: there must be no such file.  damaged: a difference is not the result of a crash. */
static bool
restore_file(QdbRaftStorage *s, const char *name, const uint8_t *image, size_t size, bool damaged)
{
	uint8_t    *buf;
	size_t		len;
	bool		same;

	if (!qdb_raft_fetch_file(s, name, &buf, &len))
		return false;
	if (buf == NULL)
		same = image == NULL && errno == ENOENT;
	else
		same = image != NULL && (damaged ? len == size : len >= size) && memcmp(buf, image, size) == 0;
	free(buf);
	if (same)
		return true;
	if (damaged)
	{
		(void) keep_damaged(s, name);
		s->rewritten = name;
	}
	return (image != NULL ? qdb_raft_replace_file(s->dir_fd, name, image, size) : remove_file(s, name)) ||
		fail_on(s, "replace file", name);
}

static bool
restore_files(QdbRaftStorage *s, bool damaged)
{
	uint8_t		meta[META_SIZE];

	qdb_raft_put_meta(meta, s->id, s->term, s->vote);
	return restore_file(s, META_NAME, meta, sizeof(meta), damaged) &&
		restore_file(s, SNAP_NAME, s->snap_image, s->snap_size, damaged) &&
		restore_file(s, LOG_NAME, s->log_image, s->log_end, damaged) && qdb_raft_open_log(s);
}

bool
qdb_storage_scrub(QdbRaftStorage *s)
{
	uint8_t		mark[MARK_SIZE];

	if (!open_directory(s) || !qdb_storage_sync(s))
		return false;
	put_mark(s, mark);
	return restore_file(s, MARK_NAME, mark, sizeof(mark), true) && restore_files(s, true);
}

/*
 * settle
 *		Makes sure of what a new process has read, and cuts off a torn end.
 *
 * The one before may have died or failed between a write and its sync: then the machine's memory
 * has it and the disk has not, and from now on it would count as acknowledged.  Only
 * the last batch can be such a one.  It is written again, since a sync that fails leaves
 * its pages as if they were on the disk.  For files that were replaced, the folder.
 */
static bool
settle(QdbRaftStorage *s)
{
	return (ftruncate(s->log_fd, (off_t) s->log_end) == 0 &&
			qdb_raft_write_at(s->log_fd, s->log_image + s->last_batch, s->log_end - s->last_batch, s->last_batch) &&
			fsync(s->log_fd) == 0 && fsync(s->dir_fd) == 0) || fail_on(s, "fsync Raft log", LOG_NAME);
}

static bool
open_files(QdbRaftStorage *s)
{
	QdbRaftFound found;

	if (!open_directory(s) || !qdb_raft_load(s, &found))
		return false;
	s->marked = qdb_storage_end(s);
	s->torn &= s->rewritten == NULL;
	return (s->lost.term == 0 || store_loss(s)) && restore_files(s, s->rewritten != NULL) && settle(s) &&
		(found.has_mark ? qdb_raft_write_mark(s, s->marked) : replace_mark(s, MARK_NAME)) &&
		(s->lost.term != 0 || store_loss(s));
}

QdbRaftStorage *
qdb_storage_open(const char *dir, uint64_t id, char *why, size_t why_size)
{
	QdbRaftStorage *s = calloc(1, sizeof(QdbRaftStorage));

	if (s == NULL)
	{
		snprintf(why, why_size, "out of memory");
		return NULL;
	}
	s->id = id;
	s->dir_fd = s->log_fd = -1;
	snprintf(s->dir, sizeof(s->dir), "%s", dir);
	if (open_files(s))
		return s;
	snprintf(why, why_size, "%s", s->why);
	qdb_storage_close(s);
	return NULL;
}

static bool
copy_file(QdbRaftStorage *s, const char *name, const uint8_t *image, size_t size)
{
	int			fd;

	if (image == NULL)
		return remove_file(s, name);
	fd = openat(s->dir_fd, name, O_WRONLY | O_CREAT | O_CLOEXEC, QDB_RAFT_FILE_MODE);
	return fd >= 0 && close_file(fd, qdb_raft_write_at(fd, image, size, 0) && ftruncate(fd, (off_t) size) == 0);
}

bool
qdb_storage_copy(QdbRaftStorage *s, bool wanted)
{
	if (s->copied || s->failed || s->lost.term != 0)
		return true;
	s->copied = true;
	return copy_file(s, SNAP_NAME COPY_SUFFIX, wanted ? s->snap_image : NULL, s->snap_size) &&
		copy_file(s, LOG_NAME COPY_SUFFIX, wanted ? s->log_image : NULL, s->log_end);
}
