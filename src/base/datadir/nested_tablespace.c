/*-------------------------------------------------------------------------
 *
 * nested_tablespace.c
 *		Tell whether a tablespace lies below another directory.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include <sys/stat.h>

#include "access/xlog_internal.h"

#include "base/datadir/nested_tablespace.h"
#include "base/datadir/tablespaces.h"
#include "core/wire/transfer.h"

/* False if the path is missing or out of reach.  The attempt to use it reports the latter. */
static bool
can_stat(const char *path, struct stat *st)
{
	if (stat(path, st) == 0)
		return true;
	if (errno != ENOENT && errno != ENOTDIR && errno != EACCES)
		ereport(ERROR, (errcode_for_file_access(), errmsg("could not stat file \"%s\": %m", path)));
	return false;
}

static bool
is_same_file(const struct stat *a, const struct stat *b)
{
	return a->st_dev == b->st_dev && a->st_ino == b->st_ino;
}

/* Goes up from the part of the location that exists, by way of "..", which leaves symbolic links behind. */
static bool
is_below(const char *location, const char *directory)
{
	char		path[MAXPGPATH];
	struct stat wanted;
	struct stat here;
	struct stat child;

	if (!can_stat(directory, &wanted))
		return false;
	for (strlcpy(path, location, sizeof(path)); !can_stat(path, &here); get_parent_directory(path))
	{
		if (strlen(path) <= 1)
			return false;
	}
	while (!is_same_file(&here, &wanted))
	{
		child = here;
		if (strlcat(path, "/..", sizeof(path)) >= sizeof(path) || !can_stat(path, &here) || is_same_file(&here, &child))
			return false;
	}
	return true;
}

static bool
is_below_any(const char *location, const char *const *directories)
{
	while (*directories != NULL && !is_below(location, *directories))
		directories++;
	return *directories != NULL;
}

bool
qdb_is_in_server_directory(const char *location)
{
	return is_below(location, XLOGDIR) || is_below_any(location, qdb_served_folders) ||
		is_below_any(location, qdb_empty_folders);
}

bool
qdb_directory_holds_tablespace(const char *directory)
{
	QdbListing	links = {QDB_TABLESPACE_LINKS};
	QdbTablespace space;
	struct stat st;
	bool		holds = false;

	while (!holds && qdb_next_tablespace(&links, &space))
		holds = can_stat(space.files, &st) && is_below(space.files, directory);
	(void) qdb_end_listing(&links);
	return holds;
}
