/*-------------------------------------------------------------------------
 *
 * witness.c
 *		A witness replays nothing: its server is a standby that has the WAL and no tables.
 *
 * So all that is done with a standby's WAL is the same there: what comes in, what it is compared
 * with, how its end is found, what is handed on and what is removed.  Startup reads each record
 * and checks its CRC, and applies those alone that say where recovery could begin: checkpoints,
 * and ends of recovery.  There is no catalog, hence nobody can log in.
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
#include "failover/failover.h"
#include "utils/guc.h"

static void (*redo_xlog) (XLogReaderState *record) = NULL;

/* What wal_consistency_checking has added would be compared with pages that are not here. */
static void
redo_nothing(XLogReaderState *record)
{
	record->record->header.xl_info &= ~XLR_CHECK_CONSISTENCY;
}

/* Whole pages are records of the same manager. */
static void
redo_without_pages(XLogReaderState *record)
{
	redo_nothing(record);
	if (!XLogRecHasAnyBlockRefs(record))
		redo_xlog(record);
}

void
qdb_own_witness_settings(void)
{
	SetConfigOption("hot_standby", "off", PGC_POSTMASTER, PGC_S_OVERRIDE);
	SetConfigOption("recovery_prefetch", "off", PGC_POSTMASTER, PGC_S_OVERRIDE);

	/* The gigabyte that other members keep anyway may not fit here. */
	if (wal_keep_size_mb > qdb_wal_retention_limit_mb)
	{
		char		limit[16];

		snprintf(limit, sizeof(limit), "%d", qdb_wal_retention_limit_mb);
		SetConfigOption("wal_keep_size", limit, PGC_POSTMASTER, PGC_S_OVERRIDE);
	}
}

void
qdb_replay_nothing(void)
{
	if (redo_xlog != NULL)
		return;
	redo_xlog = RmgrTable[RM_XLOG_ID].rm_redo;
	for (int i = 0; i <= RM_MAX_ID; i++)
	{
		if (RmgrTable[i].rm_name == NULL)
			continue;
		RmgrTable[i].rm_startup = RmgrTable[i].rm_cleanup = NULL;
		RmgrTable[i].rm_redo = i == RM_XLOG_ID ? redo_without_pages : redo_nothing;
	}
}
