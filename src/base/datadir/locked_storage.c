/*-------------------------------------------------------------------------
 *
 * locked_storage.c
 *		Wait at startup while WAL or a tablespace is locked with fscrypt.
 *
 * In a locked directory, every file appears not to exist.  A member would
 * start without a tablespace and could be elected, and an interrupted rewind
 * would be completed without it.  If the data directory itself is locked,
 * PostgreSQL exits before it loads this library; quantadb-wait-for-storage
 * covers that case.
 *
 * Process: postmaster, whose signals are still blocked.
 *
 *-------------------------------------------------------------------------
 */
#include "base/datadir/datadir.h"

#include <fcntl.h>
#include <signal.h>
#include <unistd.h>

#include "access/xlog_internal.h"
#include "miscadmin.h"
#include "storage/ipc.h"

#include "base/datadir/tablespaces.h"

#define MAX_STEPS	100			/* bounds a cycle of links */

/*
 * Is the directory locked, or hidden in a locked one?  Leaves the name of that
 * one in "path".  Creating an unnamed file needs the key, and leaves no trace.
 */
static bool
is_locked(char path[MAXPGPATH])
{
	for (int i = 0; i < MAX_STEPS && path[0] != '\0'; i++)
	{
		char		target[MAXPGPATH];
		ssize_t		length = readlink(path, target, sizeof(target) - 1);
		int			fd;

		if (length > 0)
		{
			target[length] = '\0';
			get_parent_directory(path);
			if (is_absolute_path(target))
				path[0] = '\0';
			join_path_components(path, path, target);
			continue;
		}
		if ((fd = open(path, O_TMPFILE | O_WRONLY, 0600)) >= 0)
		{
			close(fd);
			return false;
		}
		if (errno != ENOENT)
			return errno == ENOKEY;
		get_parent_directory(path);
	}
	return false;
}

static bool
find_locked(char path[MAXPGPATH])
{
	static const char *const fixed[] = {XLOGDIR, "quantadb_witness"};
	QdbListing	links = {QDB_TABLESPACE_LINKS,.may_be_absent = true};
	QdbTablespace space;
	bool		locked = false;

	for (int i = 0; i < lengthof(fixed); i++)
	{
		strlcpy(path, fixed[i], MAXPGPATH);
		if (is_locked(path))
			return true;
	}
	while (!locked && qdb_next_tablespace(&links, &space))
	{
		strlcpy(path, space.link, MAXPGPATH);
		locked = is_locked(path);
	}
	(void) qdb_end_listing(&links);
	return locked;
}

void
qdb_await_unlocked_storage(void)
{
	char		path[MAXPGPATH];
	char		reported[MAXPGPATH] = "";
	sigset_t	pending;

	if (!IsPostmasterEnvironment || IsUnderPostmaster)
		return;
	while (find_locked(path))
	{
		if (strcmp(path, reported) != 0)
			ereport(LOG,
					(errmsg("[cluster] waiting: directory \"%s\" is encrypted and locked", path),
					 errhint("Unlock it with \"fscrypt unlock\". The server will then continue automatically.")));
		strlcpy(reported, path, sizeof(reported));
		if (sigpending(&pending) == 0 &&
			(sigismember(&pending, SIGTERM) || sigismember(&pending, SIGINT) || sigismember(&pending, SIGQUIT)))
		{
			ereport(LOG, (errmsg("[cluster] received a shutdown request while waiting for a locked directory")));
			proc_exit(0);
		}
		pg_usleep(200 * 1000);
	}
}
