/*-------------------------------------------------------------------------
 *
 * apply.c
 *		Do what a committed plan says, in the postmaster; see stage.h.
 *
 * On PostgreSQL 15 the crash cycle runs inside the SIGCHLD handler, after the last
 * child has gone and before the control file is read again: so this is plain local
 * work, without a peer or a palloc, and any error is FATAL.  A kill -9 at any
 * instruction is followed by a boot that does it again, from the last
 * QDB_STEP_RENAME on.
 *
 * A rename is the one step that cannot see whether it was done: its source may
 * have a new owner since.  So its number is made durable before and after it
 * in QDB_STAGE_PROGRESS, and what lies before it is never done again.
 *
 * Process: postmaster.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include <fcntl.h>
#include <signal.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "access/xlog_internal.h"
#include "base/base.h"
#include "base/datadir/datadir.h"
#include "common/file_perm.h"
#include "base/datadir/floor.h"
#include "base/datadir/tablespaces.h"
#include "base/feature.h"
#include "failover/failover.h"
#include "failover/stage.h"
#include "failover/wal_files.h"
#include "miscadmin.h"
#include "storage/fd.h"
#include "storage/ipc.h"

#define PROGRESS_SIZE	16
#define COPY_SIZE		(64 * 1024)

/* Where a test may kill a step. */
enum
{
	AT_BEGIN,
	AT_MIDDLE,
	AT_END,
	POINTS
};

/* The plan that is being applied. */
typedef struct Plan
{
	const uint8 *bytes;			/* mapped journal */
	size_t		size;
	QdbPlanHeader header;
	uint32		done;			/* steps that must not be repeated */
	uint32		now;			/* number of the current step */
	int			progress_fd;
	bool		dirty;			/* a step was done since the last sync */
} Plan;

/* The last step that failed did so for want of room. */
static bool out_of_space = false;

/* Too large for the stack of a signal handler's process to waste. */
static uint8 copy_buffer[COPY_SIZE];
static QdbStep step;

static void
reach(const Plan *plan, int point)
{
	if (qdb_debug_apply_stop >= 0 && qdb_debug_apply_stop == (int) plan->now * POINTS + point)
		(void) kill(getpid(), SIGKILL);
}

static bool
complain(const char *what, const char *path)
{
	out_of_space = errno == ENOSPC || errno == EDQUOT;
	ereport(LOG, (errcode_for_file_access(),
				  errmsg("[failover] could not %s \"%s\": %m", what, path)));
	return false;
}

/* ---- single steps ---- */

static bool
parent_of(const char *path, char *parent)
{
	char	   *slash;

	strlcpy(parent, path, MAXPGPATH);
	slash = strrchr(parent, '/');
	if (slash == NULL)
		return false;
	*slash = '\0';
	return true;
}

static bool
make_directory(const char *path)
{
	char		copy[MAXPGPATH];

	strlcpy(copy, path, sizeof(copy));
	if (pg_mkdir_p(copy, pg_dir_create_mode) != 0)
		return complain("create directory", path);
	return true;
}

static bool
make_parents(const char *path)
{
	char		parent[MAXPGPATH];

	if (!parent_of(path, parent) || qdb_file_exists(parent))
		return true;
	return make_directory(parent);
}

static bool
copy_bytes(const Plan *plan, int from, int to)
{
	bool		first = true;
	ssize_t		n;

	errno = 0;
	while ((n = read(from, copy_buffer, sizeof(copy_buffer))) > 0)
	{
		if (write(to, copy_buffer, n) != n)
		{
			if (errno == 0)
				errno = ENOSPC;
			return false;
		}
		if (first)
			reach(plan, AT_MIDDLE);
		first = false;
	}
	return n == 0 && pg_fsync(to) == 0;
}

/* Another file system: a copy, and the rename there. */
static bool
put_copy(const Plan *plan, const char *staged, const char *path)
{
	char		temp[MAXPGPATH];
	int			from = open(staged, O_RDONLY | PG_BINARY | O_CLOEXEC);
	int			to;
	bool		ok;

	snprintf(temp, sizeof(temp), "%s.qdbtmp", path);
	to = open(temp, O_WRONLY | O_CREAT | O_TRUNC | PG_BINARY | O_CLOEXEC, pg_file_create_mode);
	ok = from >= 0 && to >= 0 && copy_bytes(plan, from, to) && rename(temp, path) == 0;
	if (!ok)
		(void) complain("write", path);
	if (from >= 0)
		close(from);
	if (to >= 0)
		close(to);
	return ok;
}

/*
 * Steps below the result may have moved their staged file away.  The number is
 * the size of a file without contents, which needs no disk space.
 */
static uint32
read_moved(void)
{
	struct stat st;

	if (stat(QDB_STAGE_MOVED, &st) == 0)
		return (uint32) st.st_size;
	if (errno != ENOENT)
		ereport(FATAL, (errcode_for_file_access(), errmsg("[failover] could not stat \"%s\": %m", QDB_STAGE_MOVED)));
	return 0;
}

/* Only copies of this directory read the number, so it need not be durable. */
static bool
note_moved(uint32 steps)
{
	int			fd;
	bool		ok;

	if (read_moved() >= steps)
		return true;
	fd = open(QDB_STAGE_MOVED, O_WRONLY | O_CREAT | PG_BINARY | O_CLOEXEC, pg_file_create_mode);
	ok = fd >= 0 && ftruncate(fd, (off_t) steps) == 0;
	if (!ok)
		(void) complain("write", QDB_STAGE_MOVED);
	if (fd >= 0)
		close(fd);
	return ok;
}

static bool
do_put(const Plan *plan)
{
	/* Moved away by an earlier try? */
	if (!qdb_file_exists(step.other) && qdb_file_exists(step.path))
		return true;
	if (!make_parents(step.path) || !note_moved(plan->now + 1))
		return false;
	if (rename(step.other, step.path) == 0)
		return true;
	if (errno == EXDEV)
		return put_copy(plan, step.other, step.path);
	return complain("install", step.path);
}

static bool
write_blocks(const Plan *plan, int from, int to)
{
	for (uint64 i = 0; i < step.number; i++)
	{
		BlockNumber block;
		ssize_t		n = read(from, copy_buffer, QDB_STAGED_BLOCK_SIZE);

		if (n != QDB_STAGED_BLOCK_SIZE)
		{
			if (n >= 0)
				errno = EIO;
			return false;
		}
		memcpy(&block, copy_buffer, sizeof(block));
		errno = 0;
		if (pg_pwrite(to, copy_buffer + sizeof(block), BLCKSZ, (off_t) block * BLCKSZ) != BLCKSZ)
		{
			if (errno == 0)
				errno = ENOSPC;
			return false;
		}
		if (i == step.number / 2)
			reach(plan, AT_MIDDLE);
	}
	return true;
}

static bool
do_blocks(const Plan *plan)
{
	int			from = open(step.other, O_RDONLY | PG_BINARY | O_CLOEXEC);
	int			to = open(step.path, O_RDWR | O_CREAT | PG_BINARY | O_CLOEXEC, pg_file_create_mode);

	/* Before Linux 5.8 syncfs does not say what could not be written. */
	bool		ok = from >= 0 && to >= 0 && write_blocks(plan, from, to) && pg_fsync(to) == 0;

	if (!ok)
		(void) complain("write blocks of", step.path);
	if (from >= 0)
		close(from);
	if (to >= 0)
		close(to);
	return ok;
}

static bool
do_truncate(void)
{
	struct stat st;

	if (stat(step.path, &st) != 0)
		return errno == ENOENT ? true : complain("stat", step.path);
	if ((uint64) st.st_size <= step.number)
		return true;
	if (truncate(step.path, (off_t) step.number) != 0)
		return complain("truncate", step.path);
	return true;
}

static bool
do_remove(void)
{
	if (strncmp(step.path, XLOGDIR "/", strlen(XLOGDIR "/")) == 0 &&
		strchr(step.path + strlen(XLOGDIR "/"), '/') == NULL)
		return qdb_discard_wal(step.path);
	return qdb_remove_file(step.path);
}

static bool
remove_entry(const char *path, const struct stat *status, void *plan)
{
	bool		ok = S_ISDIR(status->st_mode) ? rmdir(path) == 0 || complain("remove directory", path) :
		qdb_remove_file(path);

	reach(plan, AT_MIDDLE);
	return ok;
}

/* Does not follow symbolic links. */
static bool
remove_below(const Plan *plan, const char *path)
{
	return qdb_file_presence(path) == QDB_ABSENT ||
		qdb_visit_tree(path, QDB_LOG_FAILURE, remove_entry, unconstify(Plan *, plan));
}

static bool
do_remove_tree(const Plan *plan)
{
	struct stat st;

	if (lstat(step.path, &st) != 0)
		return errno == ENOENT ? true : complain("stat", step.path);
	if (!S_ISDIR(st.st_mode))
		return qdb_remove_file(step.path);
	if (!remove_below(plan, step.path))
		return false;
	return rmdir(step.path) == 0 || complain("remove directory", step.path);
}

static bool
do_symlink(void)
{
	char		target[MAXPGPATH];
	ssize_t		n = readlink(step.path, target, sizeof(target) - 1);

	if (n >= 0)
	{
		target[n] = '\0';
		if (strcmp(target, step.other) == 0)
			return true;
		if (!qdb_remove_file(step.path))
			return false;
	}
	return (make_parents(step.path) && symlink(step.other, step.path) == 0) ||
		complain("create symbolic link", step.path);
}

/* ---- durability ---- */

static bool
sync_file_system(const char *path)
{
	int			fd = open(path, O_RDONLY | PG_BINARY | O_CLOEXEC);
	bool		ok = fd >= 0 && syncfs(fd) == 0;

	if (!ok)
		(void) complain("synchronize", path);
	if (fd >= 0)
		close(fd);
	return ok;
}

/* What the steps have changed becomes durable, wherever it lies. */
static bool
sync_all(void)
{
	/* Gone for a moment while a clone's folders take their places. */
	QdbListing	links = {QDB_TABLESPACE_LINKS, QDB_LOG_FAILURE,.may_be_absent = true};
	QdbTablespace space;
	bool		ok;

	if (!enableFsync)
		return true;
	ok = sync_file_system(".") && sync_file_system(XLOGDIR);
	while (ok && qdb_next_tablespace(&links, &space))
	{
		/* A link to nowhere holds nothing to synchronize. */
		if (qdb_file_exists(space.link))
			ok = sync_file_system(space.link);
	}
	return qdb_end_listing(&links) && ok;
}

/* ---- the rename and its progress ---- */

/* Steps below done must not be repeated from now on: they are durable, or were renames. */
static bool
note_progress(Plan *plan, uint32 done)
{
	uint8		buf[PROGRESS_SIZE];
	QdbWriter	w = {.buf = buf,.size = sizeof(buf)};

	if (plan->progress_fd < 0)
		plan->progress_fd = open(QDB_STAGE_PROGRESS,
								 O_WRONLY | O_CREAT | O_APPEND | PG_BINARY | O_CLOEXEC,
								 pg_file_create_mode);
	qdb_put_u32(&w, done);
	qdb_put_u32(&w, plan->header.crc);
	qdb_put_u32(&w, plan->header.nsteps);
	qdb_put_u32(&w, qdb_crc32c(0, buf, w.used));
	errno = 0;
	if (plan->progress_fd < 0 || write(plan->progress_fd, buf, sizeof(buf)) != sizeof(buf) ||
		pg_fsync(plan->progress_fd) != 0)
	{
		if (errno == 0)
			errno = ENOSPC;
		return complain("write", QDB_STAGE_PROGRESS);
	}
	return qdb_fsync_path(QDB_STAGE_DIR, true);
}

/*
 * A torn last record is one that nobody has relied on.  A whole one may not be durable yet, and without it
 * a plan that is half done would be taken for one that has not begun.  Each record supersedes the earlier
 * ones, so a damaged one is skipped.
 */
static void
read_progress(Plan *plan)
{
	uint8		buf[PROGRESS_SIZE];
	int			fd = open(QDB_STAGE_PROGRESS, O_RDWR | PG_BINARY | O_CLOEXEC);
	off_t		good = 0;
	off_t		end = 0;
	ssize_t		n = -1;

	plan->done = 0;
	plan->progress_fd = -1;
	if (fd < 0 && errno == ENOENT)
		return;
	while (fd >= 0 && (n = read(fd, buf, sizeof(buf))) == sizeof(buf))
	{
		QdbReader	r = {.buf = buf,.size = sizeof(buf)};
		uint32		done = qdb_get_u32(&r);

		end += sizeof(buf);
		if (qdb_get_u32(&r) != plan->header.crc || qdb_get_u32(&r) != plan->header.nsteps ||
			qdb_get_u32(&r) != qdb_crc32c(0, buf, sizeof(buf) - 4))
			continue;
		plan->done = Max(plan->done, done);
		good = end;
	}
	if (n < 0 || ftruncate(fd, good) != 0 || pg_fsync(fd) != 0 || !qdb_fsync_path(QDB_STAGE_DIR, true))
		ereport(FATAL, (errcode_for_file_access(), errmsg("[failover] could not use \"%s\": %m", QDB_STAGE_PROGRESS),
						errhint("Fix the problem and start the server again. Do not remove this file.")));
	close(fd);
}

static bool
sync_parent(const char *path)
{
	char		parent[MAXPGPATH];

	return qdb_fsync_path(parent_of(path, parent) ? parent : ".", true);
}

static bool
do_rename(Plan *plan)
{
	bool		there = qdb_name_exists(step.path);

	if (there && !qdb_name_exists(step.other))
		return note_progress(plan, plan->now + 1);	/* killed after it */
	if (there)
	{
		ereport(LOG, (errmsg("[failover] could not rename \"%s\": \"%s\" already exists", step.other, step.path)));
		return false;
	}
	if (!make_parents(step.path) || (plan->dirty && !sync_all()) || !note_progress(plan, plan->now))
		return false;
	plan->dirty = false;
	reach(plan, AT_MIDDLE);
	if (rename(step.other, step.path) != 0)
		return complain("rename", step.other);
	return sync_parent(step.path) && sync_parent(step.other) && note_progress(plan, plan->now + 1);
}

/* ---- all of it ---- */

static bool
do_step(Plan *plan)
{
	switch ((QdbStepKind) step.kind)
	{
		case QDB_STEP_PUT:
			/* The control file says that all the rest is there. */
			if (strcmp(step.path, XLOG_CONTROL_FILE) == 0 && !sync_all())
				return false;
			return do_put(plan);
		case QDB_STEP_BLOCKS:
			return do_blocks(plan);
		case QDB_STEP_TRUNCATE:
			return do_truncate();
		case QDB_STEP_REMOVE:
			return do_remove();
		case QDB_STEP_EMPTY_DIR:
			return remove_below(plan, step.path);
		case QDB_STEP_MKDIR:
			return make_directory(step.path);
		case QDB_STEP_RENAME:
			return do_rename(plan);
		case QDB_STEP_REMOVE_TREE:
			return do_remove_tree(plan);
		case QDB_STEP_SYMLINK:
			return do_symlink();
		case QDB_STEP_UNCHANGED:
			break;				/* is_void has passed those at the begin */
	}
	return false;
}

static bool
do_steps(Plan *plan)
{
	QdbReader	r = {.buf = plan->bytes + QDB_PLAN_HEADER_SIZE,.size = plan->header.length};

	for (plan->now = 0; plan->now < plan->header.nsteps; plan->now++)
	{
		qdb_step_decode(&r, &step);
		if (r.failed)
		{
			ereport(LOG, (errmsg("[failover] step %u of \"%s\" is malformed", plan->now,
								 QDB_STAGE_JOURNAL)));
			return false;
		}
		reach(plan, AT_BEGIN);
		if (plan->now < plan->done)
			continue;
		if (!do_step(plan))
			return false;
		plan->dirty |= step.kind != QDB_STEP_RENAME;
		reach(plan, AT_END);
	}
	return qdb_reader_done(&r);
}

bool
qdb_is_unchanged(const char *path, time_t modified)
{
	struct stat st;

	return stat(path, &st) == 0 && st.st_mtim.tv_sec == modified && st.st_mtim.tv_nsec == 0;
}

/*
 * Drops a plan whose files are not as it has seen them, before anything is done.  A boot cannot tell:
 * a write may have reached the disk without its time.
 */
static bool
is_void(Plan *plan)
{
	QdbReader	r = {.buf = plan->bytes + QDB_PLAN_HEADER_SIZE,.size = plan->header.length};
	uint32		n = 0;
	bool		changed = false;
	bool		holds;

	read_progress(plan);
	for (; plan->done == 0 && n < plan->header.nsteps && !changed; n++)
	{
		qdb_step_decode(&r, &step);
		if (r.failed || step.kind != QDB_STEP_UNCHANGED)
			break;
		changed = !qdb_is_unchanged(step.path, (time_t) step.number);
	}
	if (n == 0)
		return false;
	holds = !changed && !process_shared_preload_libraries_in_progress && note_progress(plan, n);
	if (plan->progress_fd >= 0)
		close(plan->progress_fd);
	if (holds)
		return false;
	ereport(LOG, (errmsg("[failover] discarding the staged clone, this node keeps its current data"),
				  changed ? errdetail("File \"%s\" was modified after the clone compared it.", step.path) :
				  errdetail("The server stopped before the clone could be applied.")));
	if ((changed ? rename(QDB_STAGE_JOURNAL, QDB_STAGE_VOID) : unlink(QDB_STAGE_JOURNAL)) != 0 ||
		!qdb_fsync_path(QDB_STAGE_DIR, true))
		ereport(FATAL, (errcode_for_file_access(), errmsg("[failover] could not remove \"%s\": %m", QDB_STAGE_JOURNAL)));
	return true;
}

/* Is the staged file of step n, which is in "step", there or already in its place? */
static bool
has_staged_file(const Plan *plan, uint32 n, uint32 moved)
{
	struct stat st;

	switch (step.kind)
	{
		case QDB_STEP_PUT:
			return qdb_file_exists(step.other) || (n < moved && qdb_file_exists(step.path));
		case QDB_STEP_BLOCKS:
			return stat(step.other, &st) == 0 && (uint64) st.st_size >= step.number * QDB_STAGED_BLOCK_SIZE;
		case QDB_STEP_RENAME:
			return !qdb_plan_is_staged(step.other) || qdb_name_exists(step.other) ||
				(n == plan->done && qdb_name_exists(step.path));
		default:
			return true;
	}
}

/*
 * A copy can lack staged files.  A step would take a missing file for one that
 * it has moved before, and leave old data in its place.
 */
static void
require_staged_files(const Plan *plan)
{
	QdbReader	r = {.buf = plan->bytes + QDB_PLAN_HEADER_SIZE,.size = plan->header.length};
	uint32		moved = read_moved();

	for (uint32 n = 0; n < plan->header.nsteps; n++)
	{
		qdb_step_decode(&r, &step);
		if (r.failed)
			return;				/* do_steps reports it */
		if (n >= plan->done && !has_staged_file(plan, n, moved))
			ereport(FATAL,
					(errcode(ERRCODE_DATA_CORRUPTED),
					 errmsg("[failover] staged file \"%s\" is missing or incomplete", step.other),
					 errdetail("This data directory was copied during a rewind or clone, which cannot be completed without the file."),
					 errhint("Copy the directory again with all its files, or use the copy of another member.")));
	}
}

/* Maps and checks the journal; NULL in plan->bytes: not valid, logged. */
static void
open_plan(Plan *plan)
{
	int			fd = open(QDB_STAGE_JOURNAL, O_RDONLY | PG_BINARY | O_CLOEXEC);
	struct stat st;
	void	   *bytes = MAP_FAILED;

	memset(plan, 0, sizeof(*plan));
	if (fd >= 0 && fstat(fd, &st) == 0 && st.st_size >= QDB_PLAN_HEADER_SIZE)
		bytes = mmap(NULL, st.st_size, PROT_READ, MAP_PRIVATE, fd, 0);
	if (fd >= 0)
		close(fd);
	if (bytes == MAP_FAILED)
	{
		(void) complain("read", QDB_STAGE_JOURNAL);
		return;
	}
	plan->size = st.st_size;
	if (!qdb_plan_header_decode(bytes, &plan->header) ||
		plan->header.length != plan->size - QDB_PLAN_HEADER_SIZE ||
		qdb_crc32c(0, (uint8 *) bytes + QDB_PLAN_HEADER_SIZE, plan->header.length) != plan->header.crc)
	{
		ereport(LOG, (errmsg("[failover] file \"%s\" is corrupt or has an unsupported version", QDB_STAGE_JOURNAL)));
		munmap(bytes, plan->size);
		return;
	}
	plan->bytes = bytes;
}

static bool
finish(Plan *plan)
{
	if (!sync_all())
		return false;
	plan->now = plan->header.nsteps;
	reach(plan, AT_BEGIN);
	if (!qdb_remove_file(QDB_STAGE_JOURNAL) || !qdb_fsync_path(QDB_STAGE_DIR, true))
		return false;
	reach(plan, AT_END);
	return true;
}

/* A step that did not find room is done again once there is some: steps can be repeated. */
static bool
apply(Plan *plan)
{
	for (;;)
	{
		uint64		before;

		read_progress(plan);
		out_of_space = false;
		if (do_steps(plan) && finish(plan))
			return true;
		if (plan->progress_fd >= 0)
			close(plan->progress_fd);
		plan->progress_fd = -1;
		if (!out_of_space)
			return false;
		/* Nobody needs what lies there any more, and it may be enough. */
		before = qdb_least_free_space();
		if (!remove_below(plan, QDB_DISCARDED_DIR) ||
			(qdb_least_free_space() <= before && !qdb_await_disk_space()))
			return false;
	}
}

bool
qdb_apply_pending(void)
{
	Plan		plan;
	struct stat st;
	bool		ok;
	bool		is_copy;

	if (!qdb_stage_pending())
		return false;
	open_plan(&plan);
	ok = plan.bytes != NULL;
	if (stat(".", &st) != 0)
		ok = complain("stat", DataDir);
	is_copy = ok && plan.header.inode != (uint64) st.st_ino;

	/*
	 * A base backup was taken before the plan was applied, and has only a part
	 * of the staged files.  Any other copy can be in the middle of the plan,
	 * and must complete it as the original would.
	 */
	if (is_copy && qdb_has_foreign_label())
	{
		ereport(LOG, (errmsg("[failover] file \"%s\" belongs to a different data directory", QDB_STAGE_JOURNAL)));
		munmap(unconstify(uint8 *, plan.bytes), plan.size);
		return false;
	}
	if (ok && is_void(&plan))
	{
		munmap(unconstify(uint8 *, plan.bytes), plan.size);
		return false;
	}
	if (is_copy)
		require_staged_files(&plan);
	if (ok)
	{
		qdb_require_plan_tablespaces(&plan.header, plan.bytes + QDB_PLAN_HEADER_SIZE);
		ereport(LOG, (errmsg("[failover] applying %u steps of a staged rewind or clone", plan.header.nsteps)));
		qdb_call_features(before_resync);
		ok = qdb_reset_floor() && apply(&plan);
		if (plan.progress_fd >= 0)
			close(plan.progress_fd);
		munmap(unconstify(uint8 *, plan.bytes), plan.size);
	}
	if (!ok)
		ereport(FATAL,
				(errcode(ERRCODE_IO_ERROR),
				 errmsg("[failover] could not apply the rewind or clone staged in \"%s\"", QDB_STAGE_DIR),
				 errdetail("The data directory is incomplete until all staged changes have been applied."),
				 errhint("Fix the problem reported earlier in the server log and start the server again.")));
	return true;
}

/*
 * Runs at every end of the postmaster's shared memory; only the one of a crash
 * cycle is not the end of the postmaster.
 */
static void
apply_in_crash_cycle(int code, Datum arg)
{
	if (!proc_exit_inprogress && MyProcPid == PostmasterPid)
		(void) qdb_apply_pending();
}

void
qdb_apply_register(void)
{
	on_shmem_exit(apply_in_crash_cycle, (Datum) 0);
}
