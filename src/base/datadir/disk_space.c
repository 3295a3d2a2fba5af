/*-------------------------------------------------------------------------
 *
 * disk_space.c
 *		Free disk space, and a small reserve for when the disk is full.
 *
 *-------------------------------------------------------------------------
 */
#include "base/datadir/datadir.h"

#include <fcntl.h>
#include <signal.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "access/xlog_internal.h"
#include "common/file_perm.h"

#include "base/datadir/volume.h"

#define SPARE			QDB_DIR "/spare"
#define SPARE_BYTES		(1024 * 1024)
#define MIN_FREE_INODES	64

/* Some file systems, such as ramfs and many that use FUSE, report no size.  Their free space is unknown. */
static uint64
available_bytes(const struct statvfs *fs)
{
	return fs->f_blocks == 0 ? UINT64_MAX : (uint64) fs->f_bavail * fs->f_frsize;
}

uint64
qdb_free_space(const char *path)
{
	struct statvfs fs;

	return statvfs(path, &fs) == 0 ? available_bytes(&fs) : UINT64_MAX;
}

/* Some file systems always report that no inode is free. */
static bool
refuses_files(const char *path)
{
	int			fd = open(path, O_TMPFILE | O_WRONLY | O_CLOEXEC, S_IRUSR | S_IWUSR);

	if (fd < 0)
		return errno == ENOSPC;
	close(fd);
	return false;
}

bool
qdb_measure_volume(const char *path, QdbVolumeSpace *space)
{
	struct statvfs fs;
	struct stat st;

	if (statvfs(path, &fs) != 0 || stat(path, &st) != 0)
		return false;
	space->device = st.st_dev;
	space->inode = st.st_ino;
	space->size_bytes = (uint64) fs.f_blocks * fs.f_frsize;
	space->free_bytes = available_bytes(&fs);
	space->used_bytes = (uint64) (fs.f_blocks - fs.f_bfree) * fs.f_frsize;
	space->inodes = fs.f_files != 0 && (fs.f_favail != 0 || refuses_files(path)) ? fs.f_files : 0;
	space->free_inodes = Min(fs.f_favail, space->inodes);
	return true;
}

bool
qdb_lacks_inodes(const QdbVolumeSpace *space)
{
	return space->inodes != 0 && space->free_inodes <= Min(MIN_FREE_INODES, space->inodes / 16);
}

static uint64
usable_space(const char *path)
{
	QdbVolumeSpace space;

	if (!qdb_measure_volume(path, &space))
		return UINT64_MAX;
	return qdb_lacks_inodes(&space) ? 0 : space.free_bytes;
}

uint64
qdb_least_free_space(void)
{
	return Min(usable_space("."), usable_space(XLOGDIR));
}

/* Failure to create the file is harmless; the next call tries again. */
void
qdb_keep_spare(uint64 free_bytes)
{
	int			fd;

	if (free_bytes < SPARE_BYTES)
		(void) qdb_use_spare();
	if (free_bytes == UINT64_MAX || free_bytes < QDB_MIN_FREE_SPACE || access(SPARE, F_OK) == 0)
		return;
	fd = open(SPARE, O_WRONLY | O_CREAT | O_EXCL | PG_BINARY | O_CLOEXEC, pg_file_create_mode);
	if (fd < 0)
		return;
	if (posix_fallocate(fd, 0, SPARE_BYTES) != 0)
		(void) unlink(SPARE);
	close(fd);
}

bool
qdb_use_spare(void)
{
	return unlink(SPARE) == 0;
}

/* Is a shutdown signal pending?  Its handler cannot run until we return. */
static bool
shutdown_pending(void)
{
	sigset_t	pending;

	return sigpending(&pending) == 0 &&
		(sigismember(&pending, SIGTERM) || sigismember(&pending, SIGINT) || sigismember(&pending, SIGQUIT));
}

bool
qdb_await_disk_space(void)
{
	sigset_t	all;
	sigset_t	before;
	bool		has_space = qdb_least_free_space() >= QDB_MIN_FREE_SPACE;

	if (has_space)
		return false;
	ereport(LOG,
			(errmsg("[failover] disk is full, waiting for free space"),
			 errhint("Free some disk space. The server will then continue automatically.")));
	sigfillset(&all);
	sigprocmask(SIG_BLOCK, &all, &before);
	while (!has_space && !shutdown_pending())
	{
		pg_usleep(200 * 1000);
		has_space = qdb_least_free_space() >= QDB_MIN_FREE_SPACE;
	}
	sigprocmask(SIG_SETMASK, &before, NULL);
	return has_space;
}
