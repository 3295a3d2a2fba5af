/*
 * network_disk.c
 *		For LD_PRELOAD: a model of network storage, for the files of relations.
 *
 * NETWORK_DISK names a file that the processes of one server share.  While its first byte is '1', a read takes
 * NETWORK_DISK_US unless the page is in a cache of 32 MB, and so does an fsync.  The disk begins NETWORK_DISK_IOPS
 * requests per second, in the order in which they arrive.  posix_fadvise() and read-ahead work, and writes are
 * buffered.  No fsync reaches the real disk.  The model does not see io_uring or mmap().
 */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <fcntl.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

#define PAGE			8192
#define CACHED_PAGES	4096
#define WAYS			8
#define PER_REQUEST		16		/* pages */
#define MAX_FD			4096
#define SECOND			INT64_C(1000000000)

#define NEXT(function) \
	static __typeof__(function) *next; \
	if (next == NULL) \
		next = dlsym(RTLD_NEXT, #function)

typedef struct Page
{
	uint64_t	key;
	int64_t		ready_ns;
	int64_t		used;
} Page;

/* No lock protects this, because a lost update only blurs the model. */
static struct
{
	char		mode;
	int64_t		busy_ns;
	int64_t		uses;
	Page		pages[CACHED_PAGES];
}		   *disk;

static uint64_t file_keys[MAX_FD];
static int64_t next_blocks[MAX_FD];
static int64_t latency_ns;
static int64_t gap_ns;

static int64_t
now_ns(void)
{
	struct timespec now;

	clock_gettime(CLOCK_MONOTONIC, &now);
	return now.tv_sec * SECOND + now.tv_nsec;
}

static void
wait_until(int64_t ns)
{
	struct timespec until = {ns / SECOND, ns % SECOND};

	while (now_ns() < ns)
		clock_nanosleep(CLOCK_MONOTONIC, TIMER_ABSTIME, &until, NULL);
}

/* Returns when the request will be complete. */
static int64_t
request(void)
{
	int64_t		now = now_ns();
	int64_t		begins = disk->busy_ns > now ? disk->busy_ns : now;

	disk->busy_ns = begins + gap_ns;
	return begins + latency_ns;
}

static bool
is_slow(int fd)
{
	return disk != NULL && disk->mode == '1' && fd >= 0 && fd < MAX_FD && file_keys[fd] != 0;
}

/* The page itself, or else the one that it replaces. */
static Page *
place_of(uint64_t key)
{
	Page	   *set = &disk->pages[(key * UINT64_C(0x9E3779B97F4A7C15) >> 32) % (CACHED_PAGES / WAYS) * WAYS];
	Page	   *place = set;

	for (Page *page = set; page < set + WAYS && place->key != key; page++)
	{
		if (page->key == key || page->used < place->used)
			place = page;
	}
	place->used = ++disk->uses;
	return place;
}

/* Enters pages into the cache, and returns when the last one will be there. */
static int64_t
cache(int fd, int64_t block, int64_t count, bool is_write)
{
	int64_t		last = 0;
	int64_t		ready = 0;

	for (int64_t i = 0, missed = 0; i < count; i++)
	{
		uint64_t	key = file_keys[fd] + block + i;
		Page	   *page = place_of(key);

		if (page->key != key || is_write)
		{
			if (!is_write && missed++ % PER_REQUEST == 0)
				ready = request();
			page->key = key;
			page->ready_ns = ready;
		}
		if (page->ready_ns > last)
			last = page->ready_ns;
	}
	return last;
}

static void
transfer(int fd, off_t offset, ssize_t bytes, bool is_write)
{
	int64_t		block = offset / PAGE;
	int64_t		count = (bytes + PAGE - 1) / PAGE;
	int64_t		ready;

	if (!is_slow(fd) || bytes <= 0)
		return;
	ready = cache(fd, block, count, is_write);
	if (is_write)
		return;

	/* The kernel's read-ahead. */
	if (block == next_blocks[fd])
	{
		(void) cache(fd, (block / PER_REQUEST + 1) * PER_REQUEST, PER_REQUEST, false);
		(void) cache(fd, block, PER_REQUEST - block % PER_REQUEST, false);
	}
	next_blocks[fd] = block + count;
	wait_until(ready);
}

__attribute__((constructor)) static void
attach(void)
{
	const char *path = getenv("NETWORK_DISK");
	const char *us = getenv("NETWORK_DISK_US");
	const char *iops = getenv("NETWORK_DISK_IOPS");
	int			fd = path != NULL ? openat(AT_FDCWD, path, O_RDWR | O_CREAT, 0666) : -1;

	if (fd < 0 || us == NULL || iops == NULL || ftruncate(fd, sizeof(*disk)) != 0 ||
		(disk = mmap(NULL, sizeof(*disk), PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0)) == MAP_FAILED)
		abort();
	close(fd);
	latency_ns = atol(us) * 1000;
	gap_ns = SECOND / atol(iops);
}

static int
opened(int fd, const char *path)
{
	uint64_t	key = 0;

	if (fd < 0 || fd >= MAX_FD)
		return fd;
	for (const char *c = strstr(path, "base/"); c != NULL && *c != '\0'; c++)
		key = (key ^ *c) * UINT64_C(0x100000001B3) + 1;
	file_keys[fd] = key;
	next_blocks[fd] = -1;
	return fd;
}

#define WRAP_OPEN(function) \
	int \
	function(const char *path, int flags,...) \
	{ \
		va_list		arguments; \
		int			mode; \
		NEXT(function); \
		va_start(arguments, flags); \
		mode = va_arg(arguments, int); \
		va_end(arguments); \
		return opened(next(path, flags, mode), path); \
	}

#define WRAP_TRANSFER(function, Data, Count, is_write) \
	ssize_t \
	function(int fd, Data data, Count count, off_t offset) \
	{ \
		ssize_t		bytes; \
		NEXT(function); \
		bytes = next(fd, data, count, offset); \
		transfer(fd, offset, bytes, is_write); \
		return bytes; \
	}

#define WRAP_ADVICE(function) \
	int \
	function(int fd, off_t offset, off_t bytes, int advice) \
	{ \
		NEXT(function); \
		if (is_slow(fd) && advice == POSIX_FADV_WILLNEED) \
			(void) cache(fd, offset / PAGE, (bytes + PAGE - 1) / PAGE, false); \
		return next(fd, offset, bytes, advice); \
	}

WRAP_OPEN(open)
WRAP_OPEN(open64)
WRAP_ADVICE(posix_fadvise)
WRAP_ADVICE(posix_fadvise64)
WRAP_TRANSFER(pread, void *, size_t, false)
WRAP_TRANSFER(pread64, void *, size_t, false)
WRAP_TRANSFER(preadv, const struct iovec *, int, false)
WRAP_TRANSFER(preadv64, const struct iovec *, int, false)
WRAP_TRANSFER(pwrite, const void *, size_t, true)
WRAP_TRANSFER(pwrite64, const void *, size_t, true)
WRAP_TRANSFER(pwritev, const struct iovec *, int, true)
WRAP_TRANSFER(pwritev64, const struct iovec *, int, true)

int
fsync(int fd)
{
	if (disk->mode == '1')
		wait_until(request());
	return 0;
}

int
fdatasync(int fd)
{
	return fsync(fd);
}

int
sync_file_range(int fd, off64_t offset, off64_t bytes, unsigned flags)
{
	return 0;
}
