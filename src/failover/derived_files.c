/*-------------------------------------------------------------------------
 *
 * derived_files.c
 *		Remove files that PostgreSQL derived from possibly diverged WAL.
 *
 * Every demotion, rewind and trim is followed by a new recovery.  These files
 * are not in use before it starts, and PostgreSQL recreates them as needed.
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

#include "base/datadir/listing.h"
#include "failover/wal_files.h"
#include "server/slots.h"

#define SUMMARIES	XLOGDIR "/summaries"
#define SLOT_PATH	"pg_replslot/" QDB_CONFLICT_SLOT

/*
 * A summary of discarded WAL would corrupt incremental backups (postgres.md
 * 81).  Recovery starts before any timeline switch point, and the WAL from
 * there on is available to be summarized again.
 */
static void
drop_summaries(void)
{
	bool		crc_ok;
	ControlFileData *control = get_controlfile(DataDir, &crc_ok);
	QdbListing	dir = {SUMMARIES};

	/* If the control file is corrupt, the server will not start anyway. */
	while (crc_ok && qdb_next_name(&dir))
	{
		unsigned long long end;

		/* The file name consists of timeline, start LSN and end LSN. */
		if (sscanf(dir.name, "%*24[0-9A-F]%16llX", &end) == 1 && end > control->checkPointCopy.redo)
			(void) durable_unlink(dir.path, FATAL);
	}
	pfree(control);
}

/*
 * Only a primary advances or drops the conflict detection slot.  On a standby
 * its xmin would never advance, and would block VACUUM forever through
 * hot_standby_feedback.  The startup process removes slot directories whose
 * names end in ".tmp".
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
