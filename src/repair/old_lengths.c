/*-------------------------------------------------------------------------
 *
 * old_lengths.c
 *		Derive the lengths for the last checkpoint from older ones and the WAL in between.
 *
 * A checkpoint does not wait for the measurement, so a crash can leave the lengths of an earlier one.  Those lack the
 * later growth, and recovery starts too late to explain why a file is shorter.  The WAL since the previous checkpoint
 * is still there, because the members retain it for each other.
 *
 * Process: postmaster, while it has no children.
 *
 *-------------------------------------------------------------------------
 */
#include "repair/lengths.h"

#include "access/xlog.h"
#include "catalog/storage_xlog.h"
#include "commands/dbcommands_xlog.h"
#include "utils/hsearch.h"

#include "failover/own_wal.h"
#include "server/replay.h"

/* In multiples of max_wal_size, so that a start takes no longer than a few recoveries. */
#define MAX_DISTANCE	4

static QdbLength *
enter(HTAB *table, const RelFileLocator *locator)
{
	QdbLength	key = {locator->spcOid, locator->dbOid, locator->relNumber};
	bool		found;
	QdbLength  *length = hash_search(table, &key, HASH_ENTER, &found);

	if (!found)
		*length = key;
	return length;
}

static void
drop_database(HTAB *table, Oid tablespace, Oid database)
{
	HASH_SEQ_STATUS scan;
	QdbLength  *length;

	hash_seq_init(&scan, table);
	while ((length = hash_seq_search(&scan)) != NULL)
	{
		if (length->tablespace == tablespace && length->database == database)
			qdb_shorten_length(length, 0);
	}
}

static void
apply_removals(HTAB *table, XLogReaderState *record)
{
	RmgrId		rmgr = XLogRecGetRmid(record);
	uint8		info = XLogRecGetInfo(record) & ~XLR_INFO_MASK;
	const xl_smgr_truncate *truncation = (const xl_smgr_truncate *) XLogRecGetData(record);
	const xl_dbase_drop_rec *drop = (const xl_dbase_drop_rec *) XLogRecGetData(record);

	if (rmgr == RM_XACT_ID)
	{
		const RelFileLocator *dropped;
		int			count = qdb_dropped_relations(record, &dropped);

		for (int i = 0; i < count; i++)
			qdb_shorten_length(enter(table, &dropped[i]), 0);
	}
	else if (rmgr == RM_SMGR_ID && info == XLOG_SMGR_TRUNCATE && (truncation->flags & SMGR_TRUNCATE_HEAP) != 0)
		qdb_shorten_length(enter(table, &truncation->rlocator), truncation->blkno);
	else if (rmgr == RM_DBASE_ID && info == XLOG_DBASE_DROP)
	{
		for (int i = 0; i < drop->ntablespaces; i++)
			drop_database(table, drop->tablespace_ids[i], drop->db_id);
	}
}

static void
apply_growth(HTAB *table, XLogReaderState *record)
{
	for (int id = 0; id <= XLogRecMaxBlockId(record); id++)
	{
		RelFileLocator locator;
		ForkNumber	fork;
		BlockNumber block;

		if (XLogRecGetBlockTagExtended(record, id, &locator, &fork, &block, NULL) && fork == MAIN_FORKNUM)
			qdb_extend_length(enter(table, &locator), block + 1);
	}
}

/* Returns false if the WAL cannot be read up to the checkpoint's redo point. */
static bool
apply_wal(HTAB *table, XLogRecPtr from, const CheckPoint *checkpoint)
{
	QdbWalPath *path = qdb_local_wal_path(checkpoint->ThisTimeLineID);
	XLogReaderState *reader;
	XLogRecPtr	next = qdb_record_start(from);
	char	   *message;

	if (path == NULL)
		return false;
	reader = qdb_wal_reader(path);
	XLogBeginRead(reader, next);
	while (next < checkpoint->redo && XLogReadRecord(reader, &message) != NULL)
	{
		apply_removals(table, reader);
		apply_growth(table, reader);
		next = qdb_record_start(reader->EndRecPtr);
	}
	qdb_wal_reader_free(reader);
	return next >= checkpoint->redo;
}

static QdbLengths *
list_table(HTAB *table, XLogRecPtr redo)
{
	QdbLengths *lengths = palloc_extended(qdb_lengths_size(hash_get_num_entries(table)), MCXT_ALLOC_HUGE);
	HASH_SEQ_STATUS scan;
	const QdbLength *length;

	*lengths = (QdbLengths) {.redo = redo};
	hash_seq_init(&scan, table);
	while ((length = hash_seq_search(&scan)) != NULL)
		lengths->entries[lengths->count++] = *length;
	qsort(lengths->entries, lengths->count, sizeof(QdbLength), qdb_length_compare);
	return lengths;
}

/* Returns NULL if the lengths are recent enough, or the WAL is not available. */
QdbLengths *
qdb_advance_lengths(const QdbLengths *old, const CheckPoint *checkpoint)
{
	HASHCTL		ctl = {.keysize = offsetof(QdbLength, blocks),.entrysize = sizeof(QdbLength)};
	HTAB	   *table;

	if (old->redo == InvalidXLogRecPtr || old->redo >= checkpoint->redo)
		return NULL;
	ctl.hcxt = CurrentMemoryContext;
	table = hash_create("quantadb lengths", 1024, &ctl, HASH_ELEM | HASH_BLOBS | HASH_CONTEXT);
	for (uint32 i = 0; i < old->count; i++)
		*(QdbLength *) hash_search(table, &old->entries[i], HASH_ENTER, NULL) = old->entries[i];
	if (checkpoint->redo - old->redo <= (uint64) max_wal_size_mb * 1024 * 1024 * MAX_DISTANCE &&
		apply_wal(table, old->redo, checkpoint))
		return list_table(table, checkpoint->redo);
	ereport(LOG,
			(errmsg("[storage] the lengths of the relations are not known for the last checkpoint"),
			 errdetail("They were last measured at %X/%X. This node can accept sessions before it finds a short file.",
					   LSN_FORMAT_ARGS(old->redo))));
	return NULL;
}
