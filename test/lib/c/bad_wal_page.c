/*
 * bad_wal_page.c
 *		For LD_PRELOAD: the tenth page of the file that the symbolic link QDB_BAD_PAGE names is unreadable until it
 *		is written, like a sector that the disk then remaps.
 */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#define BAD_OFFSET	(9 * 8192)

static int
hits(int fd, size_t length, off_t offset)
{
	struct stat bad;
	struct stat file;
	int			saved = errno;
	int			found = offset <= BAD_OFFSET && offset + (off_t) length > BAD_OFFSET &&
		stat(getenv("QDB_BAD_PAGE"), &bad) == 0 && fstat(fd, &file) == 0 && bad.st_ino == file.st_ino;

	errno = saved;
	return found;
}

ssize_t
pread(int fd, void *buffer, size_t length, off_t offset)
{
	if (hits(fd, length, offset))
	{
		errno = EIO;
		return -1;
	}
	return ((ssize_t (*) (int, void *, size_t, off_t)) dlsym(RTLD_NEXT, "pread")) (fd, buffer, length, offset);
}

ssize_t
pwrite(int fd, const void *buffer, size_t length, off_t offset)
{
	if (hits(fd, length, offset))
		unlink(getenv("QDB_BAD_PAGE"));
	return ((ssize_t (*) (int, const void *, size_t, off_t)) dlsym(RTLD_NEXT, "pwrite")) (fd, buffer, length, offset);
}
