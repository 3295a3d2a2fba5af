/*-------------------------------------------------------------------------
 *
 * archive.c
 *		Get the last commit into the archive before the cluster sleeps.
 *
 * The shutdown also archives the open segment, but the router member would never learn of a failure there.
 *
 * Process: coordinator of the primary.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/xlog.h"
#include "access/xlog_internal.h"
#include "common/string.h"
#include "storage/fd.h"

#include "cluster/election/election.h"
#include "server/archive.h"
#include "sleep/sleep.h"

const char *
qdb_why_archiver_is_needed(void)
{
	const char *why = NULL;
	DIR		   *dir;
	const struct dirent *entry;

	if (!XLogArchivingActive())
		return NULL;
	if ((dir = AllocateDir(XLOGDIR "/archive_status")) == NULL)
		return psprintf("its archive status could not be read: %m");
	while (why == NULL && (errno = 0, entry = readdir(dir)) != NULL)
	{
		if (pg_str_endswith(entry->d_name, ".ready"))
			why = "it has WAL that is not archived yet";
	}
	if (why == NULL && errno != 0)
		why = psprintf("its archive status could not be read: %m");
	FreeDir(dir);
	return why;
}

/* The switch marks the segment as ready before it returns. */
const char *
qdb_close_last_segment(int64 round, uint64 next_xid)
{
	static uint64 switched_xid = 0;
	static int64 switched_round = 0;

	if (!qdb_archive_is_configured() || next_xid == switched_xid)
		return NULL;
	if (round == switched_round)
		return "a background process has committed a transaction that is not archived yet";
	if (RecoveryInProgress() || qdb_co.handing_over || !qdb_may_write())
		return "it cannot complete its last WAL segment for the archive";
	qdb_switch_segment();
	switched_xid = next_xid;
	switched_round = round;
	return NULL;
}
