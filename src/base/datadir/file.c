/*-------------------------------------------------------------------------
 *
 * file.c
 *		Reading and writing of small files.
 *
 *-------------------------------------------------------------------------
 */
#include "base/datadir/file.h"

#include <fcntl.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "lib/stringinfo.h"
#include "storage/fd.h"

static QdbPresence
find_presence(const char *path, bool follow)
{
	struct stat st;

	if ((follow ? stat(path, &st) : lstat(path, &st)) == 0)
		return QDB_PRESENT;
	return errno == ENOENT || errno == ENOTDIR ? QDB_ABSENT : QDB_PRESENCE_UNKNOWN;
}

QdbPresence
qdb_file_presence(const char *path)
{
	return find_presence(path, true);
}

QdbPresence
qdb_name_presence(const char *path)
{
	return find_presence(path, false);
}

static bool
require_known(QdbPresence presence, const char *path)
{
	if (presence == QDB_PRESENCE_UNKNOWN)
		ereport(ERROR, (errcode_for_file_access(), errmsg("could not stat file \"%s\": %m", path)));
	return presence == QDB_PRESENT;
}

bool
qdb_file_exists(const char *path)
{
	return require_known(qdb_file_presence(path), path);
}

bool
qdb_name_exists(const char *path)
{
	return require_known(qdb_name_presence(path), path);
}

/* Keeps the errno of an earlier failure. */
static bool
close_file(int fd, bool ok)
{
	int			error = errno;

	if (ok)
		return close(fd) == 0;
	(void) close(fd);
	errno = error;
	return false;
}

ssize_t
qdb_read_file(const char *path, void *buf, size_t size)
{
	int			fd = BasicOpenFile(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC | PG_BINARY);
	size_t		length = 0;
	ssize_t		n = 0;

	if (fd < 0)
		return -1;
	/* A read that reaches a bad sector is short, and only the next one fails. */
	while (length < size && (n = read(fd, (char *) buf + length, size - length)) > 0)
		length += n;
	return close_file(fd, n >= 0 || (errno == EAGAIN && length > 0)) ? (ssize_t) length : -1;
}

size_t
qdb_read_range(int fd, void *buf, size_t length, off_t offset)
{
	size_t		done = 0;

	while (done < length)
	{
		ssize_t		n = pg_pread(fd, (char *) buf + done, length - done, offset + done);

		if (n == 0)
			break;
		if (n > 0)
			done += n;
		else if (errno != EINTR)
			return done;
	}
	errno = 0;
	return done;
}

char *
qdb_read_whole_file(const char *path, size_t *length)
{
	FILE	   *file = AllocateFile(path, PG_BINARY_R);
	StringInfoData text;
	char		block[4096];
	size_t		n;
	int			error;

	if (file == NULL)
		return NULL;
	initStringInfo(&text);
	while ((n = fread(block, 1, sizeof(block), file)) > 0)
		appendBinaryStringInfo(&text, block, (int) n);
	error = ferror(file) ? errno : 0;
	FreeFile(file);
	if (length != NULL)
		*length = text.len;
	errno = error;
	return error == 0 ? text.data : NULL;
}

bool
qdb_create_file(const char *path)
{
	int			fd = BasicOpenFile(path, O_WRONLY | O_CREAT | O_CLOEXEC | PG_BINARY);

	return fd >= 0 && close_file(fd, true);
}

static bool
remove_after_failure(const char *path)
{
	int			error = errno;

	(void) unlink(path);
	errno = error;
	return false;
}

bool
qdb_put_file(const char *path, const void *data, size_t length, bool sync, int mode)
{
	int			fd = BasicOpenFile(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC | PG_BINARY);
	bool		ok;

	if (fd < 0)
		return remove_after_failure(path);
	errno = ENOSPC;				/* for a short write */
	ok = (length == 0 || write(fd, data, length) == (ssize_t) length) && (mode < 0 || fchmod(fd, mode) == 0) &&
		(!sync || pg_fsync(fd) == 0);
	return close_file(fd, ok) || remove_after_failure(path);
}

bool
qdb_replace_file(const char *path, const void *data, size_t length)
{
	char		temp[MAXPGPATH];

	snprintf(temp, sizeof(temp), "%s.tmp", path);
	return qdb_put_file(temp, data, length, false, -1) && (rename(temp, path) == 0 || remove_after_failure(temp));
}

void
qdb_discard_file(const char *path)
{
	if (unlink(path) != 0 && errno != ENOENT)
		ereport(LOG, (errcode_for_file_access(), errmsg("[cluster] could not remove file \"%s\": %m", path)));
}

/* closefrom() needs glibc 2.34, and the system call needs Linux 5.9. */
void
qdb_close_from(int first)
{
	long		limit = sysconf(_SC_OPEN_MAX);

#ifdef SYS_close_range
	if (syscall(SYS_close_range, first, ~0U, 0) == 0)
		return;
#endif
	for (int fd = first; fd < limit; fd++)
		(void) close(fd);
}
