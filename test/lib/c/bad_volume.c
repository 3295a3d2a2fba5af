/*
 * bad_volume.c
 *		For LD_PRELOAD: a volume that fails or hangs.
 *
 * The symbolic link QDB_BAD_VOLUME, while it exists, points to "FAULT PART".  The fault applies to the files whose path
 * contains PART.  It is "eio" or "hang" for reads, and "frozen" for writes.
 */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/uio.h>
#include <unistd.h>

static char control[512];

/* The process title overwrites the environment later. */
__attribute__((constructor)) static void
read_environment(void)
{
	const char *value = getenv("QDB_BAD_VOLUME");

	snprintf(control, sizeof(control), "%s", value != NULL ? value : "");
}

static int
has_fault(int fd, const char *fault)
{
	char		armed[128] = "";
	char		link[64];
	char		path[1024] = "";
	int			error = errno;
	int			found;

	snprintf(link, sizeof(link), "/proc/self/fd/%d", fd);
	found = readlink(control, armed, sizeof(armed) - 1) > 0 && strncmp(armed, fault, strlen(fault)) == 0 &&
		readlink(link, path, sizeof(path) - 1) > 0 && strstr(path, armed + strlen(fault) + 1) != NULL;
	errno = error;
	return found;
}

static int
read_fails(int fd)
{
	while (has_fault(fd, "hang"))
		usleep(200000);
	if (!has_fault(fd, "eio"))
		return 0;
	errno = EIO;
	return 1;
}

static int
write_fails(int fd)
{
	while (has_fault(fd, "frozen"))
		usleep(200000);
	return 0;
}

#define WRAP(name, fails, Buffer, Count) \
	ssize_t name(int fd, Buffer buffer, Count n, off_t at) \
	{ \
		return fails(fd) ? -1 : ((__typeof__(&name)) dlsym(RTLD_NEXT, #name)) (fd, buffer, n, at); \
	}

WRAP(pread, read_fails, void *, size_t)
WRAP(preadv, read_fails, const struct iovec *, int)
WRAP(pwrite, write_fails, const void *, size_t)
WRAP(pwritev, write_fails, const struct iovec *, int)
