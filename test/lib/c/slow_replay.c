/*
 * slow_replay.c
 *		For LD_PRELOAD: the startup process needs as many microseconds for a page of WAL as the file
 *		"slow_replay" in the data directory says.  Unlike a slow disk, that does not depend on any cache.
 *		While the file "hold_extension" exists, the process stops after it has added pages to a file in bulk.
 */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

static const char *
beginning_of(const char *path)
{
	static char text[64];
	int			fd = open(path, O_RDONLY);
	ssize_t		n = fd >= 0 ? read(fd, text, sizeof(text) - 1) : 0;

	if (fd >= 0)
		close(fd);
	text[n > 0 ? n : 0] = '\0';
	return text;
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
	static ssize_t (*next) (int, void *, size_t, off_t);
	long		us = atol(beginning_of("slow_replay"));

	if (us > 0 && strstr(beginning_of("/proc/self/cmdline"), " startup") != NULL && is_wal(fd))
	{
		struct timespec left = {us / 1000000, us % 1000000 * 1000};

		while (nanosleep(&left, &left) != 0)
			;
	}
	if (next == NULL)
		next = dlsym(RTLD_NEXT, "pread");
	return next(fd, buffer, length, offset);
}

int
posix_fallocate(int fd, off_t offset, off_t length)
{
	int			(*next) (int, off_t, off_t) = dlsym(RTLD_NEXT, "posix_fallocate");
	int			result = next(fd, offset, length);

	while (access("hold_extension", F_OK) == 0 && strstr(beginning_of("/proc/self/cmdline"), " startup") != NULL)
		usleep(10000);
	return result;
}
