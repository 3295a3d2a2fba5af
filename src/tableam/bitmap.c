/*-------------------------------------------------------------------------
 *
 * bitmap.c
 *		Bitmap scans.
 *
 * Up to PostgreSQL 17, the executor iterates over the bitmap and requests one
 * page at a time.  Since 18, the access method iterates.
 *
 *-------------------------------------------------------------------------
 */
#include "tableam/internal.h"

#include "miscadmin.h"
#include "nodes/tidbitmap.h"
#include "pgstat.h"

/*
 * Collect the rows at the given offsets, or all rows if the page is lossy (n <
 * 0).
 */
static void
list_bitmap_rows(QdbScan *scan, QdbView *view, const OffsetNumber *offs, int n)
{
	Snapshot	snapshot = scan->base.rs_snapshot;
	QdbRow		row;

	if (n >= 0)
	{
		for (int i = 0; i < n; i++)
		{
			OffsetNumber off = offs[i];

			if (qdb_search_chain(view, &off, snapshot, &row))
				scan->rows[scan->nrows++] = off;
		}
		return;
	}
	for (OffsetNumber off = FirstOffsetNumber; off <= PageGetMaxOffsetNumber(view->page); off++)
	{
		bool		visible;

		if (!qdb_view_row(view, off, &row))
			continue;
		visible = qdb_row_visible(&row, snapshot);
		if (visible)
		{
			scan->rows[scan->nrows++] = off;
			qdb_predicate_lock(&row, snapshot);
		}
		qdb_check_conflict_out(visible, &row, snapshot);
	}
}

/* Releases the buffer. */
static bool
load_bitmap_page(QdbScan *scan, Buffer buf, TBMIterateResult *page)
{
	Relation	rel = scan->base.rs_rd;
	MemoryContext caller = MemoryContextSwitchTo(scan->context);
	OffsetNumber offs[MaxOffsetNumber];
	int			n = qdb_bitmap_offsets(page, offs);
	QdbView		view;

	scan->cindex = 0;
	scan->nrows = 0;
	qdb_prune_opt(rel, buf);
	LockBuffer(buf, BUFFER_LOCK_SHARE);
	qdb_view_init(&view, rel, buf);
	if (!PageIsNew(view.page))
		list_bitmap_rows(scan, &view, offs, n);
	qdb_scan_keep(scan, &view);
	UnlockReleaseBuffer(buf);
	MemoryContextSwitchTo(caller);
	return scan->nrows > 0;
}

static bool
next_bitmap_row(QdbScan *scan, TupleTableSlot *slot)
{
	QdbRow		row;

	if (scan->cindex < 0 || scan->cindex >= scan->nrows ||
		!qdb_view_row(&scan->view, scan->rows[scan->cindex], &row))
		return false;
	scan->cindex++;
	pgstat_count_heap_fetch(scan->base.rs_rd);
	qdb_slot_store(slot, &row);
	return true;
}

/*
 * Under SERIALIZABLE, invisible rows past the end of the scan must be checked
 * too.
 */
static bool
is_wanted(const QdbScan *scan, const TBMIterateResult *page)
{
	return IsolationIsSerializable() || page->blockno < scan->nblocks;
}

bool
qdb_scan_bitmap_next_block(TableScanDesc sscan, TBMIterateResult *page)
{
	QdbScan    *scan = (QdbScan *) sscan;

	scan->nrows = 0;
	return is_wanted(scan, page) && load_bitmap_page(scan, qdb_read_buffer(sscan->rs_rd, page->blockno, scan->strategy), page);
}

static BlockNumber
name_next_block(ReadStream *stream, void *arg, void *page_data)
{
	QdbScan    *scan = arg;
	TBMIterateResult *page = page_data;

	while (qdb_next_in_bitmap(&scan->base, page))
	{
		CHECK_FOR_INTERRUPTS();
		if (is_wanted(scan, page))
			return page->blockno;
	}
	return InvalidBlockNumber;
}

bool
qdb_scan_bitmap_next_tuple(QDB_BITMAP_ROW_PARAMS)
{
	QdbScan    *scan = (QdbScan *) sscan;

	while (!next_bitmap_row(scan, slot))
	{
		void	   *page;
		Buffer		buf;

		if (!QDB_WALKS_BITMAPS)
			return false;
		if (scan->stream == NULL)
			qdb_scan_begin_stream(scan, READ_STREAM_DEFAULT, name_next_block, sizeof(TBMIterateResult));
		buf = qdb_next_buffer(sscan->rs_rd, scan->stream, &page);
		if (!BufferIsValid(buf))
			return false;
		qdb_report_bitmap_page((TBMIterateResult *) page);
		(void) load_bitmap_page(scan, buf, page);
	}
	return true;
}
