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
#include "utils/hsearch.h"

#include "failover/file_changes.h"
#include "failover/own_wal.h"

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
apply_change(const QdbFileChange *change, void *table)
{
	if (!change->main_fork)
		return;
	if (change->kind == QDB_BLOCK_WRITTEN)
		qdb_extend_length(enter(table, &change->locator), change->block + 1);
	else if (change->kind == QDB_RELATION_TRUNCATED || change->kind == QDB_RELATION_DROPPED)
		qdb_shorten_length(enter(table, &change->locator), change->block);
	else if (change->kind == QDB_DATABASE_DROPPED)
		drop_database(table, change->locator.spcOid, change->locator.dbOid);
}

/* Returns false if the WAL cannot be read up to the checkpoint's redo point. */
static bool
apply_wal(HTAB *table, XLogRecPtr from, const CheckPoint *checkpoint)
{
	QdbWalPath *path = qdb_local_wal_path(checkpoint->ThisTimeLineID);
	XLogReaderState *reader;
	bool		complete;

	if (path == NULL)
		return false;
	reader = qdb_wal_reader(path);
	XLogBeginRead(reader, qdb_record_start(from));
	while (qdb_read_record(reader, checkpoint->redo))
		qdb_visit_file_changes(reader, apply_change, table);
	complete = qdb_reader_has_reached(reader, checkpoint->redo);
	qdb_wal_reader_free(reader);
	return complete;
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
