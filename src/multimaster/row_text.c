/*-------------------------------------------------------------------------
 *
 * row_text.c
 *		Rows of shared tables as JSON objects of strings.
 *
 * The text of a value must not depend on the session that wrote it, because keys
 * are compared as text, and the peer parses the text with its own settings.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "catalog/pg_type.h"
#include "utils/builtins.h"
#include "utils/datum.h"
#include "utils/guc.h"
#include "utils/json.h"
#include "utils/lsyscache.h"

#include "multimaster/engine.h"

typedef enum TextSetting
{
	DATE_STYLE, TIME_ZONE, INTERVAL_STYLE, FLOAT_DIGITS, BYTEA_OUTPUT, ARRAY_NULLS, MONETARY, SEARCH_PATH, XML_OPTION,
	QUOTE_ALL
} TextSetting;

static const struct
{
	const char *name;
	const char *value;
}			canonical_settings[] = {
	[DATE_STYLE] = {"DateStyle", "ISO, MDY"},
	[TIME_ZONE] = {"TimeZone", "UTC"},
	[INTERVAL_STYLE] = {"IntervalStyle", "postgres"},
	[FLOAT_DIGITS] = {"extra_float_digits", "1"},
	[BYTEA_OUTPUT] = {"bytea_output", "hex"},
	[ARRAY_NULLS] = {"array_nulls", "on"},
	[MONETARY] = {"lc_monetary", "C"},
	[SEARCH_PATH] = {"search_path", "pg_catalog, pg_temp"},
	[XML_OPTION] = {"xmloption", "content"},
	[QUOTE_ALL] = {"quote_all_identifiers", "off"},
};

/* The settings that the text of a type may depend on, as a bit mask. */
uint32
qdb_settings_of_type(Oid type)
{
	type = getBaseType(type);
	switch (type)
	{
		case BOOLOID:
		case INT2OID:
		case INT4OID:
		case INT8OID:
		case NUMERICOID:
		case TEXTOID:
		case VARCHAROID:
		case BPCHAROID:
		case UUIDOID:
		case JSONOID:
		case JSONBOID:
		case INETOID:
			return 0;
		case DATEOID:
		case TIMESTAMPOID:
			return 1 << DATE_STYLE;
		case TIMESTAMPTZOID:
			return 1 << DATE_STYLE | 1 << TIME_ZONE;
		case INTERVALOID:
			return 1 << INTERVAL_STYLE;
		case FLOAT4OID:
		case FLOAT8OID:
			return 1 << FLOAT_DIGITS;
		case BYTEAOID:
			return 1 << BYTEA_OUTPUT;
	}
	if (type_is_array(type))
		return 1 << ARRAY_NULLS | qdb_settings_of_type(get_element_type(type));
	return type_is_enum(type) ? 0 : PG_UINT32_MAX;
}

/* qdb_become_user() with the canonical settings, which qdb_restore_user() restores too. */
void
qdb_become_owner(const QdbSharedTable *table, QdbSavedUser *saved)
{
	qdb_become_user(table->owner, saved);
	for (int i = 0; i < lengthof(canonical_settings); i++)
	{
		const char *name = canonical_settings[i].name;
		const char *value = canonical_settings[i].value;

		if ((table->settings & (1 << i)) != 0 && strcmp(GetConfigOption(name, false, false), value) != 0)
			(void) set_config_option(name, value, PGC_USERSET, PGC_S_SESSION, GUC_ACTION_SAVE, true, 0, false);
	}
}

/* For messages.  The table must be locked.  The name under which it is shared can be an earlier or an internal one. */
char *
qdb_current_table_name(const QdbSharedTable *table)
{
	return quote_qualified_identifier(get_namespace_name(get_rel_namespace(table->relid)), get_rel_name(table->relid));
}

QdbRow *
qdb_new_row(const QdbSharedTable *table)
{
	QdbRow	   *row = palloc(sizeof(QdbRow));

	row->values = palloc0(table->ncolumns * sizeof(Datum));
	row->nulls = palloc(table->ncolumns * sizeof(bool));
	memset(row->nulls, true, table->ncolumns * sizeof(bool));
	return row;
}

QdbRow *
qdb_copy_row(const QdbSharedTable *table, const QdbRow *row)
{
	QdbRow	   *copy = qdb_new_row(table);

	for (int i = 0; i < table->ncolumns; i++)
	{
		Form_pg_attribute attribute = table->columns[i].attribute;

		copy->nulls[i] = row->nulls[i];
		if (!row->nulls[i])
			copy->values[i] = datumCopy(row->values[i], attribute->attbyval, attribute->attlen);
	}
	return copy;
}

QdbRow *
qdb_row_from_slot(const QdbSharedTable *table, TupleTableSlot *slot)
{
	QdbRow	   *row = qdb_new_row(table);

	for (int i = 0; i < table->ncolumns; i++)
		row->values[i] = slot_getattr(slot, table->columns[i].attnum, &row->nulls[i]);
	return row;
}

static JsonbValue
json_string(char *string)
{
	return (JsonbValue) {.type = jbvString,.val.string = {.len = strlen(string),.val = string}};
}

Jsonb *
qdb_row_to_json(QdbSharedTable *table, const QdbRow *row, bool key_only)
{
	JsonbValue	object = {.type = jbvObject};

	object.val.object.pairs = palloc0(table->ncolumns * sizeof(JsonbPair));
	for (int i = 0; i < table->ncolumns; i++)
	{
		QdbSharedColumn *column = &table->columns[i];
		JsonbPair  *pair;

		if (key_only && !column->key)
			continue;
		pair = &object.val.object.pairs[object.val.object.nPairs++];
		pair->key = json_string(column->name);
		if (row->nulls[i])
			pair->value.type = jbvNull;
		else
			pair->value = json_string(OutputFunctionCall(&column->output, row->values[i]));
	}
	return JsonbValueToJsonb(&object);
}

/* Values that differ in their bytes can still have the same text. */
char *
qdb_row_to_text(QdbSharedTable *table, const QdbRow *row)
{
	Jsonb	   *data = qdb_row_to_json(table, row, false);

	return JsonbToCString(NULL, &data->root, VARSIZE(data));
}

/* The key under which a row's version is stored, such as {"id":"1"}. */
text *
qdb_row_key(QdbSharedTable *table, const QdbRow *row)
{
	StringInfoData key;

	initStringInfo(&key);
	for (int i = 0; i < table->ncolumns; i++)
	{
		QdbSharedColumn *column = &table->columns[i];

		if (!column->key)
			continue;
		if (row->nulls[i] && !table->keyless)
			elog(ERROR, "null value in key column \"%s\" of shared table \"%s\"", column->name, table->name);
		appendStringInfoChar(&key, key.len == 0 ? '{' : ',');
		escape_json(&key, column->name);
		appendStringInfoChar(&key, ':');
		if (row->nulls[i])
			appendStringInfoString(&key, "null");
		else
			escape_json(&key, OutputFunctionCall(&column->output, row->values[i]));
	}
	appendStringInfoChar(&key, '}');
	return cstring_to_text_with_len(key.data, key.len);
}

static bool
json_field(Jsonb *object, const char *name, JsonbValue *value)
{
	return getKeyJsonValueFromContainer(&object->root, name, strlen(name), value) != NULL;
}

/* Raise an error unless the peer's surplus columns have been dropped here. */
static void
check_surplus_columns(const QdbSharedTable *table, Jsonb *data, const char *origin)
{
	JsonbIterator *iterator = JsonbIteratorInit(&data->root);
	JsonbIteratorToken token;
	JsonbValue	item;

	while ((token = JsonbIteratorNext(&iterator, &item, true)) != WJB_DONE)
	{
		char	   *name;
		bool		known;

		if (token != WJB_KEY)
			continue;
		name = pnstrdup(item.val.string.val, item.val.string.len);
		known = json_field(table->dropped, name, &item);
		for (int i = 0; i < table->ncolumns && !known; i++)
			known = strcmp(table->columns[i].name, name) == 0;
		if (!known)
			ereport(ERROR,
					(errcode(ERRCODE_UNDEFINED_COLUMN),
					 errmsg("shared table \"%s\" has column \"%s\" in region \"%s\", but not here",
							qdb_current_table_name(table), name, origin),
					 errhint("Add the column in this region too. Replication then continues.")));
	}
}

/* Parse a row that region "origin" has sent. */
QdbRow *
qdb_row_from_json(QdbSharedTable *table, Jsonb *data, bool key_only, const char *origin)
{
	QdbRow	   *row = qdb_new_row(table);
	uint32		used = 0;

	if (!JB_ROOT_IS_OBJECT(data))
		elog(ERROR, "row of shared table \"%s\" is not a JSON object", table->name);
	for (int i = 0; i < table->ncolumns; i++)
	{
		QdbSharedColumn *column = &table->columns[i];
		JsonbValue	value;

		if (key_only && !column->key)
			continue;
		if (json_field(data, column->name, &value))
			used++;
		else if (!json_field(table->added, column->name, &value))
			ereport(ERROR,
					(errcode(ERRCODE_UNDEFINED_COLUMN),
					 errmsg("shared table \"%s\" has column \"%s\" here, but not in region \"%s\"",
							qdb_current_table_name(table), column->name, origin),
					 errhint("If the column was dropped there, drop it in this region too. Replication then continues.")));
		if (value.type != jbvString && value.type != jbvNull)
			elog(ERROR, "value of column \"%s\" of shared table \"%s\" is not a string", column->name, table->name);
		row->nulls[i] = value.type == jbvNull;
		row->values[i] = InputFunctionCall(&column->input,
										   row->nulls[i] ? NULL : pnstrdup(value.val.string.val, value.val.string.len),
										   column->input_param, column->attribute->atttypmod);
	}
	if (used != JB_ROOT_COUNT(data))
		check_surplus_columns(table, data, origin);
	return row;
}

bool
qdb_same_values(const QdbSharedTable *table, const QdbRow *a, const QdbRow *b, bool with_counters)
{
	for (int i = 0; i < table->ncolumns; i++)
	{
		Form_pg_attribute attribute = table->columns[i].attribute;

		if (table->columns[i].counter && !with_counters)
			continue;
		if (a->nulls[i] != b->nulls[i] ||
			(!a->nulls[i] && !datum_image_eq(a->values[i], b->values[i], attribute->attbyval, attribute->attlen)))
			return false;
	}
	return true;
}
