/*-------------------------------------------------------------------------
 *
 * rows.c
 *		Convert lists of typed values to the result rows of SQL functions.
 *
 *-------------------------------------------------------------------------
 */
#include "base/rows.h"

#include "access/htup_details.h"
#include "catalog/namespace.h"
#include "mb/pg_wchar.h"
#include "utils/pg_lsn.h"
#include "utils/tuplestore.h"

#define LONGEST_CHARACTER	16

/* One character that is not ASCII; "?" where the database's encoding lacks it. */
static void
add_character(StringInfo out, const char *character, int length, Oid conversion)
{
	unsigned char converted[LONGEST_CHARACTER + 1] = "";

	if (GetDatabaseEncoding() == PG_UTF8 || GetDatabaseEncoding() == PG_SQL_ASCII)
		appendBinaryStringInfo(out, character, length);
	else if (OidIsValid(conversion) &&
			 pg_do_encoding_conversion_buf(conversion, PG_UTF8, GetDatabaseEncoding(),
										   (unsigned char *) unconstify(char *, character), length,
										   converted, sizeof(converted), true) == length)
		appendStringInfoString(out, (char *) converted);
	else
		appendStringInfoChar(out, '?');
}

Datum
qdb_text_datum(const char *utf8)
{
	int			left = strlen(utf8);
	Oid			conversion = InvalidOid;
	StringInfoData out;

	if (GetDatabaseEncoding() != PG_UTF8 && GetDatabaseEncoding() != PG_SQL_ASCII)
		conversion = FindDefaultConversionProc(PG_UTF8, GetDatabaseEncoding());
	initStringInfo(&out);
	while (left > 0)
	{
		int			length = pg_encoding_verifymbchar(PG_UTF8, utf8, left);

		if (length <= 0)		/* written before texts were converted */
		{
			appendStringInfoChar(&out, '?');
			length = 1;
		}
		else if (length == 1)
			appendStringInfoChar(&out, *utf8);
		else
			add_character(&out, utf8, length, conversion);
		utf8 += length;
		left -= length;
	}
	return CStringGetTextDatum(out.data);
}

static Datum
datum_of(const QdbValue *value, bool *isnull)
{
	*isnull = value->isnull;
	switch (value->type)
	{
		case QDB_VALUE_TEXT:
		case QDB_VALUE_STRING:
			*isnull = value->text == NULL || (value->type == QDB_VALUE_TEXT && value->text[0] == '\0');
			return *isnull ? (Datum) 0 : qdb_text_datum(value->text);
		case QDB_VALUE_LOCAL:
			*isnull = value->text == NULL;
			return *isnull ? (Datum) 0 : CStringGetTextDatum(value->text);
		case QDB_VALUE_INT4:
			return Int32GetDatum((int32) value->number);
		case QDB_VALUE_INT8:
		case QDB_VALUE_KNOWN:
			*isnull = value->type == QDB_VALUE_KNOWN && value->number < 0;
			return Int64GetDatum(value->number);
		case QDB_VALUE_BOOL:
			return BoolGetDatum(value->number != 0);
		case QDB_VALUE_LSN:
			*isnull = value->number == InvalidXLogRecPtr;
			return LSNGetDatum(value->number);
		case QDB_VALUE_TIME:
			return TimestampTzGetDatum(qdb_timestamp_of_unix(value->number));
		case QDB_VALUE_DATUM:
			break;
	}
	return value->datum;
}

static void
convert(TupleDesc desc, const QdbValue *values, int n, Datum *datums, bool *nulls)
{
	if (desc->natts > Min(n, QDB_MAX_COLUMNS))
		elog(ERROR, "return type has %d columns, but the function has %d", desc->natts, n);
	for (int i = 0; i < desc->natts; i++)
		datums[i] = datum_of(&values[i], &nulls[i]);
}

void
qdb_put_row(FunctionCallInfo fcinfo, const QdbValue *values, int n)
{
	const ReturnSetInfo *set = (ReturnSetInfo *) fcinfo->resultinfo;
	Datum		datums[QDB_MAX_COLUMNS];
	bool		nulls[QDB_MAX_COLUMNS];

	convert(set->setDesc, values, n, datums, nulls);
	tuplestore_putvalues(set->setResult, set->setDesc, datums, nulls);
}

Datum
qdb_form_row(FunctionCallInfo fcinfo, const QdbValue *values, int n)
{
	TupleDesc	desc;
	Datum		datums[QDB_MAX_COLUMNS];
	bool		nulls[QDB_MAX_COLUMNS];

	if (get_call_result_type(fcinfo, NULL, &desc) != TYPEFUNC_COMPOSITE)
		elog(ERROR, "return type must be a row type");
	convert(desc, values, n, datums, nulls);
	return HeapTupleGetDatum(heap_form_tuple(BlessTupleDesc(desc), datums, nulls));
}
