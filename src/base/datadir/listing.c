/*-------------------------------------------------------------------------
 *
 * listing.c
 *		List a directory, or visit a tree, so that a failure cannot pass for the end.
 *
 *-------------------------------------------------------------------------
 */
#include "base/datadir/listing.h"

#include "miscadmin.h"
#include "storage/fd.h"

static bool
raises(const QdbListing *dir)
{
	return dir->on_failure == QDB_RAISE_FAILURE;
}

/* AllocateDir() closes the directory after an error, but can raise one itself. */
static bool
is_transient(const QdbListing *dir)
{
	return dir->transient || raises(dir);
}

bool
qdb_end_listing(QdbListing *dir)
{
	int			error = dir->error != 0 ? dir->error : errno;

	if (dir->stream != NULL)
		(void) (is_transient(dir) ? FreeDir(dir->stream) : closedir(dir->stream));
	dir->stream = NULL;
	dir->ended = true;
	errno = error;
	return dir->error == 0;
}

bool
qdb_fail_listing(QdbListing *dir, const char *what, const char *path)
{
	dir->error = errno;
	(void) qdb_end_listing(dir);
	if (dir->on_failure != QDB_RETURN_FAILURE)
		ereport(raises(dir) ? ERROR : LOG, (errcode_for_file_access(), errmsg("could not %s \"%s\": %m", what, path)));
	return false;
}

bool
qdb_next_name(QdbListing *dir)
{
	const struct dirent *entry;

	if (dir->ended)
		return false;
	if (dir->stream == NULL)
		dir->stream = is_transient(dir) ? AllocateDir(dir->directory) : opendir(dir->directory);
	if (dir->stream == NULL)
	{
		dir->ended = true;
		return errno == ENOENT && dir->may_be_absent ? false : qdb_fail_listing(dir, "open directory", dir->directory);
	}
	while (errno = 0, (entry = readdir(dir->stream)) != NULL)
	{
		if (strcmp(entry->d_name, ".") == 0 || strcmp(entry->d_name, "..") == 0)
			continue;
		if (snprintf(dir->path, sizeof(dir->path), "%s/%s", dir->directory, entry->d_name) >= (int) sizeof(dir->path))
		{
			errno = ENAMETOOLONG;
			break;
		}
		dir->name = dir->path + strlen(dir->directory) + 1;

		/* These are the listings that can take long. */
		if (dir->with_status && raises(dir))
			CHECK_FOR_INTERRUPTS();
		if (!dir->with_status || lstat(dir->path, &dir->status) == 0)
			return true;
		if (errno != ENOENT)
			return qdb_fail_listing(dir, "stat file", dir->path);
	}
	if (errno != 0)
		return qdb_fail_listing(dir, "read directory", dir->directory);
	(void) qdb_end_listing(dir);
	return false;
}

static bool
visit_below(const char *path, bool is_root, QdbOnFailure on_failure, QdbTreeVisit visit, void *arg)
{
	QdbListing	dir = {path, on_failure,.may_be_absent = !is_root,.with_status = true};
	bool		ok = true;

	while (ok && qdb_next_name(&dir))
		ok = (!S_ISDIR(dir.status.st_mode) || visit_below(dir.path, false, on_failure, visit, arg)) &&
			visit(dir.path, &dir.status, arg);
	return qdb_end_listing(&dir) && ok;
}

bool
qdb_visit_tree(const char *root, QdbOnFailure on_failure, QdbTreeVisit visit, void *arg)
{
	return visit_below(root, true, on_failure, visit, arg);
}
