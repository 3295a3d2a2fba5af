/*-------------------------------------------------------------------------
 *
 * view.c
 *		Rows of a page, and the entries of the transaction table they name.
 *
 *-------------------------------------------------------------------------
 */
#include "tableam/internal.h"

#include "pgstat.h"

/* Where this session has found pages lately; only guesses. */
typedef struct RecentBuffer
{
	BlockNumber blk;
	Buffer		buf;
} RecentBuffer;

static inline RecentBuffer *
recent_buffer(Relation rel, BlockNumber blk)
{
	static RecentBuffer recent[64];

	return &recent[(RelationGetRelid(rel) * 5 + blk) % lengthof(recent)];
}

Buffer
qdb_note_buffer(Relation rel, BlockNumber blk, Buffer buf)
{
	*recent_buffer(rel, blk) = (RecentBuffer)
	{
		blk, buf
	};
	return buf;
}

/*
 * Is it a page of ours, which code that knows no more than its kind can look at?
 * New pages are.  Without the lock "no" may be wrong: it is being made just now.
 */
bool
qdb_page_is_known(Page page)
{
	const QdbSpecial *special = QdbPageSpecial(page);

	if (PageIsNew(page))
		return true;
	if (special->kind != QDB_KIND_OVERFLOW)
		return QdbPageIsData(page);
	return special->version == QDB_PAGE_VERSION && PageGetMaxOffsetNumber(page) <= QDB_MAX_OFFSETS &&
		((PageHeader) page)->pd_special == QDB_OVERFLOW_START;
}

/* A session would wait for its own lock on such a page, and no cancel ends that wait. */
static inline bool
overflows_to_itself(Page page, BlockNumber blk)
{
	return !PageIsNew(page) && QdbPageSpecial(page)->overflow == blk;
}

/* The page looked wrong without its lock. */
static pg_noinline void
check_locked(Relation rel, Buffer buf, BlockNumber blk)
{
	PGAlignedBlock copy;

	/* cppcheck-suppress uninitvar ; only its address is taken */
	QdbSpecial *special = QdbPageSpecial((Page) copy.data);

	LockBuffer(buf, BUFFER_LOCK_SHARE);
	memcpy(copy.data, BufferGetPage(buf), BLCKSZ);
	LockBuffer(buf, BUFFER_LOCK_UNLOCK);
	if (qdb_page_is_known((Page) copy.data) && !overflows_to_itself((Page) copy.data, blk))
		return;
	if (special->kind != QDB_KIND_DATA && special->kind != QDB_KIND_OVERFLOW)
		ereport(ERROR,
				(errcode(ERRCODE_DATA_CORRUPTED),
				 errmsg("page %u of table \"%s\" is not in the format of access method quantadb",
						blk, RelationGetRelationName(rel))));
	if (special->version != QDB_PAGE_VERSION)
		ereport(ERROR,
				(errcode(ERRCODE_DATA_CORRUPTED),
				 errmsg("page %u of table \"%s\" has format version %u, but this server supports version %u",
						blk, RelationGetRelationName(rel), special->version, QDB_PAGE_VERSION),
				 errhint("The page may have been written by a newer version of QuantaDB.")));
	ereport(ERROR,
			(errcode(ERRCODE_DATA_CORRUPTED),
			 errmsg("header of page %u of table \"%s\" is corrupt", blk, RelationGetRelationName(rel))));
}

/*
 * Refuses a page that is not ours, or of a version that this code does not
 * know.  The caller has it pinned, and must not have it locked, nor a page that
 * comes after it in the order of locks.
 */
void
qdb_page_check(Relation rel, Buffer buf)
{
	BlockNumber blk = BufferGetBlockNumber(buf);
	Page		page = BufferGetPage(buf);

	if (unlikely(!qdb_page_is_known(page) || overflows_to_itself(page, blk)))
		check_locked(rel, buf, blk);
}

/*
 * Reads a block and makes sure that it is of a known format.  That may take its
 * lock for a moment.
 */
Buffer
qdb_read_buffer(Relation rel, BlockNumber blk, BufferAccessStrategy strategy)
{
	Buffer		buf = ReadBufferExtended(rel, MAIN_FORKNUM, blk, RBM_NORMAL, strategy);

	qdb_page_check(rel, buf);
	return qdb_note_buffer(rel, blk, buf);
}

/* ReadBuffer; a page that was read a moment ago is not looked up once more. */
Buffer
qdb_pin_again(Relation rel, BlockNumber blk)
{
	const RecentBuffer *recent = recent_buffer(rel, blk);
	Buffer		buf = recent->buf;

	if (recent->blk != blk || buf <= InvalidBuffer || RelationUsesLocalBuffers(rel) ||
		!ReadRecentBuffer(rel->rd_locator, MAIN_FORKNUM, blk, buf))
		return qdb_note_buffer(rel, blk, ReadBuffer(rel, blk));
	pgstat_count_buffer_read(rel);
	pgstat_count_buffer_hit(rel);
	return buf;
}

/* The same from a stream; invalid at its end. */
Buffer
qdb_next_buffer(Relation rel, ReadStream *stream, void **page_data)
{
	Buffer		buf = read_stream_next_buffer(stream, page_data);

	if (BufferIsValid(buf))
		qdb_page_check(rel, buf);
	return buf;
}

static pg_noinline pg_attribute_cold void
corrupt(const QdbView *view, OffsetNumber off, const char *what)
{
	ereport(ERROR,
			(errcode(ERRCODE_DATA_CORRUPTED),
			 errmsg("row (%u,%u) of table \"%s\" is corrupt", view->blk, off,
					RelationGetRelationName(view->rel)),
			 errdetail("%s", what)));
}

/* Returns the view's overflow page with a share lock. */
static inline Buffer
lock_overflow(QdbView *view)
{
	BlockNumber blk = QdbPageSpecial(view->page)->overflow;
	Buffer	   *pin = view->overflow_pin;
	Buffer		buf = pin != NULL ? *pin : InvalidBuffer;

	if (blk == InvalidBlockNumber || blk == view->blk)
		corrupt(view, InvalidOffsetNumber, "The overflow page of the row is invalid.");
	if (buf == InvalidBuffer || BufferGetBlockNumber(buf) != blk)
	{
		buf = ReleaseAndReadBuffer(buf, view->rel, blk);
		if (pin != NULL)
			*pin = buf;
		qdb_page_check(view->rel, buf);
	}
	LockBuffer(buf, BUFFER_LOCK_SHARE);
	return buf;
}

/*
 * Copies entries of this page from its overflow page into "to".  The data page
 * is locked, and they change only under its exclusive lock, so the copy stays
 * right as long as the lock is held.
 */
static inline void
copy_overflow(QdbView *view, int from, int count, QdbXact *to)
{
	Buffer		buf = lock_overflow(view);
	Page		page = BufferGetPage(buf);
	bool		valid = QdbPageIsOverflow(page);

	for (int i = 0; i < count; i++)
	{
		const QdbOverflowEntry *entry = QdbPageOverflow(page, from + i);

		to[i].xid = InvalidTransactionId;
		if (entry->blk == view->blk && valid)
		{
			to[i] = entry->x;
			qdb_recall_commit(&to[i]);
		}
	}
	LockBuffer(buf, BUFFER_LOCK_UNLOCK);
	if (view->overflow_pin == NULL)
		ReleaseBuffer(buf);
}

/* The view's copy of an entry.  Its xid is invalid if the entry is not one of this page. */
pg_noinline QdbXact *
qdb_overflow_entry(QdbView *view, int i)
{
	if (view->first_number == 0 && view->overflow == NULL)
	{
		copy_overflow(view, i, 1, &view->first);
		view->first_number = i;
	}
	if (i == view->first_number)
		return &view->first;
	if (view->overflow == NULL)
	{
		QdbXact    *copy = palloc((QDB_OVERFLOW_ENTRIES + 1) * sizeof(QdbXact));

		copy_overflow(view, 1, QDB_OVERFLOW_ENTRIES, copy + 1);
		view->overflow = copy;
	}
	return &view->overflow[i];
}

static void
find_xx(QdbView *view, OffsetNumber off, QdbRow *row)
{
	int			i = QdbRowXX(row->data);

	row->xx_local = false;
	if (i == 0)
	{
		row->xx = NULL;
		return;
	}
	if (row->data[QDB_ROW_FLAGS] & QDB_R_XX_OVERFLOW)
	{
		if (i > QDB_OVERFLOW_ENTRIES)
			corrupt(view, off, "The overflow entry of the row does not exist.");
		row->xx = qdb_overflow_entry(view, i);
		if (row->xx->xid == InvalidTransactionId)
			corrupt(view, off, "The overflow entry of the row is unused or belongs to another row.");
		return;
	}
	if (i > QdbPageSpecial(view->page)->cap)
		corrupt(view, off, "The updating transaction is not in the transaction table of the page.");
	row->xx = QdbPageXact(view->page, i);
	row->xx_local = view->buf != InvalidBuffer;
}

/* False: there is no row at this offset. */
bool
qdb_view_row(QdbView *view, OffsetNumber off, QdbRow *row)
{
	ItemId		lp;
	int			i;

	if (off < FirstOffsetNumber || off > PageGetMaxOffsetNumber(view->page))
		return false;
	lp = PageGetItemId(view->page, off);
	if (!ItemIdIsNormal(lp))
		return false;

	row->view = view;
	row->off = off;
	row->len = ItemIdGetLength(lp);
	row->data = (uint8 *) view->page + ItemIdGetOffset(lp);
	if (row->len < QDB_ROW_HEADER || ItemIdGetOffset(lp) + row->len > QDB_SPECIAL_OFFSET)
		corrupt(view, off, "The row extends outside the row area of the page.");

	i = row->data[QDB_ROW_XI];
	if (i > QdbPageSpecial(view->page)->cap)
		corrupt(view, off, "The inserting transaction is not in the transaction table of the page.");
	row->xi = i == 0 ? NULL : QdbPageXact(view->page, i);
	find_xx(view, off, row);
	return true;
}
