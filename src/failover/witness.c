/*-------------------------------------------------------------------------
 *
 * witness.c
 *		A witness replays nothing: its server is a standby that has the WAL and no tables.
 *
 * So all that is done with a standby's WAL is the same there: what comes in, what it is compared
 * with, how its end is found, what is handed on and what is removed.  Startup reads each record
 * and checks its CRC, and applies those alone that say where recovery could begin: checkpoints,
 * and ends of recovery.  There is no catalog, hence nobody can log in.  The server that users
 * see runs this one beside itself (witness/witness.h).
 *
 * Process: postmaster; startup inherits the table.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/rmgr.h"
#include "access/xlog.h"
#include "access/xlog_internal.h"
#include "access/xlogreader.h"
#include "catalog/pg_control.h"
#include "failover/failover.h"
#include "postmaster/bgwriter.h"
#include "utils/guc.h"

static void (*redo_xlog) (XLogReaderState *record) = NULL;

/* What wal_consistency_checking has added would be compared with pages that are not here. */
static void
redo_nothing(XLogReaderState *record)
{
	record->record->header.xl_info &= ~XLR_CHECK_CONSISTENCY;
}

static const char *
identify_nothing(uint8 info)
{
	return NULL;
}

static void
describe_nothing(StringInfo text, XLogReaderState *record)
{
}

/* Whole pages are records of the same manager. */
static void
redo_without_pages(XLogReaderState *record)
{
	redo_nothing(record);
	if (!XLogRecHasAnyBlockRefs(record))
		redo_xlog(record);
	/* A restartpoint costs nothing here, and lets the WAL before it go. */
	if ((XLogRecGetInfo(record) & ~XLR_INFO_MASK) == XLOG_CHECKPOINT_ONLINE)
		RequestCheckpoint(0);
}

void
qdb_own_witness_settings(void)
{
	SetConfigOption("hot_standby", "off", PGC_POSTMASTER, PGC_S_OVERRIDE);
	SetConfigOption("recovery_prefetch", "off", PGC_POSTMASTER, PGC_S_OVERRIDE);

	/*
	 * Other members keep a gigabyte for copies that join, which get nothing
	 * here.
	 */
	SetConfigOption("wal_keep_size", "0", PGC_POSTMASTER, PGC_S_OVERRIDE);
}

void
qdb_replay_nothing(void)
{
	if (redo_xlog != NULL)
		return;
	redo_xlog = RmgrTable[RM_XLOG_ID].rm_redo;
	for (int i = 0; i <= RM_MAX_ID; i++)
	{
		/*
		 * The primary may have libraries with records of their own, which a
		 * witness does not load.
		 */
		if (RmgrTable[i].rm_name == NULL)
		{
			RmgrTable[i].rm_name = "unknown";
			RmgrTable[i].rm_identify = identify_nothing;
			RmgrTable[i].rm_desc = describe_nothing;
		}
		RmgrTable[i].rm_startup = RmgrTable[i].rm_cleanup = NULL;
		RmgrTable[i].rm_redo = i == RM_XLOG_ID ? redo_without_pages : redo_nothing;
	}
}
