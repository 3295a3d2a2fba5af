/*
 * bad_read.c
 *		For LD_PRELOAD: while the file QDB_READ_ARMED exists, the coordinator gets EIO when it reads WAL.
 *
 * Only the first sector of each page is readable.  A read that begins there is short, and only the next one fails.
 */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define SECTOR	512
#define PAGE	8192

static int
is_coordinator(void)
{
	char		title[64] = "";
	int			fd = open("/proc/self/cmdline", O_RDONLY);
	int			found = read(fd, title, sizeof(title) - 1) > 0 && strstr(title, "quantadb coordinator") != NULL;

	close(fd);
	return found;
}

static int
is_wal(int fd)
{
	char		link[64];
	char		path[PATH_MAX] = "";

	snprintf(link, sizeof(link), "/proc/self/fd/%d", fd);
	return readlink(link, path, sizeof(path) - 1) > 0 && strstr(path, "/pg_wal/0") != NULL;
}

ssize_t
pread(int fd, void *buffer, size_t length, off_t offset)
{
	const char *armed = getenv("QDB_READ_ARMED");

	if (armed != NULL && access(armed, F_OK) == 0 && is_wal(fd) && is_coordinator())
	{
		if (offset % PAGE != 0)
		{
			errno = EIO;
			return -1;
		}
		length = length < SECTOR ? length : SECTOR;
	}
	return ((ssize_t (*) (int, void *, size_t, off_t)) dlsym(RTLD_NEXT, "pread")) (fd, buffer, length, offset);
}
