/*
 * bad_file.c
 *		For LD_PRELOAD: makes one kind of call fail with EIO for one file.
 *
 * The symbolic link QDB_BAD_FILE, while it exists, points to "CALL INODE".  CALL is stat, readdir or pread.  With
 * "tear", the next read of the file returns a wrong byte instead, and removes the link.  Other threads than the main
 * one are spared, or a probe of the volume could take the fault that is meant for the test.
 */
#define _GNU_SOURCE
#include <dirent.h>
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

static int
fails(const char *call, int fd, const char *path)
{
	const char *link = getenv("QDB_BAD_FILE");
	char		armed[64] = "";
	char		actual[64];
	struct stat st;
	int			error = errno;
	int			found = link != NULL && readlink(link, armed, sizeof(armed) - 1) > 0 && gettid() == getpid() &&
		fstatat(fd, path, &st, AT_EMPTY_PATH) == 0 &&
		snprintf(actual, sizeof(actual), "%s %lu", call, (unsigned long) st.st_ino) > 0 && strcmp(armed, actual) == 0;

	errno = found ? EIO : error;
	return found;
}

int
stat(const char *path, struct stat *st)
{
	return fails("stat", AT_FDCWD, path) ? -1 : fstatat(AT_FDCWD, path, st, 0);
}

int
lstat(const char *path, struct stat *st)
{
	return fails("stat", AT_FDCWD, path) ? -1 : fstatat(AT_FDCWD, path, st, AT_SYMLINK_NOFOLLOW);
}

struct dirent *
readdir(DIR *dir)
{
	return fails("readdir", dirfd(dir), "") ? NULL : ((struct dirent *(*) (DIR *)) dlsym(RTLD_NEXT, "readdir")) (dir);
}

ssize_t
pread(int fd, void *buffer, size_t length, off_t offset)
{
	ssize_t		n;

	if (fails("pread", fd, ""))
		return -1;
	n = ((ssize_t (*) (int, void *, size_t, off_t)) dlsym(RTLD_NEXT, "pread")) (fd, buffer, length, offset);
	if (n > 0 && fails("tear", fd, "") && unlink(getenv("QDB_BAD_FILE")) == 0)
		((char *) buffer)[n - 1] ^= 1;
	return n;
}
