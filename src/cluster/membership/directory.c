/*-------------------------------------------------------------------------
 *
 * directory.c
 *		Create the state directory of a node that becomes a member.
 *
 */
#include "postgres.h"

#include <sys/stat.h>
#include <unistd.h>

#include "common/file_perm.h"

#include "cluster/membership/membership.h"

/* Check first, because rmtree() logs a warning for a missing directory. */
void
qdb_remove_directory(const char *path)
{
	struct stat st;

	if (stat(path, &st) == 0 || errno != ENOENT)
		(void) rmtree(path, true);
}

bool
qdb_make_raft_directory(char *why, size_t why_size)
{
	struct stat st;

	if (mkdir(QDB_DIR, pg_dir_create_mode) != 0 && errno != EEXIST)
	{
		snprintf(why, why_size, "could not create directory \"%s\": %m", QDB_DIR);
		return false;
	}
	if (stat(QDB_DIR "/identity", &st) != 0)
	{
		if (errno != ENOENT)
		{
			snprintf(why, why_size, "could not stat file \"%s\": %m", QDB_DIR "/identity");
			return false;
		}
	}
	else if (!qdb_shared->removed)
	{
		snprintf(why, why_size, "this server has already been made a cluster member and must be restarted");
		return false;
	}

	/*
	 * Any existing files are left from a failed attempt or from a removed
	 * member. In both cases the promised epoch is no longer binding.
	 */
	qdb_remove_directory(QDB_RAFT_DIR);
	(void) unlink(QDB_DIR "/promise");
	if (mkdir(QDB_RAFT_DIR, pg_dir_create_mode) != 0 && errno != EEXIST)
	{
		snprintf(why, why_size, "could not create directory \"%s\": %m", QDB_RAFT_DIR);
		return false;
	}
	return true;
}
