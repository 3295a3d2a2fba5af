/*-------------------------------------------------------------------------
 *
 * row.c
 *		A row's bytes from column values, and back.
 *
 * Values follow each other without padding.  A varlena has a short header where
 * its type allows one, so the first byte always tells where the next begins.
 * Who needs a value aligned gets a copy (slot.c).
 *
 *-------------------------------------------------------------------------
 */
#include "tableam/internal.h"

#include "access/detoast.h"
#include "access/heaptoast.h"
#include "utils/expandeddatum.h"

/*
 * memcpy, for callers in other files whose length is known to be at most a
 * page.  GCC expands those to string instructions, which are slow for short or
 * unaligned data such as rows.
 */
void
qdb_copy_bytes(void *to, const void *from, Size len)
{
	memcpy(to, from, len);
}

/* Bytes of a stored varlena, which need not be aligned. */
static inline Size
stored_varlena_size(const uint8 *p)
{
	uint32		header;

	if (VARATT_IS_1B_E(p))
		return VARSIZE_EXTERNAL(p);
	if (VARATT_IS_1B(p))
		return VARSIZE_1B(p);
	memcpy(&header, p, sizeof(header));
	return VARSIZE_4B(&header);
}

static inline bool
gets_short_header(Form_pg_attribute att, const void *value)
{
	return att->attstorage != TYPSTORAGE_PLAIN && VARATT_CAN_MAKE_SHORT(value);
}

/*
 * Length of the row, and the flags that follow from its values.  *expanded:
 * some are expanded objects, which have to be made flat before.
 */
Size
qdb_row_size(TupleDesc desc, const Datum *values, const bool *isnull, uint8 *flags, bool *expanded)
{
	const int	natts = desc->natts;
	Size		size = QDB_ROW_HEADER;
	uint8		found = natts > 255 ? QDB_R_NATTS16 : 0;

	*expanded = false;
	for (int i = 0; i < natts; i++)
	{
		Form_pg_attribute att = TupleDescAttr(desc, i);
		void	   *p;

		if (isnull[i])
		{
			found |= QDB_R_HASNULL;
			continue;
		}
		if (att->attlen > 0)
		{
			size += att->attlen;
			continue;
		}
		p = DatumGetPointer(values[i]);
		if (att->attlen == -2)
			size += strlen(p) + 1;
		else if (VARATT_IS_EXTERNAL(p))
		{
			if (VARATT_IS_EXTERNAL_EXPANDED(p))
				*expanded = true;
			size += VARSIZE_EXTERNAL(p);
			found |= QDB_R_EXTERNAL;
		}
		else if (gets_short_header(att, p))
			size += VARATT_CONVERTED_SHORT_SIZE(p);
		else
			size += VARSIZE_ANY(p);
	}
	if (found & QDB_R_NATTS16)
		size++;
	if (found & QDB_R_HASNULL)
		size += BITMAPLEN(natts);
	*flags = found;
	return size;
}

static uint8 *
put_value(uint8 *out, Form_pg_attribute att, Datum value)
{
	Size		len;
	void	   *p;

	if (att->attbyval)
	{
		uint64		eight;
		uint32		four;
		uint16		two;

		/* Constant lengths need no call. */
		switch (att->attlen)
		{
			case 4:
				four = DatumGetUInt32(value);
				memcpy(out, &four, sizeof(four));
				return out + sizeof(four);
			case 8:
				eight = DatumGetUInt64(value);
				memcpy(out, &eight, sizeof(eight));
				return out + sizeof(eight);
			case 2:
				two = DatumGetUInt16(value);
				memcpy(out, &two, sizeof(two));
				return out + sizeof(two);
			default:
				*out = DatumGetUInt8(value);
				return out + 1;
		}
	}
	p = DatumGetPointer(value);
	if (att->attlen > 0)
		len = att->attlen;
	else if (att->attlen == -2)
		len = strlen(p) + 1;
	else if (VARATT_IS_EXTERNAL(p))
		len = VARSIZE_EXTERNAL(p);
	else if (gets_short_header(att, p))
	{
		len = VARATT_CONVERTED_SHORT_SIZE(p);
		SET_VARSIZE_SHORT(out, len);
		memcpy(out + 1, VARDATA(p), len - 1);
		return out + len;
	}
	else
		len = VARSIZE_ANY(p);
	memcpy(out, p, len);
	return out + len;
}

/* Writes the row; it has the size that was computed for the same values. */
void
qdb_fill_row(TupleDesc desc, const Datum *values, const bool *isnull, uint8 flags, uint8 *row)
{
	uint8	   *out = row + QDB_ROW_HEADER;

	row[QDB_ROW_FLAGS] = flags;
	row[QDB_ROW_NATTS] = desc->natts & 0xFF;
	row[QDB_ROW_XI] = row[QDB_ROW_XX] = 0;
	if (flags & QDB_R_NATTS16)
		*out++ = desc->natts >> 8;
	if (flags & QDB_R_HASNULL)
	{
		memset(out, 0, BITMAPLEN(desc->natts));
		for (int i = 0; i < desc->natts; i++)
			out[i >> 3] |= !isnull[i] << (i & 7);
		out += BITMAPLEN(desc->natts);
	}
	for (int i = 0, natts = desc->natts; i < natts; i++)
		if (!isnull[i])
			out = put_value(out, TupleDescAttr(desc, i), values[i]);
}

/* A copy of the values in which expanded objects are flat. */
Datum *
qdb_flat_values(TupleDesc desc, const Datum *values, const bool *isnull)
{
	Datum	   *flat = palloc(sizeof(Datum) * Max(desc->natts, 1));

	for (int i = 0; i < desc->natts; i++)
	{
		ExpandedObjectHeader *object;
		Size		size;
		void	   *p;

		flat[i] = values[i];
		if (isnull[i] || TupleDescAttr(desc, i)->attlen != -1 ||
			!VARATT_IS_EXTERNAL_EXPANDED(DatumGetPointer(values[i])))
			continue;
		object = DatumGetEOHP(values[i]);
		size = EOH_get_flat_size(object);
		p = palloc(size);
		EOH_flatten_into(object, p, size);
		flat[i] = PointerGetDatum(p);
	}
	return flat;
}

void
qdb_free_flat(TupleDesc desc, Datum *flat, const Datum *values)
{
	for (int i = 0; i < desc->natts; i++)
		if (flat[i] != values[i])
			pfree(DatumGetPointer(flat[i]));
	pfree(flat);
}

/* Builds the row of values that are flat; form->data is palloc'd. */
void
qdb_form_values(TupleDesc desc, Datum *values, bool *isnull, QdbForm *form)
{
	uint8		flags;
	bool		expanded;

	form->values = values;
	form->isnull = isnull;
	form->len = qdb_row_size(desc, values, isnull, &flags, &expanded);
	Assert(!expanded);
	form->data = palloc(form->len);
	form->owns_data = true;
	qdb_fill_row(desc, values, isnull, flags, form->data);
}

/* The row of a slot that has none for this descriptor. */
void
qdb_form_slot_values(TupleDesc desc, QdbForm *form)
{
	TupleTableSlot *slot = form->slot;
	Datum	   *values;
	uint8		flags;
	bool		expanded;

	slot_getallattrs(slot);
	values = slot->tts_values;
	form->len = qdb_row_size(desc, values, slot->tts_isnull, &flags, &expanded);
	if (expanded)
	{
		values = qdb_flat_values(desc, values, slot->tts_isnull);
		form->len = qdb_row_size(desc, values, slot->tts_isnull, &flags, &expanded);
	}
	form->data = palloc(form->len);
	form->owns_data = true;
	qdb_fill_row(desc, values, slot->tts_isnull, flags, form->data);
	if (values != slot->tts_values)
		qdb_free_flat(desc, values, slot->tts_values);
}

/*
 * The values of a form, for those who need more than its bytes.  They are a
 * copy that may be changed.
 */
void
qdb_form_need_values(TupleDesc desc, QdbForm *form)
{
	Datum	   *values;

	if (form->values != NULL)
		return;
	slot_getallattrs(form->slot);
	values = qdb_flat_values(desc, form->slot->tts_values, form->slot->tts_isnull);
	form->values = values;
	form->isnull = form->slot->tts_isnull;
	form->owns_values = true;
}

void
qdb_form_free(QdbForm *form)
{
	if (form->owns_data)
		pfree(form->data);
	if (form->owns_values)
		pfree(form->values);
}

/*
 * The rest of qdb_form_needs_toast, for a row that is long or has toasted
 * values.
 */
bool
qdb_long_form_needs_toast(Relation rel, QdbForm *form)
{
	TupleDesc	desc = RelationGetDescr(rel);
	Size		len;

	if (rel->rd_rel->relkind != RELKIND_RELATION && rel->rd_rel->relkind != RELKIND_MATVIEW)
		return false;
	if (form->data[QDB_ROW_FLAGS] & QDB_R_EXTERNAL)
		return true;
	qdb_form_need_values(desc, form);
	len = SizeofHeapTupleHeader;
	if (form->data[QDB_ROW_FLAGS] & QDB_R_HASNULL)
		len += BITMAPLEN(desc->natts);
	len = MAXALIGN(len) + heap_compute_data_size(desc, form->values, form->isnull);
	return len > TOAST_TUPLE_THRESHOLD;
}

/* A checker wants to know, others cannot go on. */
static void
damaged_row(QdbCursor *c)
{
	c->damaged = true;
	if (c->soft)
		return;
	ereport(ERROR,
			(errcode(ERRCODE_DATA_CORRUPTED),
			 errmsg("corrupt row in a table using access method quantadb"),
			 errdetail("The column data does not match the row length.")));
}

/* soft: a damaged row raises no error, but sets c->damaged and ends. */
void
qdb_cursor_init_soft(QdbCursor *c, TupleDesc desc, const uint8 *row, Size len, bool soft)
{
	int			stored = QdbRowNatts(row);

	c->soft = soft;
	c->damaged = false;
	c->row = row;
	c->end = row + len;
	c->next = row + QDB_ROW_HEADER;
	c->bits = NULL;
	c->natts = Min(stored, desc->natts);
	c->att = 0;
	if (row[QDB_ROW_FLAGS] & QDB_R_NATTS16)
		c->next++;
	if (row[QDB_ROW_FLAGS] & QDB_R_HASNULL)
	{
		c->bits = c->next;
		c->next += BITMAPLEN(stored);
	}
	if (c->next > c->end)
		damaged_row(c);
}

/*
 * The next value, as it lies in the row: by-reference values need not be
 * aligned.  False: it is null.
 */
bool
qdb_cursor_next(QdbCursor *c, TupleDesc desc, Datum *value, Size *size)
{
	Form_pg_attribute att = TupleDescAttr(desc, c->att);
	const uint8 *p = c->next;

	if (c->bits != NULL && !(c->bits[c->att >> 3] & (1 << (c->att & 7))))
	{
		c->att++;
		*value = (Datum) 0;
		*size = 0;
		return false;
	}
	c->att++;
	if (att->attlen > 0)
		*size = att->attlen;
	else if (p >= c->end || (att->attlen == -1 && !VARATT_IS_1B(p) && c->end - p < VARHDRSZ))
		*size = c->end - p + 1;
	else if (att->attlen == -1)
		*size = stored_varlena_size(p);
	else
		*size = strnlen((const char *) p, c->end - p) + 1;
	if (unlikely(*size > c->end - p))
	{
		damaged_row(c);
		return false;
	}
	c->next = p + *size;

	if (!att->attbyval)
	{
		*value = PointerGetDatum(p);
		return true;
	}
	switch (att->attlen)
	{
		case 1:
			*value = UInt8GetDatum(*p);
			break;
		case 2:
			{
				int16		v;

				memcpy(&v, p, sizeof(v));
				*value = Int16GetDatum(v);
			}
			break;
		case 4:
			{
				int32		v;

				memcpy(&v, p, sizeof(v));
				*value = Int32GetDatum(v);
			}
			break;
		default:
			memcpy(value, p, sizeof(Datum));
			break;
	}
	return true;
}

/* Must users of this type find it aligned? */
bool
qdb_needs_alignment(Form_pg_attribute att, const void *value)
{
	if (att->attlen == -1 && (VARATT_IS_1B(value)))
		return false;
	return att->attalign != TYPALIGN_CHAR &&
		(uintptr_t) value % (att->attalign == TYPALIGN_DOUBLE ? ALIGNOF_DOUBLE :
							 att->attalign == TYPALIGN_INT ? ALIGNOF_INT : ALIGNOF_SHORT) != 0;
}

/*
 * All columns of a row.  By-reference values point into it or, where they need
 * alignment, are palloc'd.
 */
void
qdb_deform(TupleDesc desc, const uint8 *row, Size len, Datum *values, bool *isnull)
{
	QdbCursor	c;
	Size		size;

	qdb_cursor_init(&c, desc, row, len);
	for (int i = 0; i < desc->natts; i++)
	{
		Form_pg_attribute att = TupleDescAttr(desc, i);

		if (i >= c.natts)
		{
			values[i] = getmissingattr(desc, i + 1, &isnull[i]);
			continue;
		}
		isnull[i] = !qdb_cursor_next(&c, desc, &values[i], &size);
		if (!isnull[i] && !att->attbyval &&
			qdb_needs_alignment(att, DatumGetPointer(values[i])))
			values[i] = PointerGetDatum(memcpy(palloc(size), DatumGetPointer(values[i]), size));
	}
}
