/*-------------------------------------------------------------------------
 *
 * overflow_hints.c
 *		A session's substitute for hints on overflow pages.
 *
 * Overflow entries take no hints, and under an old snapshot the same ones are
 * read again and again.  So the session remembers which of their transactions
 * have committed, in a bitmap for each range of 64 XIDs.
 *
 *-------------------------------------------------------------------------
 */
#include "tableam/internal.h"

typedef struct CommitRange
{
	uint32		number;
	uint64		committed;
} CommitRange;

static CommitRange ranges[4096];

/* RecentXmin when the age of the bitmaps was last checked. */
static TransactionId checked_xmin = InvalidTransactionId;

/* Forgets everything long before an XID can be used again. */
static pg_noinline void
check_age(void)
{
	static uint64 era = 0;
	uint64		now = U64FromFullTransactionId(ReadNextFullTransactionId()) >> 30;

	if (now != era)
		memset(ranges, 0, sizeof(ranges));
	era = now;
	checked_xmin = RecentXmin;
}

static inline CommitRange *
range_of(TransactionId xid)
{
	if (unlikely(checked_xmin != RecentXmin))
		check_age();
	return &ranges[xid / 64 % lengthof(ranges)];
}

/* The transaction has ended, and its commit record is flushed. */
void
qdb_remember_commit(TransactionId xid)
{
	CommitRange *range = range_of(xid);

	if (range->number != xid / 64)
		range->committed = 0;
	range->number = xid / 64;
	range->committed |= UINT64CONST(1) << (xid % 64);
}

/* Sets the hint on a copy of an overflow entry, if the session knows it. */
void
qdb_recall_commit(QdbXact *x)
{
	const CommitRange *range = range_of(x->xid);

	if (range->number == x->xid / 64 && (range->committed >> (x->xid % 64) & 1) != 0 &&
		!(x->mask & (QDB_X_LOCK_ONLY | QDB_X_MULTI)))
		x->mask |= QDB_X_COMMITTED;
}
