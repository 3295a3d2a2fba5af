/*-------------------------------------------------------------------------
 *
 * minimal.c
 *		Convert a row to a MinimalTuple, as stored by sorts and hash tables.
 *
 * A MinimalTuple uses the heap format: it has the same null bitmap and values
 * as our row, with alignment padding between some values.  We can therefore
 * copy the row in a few pieces without deforming it.
 *
 *-------------------------------------------------------------------------
 */
#include "tableam/minimal.h"

#define MAX_PIECES		32

/*
 * A run of values without padding in either format.  Offsets are relative to
 * the first value.
 */
typedef struct Piece
{
	Size		from;
	Size		to;
} Piece;

/*
 * Returns the number of pieces, or 0 if the row cannot be copied this way.  An
 * extra element after the last piece holds the end offsets in both formats.
 */
static int
find_pieces(TupleDesc desc, const QdbCursor *c, Piece *pieces, uint16 *mask)
{
	Size		length = c->end - c->next;
	Piece		at = {0, 0};
	int			n = 0;

	pieces[n++] = at;
	for (int i = 0; i < desc->natts; i++)
	{
		Form_pg_attribute att = TupleDescAttr(desc, i);
		int			size = att->attlen;

		if (c->bits != NULL && att_isnull(i, c->bits))
			continue;
		if (size < 0)
		{
			if (size != -1 || at.from >= length || !VARATT_IS_1B(c->next + at.from) || VARATT_IS_1B_E(c->next + at.from))
				return 0;
			size = VARSIZE_1B(c->next + at.from);
			*mask |= HEAP_HASVARWIDTH;
		}
		else if (att_align_nominal(at.to, att->attalign) != at.to)
		{
			if (n == MAX_PIECES)
				return 0;
			at.to = att_align_nominal(at.to, att->attalign);
			pieces[n++] = at;
		}
		at.from += size;
		at.to += size;
	}
	pieces[n] = at;
	return at.from <= length ? n : 0;
}

void
qdb_layout_init(QdbLayout *layout, TupleDesc desc)
{
	*layout = (QdbLayout)
	{
		.natts = desc->natts
	};
	for (int i = 0; i < desc->natts; i++)
	{
		Form_pg_attribute att = TupleDescAttr(desc, i);

		if (att->attlen == -1)
			layout->varlenas++;
		else if (att->attlen > 0 && layout->varlenas == 0 &&
				 att_align_nominal(layout->fixed_len, att->attalign) == layout->fixed_len)
			layout->fixed_len += att->attlen;
		else
			layout->natts = -1;
	}
}

/*
 * The result is preceded by "extra" zero bytes.  Returns NULL if the row has
 * long values or missing columns; the caller then uses the general path.
 */
MinimalTuple
qdb_row_as_minimal(TupleDesc desc, const uint8 *row, Size len, Size extra)
{
	Piece		pieces[MAX_PIECES + 1];
	MinimalTuple tuple;
	QdbCursor	c;
	uint16		mask = 0;
	Size		header;
	int			n;

	qdb_cursor_init(&c, desc, row, len);
	if (QdbRowNatts(row) != desc->natts || (n = find_pieces(desc, &c, pieces, &mask)) == 0)
		return NULL;
	header = MAXALIGN(SizeofMinimalTupleHeader + (c.bits != NULL ? BITMAPLEN(desc->natts) : 0));
	tuple = (MinimalTuple) ((char *) palloc0(extra + header + pieces[n].to) + extra);
	tuple->t_len = header + pieces[n].to;
	tuple->t_hoff = header + MINIMAL_TUPLE_OFFSET;
	tuple->t_infomask2 = desc->natts;
	tuple->t_infomask = mask | (c.bits != NULL ? HEAP_HASNULL : 0);
	if (c.bits != NULL)
		memcpy(tuple->t_bits, c.bits, BITMAPLEN(desc->natts));
	for (int i = 0; i < n; i++)
		memcpy((char *) tuple + header + pieces[i].to, c.next + pieces[i].from, pieces[i + 1].from - pieces[i].from);
	return tuple;
}
