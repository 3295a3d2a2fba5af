/*-------------------------------------------------------------------------
 *
 * rewind_small.c
 *		Verify the files of a rewind that hold no relation.
 *
 * A rewind replaces all of them with the primary's.  If one is damaged, or contradicts this node on a commit that
 * both had flushed, the node is cloned instead.  A clone can choose its source, and asks a third member.
 *
 * Next to a witness, this node can have the only intact copy of a relation map.  It keeps that copy, unless its
 * diverged WAL has changed it.  Replay applies the primary's changes, which are logged as whole files.
 *
 * Process: quantadb resync.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "base/datadir/file.h"
#include "resync/rewind.h"
#include "resync/small_files.h"

static void
compare_commits(const QdbRewind *rewind, const char *path, const char *staged, TransactionId first)
{
	static const uint8 blank[BLCKSZ];
	uint8	   *fetched = palloc0(2 * QDB_XACT_SEGMENT_SIZE);
	uint8	   *local = fetched + QDB_XACT_SEGMENT_SIZE;
	QdbStatusCopy source = qdb_final_statuses(&rewind->source, &rewind->source.checkPointCopy);
	QdbStatusCopy own = qdb_final_statuses(&rewind->own, &rewind->checkpoint);
	QdbStatusCopy none = {blank};
	TransactionId xid;

	if (qdb_read_file(staged, fetched, QDB_XACT_SEGMENT_SIZE) < 0)
		ereport(ERROR, (errcode_for_file_access(), errmsg("could not read file \"%s\": %m", staged)));

	/* What cannot be read here is about to be replaced. */
	(void) qdb_read_file(path, local, QDB_XACT_SEGMENT_SIZE);
	for (int page = 0; page < SLRU_PAGES_PER_SEGMENT; page++)
	{
		source.page = fetched + page * BLCKSZ;
		own.page = local + page * BLCKSZ;
		if (qdb_judge_status_page(&source, &own, &none, BLCKSZ, first + page * QDB_XACTS_PER_PAGE, &xid) !=
			QDB_STATUS_USABLE)
			qdb_rewind_impossible("the status of transaction %u is damaged on this node or on the primary", xid);
	}
	pfree(fetched);
}

bool
qdb_rewind_keeps_file(const QdbRewind *rewind, const char *path)
{
	if (!qdb_has_needed_file(path))
		return false;
	if (rewind->changed_maps)
		qdb_rewind_impossible("file \"%s\" is damaged on the primary", path);
	ereport(LOG, (errmsg("[failover] Rewind keeps file \"%s\", which is damaged or missing on the primary", path)));
	return true;
}

bool
qdb_rewind_check_file(const QdbRewind *rewind, const char *path, const char *staged)
{
	static uint8 bytes[QDB_TRANSFER_CHUNK];
	unsigned int segment;
	ssize_t		length;
	bool		damaged;

	if (sscanf(path, "pg_xact/%X", &segment) == 1)
	{
		compare_commits(rewind, path, staged, segment * QDB_XACTS_PER_SEGMENT);
		return true;
	}
	length = qdb_read_file(staged, bytes, sizeof(bytes));
	if (length < 0)
		ereport(ERROR, (errcode_for_file_access(), errmsg("could not read file \"%s\": %m", staged)));
	damaged = length < sizeof(bytes) && qdb_small_file_is_damaged(path, bytes, length);
	if ((damaged || length == 0) && qdb_rewind_keeps_file(rewind, path))
		return false;
	if (damaged)
		qdb_rewind_impossible("file \"%s\" is damaged on the primary", path);
	return true;
}
