/*-------------------------------------------------------------------------
 *
 * minimal.h
 *		Convert a row to a MinimalTuple, as stored by sorts and hash tables.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_TABLEAM_MINIMAL_H
#define QDB_TABLEAM_MINIMAL_H

#include "tableam/internal.h"

/*
 * What it takes to copy a row in one piece: a descriptor whose
 * fixed-width columns come first and need no padding.
 */
typedef struct QdbLayout
{
	int			natts;			/* -1: the descriptor is not like that */
	int			fixed_len;		/* bytes of the fixed-width columns */
	int			varlenas;		/* columns after them */
} QdbLayout;

extern void qdb_layout_init(QdbLayout *layout, TupleDesc desc);
extern MinimalTuple qdb_row_as_minimal(TupleDesc desc, const uint8 *row, Size len, Size extra);

/*
 * Shortcut of qdb_row_as_minimal for a row without nulls whose values are the
 * same bytes in both formats.  Returns NULL for any other row.
 */
static inline MinimalTuple
qdb_unpadded_row_as_minimal(const QdbLayout *layout, const uint8 *row, Size len, Size extra)
{
	const Size	header = MAXALIGN(SizeofMinimalTupleHeader);
	Size		at = QDB_ROW_HEADER + layout->fixed_len;
	MinimalTuple tuple;

	if (row[QDB_ROW_NATTS] != layout->natts || (row[QDB_ROW_FLAGS] & (QDB_R_HASNULL | QDB_R_EXTERNAL | QDB_R_NATTS16)))
		return NULL;
	for (int n = layout->varlenas; n > 0; n--)
	{
		if (at >= len || !VARATT_IS_1B(row + at) || VARATT_IS_1B_E(row + at))
			return NULL;
		at += VARSIZE_1B(row + at);
	}
	if (at != len)
		return NULL;
	len -= QDB_ROW_HEADER;
	tuple = (MinimalTuple) ((char *) palloc(extra + header + len) + extra);
	if (extra > 0)
		memset((char *) tuple - extra, 0, extra);
	memset(tuple, 0, header);
	tuple->t_len = header + len;
	tuple->t_hoff = header + MINIMAL_TUPLE_OFFSET;
	tuple->t_infomask2 = layout->natts;
	tuple->t_infomask = layout->varlenas > 0 ? HEAP_HASVARWIDTH : 0;
	memcpy((char *) tuple + header, row + QDB_ROW_HEADER, len);
	return tuple;
}

#endif							/* QDB_TABLEAM_MINIMAL_H */
