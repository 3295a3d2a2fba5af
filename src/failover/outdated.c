/*-------------------------------------------------------------------------
 *
 * outdated.c
 *		Removes what PostgreSQL has derived from a past that may not be the cluster's.
 *
 * Each demotion, rewind and trim ends in a new recovery.  Before it begins nobody uses
 * these files, and PostgreSQL makes them again where it needs them.
 *
 * Process: postmaster.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/xlog_internal.h"
#include "common/controldata_utils.h"
#include "miscadmin.h"
#include "storage/fd.h"

#include "failover/wal_files.h"
#include "server/slots.h"

#define SUMMARIES	XLOGDIR "/summaries"
#define SLOT_PATH	"pg_replslot/" QDB_CONFLICT_SLOT

/*
 * A summary of WAL that was thrown away would spoil incremental backups (postgres.md 81).  Recovery
 * begins before any fork, and the WAL from there on is here to be summarized again.
 */
static void
drop_summaries(void)
{
	bool		sound;
	ControlFileData *control = get_controlfile(DataDir, &sound);
	DIR		   *folder = AllocateDir(SUMMARIES);
	const struct dirent *entry;

	/* With a damaged control file the server does not start. */
	while (sound && (entry = ReadDir(folder, SUMMARIES)) != NULL)
	{
		char		path[MAXPGPATH];
		unsigned long long end;

		/* The name is timeline, start and end. */
		if (sscanf(entry->d_name, "%*24[0-9A-F]%16llX", &end) != 1 || end <= control->checkPointCopy.redo)
			continue;
		snprintf(path, sizeof(path), SUMMARIES "/%s", entry->d_name);
		(void) durable_unlink(path, FATAL);
	}
	FreeDir(folder);
	pfree(control);
}

/*
 * Only a primary advances or drops that slot.  Here its xmin would stand still, and through
 * hot_standby_feedback stop VACUUM for ever.  Startup removes a folder with such a name.
 */
static void
drop_conflict_slot(void)
{
	if (rename(SLOT_PATH, SLOT_PATH ".tmp") != 0 && errno != ENOENT)
		ereport(WARNING, (errcode_for_file_access(), errmsg("[failover] could not remove \"%s\": %m", SLOT_PATH)));
}

void
qdb_drop_outdated_files(void)
{
	if (qdb_file_exists(SUMMARIES))
		drop_summaries();
	if (QDB_HAS_CONFLICT_SLOT)
		drop_conflict_slot();
}
