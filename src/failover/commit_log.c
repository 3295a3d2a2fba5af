/*-------------------------------------------------------------------------
 *
 * commit_log.c
 *		Check that the end of pg_xact is there before recovery begins.
 *
 * Recovery reads a missing file of pg_xact as zeroes and creates it again, which aborts all transactions in it
 * (postgres.md 117).  Only the page that was in use at the last checkpoint is checked.  Earlier ones may have been
 * truncated since, and replay creates the later ones.
 *
 * Process: postmaster.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include <sys/stat.h>

#include "access/slru.h"
#include "access/xlog.h"
#include "catalog/pg_control.h"

#include "base/settings/limit_change.h"
#include "failover/halt.h"
#include "failover/wal_files.h"

#define XACTS_PER_PAGE	(BLCKSZ * 4)

/* Returns -1 if the file is missing. */
static off_t
segment_size(TransactionId xid, char *path)
{
	struct stat st;

	snprintf(path, MAXPGPATH, "pg_xact/%04X", xid / XACTS_PER_PAGE / SLRU_PAGES_PER_SEGMENT);
	if (stat(path, &st) == 0)
		return st.st_size;
	if (errno != ENOENT)
		ereport(FATAL, (errcode_for_file_access(), errmsg("[failover] could not stat \"%s\": %m", path)));
	return -1;
}

/* A truncation leaves a later segment. */
static bool
may_be_truncated(TransactionId xid)
{
	uint32		step = XACTS_PER_PAGE * SLRU_PAGES_PER_SEGMENT;
	char		path[MAXPGPATH];

	for (uint32 ahead = step; ahead <= PG_INT32_MAX; ahead += step)
	{
		if (segment_size(xid + ahead, path) >= 0)
			return true;
	}
	return false;
}

void
qdb_check_commit_log(void)
{
	TransactionId next = XidFromFullTransactionId(qdb_control_file()->checkPointCopy.nextXid);
	off_t		needed = (off_t) (next / XACTS_PER_PAGE % SLRU_PAGES_PER_SEGMENT + 1) * BLCKSZ;
	char		path[MAXPGPATH];
	off_t		size;

	/* The first transaction of a page creates it.  The control file of a backup is newer than its other files. */
	if (qdb_is_witness() || next % XACTS_PER_PAGE == 0 || next == FirstNormalTransactionId ||
		qdb_file_exists(BACKUP_LABEL_FILE))
		return;
	size = segment_size(next, path);
	if (size < needed && !may_be_truncated(next))
		qdb_halt_recovery(psprintf("file \"%s\" is %s", path, size < 0 ? "missing" : "too short"));
}
