/*-------------------------------------------------------------------------
 *
 * file_scan.c
 *		Compute digests of configuration files and of the files they include.
 *
 * Each scan opens the files by name, so it follows symbolic links to their
 * current targets.  Time stamps are ignored, because some tools preserve them
 * and others rewrite unchanged files periodically.  Owner and mode count,
 * because they decide whether PostgreSQL accepts a private key.
 *
 *-------------------------------------------------------------------------
 */
#include "config/file_scan.h"

#include <dirent.h>
#include <fcntl.h>
#include <limits.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/hashfn.h"
#include "common/string.h"

#include "core/config/includes.h"

/* A larger opaque file, such as a long revocation list, is judged by its time stamp. */
#define MAX_OPAQUE_BYTES	(256 * 1024)

typedef struct Includer
{
	QdbFileScan *scan;
	const QdbScannedFile *file;
} Includer;

static const QdbScannedFile *
find_file(const QdbFileScan *scan, const QdbScannedFile *wanted)
{
	for (int i = 0; i < scan->nfiles; i++)
	{
		const QdbScannedFile *file = &scan->files[i];

		if (file->kind == wanted->kind && file->directory == wanted->directory && strcmp(file->path, wanted->path) == 0)
			return file;
	}
	return NULL;
}

/* No path is listed twice, so a file that includes itself is read once. */
void
qdb_add_to_scan(QdbFileScan *scan, const char *path, QdbFileKind kind, bool directory)
{
	QdbScannedFile file = {.path = (char *) path,.kind = kind,.directory = directory};

	if (find_file(scan, &file) != NULL)
		return;
	if (scan->nfiles < QDB_SCAN_MAX_FILES && (file.path = strdup(path)) != NULL)
		scan->files[scan->nfiles++] = file;
	else
		scan->incomplete = true;
}

/* As in PostgreSQL, a name is relative to the including file's path, not to the target of a link. */
static void
add_included(const char *name, bool directory, void *arg)
{
	const Includer *includer = arg;
	char		path[MAXPGPATH];

	if (is_absolute_path(name))
		strlcpy(path, name, sizeof(path));
	else
	{
		strlcpy(path, includer->file->path, sizeof(path));
		get_parent_directory(path);
		join_path_components(path, path, name);
		canonicalize_path(path);
	}
	qdb_add_to_scan(includer->scan, path, includer->file->kind, directory);
}

static uint64
scan_directory(QdbFileScan *scan, const QdbScannedFile *directory)
{
	DIR		   *listing = opendir(directory->path);
	const struct dirent *entry;
	int			error;

	if (listing == NULL)
		return errno;
	while (errno = 0, (entry = readdir(listing)) != NULL)
	{
		char		path[MAXPGPATH];

		if (entry->d_name[0] == '.' || (directory->kind != QDB_FILE_OPAQUE && !pg_str_endswith(entry->d_name, ".conf")))
			continue;
		join_path_components(path, directory->path, entry->d_name);
		qdb_add_to_scan(scan, path, directory->kind, false);
	}
	error = errno;
	closedir(listing);
	return error;
}

static uint64
scan_contents(QdbFileScan *scan, const QdbScannedFile *file, int fd, size_t size)
{
	Includer	includer = {scan, file};
	char	   *text = size < INT_MAX ? malloc(size + 1) : NULL;
	size_t		length = 0;
	ssize_t		n = 0;
	uint64		digest;

	if (text == NULL)
	{
		scan->incomplete = true;
		return ENOMEM;
	}
	while (length < size && (n = read(fd, text + length, size - length)) > 0)
		length += n;
	text[length] = '\0';
	digest = hash_bytes_extended((const unsigned char *) text, (int) length, n < 0 ? errno : 0);
	if (file->kind == QDB_FILE_CONFIG)
		qdb_find_config_includes(text, add_included, &includer);
	else if (file->kind == QDB_FILE_AUTH)
		qdb_find_auth_includes(text, add_included, &includer);
	explicit_bzero(text, length);	/* it can be a private key */
	free(text);
	return digest;
}

static uint64
scan_file(QdbFileScan *scan, const QdbScannedFile *file)
{
	int			fd = open(file->path, O_RDONLY | O_NONBLOCK | O_NOCTTY | O_CLOEXEC);
	struct stat status;
	uint64		facts[7] = {0};

	if (fd < 0)
		return errno;
	if (fstat(fd, &status) != 0)
		facts[0] = errno;
	else if (S_ISREG(status.st_mode))
	{
		facts[0] = status.st_mode;
		facts[1] = status.st_uid;
		facts[2] = status.st_gid;
		facts[3] = status.st_size;
		if (file->kind != QDB_FILE_OPAQUE || status.st_size <= MAX_OPAQUE_BYTES)
			facts[4] = scan_contents(scan, file, fd, status.st_size);
		else
		{
			facts[4] = status.st_ino;
			facts[5] = status.st_mtim.tv_sec;
			facts[6] = status.st_mtim.tv_nsec;
		}
	}
	close(fd);
	return hash_bytes_extended((const unsigned char *) facts, sizeof(facts), 0);
}

void
qdb_run_scan(QdbFileScan *scan)
{
	/* The list grows during the loop. */
	for (int i = 0; i < scan->nfiles; i++)
	{
		QdbScannedFile *file = &scan->files[i];

		file->digest = file->directory ? scan_directory(scan, file) : scan_file(scan, file);
	}
}

const char *
qdb_compare_scans(const QdbFileScan *before, const QdbFileScan *after)
{
	for (int i = 0; i < after->nfiles; i++)
	{
		const QdbScannedFile *earlier = find_file(before, &after->files[i]);

		if (earlier == NULL || earlier->digest != after->files[i].digest)
			return after->files[i].path;
	}
	for (int i = 0; i < before->nfiles; i++)
	{
		if (find_file(after, &before->files[i]) == NULL)
			return before->files[i].path;
	}
	return NULL;
}

void
qdb_clear_scan(QdbFileScan *scan)
{
	for (int i = 0; i < scan->nfiles; i++)
		free(scan->files[i].path);
	scan->nfiles = 0;
	scan->incomplete = false;
}
