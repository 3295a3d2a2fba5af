/*
 * recorder.c
 *		Records the data directories of all nodes whenever one of them begins a sync.
 *
 * Loaded with LD_PRELOAD.  QDB_RECORDER names a directory that contains the data directories n1, n2, ...
 * and "recording".  While recording/syncs exists, each sync appends a line to it:
 *
 *		node, kind (file, directory or all), file ID, path, and the listing of each node
 *
 * A listing has one line for each entry: file ID, contents ("-" for a directory) and path.  Listings and
 * contents are stored in "recording" under their hashes.  SyncRecording.pm derives power cuts from them.
 *
 * One lock excludes the syncs, renames and removals of all nodes, so a line describes one moment of the
 * whole cluster.  Writes continue, because a disk may keep any part of those that were not synced.
 */
#define _GNU_SOURCE
#include <dirent.h>
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#define REAL(name) ((__typeof__(&name)) dlsym(RTLD_NEXT, #name))
#define CACHE_SLOTS 65521
#define BLOCK 4096

/* A write sets the change time before it copies the data, so the hash of a newer file is not cached. */
#define SETTLED_SECONDS 2

typedef struct CachedHash
{
	uint64_t	version;
	uint64_t	hash;
} CachedHash;

typedef struct Lock
{
	int			syncs;			/* -1 while nothing is recorded */
	sigset_t	signals;
} Lock;

static char root[256];

/* Valid under the lock. */
static int	store;
static CachedHash *cache;
static uint64_t synced_id;

/* The process title overwrites the environment later. */
__attribute__((constructor)) static void
read_environment(void)
{
	const char *value = getenv("QDB_RECORDER");

	snprintf(root, sizeof(root), "%s", value != NULL ? value : "");
}

static void
require(bool ok, const char *what)
{
	if (ok)
		return;
	fprintf(stderr, "TRAP: the recorder could not %s: %s\n", what, strerror(errno));
	abort();
}

static uint64_t
mix(uint64_t hash, uint64_t word)
{
	hash = (hash ^ word) * UINT64_C(0x9E3779B97F4A7C15);
	return hash ^ (hash >> 29);
}

static uint64_t
mix_time(uint64_t hash, struct statx_timestamp at)
{
	return mix(mix(hash, at.tv_sec), at.tv_nsec);
}

/* Inode numbers are reused. */
static uint64_t
file_id(const struct statx *st)
{
	return mix_time(mix(1, st->stx_ino), st->stx_btime);
}

static void
examine(int at, const char *name, struct statx *st)
{
	require(statx(at, name, AT_EMPTY_PATH, STATX_BASIC_STATS | STATX_BTIME, st) == 0, "stat a file");
}

static uint64_t
hash_bytes(const char *bytes, size_t size)
{
	uint64_t	hash = mix(1, size);
	uint64_t	word;
	size_t		at = 0;

	for (; at + sizeof(word) <= size; at += sizeof(word))
	{
		memcpy(&word, bytes + at, sizeof(word));
		hash = mix(hash, word);
	}
	for (; at < size; at++)
		hash = mix(hash, bytes[at]);
	return hash;
}

/* The copy is sparse, because most of a WAL segment is zeros. */
static uint64_t
store_bytes(const char *bytes, size_t size)
{
	static const char zeros[BLOCK];
	uint64_t	hash = hash_bytes(bytes, size);
	char		name[32];
	int			fd;

	snprintf(name, sizeof(name), "%" PRIx64, hash);
	if (faccessat(store, name, F_OK, 0) == 0)
		return hash;
	fd = openat(store, "new", O_WRONLY | O_CREAT | O_TRUNC, 0600);
	require(fd >= 0 && ftruncate(fd, size) == 0, "create a copy");
	for (size_t at = 0; at < size; at += BLOCK)
	{
		ssize_t		n = size - at < BLOCK ? size - at : BLOCK;

		require(memcmp(bytes + at, zeros, n) == 0 || pwrite(fd, bytes + at, n, at) == n, "write a copy");
	}
	require(close(fd) == 0 && REAL(renameat) (store, "new", store, name) == 0, "rename a copy");
	return hash;
}

static uint64_t
store_file(int at, const char *name, const struct statx *st)
{
	CachedHash *cached = &cache[st->stx_ino % CACHE_SLOTS];
	uint64_t	version = mix(mix_time(file_id(st), st->stx_ctime), st->stx_size);
	bool		settled = time(NULL) >= st->stx_ctime.tv_sec + SETTLED_SECONDS;
	char	   *bytes;
	ssize_t		size;
	int			fd;

	if (cached->version == version && file_id(st) != synced_id)
		return cached->hash;
	bytes = malloc(st->stx_size + 1);
	fd = openat(at, name, O_RDONLY);
	require(bytes != NULL && fd >= 0, "open a file");
	size = read(fd, bytes, st->stx_size);
	require(size >= 0, "read a file");
	close(fd);
	cached->version = 0;
	cached->hash = store_bytes(bytes, size);
	cached->version = settled ? version : 0;
	free(bytes);
	return cached->hash;
}

/* A node whose identity file has another inode considers itself a copy (I16). */
static void
keep_inode(int at, const char *name, const struct statx *st)
{
	char		kept[32];

	snprintf(kept, sizeof(kept), "inode.%" PRIx64, file_id(st));
	require(linkat(at, name, store, kept, 0) == 0 || errno == EEXIST, "link a file");
}

static void
list_directory(FILE *listing, int parent, const char *name, const char *prefix)
{
	int			at = openat(parent, name, O_RDONLY | O_DIRECTORY);
	DIR		   *dir = fdopendir(at);
	struct dirent *entry;

	require(dir != NULL, "open a directory");
	while (errno = 0, (entry = readdir(dir)) != NULL)
	{
		char		path[PATH_MAX];
		struct statx st;

		if (strcmp(entry->d_name, ".") == 0 || strcmp(entry->d_name, "..") == 0)
			continue;
		snprintf(path, sizeof(path), "%s/%s", prefix, entry->d_name);
		examine(at, entry->d_name, &st);
		if (S_ISDIR(st.stx_mode))
		{
			fprintf(listing, "%" PRIx64 "\t-\t%s\n", file_id(&st), path);
			list_directory(listing, at, entry->d_name, path);
		}
		else if (S_ISREG(st.stx_mode))
		{
			if (strstr(path, "/quantadb/identity") == path)
				keep_inode(at, entry->d_name, &st);
			fprintf(listing, "%" PRIx64 "\t%" PRIx64 "\t%s\n", file_id(&st), store_file(at, entry->d_name, &st), path);
		}
	}
	require(errno == 0, "read a directory");
	closedir(dir);
}

static uint64_t
store_listing(const char *data)
{
	char	   *text;
	size_t		size;
	uint64_t	hash;
	FILE	   *listing = open_memstream(&text, &size);

	require(listing != NULL, "begin a listing");
	list_directory(listing, AT_FDCWD, data, "");
	require(fclose(listing) == 0, "end a listing");
	hash = store_bytes(text, size);
	free(text);
	return hash;
}

static void
open_store(void)
{
	char		path[PATH_MAX];
	int			fd;

	snprintf(path, sizeof(path), "%s/recording", root);
	store = open(path, O_RDONLY | O_DIRECTORY);
	if (cache != NULL)
		return;
	fd = openat(store, "cache", O_RDWR | O_CREAT, 0600);
	require(fd >= 0 && ftruncate(fd, CACHE_SLOTS * sizeof(CachedHash)) == 0, "create the cache");
	cache = mmap(NULL, CACHE_SLOTS * sizeof(CachedHash), PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
	require(cache != MAP_FAILED, "map the cache");
	close(fd);
}

/* This replaces the real sync, which would only cost time. */
static int
record(const Lock *lock, int fd, bool all)
{
	char		path[PATH_MAX] = "";
	char		line[2 * PATH_MAX];
	struct statx st;
	int			node;
	int			length;

	if (lock->syncs < 0)
		return 0;
	snprintf(line, sizeof(line), "/proc/self/fd/%d", fd);
	if (readlink(line, path, sizeof(path) - 1) < 0)
		return -1;
	if (strstr(path, root) != path || sscanf(path + strlen(root), "/n%d", &node) != 1)
		return 0;
	examine(fd, "", &st);
	synced_id = file_id(&st);
	length = sprintf(line, "%d\t%s\t%" PRIx64 "\t%s", node, all ? "all" : S_ISDIR(st.stx_mode) ? "directory" : "file",
					 synced_id, path + strlen(root) + 1);
	open_store();
	for (int i = 1; sprintf(path, "%s/n%d", root, i), access(path, F_OK) == 0; i++)
		length += sprintf(line + length, "\t%" PRIx64, store_listing(path));
	close(store);
	line[length++] = '\n';
	require(write(lock->syncs, line, length) == length, "append a line");
	return 0;
}

static void
acquire(Lock *lock)
{
	char		path[PATH_MAX];
	sigset_t	all;
	int			save_errno = errno;

	sigfillset(&all);
	sigprocmask(SIG_SETMASK, &all, &lock->signals);
	snprintf(path, sizeof(path), "%s/recording/syncs", root);
	lock->syncs = open(path, O_WRONLY | O_APPEND | O_CLOEXEC);
	require(lock->syncs < 0 ? errno == ENOENT : flock(lock->syncs, LOCK_EX) == 0, "lock the recording");
	errno = save_errno;
}

static int
release(const Lock *lock, int result)
{
	int			save_errno = errno;

	if (lock->syncs >= 0)
		close(lock->syncs);
	sigprocmask(SIG_SETMASK, &lock->signals, NULL);
	errno = save_errno;
	return result;
}

#define LOCKED(call) Lock lock; acquire(&lock); return release(&lock, call)

int fsync(int fd) { LOCKED(record(&lock, fd, false)); }
int fdatasync(int fd) { LOCKED(record(&lock, fd, false)); }
int syncfs(int fd) { LOCKED(record(&lock, fd, true)); }
int rename(const char *from, const char *to) { LOCKED(REAL(rename) (from, to)); }
int renameat(int at, const char *from, int to_at, const char *to) { LOCKED(REAL(renameat) (at, from, to_at, to)); }
int unlink(const char *path) { LOCKED(REAL(unlink) (path)); }
int unlinkat(int at, const char *name, int flags) { LOCKED(REAL(unlinkat) (at, name, flags)); }
int remove(const char *path) { LOCKED(REAL(remove) (path)); }
int rmdir(const char *path) { LOCKED(REAL(rmdir) (path)); }
