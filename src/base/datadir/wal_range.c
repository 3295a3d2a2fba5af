/*-------------------------------------------------------------------------
 *
 * wal_range.c
 *		Find out how far back the WAL in pg_wal reaches without a gap.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/xlog.h"
#include "access/xlog_internal.h"

#include "base/datadir/datadir.h"
#include "base/datadir/listing.h"

static int
compare_descending(const void *a, const void *b)
{
	XLogSegNo	left = *(const XLogSegNo *) a;
	XLogSegNo	right = *(const XLogSegNo *) b;

	return (left < right) - (left > right);
}

XLogRecPtr
qdb_wal_reaches_back_to(XLogRecPtr lsn)
{
	XLogSegNo	first = lsn / wal_segment_size + 1;
	QdbListing	dir = {XLOGDIR};
	Size		capacity = 256;
	Size		n = 0;
	XLogSegNo  *segments = palloc(capacity * sizeof(XLogSegNo));

	while (qdb_next_name(&dir))
	{
		TimeLineID	timeline;

		if (!IsXLogFileName(dir.name))
			continue;
		if (n == capacity)
		{
			capacity *= 2;
			segments = repalloc(segments, capacity * sizeof(XLogSegNo));
		}
		XLogFromFileName(dir.name, &timeline, &segments[n++], wal_segment_size);
	}

	qsort(segments, n, sizeof(XLogSegNo), compare_descending);
	for (Size i = 0; i < n; i++)
	{
		if (segments[i] + 1 == first)
			first--;
	}
	pfree(segments);
	return first * wal_segment_size;
}
