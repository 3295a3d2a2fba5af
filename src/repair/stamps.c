/*-------------------------------------------------------------------------
 *
 * stamps.c
 *		List the transactions that have inserted and deleted the rows of a page.
 *
 * WAL does not say to which kind of relation an image belongs, so a heap page is recognized by its contents.
 *
 * Process: startup, quantadb compare.
 *
 *-------------------------------------------------------------------------
 */
#include "repair/commits.h"

#include "access/multixact.h"

#include "base/epoch_record.h"
#include "base/feature.h"

const QdbTableRecords *
qdb_table_records(void)
{
	static const QdbTableRecords *records = NULL;

	for (const QdbFeature *const *feature = qdb_features; records == NULL && *feature != NULL; feature++)
		records = (*feature)->table_records;
	return records;
}

/* Another access method can also use pages without special space. */
static bool
is_heap_row(Page page, ItemId item)
{
	HeapTupleHeader row = (HeapTupleHeader) (page + item->lp_off);
	Size		header = SizeofHeapTupleHeader;

	if (item->lp_off < ((PageHeader) page)->pd_upper || item->lp_off != MAXALIGN(item->lp_off) ||
		item->lp_len < header || item->lp_off + item->lp_len > BLCKSZ)
		return false;
	if ((row->t_infomask & HEAP_HASNULL) != 0)
		header += BITMAPLEN(HeapTupleHeaderGetNatts(row));
	if ((row->t_infomask & HEAP_HASOID_OLD) != 0)
		header += sizeof(Oid);
	return row->t_hoff == MAXALIGN(header) && row->t_hoff <= item->lp_len;
}

static void
stamp_heap_row(HeapTupleHeader row, QdbRowStamps *stamps)
{
	uint16	   *mask = &row->t_infomask;

	stamps->inserter = (QdbStamp) {HeapTupleHeaderGetXmin(row), HEAP_XMIN_COMMITTED, HEAP_XMIN_INVALID, mask};
	stamps->deleter = (QdbStamp) {HeapTupleHeaderGetRawXmax(row), HEAP_XMAX_COMMITTED, HEAP_XMAX_INVALID, mask};
	if (HEAP_XMAX_IS_LOCKED_ONLY(*mask))
		stamps->deleter.xid = QDB_STAMP_NONE;
	else if ((*mask & HEAP_XMAX_IS_MULTI) != 0 && stamps->deleter.xid != InvalidMultiXactId)
		stamps->deleter.xid = QDB_STAMP_OPAQUE;

	/* The hints of such a row are about another transaction. */
	if ((*mask & HEAP_MOVED) != 0)
		stamps->exists = false;
}

static bool
stamp_heap_item(Page page, OffsetNumber offset, QdbRowStamps *stamps)
{
	ItemId		item = PageGetItemId(page, offset);

	stamps->exists = ItemIdIsNormal(item);
	if (!stamps->exists)
		return true;
	if (!is_heap_row(page, item))
		return false;
	stamp_heap_row((HeapTupleHeader) PageGetItem(page, item), stamps);
	return true;
}

bool
qdb_stamp_heap_rows(char *page, const OffsetNumber *offsets, int count, QdbRowStamps *rows)
{
	for (int i = 0; i < count; i++)
	{
		if (offsets[i] < FirstOffsetNumber || offsets[i] > Min(PageGetMaxOffsetNumber(page), MaxHeapTuplesPerPage) ||
			!stamp_heap_item(page, offsets[i], &rows[i]))
			return false;
	}
	return true;
}

int
qdb_list_stamps(char *page, QdbRowStamps rows[MaxHeapTuplesPerPage])
{
	const QdbTableRecords *table;
	int			count = PageGetMaxOffsetNumber(page);

	if (PageIsNew(page) || count > MaxHeapTuplesPerPage)
		return 0;
	if (PageGetSpecialSize(page) != 0)
		return (table = qdb_table_records()) != NULL ? table->list_stamps(page, rows) : 0;
	for (int i = 0; i < count; i++)
	{
		if (!stamp_heap_item(page, i + FirstOffsetNumber, &rows[i]))
			return 0;
	}
	return count;
}

TransactionId
qdb_correct_hints(char *page)
{
	QdbRowStamps rows[MaxHeapTuplesPerPage];

	return qdb_clear_wrong_hints(rows, qdb_list_stamps(page, rows), qdb_fate_of);
}
