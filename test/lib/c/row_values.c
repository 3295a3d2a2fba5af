/*
 * row_values.c
 *		Copy rows as composite values, as C extensions do.
 *
 * The test that uses this module builds and loads it.
 */
#include "postgres.h"

#include "access/htup_details.h"
#include "commands/trigger.h"
#include "executor/spi.h"
#include "funcapi.h"
#include "utils/builtins.h"
#include "utils/rel.h"

PG_MODULE_MAGIC;

PG_FUNCTION_INFO_V1(note_rows);
PG_FUNCTION_INFO_V1(first_row);

/* Insert a trigger's rows into table "notes", as the text of their composite values. */
Datum
note_rows(PG_FUNCTION_ARGS)
{
	TriggerData *trigger = (TriggerData *) fcinfo->context;
	TupleDesc	desc = RelationGetDescr(trigger->tg_relation);
	HeapTuple	rows[2] = {trigger->tg_trigtuple, trigger->tg_newtuple};

	SPI_connect();
	for (int i = 0; i < 2; i++)
	{
		Oid			types[1] = {desc->tdtypeid};
		Datum		values[1];

		if (rows[i] == NULL)
			continue;
		values[0] = heap_copy_tuple_as_datum(rows[i], desc);
		if (SPI_execute_with_args("INSERT INTO notes (note) SELECT $1::text", 1, types, values, NULL, false, 0) != SPI_OK_INSERT)
			elog(ERROR, "could not insert into table \"notes\"");
	}
	SPI_finish();
	return PointerGetDatum(trigger->tg_newtuple ? trigger->tg_newtuple : trigger->tg_trigtuple);
}

/* Return the first row that SPI produces for a query, as a composite value. */
Datum
first_row(PG_FUNCTION_ARGS)
{
	char	   *query = text_to_cstring(PG_GETARG_TEXT_PP(0));
	HeapTupleHeader row;

	SPI_connect();
	if (SPI_execute(query, true, 1) != SPI_OK_SELECT || SPI_processed != 1)
		elog(ERROR, "no row");
	row = SPI_returntuple(SPI_tuptable->vals[0], SPI_tuptable->tupdesc);
	SPI_finish();
	PG_RETURN_HEAPTUPLEHEADER(row);
}
