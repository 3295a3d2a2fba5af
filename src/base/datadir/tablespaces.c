/*-------------------------------------------------------------------------
 *
 * tablespaces.c
 *		List the tablespaces, and tell whether their files are there.
 *
 *-------------------------------------------------------------------------
 */
#include "base/datadir/tablespaces.h"

#include <unistd.h>

#include "common/relpath.h"

#include "base/datadir/file.h"

bool
qdb_next_tablespace(QdbListing *links, QdbTablespace *space)
{
	while (qdb_next_name(links))
	{
		ssize_t		length;

		if (links->name[0] == '0' || strspn(links->name, "0123456789") != strlen(links->name))
			continue;
		length = readlink(links->path, space->location, sizeof(space->location));
		if (length < 0 && errno == ENOENT)
			continue;			/* dropped meanwhile */
		if (length == sizeof(space->location))
		{
			errno = ENAMETOOLONG;
			length = -1;
		}
		if (length < 0 && errno != EINVAL)
			return qdb_fail_listing(links, "read symbolic link", links->path);
		space->location[Max(length, 0)] = '\0';
		space->oid = atooid(links->name);
		space->link = links->path;
		snprintf(space->files, sizeof(space->files), "%s/" TABLESPACE_VERSION_DIRECTORY, links->path);
		return true;
	}
	return false;
}

QdbTablespaceState
qdb_tablespace_state(const QdbTablespace *space)
{
	QdbPresence presence = qdb_file_presence(space->files);

	if (presence != QDB_PRESENT)
		return presence == QDB_ABSENT ? QDB_TABLESPACE_MISSING : QDB_TABLESPACE_UNREADABLE;
	return space->location[0] == '\0' ? QDB_TABLESPACE_IN_PLACE : QDB_TABLESPACE_MOUNTED;
}

bool
qdb_tablespace_is_missing(const QdbTablespace *space)
{
	QdbTablespaceState state = qdb_tablespace_state(space);

	if (state == QDB_TABLESPACE_UNREADABLE)
		ereport(ERROR, (errcode_for_file_access(), errmsg("could not stat file \"%s\": %m", space->files)));
	return state == QDB_TABLESPACE_MISSING;
}
