/*
 * unreadable_inode.c
 *		For LD_PRELOAD: pread() fails with EIO on the file of which QDB_UNREADABLE is a hard link.
 */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

ssize_t
pread(int fd, void *buffer, size_t length, off_t offset)
{
	const char *path = getenv("QDB_UNREADABLE");
	struct stat bad;
	struct stat own;

	if (path != NULL && stat(path, &bad) == 0 && fstat(fd, &own) == 0 &&
		bad.st_dev == own.st_dev && bad.st_ino == own.st_ino)
	{
		errno = EIO;
		return -1;
	}
	return ((ssize_t (*) (int, void *, size_t, off_t)) dlsym(RTLD_NEXT, "pread")) (fd, buffer, length, offset);
}
