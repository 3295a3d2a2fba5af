/*
 * bad_sync.c
 *		For LD_PRELOAD: make one WAL sync fail, with the semantics of Linux.
 *
 * The kernel reports the error only once.  Reads still return the pages that did not reach the disk,
 * and the next sync succeeds without them unless they have been written again.
 *
 * QDB_SYNC_DIR names a directory.  If the file "armed" exists there, the next sync of a WAL file fails,
 * and the file "lost" records that WAL file and the position of its last write.  "lost" is renamed to
 * "healed" when the postmaster has rewritten that position and synced the file.
 */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static pid_t postmaster;		/* the process that was executed; children inherit the value */
static char last_file[PATH_MAX];
static long last_offset;
static int	rewritten = 0;

__attribute__((constructor)) static void
note_process(void)
{
	postmaster = getpid();
}

static const char *
in_folder(const char *name, char *path)
{
	const char *folder = getenv("QDB_SYNC_DIR");

	snprintf(path, PATH_MAX, "%s/%s", folder != NULL ? folder : "/nonexistent", name);
	return path;
}

/* Return the file's name if it is a WAL file, otherwise NULL. */
static const char *
wal_file(int fd, char *path)
{
	char		link[64];
	ssize_t		n;

	snprintf(link, sizeof(link), "/proc/self/fd/%d", fd);
	n = readlink(link, path, PATH_MAX - 1);
	path[n > 0 ? n : 0] = '\0';
	return strstr(path, "/pg_wal/0") != NULL ? path : NULL;
}

/* Is the postmaster rewriting the lost data? */
static void
compare(const char *file, long offset, size_t length)
{
	char		path[PATH_MAX];
	char		lost[PATH_MAX];
	long		place;
	FILE	   *f = fopen(in_folder("lost", path), "r");

	if (f == NULL)
		return;
	if (fscanf(f, "%4095s %ld", lost, &place) == 2 && strcmp(lost, file) == 0 &&
		offset <= place && place < offset + (long) length)
		rewritten = 1;
	fclose(f);
}

static void
note_write(int fd, size_t length, long offset)
{
	char		path[PATH_MAX];

	if (wal_file(fd, path) == NULL)
		return;
	strcpy(last_file, path);
	last_offset = offset;
	if (getpid() == postmaster)
		compare(path, offset, length);
}

ssize_t
pwrite(int fd, const void *data, size_t length, off_t offset)
{
	note_write(fd, length, offset);
	return ((ssize_t (*) (int, const void *, size_t, off_t)) dlsym(RTLD_NEXT, "pwrite")) (fd, data, length, offset);
}

ssize_t
pwrite64(int fd, const void *data, size_t length, off64_t offset)
{
	note_write(fd, length, offset);
	return ((ssize_t (*) (int, const void *, size_t, off64_t)) dlsym(RTLD_NEXT, "pwrite64")) (fd, data, length, offset);
}

/* Return true if this sync is to fail. */
static int
fails(int fd)
{
	char		path[PATH_MAX];
	char		name[PATH_MAX];
	FILE	   *f;

	if (wal_file(fd, path) == NULL || strcmp(path, last_file) != 0 || unlink(in_folder("armed", name)) != 0)
		return 0;
	f = fopen(in_folder("lost", name), "w");
	if (f != NULL)
	{
		fprintf(f, "%s %ld\n", last_file, last_offset);
		fclose(f);
	}
	errno = EIO;
	return 1;
}

int
fdatasync(int fd)
{
	return fails(fd) ? -1 : ((int (*) (int)) dlsym(RTLD_NEXT, "fdatasync")) (fd);
}

int
fsync(int fd)
{
	char		path[PATH_MAX];
	char		lost[PATH_MAX];
	char		healed[PATH_MAX];
	int			rc = ((int (*) (int)) dlsym(RTLD_NEXT, "fsync")) (fd);

	if (rc == 0 && rewritten && getpid() == postmaster && wal_file(fd, path) != NULL)
	{
		rewritten = 0;
		(void) rename(in_folder("lost", lost), in_folder("healed", healed));
	}
	return rc;
}
