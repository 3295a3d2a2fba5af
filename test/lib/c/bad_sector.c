/*
 * bad_sector.c
 *		For LD_PRELOAD: a read fails with EIO if one of its pages begins with MARK, until that is overwritten.
 */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <string.h>
#include <sys/uio.h>
#include <unistd.h>

#define MARK	"a bad sector"
#define PAGE	8192

ssize_t
preadv(int fd, const struct iovec *parts, int count, off_t offset)
{
	ssize_t		(*next) (int, const struct iovec *, int, off_t) = dlsym(RTLD_NEXT, "preadv");
	ssize_t		n = next(fd, parts, count, offset);
	ssize_t		left = n;

	for (int i = 0; i < count; i++)
	{
		for (size_t at = 0; at + PAGE <= parts[i].iov_len && left >= PAGE; at += PAGE, left -= PAGE)
		{
			if (memcmp((char *) parts[i].iov_base + at, MARK, strlen(MARK)) == 0)
			{
				errno = EIO;
				return -1;
			}
		}
	}
	return n;
}

ssize_t
pread(int fd, void *buffer, size_t length, off_t offset)
{
	struct iovec part = {buffer, length};

	return preadv(fd, &part, 1, offset);
}
