/*-------------------------------------------------------------------------
 *
 * logical.c
 *		WAL-log rows for logical decoding.
 *
 * Decoding has no catalog access, so it cannot interpret our row format.  With
 * wal_level = logical, each change is therefore also logged as the tuples that
 * heap would log, in a logical message that precedes the change's own record.
 * Replay ignores the message, and decode.c turns it into a change.
 *
 *-------------------------------------------------------------------------
 */
#include "tableam/logical.h"

#include "access/heaptoast.h"
#include "access/sysattr.h"
#include "catalog/catalog.h"
#include "replication/message.h"
#include "utils/datum.h"
#include "utils/memutils.h"
#include "utils/rel.h"

#include "tableam/wal.h"

static HeapTuple
make_tuple(Relation rel, const uint8 *row, Size len)
{
	TupleDesc	desc = RelationGetDescr(rel);
	Datum	   *values = palloc(Max(desc->natts, 1) * sizeof(Datum));
	bool	   *isnull = palloc(Max(desc->natts, 1) * sizeof(bool));
	HeapTuple	tuple;

	qdb_deform(desc, row, len, values, isnull);
	tuple = heap_form_tuple(desc, values, isnull);
	pfree(values);
	pfree(isnull);
	return tuple;
}

static HeapTuple
flatten(Relation rel, HeapTuple tuple)
{
	return HeapTupleHasExternal(tuple) ? toast_flatten_tuple(tuple, RelationGetDescr(rel)) : tuple;
}

/*
 * Compare the stored representations, as heap does.  An out-of-line value may
 * no longer exist by the time it is needed.
 */
static bool
key_changes(TupleDesc desc, Bitmapset *key, const Datum *old, const bool *old_null, const Datum *new, const bool *new_null)
{
	for (int i = 0; i < desc->natts; i++)
	{
		Form_pg_attribute att = TupleDescAttr(desc, i);

		if (!bms_is_member(i + 1 - FirstLowInvalidHeapAttributeNumber, key))
			continue;
		if (old_null[i] != new_null[i])
			return true;
		if (!old_null[i] && ((att->attlen == -1 && VARATT_IS_EXTERNAL(DatumGetPointer(old[i]))) ||
							 !datumIsEqual(old[i], new[i], att->attbyval, att->attlen)))
			return true;
	}
	return false;
}

/*
 * Build the replica identity of the old row.  Returns NULL if there is none,
 * or if the new row contains it.  "new" is NULL for a delete.
 */
static HeapTuple
make_identity(Relation rel, HeapTuple old, HeapTuple new)
{
	TupleDesc	desc = RelationGetDescr(rel);
	char		identity = rel->rd_rel->relreplident;
	Datum		values[2][MaxHeapAttributeNumber];
	bool		isnull[2][MaxHeapAttributeNumber];
	Bitmapset  *key;

	if (identity == REPLICA_IDENTITY_NOTHING)
		return NULL;
	if (identity == REPLICA_IDENTITY_FULL)
		return flatten(rel, old);
	key = RelationGetIndexAttrBitmap(rel, INDEX_ATTR_BITMAP_IDENTITY_KEY);
	if (bms_is_empty(key))
		return NULL;
	heap_deform_tuple(old, desc, values[0], isnull[0]);
	if (new != NULL)
	{
		heap_deform_tuple(new, desc, values[1], isnull[1]);
		if (!key_changes(desc, key, values[0], isnull[0], values[1], isnull[1]))
			return NULL;
	}
	for (int i = 0; i < desc->natts; i++)
		isnull[0][i] |= !bms_is_member(i + 1 - FirstLowInvalidHeapAttributeNumber, key);
	return flatten(rel, heap_form_tuple(desc, values[0], isnull[0]));
}

static void
register_tuple(HeapTuple tuple)
{
	if (tuple != NULL)
		XLogRegisterData((char *) tuple->t_data + QDB_TUPLE_SKIPPED, tuple->t_len - QDB_TUPLE_SKIPPED);
}

static void
write_message(Relation rel, QdbLogicalKind kind, HeapTuple new, HeapTuple old)
{
	xl_logical_message header;
	QdbLogicalChange change;

	memset(&change, 0, sizeof(change));
	change.kind = kind;
	change.locator = rel->rd_locator;
	change.new_len = new != NULL ? new->t_len - QDB_TUPLE_SKIPPED : 0;
	change.old_len = old != NULL ? old->t_len - QDB_TUPLE_SKIPPED : 0;
	memset(&header, 0, sizeof(header));
	header.dbId = InvalidOid;
	header.transactional = true;
	header.prefix_size = sizeof(QDB_LOGICAL_PREFIX);
	header.message_size = sizeof(change) + change.new_len + change.old_len;
	XLogBeginInsert();
	XLogRegisterData((char *) &header, SizeOfLogicalMessage);
	XLogRegisterData((char *) QDB_LOGICAL_PREFIX, sizeof(QDB_LOGICAL_PREFIX));
	XLogRegisterData((char *) &change, sizeof(change));
	register_tuple(new);
	register_tuple(old);
	XLogSetRecordFlags(XLOG_INCLUDE_ORIGIN);
	XLogInsert(RM_LOGICALMSG_ID, XLOG_LOGICAL_MESSAGE);
}

void
qdb_log_change(Relation rel, QdbLogicalKind kind, const uint8 *new, Size new_len, const uint8 *old, Size old_len)
{
	MemoryContext context;
	MemoryContext caller;
	HeapTuple	new_tuple = NULL;
	HeapTuple	old_tuple = NULL;

	context = AllocSetContextCreate(CurrentMemoryContext, "quantadb logical change", ALLOCSET_SMALL_SIZES);
	caller = MemoryContextSwitchTo(context);
	if (new != NULL)
		new_tuple = make_tuple(rel, new, new_len);
	if (old != NULL)
		old_tuple = make_identity(rel, make_tuple(rel, old, old_len), new_tuple);
	write_message(rel, kind, new_tuple, old_tuple);
	MemoryContextSwitchTo(caller);
	MemoryContextDelete(context);
}
