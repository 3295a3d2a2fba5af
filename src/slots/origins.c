/*-------------------------------------------------------------------------
 *
 * origins.c
 *		Make room for the primary's replication origins.
 *
 * A server exits if it replays the position of more origins than its limit allows, and the WAL does
 * not record the primary's limit.  A member therefore reserves each origin's place before the record
 * is replayed.  If there is none, it notes the limit that it has outgrown, and replay waits.  The
 * member is then treated like one that lacks any other limit (failover/limits.c).
 *
 * Process: startup; postmaster (qdb_raise_for_origins); coordinator (qdb_origins_fit).
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include <sys/stat.h>

#include "miscadmin.h"
#include "server/hooks.h"
#include "server/replay.h"
#include "server/slots.h"
#include "storage/lwlock.h"
#include "utils/guc.h"

#include "base/datadir/file.h"
#include "slots/internal.h"

#define STORED_FILE		"pg_logical/replorigin_checkpoint"
#define STORED_BYTES	16		/* for each origin; header and checksum are less */
#define OUTGROWN_FILE	QDB_DIR "/origins"	/* the limit, as a decimal number */

/* The final need is unknown, and each raise takes a restart. */
#define LEAST_RAISED	256
#define GROWTH			4

#define WAIT_US			(100 * 1000)
#define WRITE_AGAIN		50		/* waits */

static const RmgrData *next_xact;
static const RmgrData *next_origin;

/* Returns -1 if no limit was outgrown.  If the file is unreadable, replay writes it again. */
static int
outgrown_limit(void)
{
	char		text[8] = "";

	return qdb_read_file(OUTGROWN_FILE, text, sizeof(text) - 1) > 0 ? atoi(text) : -1;
}

bool
qdb_origins_fit(char *why)
{
	if (qdb_is_witness() || qdb_max_origins > outgrown_limit())
		return true;
	snprintf(why, QDB_REASON_SIZE, "its %s is too low for the cluster's replication origins", QDB_ORIGINS_SETTING);
	return false;
}

/*
 * The server does not start with more stored origins than its limit allows.  It ignores them if the
 * limit is 0, but a member needs their positions as the next primary.
 */
void
qdb_raise_for_origins(bool member)
{
	struct stat status;
	int			needed = stat(STORED_FILE, &status) == 0 ? (int) (status.st_size / STORED_BYTES) : 0;
	char		number[16];

	if (member)
		needed = Max(needed, outgrown_limit() + 1);
	if (needed <= qdb_max_origins || (qdb_max_origins == 0 && !member))
		return;
	snprintf(number, sizeof(number), "%d", Min(Max(GROWTH * needed, LEAST_RAISED), PG_UINT16_MAX));
	ereport(LOG,
			(errmsg("[replication] raising %s to %s because this server's replication origins require it",
					QDB_ORIGINS_SETTING, number),
			 errhint("Set %s in the configuration file of every node.", QDB_ORIGINS_SETTING)));
	SetConfigOption(QDB_ORIGINS_SETTING, number, PGC_POSTMASTER, PGC_S_OVERRIDE);
}

/* Advancing to an invalid position takes a free place if the origin has none, and changes nothing else. */
static bool
reserve_place(uint16 origin)
{
	MemoryContext context = CurrentMemoryContext;
	volatile bool reserved = true;

	PG_TRY();
	{
		replorigin_advance(origin, InvalidXLogRecPtr, InvalidXLogRecPtr, false, false);
	}
	PG_CATCH();
	{
		if (geterrcode() != ERRCODE_CONFIGURATION_LIMIT_EXCEEDED)
			PG_RE_THROW();
		MemoryContextSwitchTo(context);
		FlushErrorState();
		LWLockReleaseAll();
		reserved = false;
	}
	PG_END_TRY();
	return reserved;
}

/* Only a restart ends the wait.  The coordinator causes one when the cluster needs this member's replay. */
static void
require_place(uint16 origin)
{
	char		number[16];

	if (!qdb_shared->member || !IsUnderPostmaster || reserve_place(origin))
		return;
	ereport(WARNING,
			(errcode(ERRCODE_CONFIGURATION_LIMIT_EXCEEDED),
			 errmsg("[replication] pausing replay because %s = %d is too low for the cluster's replication origins",
					QDB_ORIGINS_SETTING, qdb_max_origins),
			 errhint("Restart this server, which raises the parameter.")));
	snprintf(number, sizeof(number), "%d\n", qdb_max_origins);
	for (int waits = 0;; waits = (waits + 1) % WRITE_AGAIN)
	{
		if (waits == 0 && outgrown_limit() != qdb_max_origins)
			(void) qdb_write_file(OUTGROWN_FILE, number, strlen(number));	/* logs a failure */
		qdb_process_startup_interrupts();
		pg_usleep(WAIT_US);
	}
}

static void
redo_xact(XLogReaderState *record)
{
	if (XLogRecGetOrigin(record) != 0)
		require_place(XLogRecGetOrigin(record));
	next_xact->rm_redo(record);
}

static void
redo_origin(XLogReaderState *record)
{
	if ((XLogRecGetInfo(record) & ~XLR_INFO_MASK) == XLOG_REPLORIGIN_SET)
		require_place(((const xl_replorigin_set *) XLogRecGetData(record))->node_id);
	next_origin->rm_redo(record);
}

void
qdb_install_origin_wait(void)
{
	next_xact = qdb_wrap_rmgr(QDB_LAYER_ORIGIN_WAIT, RM_XACT_ID, &(RmgrData) {.rm_redo = redo_xact});
	next_origin = qdb_wrap_rmgr(QDB_LAYER_ORIGIN_WAIT, RM_REPLORIGIN_ID, &(RmgrData) {.rm_redo = redo_origin});
}
