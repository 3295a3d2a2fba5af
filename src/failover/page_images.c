/*-------------------------------------------------------------------------
 *
 * page_images.c
 *		Make a new primary log the page images that other members need (I27).
 *
 * A member can repair a torn page only if the WAL after its own restartpoint has an image of that page.  A
 * promoted server logs images by its own restartpoint, which can be older, until its first checkpoint begins
 * (postgres.md 101).  To wait for that checkpoint would add the rest of a running restartpoint to the failover.
 *
 * Instead, when replay ends, we advance the redo point for insertions to that of the last checkpoint record.  No
 * member that follows without a rewind has a later restartpoint, and the old primary has logged an image of
 * every page that it changed since.
 *
 * Process: startup.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/xlog.h"
#include "catalog/pg_control.h"
#include "postmaster/bgwriter.h"

#include "base/settings/limit_change.h"
#include "failover/failover.h"
#include "server/hooks.h"
#include "server/layout.h"
#include "server/server.h"

static const RmgrData *next_rmgr;
static volatile XLogRecPtr *insertion_redo;
static XLogRecPtr last_redo = InvalidXLogRecPtr;

static void
begin_redo(void)
{
	insertion_redo = qdb_find_insertion_redo();
	if (next_rmgr->rm_startup != NULL)
		next_rmgr->rm_startup();
}

static void
redo_xlog(XLogReaderState *record)
{
	uint8		info = XLogRecGetInfo(record) & ~XLR_INFO_MASK;

	if (info == XLOG_CHECKPOINT_ONLINE || info == XLOG_CHECKPOINT_SHUTDOWN)
		memcpy(&last_redo, XLogRecGetData(record) + offsetof(CheckPoint, redo), sizeof(last_redo));
	next_rmgr->rm_redo(record);
}

/* No process inserts WAL yet, and a restartpoint that begins from now on stores the same value. */
static void
end_redo(void)
{
	if (qdb_shared->member && *insertion_redo < last_redo)
	{
		/*
		 * If a running restartpoint switched segments for archive_timeout, it
		 * would adopt our value, and remove WAL that recovery needs.  It does
		 * not switch while a fast checkpoint is pending.
		 */
		if (XLogArchiveTimeout > 0 && *insertion_redo > qdb_completed_redo())
			RequestCheckpoint(CHECKPOINT_FAST);
		*insertion_redo = last_redo;
	}
	if (next_rmgr->rm_cleanup != NULL)
		next_rmgr->rm_cleanup();
}

void
qdb_install_page_images(void)
{
	static const RmgrData own = {.rm_startup = begin_redo,.rm_redo = redo_xlog,.rm_cleanup = end_redo};

	next_rmgr = qdb_wrap_rmgr(QDB_LAYER_PAGE_IMAGES, RM_XLOG_ID, &own);
}
