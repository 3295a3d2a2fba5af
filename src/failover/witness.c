/*-------------------------------------------------------------------------
 *
 * witness.c
 *		Disable redo on a witness, which is a standby with WAL but no tables.
 *
 * A witness handles WAL exactly like any other standby: the same code receives
 * it, compares it, finds its end, forwards it and removes it.  The startup
 * process reads each record and checks its CRC, but only applies the records
 * that determine where recovery can start: checkpoints and end-of-recovery
 * records.  There is no catalog, so logging in is impossible.  The server that
 * users see runs this one as a child (witness/witness.h).
 *
 * Process: postmaster; the startup process inherits the resource manager
 * table.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/xlog.h"
#include "access/xlogreader.h"
#include "catalog/pg_control.h"
#include "failover/failover.h"
#include "postmaster/bgwriter.h"
#include "server/hooks.h"
#include "utils/guc.h"

static void (*redo_xlog) (XLogReaderState *record) = NULL;

/* Skip wal_consistency_checking, since there are no pages to compare with. */
static void
redo_nothing(XLogReaderState *record)
{
	record->record->header.xl_info &= ~XLR_CHECK_CONSISTENCY;
}

/* Full-page image records belong to the same resource manager; skip them. */
static void
redo_without_pages(XLogReaderState *record)
{
	redo_nothing(record);
	if (!XLogRecHasAnyBlockRefs(record))
		redo_xlog(record);
	/* A restartpoint is cheap here, and allows older WAL to be removed. */
	if ((XLogRecGetInfo(record) & ~XLR_INFO_MASK) == XLOG_CHECKPOINT_ONLINE)
		RequestCheckpoint(0);
}

void
qdb_own_witness_settings(void)
{
	SetConfigOption("hot_standby", "off", PGC_POSTMASTER, PGC_S_OVERRIDE);
	SetConfigOption("recovery_prefetch", "off", PGC_POSTMASTER, PGC_S_OVERRIDE);

	/*
	 * Other members keep 1 GB of WAL for base backups that join, but those
	 * never stream from a witness.
	 */
	SetConfigOption("wal_keep_size", "0", PGC_POSTMASTER, PGC_S_OVERRIDE);
}

/* A router member is not cloned, so it still has the databases that initdb created. */
static void
remove_databases(void)
{
	if (!rmtree("base", false))
		ereport(LOG, (errmsg("[witness] could not remove the unused databases of this router member")));
}

void
qdb_replay_nothing(void)
{
	if (qdb_is_router_member())
		remove_databases();
	if (redo_xlog != NULL)
		return;
	redo_xlog = RmgrTable[RM_XLOG_ID].rm_redo;

	/* The primary may use resource managers that a witness does not load. */
	qdb_replace_redo(redo_without_pages, redo_nothing);
}
