/*
 * calls.c
 *		Count the file calls of the code under test, fail one of them, and track what is durable.
 */
#include "walgen.h"

#include <dirent.h>
#include <execinfo.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/hashfn.h"

#define STACK_DEPTH		7

static bool
fails(const char *call, const char *path)
{
	int			number;

	if (!under_test)
		return false;
	number = node->ncalls++;
	if (damage.kind == NO_DAMAGE && number < MAX_CALLS)
	{
		void	   *frames[STACK_DEPTH];
		int			depth = backtrace(frames, STACK_DEPTH);

		node->stacks[number] = hash_bytes((unsigned char *) frames, depth * sizeof(void *));
	}
	if (damage.kind < FAILED_CALL || number != damage.at)
		return false;
	snprintf(node->failed_call, sizeof(node->failed_call), "%s(%s)", call, path);
	if (verbose)
		ereport(LOG, (errmsg("injecting a fault into %s", node->failed_call), errbacktrace()));
	if (damage.kind == KILLED_AT_CALL)
	{
		node->restarted = true;
		end_process();
	}
	errno = is_removed("errors") ? (strcmp(call, "readdir") == 0 ? 0 : ENOENT) : EIO;
	return true;
}

/* Defines the wrapper of a call that returns "failure" if it fails, and otherwise has the given effect. */
#define WRAP(type, name, parameters, arguments, path, failure, effect) \
	extern type __real_##name parameters; \
	type __wrap_##name parameters \
	{ \
		if (fails(#name, path)) \
			return failure; \
		if (under_test) \
			effect; \
		return __real_##name arguments; \
	}
#define NOTHING		((void) 0)

WRAP(int, open, (const char *p, int flags, int mode), (p, flags, mode), p, -1, NOTHING)
WRAP(int, OpenTransientFile, (const char *p, int flags), (p, flags), p, -1, NOTHING)
WRAP(int, BasicOpenFile, (const char *p, int flags), (p, flags), p, -1, NOTHING)
WRAP(int, PathNameOpenFile, (const char *p, int flags), (p, flags), p, -1, NOTHING)
WRAP(int, stat, (const char *p, struct stat *st), (p, st), p, -1, NOTHING)
WRAP(int, lstat, (const char *p, struct stat *st), (p, st), p, -1, NOTHING)
WRAP(int, fstat, (int fd, struct stat *st), (fd, st), "", -1, NOTHING)
WRAP(int, access, (const char *p, int mode), (p, mode), p, -1, NOTHING)
WRAP(int, mkdir, (const char *p, mode_t mode), (p, mode), p, -1, NOTHING)
WRAP(struct dirent *, readdir, (DIR *dir), (dir), "", NULL, NOTHING)
WRAP(ssize_t, read, (int fd, void *b, size_t n), (fd, b, n), "", -1, NOTHING)
WRAP(ssize_t, __read_chk, (int fd, void *b, size_t n, size_t max), (fd, b, n, max), "", -1, NOTHING)
WRAP(ssize_t, pread, (int fd, void *b, size_t n, off_t at), (fd, b, n, at), "", -1, NOTHING)
WRAP(ssize_t, __pread_chk, (int fd, void *b, size_t n, off_t at, size_t max), (fd, b, n, at, max), "", -1, NOTHING)
WRAP(int, ftruncate, (int fd, off_t n), (fd, n), "", -1, NOTHING)
WRAP(int, posix_fallocate, (int fd, off_t at, off_t n), (fd, at, n), "", EIO, NOTHING)

static Inode *
find_inode(int fd, const char *path)
{
	struct stat st = {0};

	(void) fstatat(fd, path, &st, AT_EMPTY_PATH);	/* missing files share number 0, which is never synced */
	for (int i = 0; i < node->ninodes; i++)
		if (node->inodes[i].number == st.st_ino)
			return &node->inodes[i];
	if (node->ninodes == lengthof(node->inodes))
		abort();
	node->inodes[node->ninodes].number = st.st_ino;
	return &node->inodes[node->ninodes++];
}

static void
note_write(int fd)
{
	Inode	   *inode = find_inode(fd, "");

	inode->written = true;
	inode->dropped = false;
}

static void
note_removal(const char *path)
{
	for (int i = 0; i < nfiles; i++)
		node->removal_unsynced |= strcmp(path, files[i].path) == 0;
}

WRAP(ssize_t, write, (int fd, const void *b, size_t n), (fd, b, n), "", -1, note_write(fd))
WRAP(ssize_t, pwrite, (int fd, const void *b, size_t n, off_t at), (fd, b, n, at), "", -1, note_write(fd))
WRAP(int, fallocate, (int fd, int mode, off_t at, off_t n), (fd, mode, at, n), "", -1, note_write(fd))
WRAP(int, unlink, (const char *p), (p), p, -1, note_removal(p))
WRAP(int, rename, (const char *p, const char *to), (p, to), p, -1, note_removal(p))

extern DIR *__real_opendir(const char *path);
extern int	__real_closedir(DIR *dir);
extern FILE *__real_fopen(const char *path, const char *mode);

static List *open_directories;

DIR *
__wrap_opendir(const char *path)
{
	DIR		   *dir = fails("opendir", path) ? NULL : __real_opendir(path);

	if (dir != NULL)
		open_directories = lappend(open_directories, dir);
	return dir;
}

int
__wrap_closedir(DIR *dir)
{
	open_directories = list_delete_ptr(open_directories, dir);
	return __real_closedir(dir);
}

void
close_directories(void)
{
	while (open_directories != NIL)
		__wrap_closedir(linitial(open_directories));
}

/* A directory can be opened as a stream, but each read of it fails. */
FILE *
__wrap_fopen(const char *path, const char *mode)
{
	if (fails("fopen", path))
		return NULL;
	return __real_fopen(mode[0] == 'r' && __real_access(path, F_OK) == 0 && fails("fread", path) ? "." : path, mode);
}

/* As on Linux, a sync that follows a failed one succeeds without writing the pages. */
int
__wrap_fsync(int fd)
{
	Inode	   *inode = find_inode(fd, "");

	if (fails("fsync", ""))
	{
		inode->dropped |= inode->written;
		return -1;
	}
	if (node->syncs_fail)
	{
		errno = EIO;
		return -1;
	}
	if (is_removed("sync"))
		return 0;
	inode->synced = true;
	inode->written = false;
	if (inode == find_inode(AT_FDCWD, XLOGDIR))
		node->removal_unsynced = false;
	return 0;
}

int			__wrap_pg_fsync(int fd) __attribute__((alias("__wrap_fsync")));
int			__wrap_fdatasync(int fd) __attribute__((alias("__wrap_fsync")));
int			__wrap_pg_fdatasync(int fd) __attribute__((alias("__wrap_fsync")));

int
__wrap_syncfs(int fd)
{
	return fails("syncfs", "") ? -1 : 0;
}

void
leave_unsynced(const char *path)
{
	find_inode(AT_FDCWD, path)->written = true;
}

bool
was_synced(const char *path)
{
	return find_inode(AT_FDCWD, path)->synced;
}

bool
has_unsynced_write(const char *path)
{
	const Inode *inode = find_inode(AT_FDCWD, path);

	return inode->written || inode->dropped;
}
