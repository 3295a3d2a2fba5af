/*-------------------------------------------------------------------------
 *
 * durable_file.c
 *		Durable replacement of small files, with or without a checksum.
 *
 *-------------------------------------------------------------------------
 */
#include "base/datadir/durable_file.h"

#include <fcntl.h>
#include <unistd.h>

#include "common/file_perm.h"

#include "base/datadir/datadir.h"
#include "base/datadir/durable_internal.h"
#include "base/datadir/file.h"

/*
 * Reads a small file whose last line is "crc=%08x" over all before it; a name
 * may contain "crc=" too, so only the end of the file is looked at.  Returns its
 * length without that line, 0 if there is no such file, -1 if damaged, and
 * UNREADABLE with errno.
 */
int
qdb_try_read_checked(const char *path, char *buf, size_t size)
{
	ssize_t		n = qdb_read_file(path, buf, size - 1);
	char	   *last;
	char		line[CRC_LINE + 1];

	if (n < 0)
		return errno == ENOENT ? 0 : UNREADABLE;
	if (n <= CRC_LINE)
		return -1;
	buf[n] = '\0';
	last = buf + n - CRC_LINE;
	snprintf(line, sizeof(line), "crc=%08x\n", (unsigned int) qdb_crc32c(0, buf, last - buf));
	if (strcmp(last, line) != 0)
		return -1;
	*last = '\0';
	return last - buf;
}

/* FATAL if the file cannot be read, because its contents are then unknown. */
int
qdb_read_checked(const char *path, char *buf, size_t size)
{
	int			n = qdb_try_read_checked(path, buf, size);

	if (n == UNREADABLE)
		ereport(FATAL,
				(errcode_for_file_access(),
				 errmsg("[cluster] could not read file \"%s\": %m", path)));
	return n;
}

bool
qdb_write_checked(const char *path, const char *text)
{
	char		buf[MAX_FILE];
	int			n;

	n = snprintf(buf, sizeof(buf), "%scrc=%08x\n", text,
				 (unsigned int) qdb_crc32c(0, text, strlen(text)));
	if (n < 0 || n >= sizeof(buf))
		return false;
	return qdb_write_file(path, buf, n);
}

bool
qdb_sync_directory(const char *path)
{
	int			fd = open(path, O_RDONLY);
	bool		ok;

	if (fd < 0)
		return false;
	ok = fsync(fd) == 0;
	close(fd);
	return ok;
}

/* The file's directory may be new, too.  The path is relative to the data directory. */
static bool
sync_directories_above(const char *path)
{
	char		directory[MAXPGPATH];
	char	   *slash;

	strlcpy(directory, path, sizeof(directory));
	while ((slash = strrchr(directory, '/')) != NULL)
	{
		*slash = '\0';
		if (!qdb_sync_directory(directory))
			return false;
	}
	return qdb_sync_directory(".");
}

bool
qdb_write_and_close(int fd, const void *data, size_t len)
{
	bool		ok;

	errno = 0;
	ok = write(fd, data, len) == (ssize_t) len;
	if (!ok && errno == 0)
		errno = ENOSPC;
	ok = ok && fsync(fd) == 0;
	if (close(fd) != 0)
		ok = false;
	return ok;
}

int
qdb_open_temp(const char *path, char *temp)
{
	snprintf(temp, MAXPGPATH, "%s.tmp", path);
	if (mkdir(QDB_DIR, pg_dir_create_mode) != 0 && errno != EEXIST)
		return -1;
	return open(temp, O_WRONLY | O_CREAT | O_TRUNC | PG_BINARY, pg_file_create_mode);
}

/* Durably makes an open temporary file the file; false: logged. */
bool
qdb_finish_file(const char *path, const char *temp, int fd, const void *data, size_t len)
{
	if (fd >= 0 && qdb_write_and_close(fd, data, len) && rename(temp, path) == 0 && sync_directories_above(path))
		return true;
	ereport(LOG,
			(errcode_for_file_access(),
			 errmsg("[cluster] could not write file \"%s\": %m", path)));
	return false;
}

static bool
write_once(const char *path, const void *data, size_t len)
{
	char		temp[MAXPGPATH];

	return qdb_finish_file(path, temp, qdb_open_temp(path, temp), data, len);
}

bool
qdb_write_file(const char *path, const void *data, size_t len)
{
	return write_once(path, data, len) || (qdb_use_spare() && write_once(path, data, len));
}
